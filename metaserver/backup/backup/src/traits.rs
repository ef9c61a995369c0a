//! Interfaces to the local replica: [`Source`] for an upload, [`Sink`] for a restore.
//!
//! The server implements them over Raft and RocksDB, and the tests in memory. Keys and values are
//! opaque here. The source decides which rows are backed up, and must decide the same on every
//! replica.

use std::ops::{ControlFlow, Range};

use async_trait::async_trait;
use bytes::Bytes;
use metafs_format::{Format, form};
use metafs_namespace::backup::UploadProgress;
use metafs_namespace::block_backup::Eras;
use metafs_namespace::block_ids::Counters;
use metafs_namespace::features::{COMPLETE_TIME, RESTORE_CHOICE, WITNESSES};
use serde::{Deserialize, Serialize};
use tokio::sync::{oneshot, watch};

use crate::frame::{Position, Totals};
use crate::inspect::Backup;
use crate::meta::{Clocks, Cluster, FoundDamage, HISTORY, NEW_ADDRESS, Point, Target};
use crate::pack::Change;
use crate::timeline::RestorePoint;

/// The local replica failed, or is no longer the leader's.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct ReplicaError(pub String);

/// The leader's replica, which is backed up.
#[async_trait]
pub trait Source: Send + Sync + 'static {
    /// The format version of the cluster. No earlier snapshot has a higher one.
    fn format(&self) -> Format;

    /// While a wrong clock has left the replicated time ahead: the times since its jump, ms.
    fn doubtful_times(&self) -> Option<Range<i64>>;

    /// The eras of the block backup; `None`: the cluster uploads no blocks.
    fn eras(&self) -> Option<Eras> {
        None
    }

    /// The present time.
    fn clocks(&self) -> Clocks;

    /// Watches the applied index.
    fn applied(&self) -> watch::Receiver<u64>;

    /// Runs `read` on a consistent snapshot, on a thread that may block. A read takes about 10 ms.
    ///
    /// # Errors
    /// If the replica cannot be read.
    async fn read(&self, read: SnapshotRead) -> Result<(), ReplicaError>;

    /// The progress that this leader or an earlier one saved last.
    fn upload_progress(&self) -> UploadProgress;

    /// Replicates the progress through Raft. Neither of its numbers decreases.
    ///
    /// # Errors
    /// If it cannot be replicated now. This is not fatal: the upload saves it again later.
    async fn save_upload_progress(&self, progress: UploadProgress) -> Result<(), ReplicaError>;

    /// Replicates the known damage if it has changed, for [`crate::UploadConfig::damage`].
    ///
    /// # Errors
    /// As [`Self::save_upload_progress`].
    async fn save_damage(&self, damage: Option<FoundDamage>) -> Result<(), ReplicaError>;
}

/// The argument of [`Source::read`].
pub type SnapshotRead = Box<dyn FnOnce(&dyn Snapshot) + Send>;

impl dyn Source {
    /// Like [`Source::read`], and returns the result of `read`.
    pub(crate) async fn snapshot<T: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn Snapshot) -> T + Send + 'static,
    ) -> Result<T, ReplicaError> {
        let (sender, mut result) = oneshot::channel();
        self.read(Box::new(move |snapshot| drop(sender.send(read(snapshot))))).await?;
        result.try_recv().map_err(|_| ReplicaError("the snapshot was not read".into()))
    }
}

/// Whether the change log reaches back far enough for [`Snapshot::changed_keys`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeLogCoverage {
    /// It has all keys that changed after the given index.
    Complete,
    /// It was truncated after the given index, so some of these keys are unknown.
    Truncated,
}

/// A consistent snapshot of the replica.
pub trait Snapshot {
    /// The applied index: the snapshot has all log entries up to it, and no later one.
    fn applied(&self) -> u64;

    /// The replicated time, in ms since the epoch.
    fn time_ms(&self) -> i64;

    /// Counts and checksum of the namespace.
    ///
    /// # Errors
    /// If they cannot be read.
    fn totals(&self) -> Result<Totals, ReplicaError>;

    /// The last block id and generation stamp; both 0 without a block pool.
    ///
    /// # Errors
    /// If they cannot be read.
    fn block_counters(&self) -> Result<Counters, ReplicaError> {
        Ok(Counters::default())
    }

    /// See [`metafs_namespace::View::may_have_writers`].
    ///
    /// # Errors
    /// If rows cannot be read.
    fn may_have_writers(&self) -> Result<bool, ReplicaError> {
        Ok(false)
    }

    /// Whether a restore could make use of these rows. Those of an unfinished import are no
    /// namespace.
    ///
    /// # Errors
    /// If rows cannot be read.
    fn is_restorable(&self) -> Result<bool, ReplicaError> {
        Ok(true)
    }

    /// About how many rows a base backup has.
    fn estimated_rows(&self) -> u64;

    /// Visits the keys that log entries after `after` changed, until `visit` breaks.
    ///
    /// The order is that of the entries. Within an entry it is the same in every call. A key may
    /// come more than once. Keys of rows that are not backed up are left out.
    ///
    /// # Errors
    /// If the change log cannot be read.
    fn changed_keys(
        &self,
        after: u64,
        visit: &mut dyn FnMut(u64, &[u8]) -> ControlFlow<()>,
    ) -> Result<ChangeLogCoverage, ReplicaError>;

    /// Reads one row.
    ///
    /// # Errors
    /// If it cannot be read.
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, ReplicaError>;

    /// Visits all rows to back up whose key is greater than `after` (`None`: all), in the order of
    /// their keys, until `visit` breaks.
    ///
    /// # Errors
    /// If they cannot be read.
    #[expect(clippy::type_complexity, reason = "a visitor with two arguments")]
    fn scan(
        &self,
        after: Option<&[u8]>,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<(), ReplicaError>;
}

/// The position that a restore has reached; opaque to the sink.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Cursor {
    /// Nothing is loaded yet.
    #[default]
    Start,
    /// This number of rows of the base backup is loaded.
    Base(u64),
    /// The journal is replayed up to this batch, and so is this number of parts of the next one.
    Journal(Position, u32),
}

/// The backup that is restored, and the state that the restore must reach.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    /// Identifies the base backup. An interrupted restore continues only if it is the same.
    pub base_id: u128,
    /// Name and id of the cluster that wrote the backup, for messages.
    pub cluster: String,
    /// The epoch under which the backup is read; 0 in a restore that only reads.
    pub epoch: u64,
    /// The applied index of that cluster that is restored.
    pub index: u64,
    /// The replicated time at `index`, in ms.
    pub time_ms: i64,
    /// The last applied index that the cluster's leader reported, at least `index`. Entries in
    /// between were acknowledged and are lost. 0: not known.
    pub reported_index: u64,
    /// The replicated time at `reported_index`, in ms.
    pub reported_ms: i64,
    /// What the restored namespace must have.
    pub totals: Totals,
    /// About how many rows to load.
    pub rows: u64,
    /// About how many changes to replay.
    pub changes: u64,
    /// The time that is restored; `None`: the latest.
    #[serde(skip)]
    pub target: Option<Target>,
    /// Set if that is a recorded time. From format 7 on, a withdrawn one is marked as provisional.
    #[serde(skip)]
    pub point: Option<Point>,
    /// The latest complete time of the backup.
    #[serde(skip)]
    pub latest_point: Option<Point>,
    /// The newest recorded time of the backup, which may have exceptions.
    #[serde(skip)]
    pub newest_point: Option<Point>,
    /// The time that names the latest state of the backup, in ms; 0: not known.
    #[serde(skip)]
    pub latest_ms: i64,
    /// The newest recorded time, in ms, if the bucket of blocks has lost it.
    #[serde(skip)]
    pub lost_time_ms: Option<i64>,
    /// The URL at which the backup has continued.
    #[serde(skip)]
    pub moved_to: Option<String>,
}

form!(Plan {
    1 => totals,
    2 => target since HISTORY,
    3 => point since COMPLETE_TIME,
    4 => latest_point since COMPLETE_TIME,
    5 => newest_point since RESTORE_CHOICE,
    6 => latest_ms since RESTORE_CHOICE,
    7 => lost_time_ms since WITNESSES,
    8 => moved_to since NEW_ADDRESS,
});

impl Plan {
    /// Whether it restores the latest state, and leaves the backup to its owner.
    pub fn is_copy(&self) -> bool {
        self.epoch == 0 && self.target.is_none()
    }

    /// Whether it restores a time for which the backup still promises all files.
    pub fn is_complete_time(&self) -> bool {
        self.point.is_some_and(|point| point.is_complete())
    }

    /// Whether the cluster with this id wrote the restored backup.
    pub fn is_of(&self, cluster_id: &str) -> bool {
        self.cluster.ends_with(&format!(" ({cluster_id})"))
    }

    /// Whether the restored state has all that is in `backup`. The index of an idle owner rises.
    pub fn includes(&self, backup: &Backup) -> bool {
        self.is_of(&backup.summary.cluster_id)
            && (backup.index <= self.index || backup.checksum == self.totals.checksum)
    }

    pub(crate) fn of(RestorePoint { base, chain, last }: &RestorePoint, epoch: u64) -> Self {
        let Cluster { id, name } = &chain.cluster;
        let known = chain.applied >= last.to;
        Self {
            base_id: base.id,
            cluster: format!("{name} ({id})"),
            epoch,
            index: last.to,
            time_ms: last.time_ms,
            reported_index: if known { chain.applied } else { 0 },
            reported_ms: if known { chain.time_ms } else { 0 },
            totals: last.totals.clone(),
            rows: base.rows,
            changes: last.chain_changes.saturating_sub(base.start_changes),
            target: None,
            point: None,
            latest_point: None,
            newest_point: None,
            latest_ms: 0,
            lost_time_ms: None,
            moved_to: None,
        }
    }
}

/// The replicated state of a restore.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestoreProgress {
    /// The plan of the last [`Sink::begin`].
    pub plan: Plan,
    /// The cursor of the last applied chunk.
    pub cursor: Cursor,
    /// Changes in all applied chunks.
    pub changes: u64,
    /// The result, if the restore has ended; an error is the reason of the failure.
    pub ended: Option<Result<(), String>>,
}

/// The leader's replica, which a backup is restored into. It rejects all other writes.
///
/// All changes go through Raft, in the order of the calls.
#[async_trait]
pub trait Sink: Send + Sync + 'static {
    /// The format version of the cluster.
    fn format(&self) -> Format;

    /// The replicated state; `None`: no restore has begun. It includes everything that earlier
    /// leaders replicated.
    ///
    /// # Errors
    /// If the replica cannot be read or is not the leader's.
    async fn progress(&self) -> Result<Option<RestoreProgress>, ReplicaError>;

    /// Whether the replica still has the result of another restore, which this one is to replace.
    fn has_other_state(&self) -> bool {
        false
    }

    /// Begins a restore, or continues one.
    ///
    /// With `afresh`, the rows of an earlier restore are deleted first, and the cursor is
    /// [`Cursor::Start`]. Otherwise rows and cursor stay, and only the plan is replaced.
    ///
    /// # Errors
    /// If it cannot be replicated.
    async fn begin(&self, plan: Plan, afresh: bool) -> Result<(), ReplicaError>;

    /// Loads rows. Their keys are new, and ascend over all calls.
    ///
    /// It may return before the rows are applied; a later call then reports the error. The number
    /// of chunks in flight is bounded by memory. A chunk must take effect only if the replicated
    /// cursor is still [`Chunk::after`].
    ///
    /// # Errors
    /// If they cannot be replicated.
    async fn load(&self, chunk: Chunk) -> Result<(), ReplicaError>;

    /// Applies changes in order, to rows that may exist or not. Otherwise like [`Sink::load`].
    ///
    /// # Errors
    /// If they cannot be replicated.
    async fn replay(&self, chunk: Chunk) -> Result<(), ReplicaError>;

    /// Waits until all chunks are applied.
    ///
    /// # Errors
    /// If one of them was not.
    async fn flush(&self) -> Result<(), ReplicaError>;

    /// Computes the totals from the restored rows. What is in no row, such as
    /// [`Totals::counters`], is taken from `expected`, which the result is compared with.
    ///
    /// # Errors
    /// If the rows cannot be read.
    async fn totals(&self, expected: &Totals) -> Result<Totals, ReplicaError>;

    /// Ends the restore. After `Ok` the namespace has the plan's totals, counters included. An
    /// error explains why the backup cannot be restored, and may come before [`Sink::begin`].
    ///
    /// # Errors
    /// If it cannot be replicated.
    async fn end(&self, outcome: Result<(), String>) -> Result<(), ReplicaError>;
}

/// Rows or changes for a [`Sink`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Chunk {
    /// The replicated cursor before this chunk.
    pub after: Cursor,
    /// The replicated cursor after it.
    pub cursor: Cursor,
    pub changes: Vec<Change>,
}
