//! What both protocols ask about DataNodes.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use futures::future::join_all;
use metafs_datanodes::{Datanodes, Location, StorageKind};
use metafs_hadoop_proto::hdfs::StorageTypeProto;
use metafs_namespace::blocks::FileBlock;
use metafs_namespace::{ErrorKind, FsError};

use crate::backend::{Backend, Space};

/// See [`await_late_report`].
pub const LATE_REPORT_TIMEOUT: Duration = Duration::from_secs(1);
/// Only so many blocks at the end of a file were written so recently that their reports are late.
pub const LATE_BLOCKS: usize = 8;

impl Space {
    /// Returns the space of the DataNodes in service, or of the server's volume if it knows none.
    pub fn for_files(backend: &dyn Backend) -> Self {
        let (known, now) = (backend.datanodes(), Instant::now());
        let total = known.capacity_in_service(now);
        match total.capacity {
            0 if known.counts(now).registered == 0 => backend.space(),
            capacity => Self { capacity, used: total.used, remaining: total.remaining },
        }
    }
}

/// Returns the finalized replicas of a block, or its pipeline while it is being written.
pub fn locate(datanodes: &Datanodes, block: &FileBlock, now: Instant) -> Vec<Location> {
    match &block.pipeline {
        Some(pipeline) if !pipeline.is_empty() => {
            datanodes.pipeline_of(block.block.id, pipeline, now)
        }
        _ => datanodes.locations(block, now),
    }
}

/// The replicas of a block, or the distinct indices of a group, without which it is unreadable.
pub fn needed_replicas(block: &FileBlock) -> usize {
    block.striping.map_or(1, |own| own.needed(block.block.length).max(1).into())
}

/// Whether a finished block has only corrupt replicas. `locations` is the result of [`locate`].
pub fn is_corrupt(block: &FileBlock, locations: &[Location]) -> bool {
    !block.is_being_written() && locations.iter().any(|location| location.is_corrupt)
}

/// Whether a block may lack locations only because this server has just started.
pub fn is_report_due(backend: &dyn Backend, block: u64) -> bool {
    // DataNodes have yet to make the copy for a truncation, whatever the age of the server.
    let is_copy = || {
        let stored = backend.peek(|view| Ok(view.block_by_id(block)?)).flatten();
        stored.is_some_and(|stored| stored.block.copy_of().is_some())
    };
    backend.datanodes().awaits_first_report(block, Instant::now()) && !is_copy()
}

/// Whether this server knows too few replicas to read a block, and no object takes their place.
pub fn lacks_locations(datanodes: &Datanodes, block: &FileBlock, now: Instant) -> bool {
    let indices = BTreeSet::from_iter(locate(datanodes, block, now).iter().map(|own| own.index));
    indices.len() < needed_replicas(block) && !datanodes.is_read_from_store(block, now)
}

/// Waits a moment for the report of a finished block that lacks locations.
///
/// A DataNode reports to each server from another thread. So this server may still lack the report
/// with which another one has just closed the file.
pub async fn await_late_report(datanodes: &Datanodes, block: &FileBlock) {
    if !block.is_being_written() && lacks_locations(datanodes, block, Instant::now()) {
        // Boxed, because it would enlarge the future of each call.
        Box::pin(datanodes.wait_for_replica(block, LATE_REPORT_TIMEOUT)).await;
    }
}

/// Like [`await_late_report`] for the blocks of a file, but only on a leader that has just taken
/// over. Any other leader has closed the file itself, and would only be slow with lost files.
pub async fn await_former_leaders_blocks<'b>(
    backend: &dyn Backend,
    blocks: impl DoubleEndedIterator<Item = &'b FileBlock> + Send,
) {
    let datanodes = backend.datanodes();
    if backend.leader_term().is_some_and(|term| datanodes.is_new_leader(term, Instant::now())) {
        let last_blocks = Vec::from_iter(blocks.rev().take(LATE_BLOCKS));
        join_all(last_blocks.into_iter().map(|block| await_late_report(datanodes, block))).await;
    }
}

/// Makes a client retry that needs a DataNode which this server may not know yet.
///
/// # Errors
/// Retriable if the cluster has DataNodes, and the server waits for them after its start.
pub fn check_reported(backend: &dyn Backend) -> Result<(), FsError> {
    if backend.datanodes().awaits_replicas(Instant::now())
        && backend.peek(|view| Ok(view.block_pool()?)).flatten().is_some()
    {
        let message = "The DataNodes have not reported to this server yet; retry";
        return Err(FsError::new(ErrorKind::Retriable, message));
    }
    Ok(())
}

/// Returns whether any DataNode is live.
///
/// # Errors
/// As [`check_reported`], if none is.
pub fn has_datanodes(backend: &dyn Backend) -> Result<bool, FsError> {
    match backend.datanodes().capacity(Instant::now()).capacity {
        0 => check_reported(backend).map(|()| false),
        _ => Ok(true),
    }
}

/// Converts a storage's type for Hadoop's protocols.
pub fn storage_type(kind: StorageKind) -> StorageTypeProto {
    match kind {
        StorageKind::Disk => StorageTypeProto::Disk,
        StorageKind::Ssd => StorageTypeProto::Ssd,
        StorageKind::Archive => StorageTypeProto::Archive,
        StorageKind::RamDisk => StorageTypeProto::RamDisk,
        StorageKind::Provided => StorageTypeProto::Provided,
        StorageKind::Nvdimm => StorageTypeProto::Nvdimm,
    }
}
