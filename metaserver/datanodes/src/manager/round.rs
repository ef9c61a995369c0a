//! What is the same for all checks of a step.

use std::time::Instant;

use metafs_namespace::Settings;
use metafs_namespace::block_ids::Jump;
use metafs_namespace::blocks::BlockPool;

use crate::{Datanodes, StorageKind, StorageReport};

/// How far the namespace and its backup are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// The log index of the view.
    pub applied: u64,
    /// A restore would contain this log index. `None`: the cluster makes no backup.
    pub backed_up: Option<u64>,
}

impl Progress {
    pub(super) fn is_backed_up(&self, index: u64) -> bool {
        self.backed_up.is_none_or(|backed_up| backed_up >= index)
    }
}

#[derive(Debug)]
pub(super) struct Round {
    pub now: Instant,
    pub pool: BlockPool,
    pub jumps: Vec<Jump>,
    pub progress: Progress,
    pub default_replication: u16,
    /// False in a read-only cluster and in safe mode.
    pub may_command: bool,
    /// See [`Datanodes::awaits_reports`].
    pub awaits_reports: bool,
    /// The DataNodes in service are in several racks.
    pub has_racks: bool,
    /// Number of blocks with replicas.
    pub reported_blocks: u64,
    /// At least half of the DataNodes in service are nearly full.
    pub is_short_of_space: bool,
    /// The settings turn tiering on.
    pub is_tiering: bool,
}

impl Round {
    pub fn new(
        datanodes: &Datanodes,
        pool: BlockPool,
        jumps: Vec<Jump>,
        settings: &Settings,
        progress: Progress,
        may_command: bool,
        now: Instant,
    ) -> Self {
        let state = datanodes.state.read();
        // Room on other types does not help the files without a policy.
        let has_disks = state.in_service(now).any(|datanode| datanode.has(StorageKind::Disk));
        let counts = |report: &&StorageReport| !has_disks || report.kind == StorageKind::Disk;
        let counted =
            || state.in_service(now).filter(|own| !has_disks || own.has(StorageKind::Disk));
        let full = counted().filter(|datanode| {
            let total = |field: fn(&StorageReport) -> u64| {
                datanode.reports().filter(counts).map(field).fold(0, u64::saturating_add)
            };
            let capacity = total(|storage| storage.capacity);
            // A small disk has no room for a block long before it is 90% full.
            let reserve = settings.default_block_size.saturating_mul(2);
            total(|storage| storage.remaining) < reserve.clamp(capacity / 10, capacity / 2)
        });
        Self {
            now,
            pool,
            jumps,
            progress,
            default_replication: settings.default_replication,
            may_command,
            is_tiering: settings.tiers_blocks(),
            awaits_reports: state.awaits_reports(now),
            has_racks: state.has_racks(now),
            reported_blocks: state.replicas.blocks(),
            is_short_of_space: 2 * full.count() >= counted().count().max(1),
        }
    }
}
