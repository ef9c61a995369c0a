//! What the manager shares with the rest of its server about the block backup.

use std::collections::{BTreeMap, VecDeque};
use std::time::Instant;

use metafs_namespace::block_backup::Prefix;
use metafs_namespace::blocks::FileBlock;
use metafs_types::BlockBackupStatus;
use metafs_types::block_jobs::{Job, JobResult};

use crate::block_set::BlockSet;
use crate::complete::{PointReport, PointRequest};
use crate::losses::Ledger;

/// A kind of jobs. Each has its own share of the workers, so that none waits for another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Lane {
    Check,
    Load,
    /// Uploads of blocks that were just finished or flushed.
    Fresh,
    /// All other uploads.
    Backlog,
    /// What must precede the deletion of the replicas of WARM and COLD blocks.
    Evict,
}

impl Lane {
    pub const ALL: [Self; 5] = [Self::Check, Self::Load, Self::Fresh, Self::Backlog, Self::Evict];
}

/// What the manager cannot read from the namespace.
#[derive(Clone, Debug, Default)]
pub struct BackupFacts {
    /// The id of this cluster; `None`: it must not upload, because another one owns the backup.
    pub uploader: Option<String>,
    /// That other cluster deletes the objects that only this one needs.
    pub is_fenced: bool,
    /// The leader has not verified the store, so it cannot tell whether workers see the same one.
    pub is_unverified: bool,
    /// Either part of the backup is damaged, or the checks after damage have not ended.
    pub has_known_damage: bool,
    /// The next leader would learn of damage only from the marks, so no repair may replace them.
    pub is_alarm_unsaved: bool,
    /// The leader has not found out yet whether the cluster may open an era at its place.
    pub opens_no_era: bool,
    /// The next step gets, or earlier ones got, all changes of blocks up to this log index.
    pub index: u64,
}

/// What the manager has found out about the block backup.
#[derive(Clone, Debug)]
pub struct BackupReport {
    /// Only the counts of blocks and the problems are set.
    pub status: BlockBackupStatus,
    /// The counts cover all changes up to this log index, and up to this time.
    pub checked: Option<(u64, Instant)>,
    /// It is not known yet which of the blocks without a replica have an object.
    pub is_probing: bool,
    /// Since when the oldest block waits for its upload.
    pub waiting_since: Option<Instant>,
    /// Some of the waiting blocks may be much older than that.
    pub has_backlog: bool,
    /// Objects that are in doubt wait for their check.
    pub has_doubts: bool,
    /// The ids of a few damaged blocks, and of a few that wait for their upload.
    pub examples: [Vec<u64>; 2],
}

#[derive(Debug, Default)]
pub(crate) struct JobBoard {
    /// By [`Lane`].
    pub ready: [VecDeque<Job>; Lane::ALL.len()],
    pub finished: Vec<(Job, JobResult)>,
    /// Blocks whose replica a client waits for.
    pub wanted: BlockSet,
    /// WARM and COLD blocks that count as HOT, and when a client last wanted to append to each.
    pub held: BTreeMap<u64, Instant>,
    /// Blocks whose objects are to be checked.
    pub doubted: BlockSet,
    /// Blocks of which a worker has not found all bytes. A read-only namespace cannot record
    /// that, and a block without a mark has no place for it.
    pub absent: BlockSet,
    /// What a worker has found of those, and of open blocks whose DataNodes are gone, if anything.
    pub beginnings: BTreeMap<u64, Prefix>,
    /// See [`crate::Datanodes::take_damage`].
    pub has_new_damage: bool,
    /// Blocks whose objects exist, but are archived.
    pub archived: BlockSet,
    /// Blocks that were uploaded again because of that.
    pub replaced: BlockSet,
    /// See [`crate::Datanodes::request_replacement`].
    pub is_replacement_requested: bool,
    /// Blocks without a good replica, whose object a worker has read to its end.
    pub found: BlockSet,
    pub losses: Ledger,
    pub report: Option<BackupReport>,
    pub point: PointRequest,
    /// With the number of the request that it answers.
    pub point_report: Option<(u64, PointReport)>,
}

impl JobBoard {
    /// The length of a block's entry in [`Self::beginnings`], or 0.
    pub fn beginning(&self, block: &FileBlock) -> u64 {
        match self.beginnings.get(&block.block.id) {
            Some(found) if found.line == block.line_stamp() => found.length,
            Some(found) => found.length.min(block.stored_length()),
            None => 0,
        }
    }

    /// Whether a worker has looked for all that the store has of an open block.
    pub fn has_searched(&self, id: u64) -> bool {
        self.absent.contains(id) || self.beginnings.contains_key(&id)
    }

    pub fn forget_search(&mut self, id: u64) {
        self.absent.remove(id);
        self.beginnings.remove(&id);
    }
}
