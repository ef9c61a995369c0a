//! Reads the rows for base backups and batches from a [`Snapshot`].
//!
//! The functions run on a thread that may block. Each reads one blob and returns. So no snapshot is
//! held for long, and memory is bounded.

use std::collections::HashSet;
use std::ops::ControlFlow;

use xxhash_rust::xxh3::xxh3_128;

use crate::frame::Totals;
use crate::pack::{BlobInfo, Packer, RowTooLarge};
use crate::traits::{ChangeLogCoverage, ReplicaError, Snapshot};

/// A position in the change log.
///
/// The keys of all entries below `index` are done, and so are the first `skip` keys of this entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChangeLogPosition {
    /// Log index of an entry, at least 1.
    pub index: u64,
    pub skip: u32,
}

/// Why rows could not be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SnapshotError {
    /// The replica failed.
    #[error(transparent)]
    Replica(#[from] ReplicaError),
    /// A row is too large for the backup.
    #[error(transparent)]
    RowTooLarge(#[from] RowTooLarge),
}

/// Changed rows, read from one snapshot.
#[derive(Debug, PartialEq, Eq)]
pub struct ChangedRows {
    pub blob_info: BlobInfo,
    pub blob: Vec<u8>,
    pub end: ChangesEnd,
}

/// Where the changes in [`ChangedRows`] end.
#[derive(Debug, PartialEq, Eq)]
pub enum ChangesEnd {
    /// The blob is full. Continue at this position.
    Partial(ChangeLogPosition),
    /// At the snapshot. All changes since the first position, together, lead to this state.
    Complete(ReplicaState),
}

/// The state of the replica at one applied index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaState {
    pub index: u64,
    /// The replicated time, in ms.
    pub time_ms: i64,
    pub totals: Totals,
}

impl ReplicaState {
    /// The state of a snapshot.
    ///
    /// # Errors
    /// If it cannot be read.
    pub fn of(snapshot: &dyn Snapshot) -> Result<Self, ReplicaError> {
        let totals = snapshot.totals()?;
        Ok(Self { index: snapshot.applied(), time_ms: snapshot.time_ms(), totals })
    }
}

/// Reads the rows that changed since `from`; `None`: the change log was truncated after `from`.
///
/// If the blob is full, the next call continues in a later snapshot. The result is still correct.
/// The last change of a key is in exactly one of the blobs. The snapshot of this blob has the
/// change, and nothing changed the key afterwards. So its value is that of the snapshot that ends
/// the batch.
///
/// # Errors
/// If rows cannot be read, or one is too large.
pub fn read_changes(
    snapshot: &dyn Snapshot,
    from: ChangeLogPosition,
    limit: usize,
) -> Result<Option<ChangedRows>, SnapshotError> {
    let mut packer = Packer::default();
    // Hashes of the keys in the blob. A repeated key has the same value in the same snapshot.
    let mut seen = HashSet::new();
    let mut position = ChangeLogPosition { index: from.index, skip: 0 };
    let mut visit = |position: ChangeLogPosition, key: &[u8]| -> Result<bool, SnapshotError> {
        let done = position.index == from.index && position.skip < from.skip;
        if done || !seen.insert(xxh3_128(key)) {
            return Ok(true);
        }
        let value = snapshot.get(key)?;
        Ok(packer.push(key, value.as_deref(), limit)?)
    };
    let mut stopped: Result<bool, SnapshotError> = Ok(false);
    let coverage = snapshot.changed_keys(from.index.saturating_sub(1), &mut |index, key| {
        if index != position.index {
            position = ChangeLogPosition { index, skip: 0 };
        }
        match visit(position, key) {
            Ok(true) => {
                position.skip += 1;
                return ControlFlow::Continue(());
            }
            Ok(false) => stopped = Ok(true),
            Err(error) => stopped = Err(error),
        }
        ControlFlow::Break(())
    })?;
    if coverage == ChangeLogCoverage::Truncated {
        return Ok(None);
    }
    let end = if stopped? {
        ChangesEnd::Partial(position)
    } else {
        ChangesEnd::Complete(ReplicaState::of(snapshot)?)
    };
    let (blob_info, blob) = packer.finish();
    Ok(Some(ChangedRows { blob_info, blob, end }))
}

/// Rows in the order of their keys, read from one snapshot.
#[derive(Debug, PartialEq, Eq)]
pub struct ScannedRows {
    pub blob_info: BlobInfo,
    pub blob: Vec<u8>,
    /// The last key in the blob, after which the next scan continues; empty: there are no rows.
    pub last: Vec<u8>,
    /// Whether no rows follow.
    pub done: bool,
    /// The applied index of the snapshot.
    pub index: u64,
    /// About how many rows there are in total.
    pub estimated: u64,
}

/// Reads the rows whose keys are greater than `after` (empty: all).
///
/// # Errors
/// If rows cannot be read, or one is too large.
pub fn scan_rows(
    snapshot: &dyn Snapshot,
    after: &[u8],
    limit: usize,
) -> Result<ScannedRows, SnapshotError> {
    let mut packer = Packer::default();
    let (mut last, mut done) = (Vec::new(), true);
    let mut failed = None;
    snapshot.scan((!after.is_empty()).then_some(after), &mut |key, value| match packer.push(
        key,
        Some(value),
        limit,
    ) {
        Ok(true) => {
            last.clear();
            last.extend_from_slice(key);
            ControlFlow::Continue(())
        }
        Ok(false) => {
            done = false;
            ControlFlow::Break(())
        }
        Err(error) => {
            failed = Some(error);
            ControlFlow::Break(())
        }
    })?;
    if let Some(error) = failed {
        return Err(error.into());
    }
    let (blob_info, blob) = packer.finish();
    let (index, estimated) = (snapshot.applied(), snapshot.estimated_rows());
    Ok(ScannedRows { blob_info, blob, last, done, index, estimated })
}

#[cfg(test)]
mod tests;
