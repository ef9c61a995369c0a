//! The change log: the keys of rows that changed and that the backup in Tablestore may still need.
//!
//! Each replica keeps its own change log, so that it can continue the upload when it becomes the
//! leader. It is written in the same RocksDB batch as the changes; the upload reads it
//! through a snapshot. See `docs/adr/0012-change-log.md`.
//!
//! Each RocksDB batch adds one row. Its key is the last log index of the batch. Its value is a
//! running total of bytes, followed by the changed keys. Because of the total, truncation reads
//! only one row, however many it deletes; it must be fast, since the next write waits for it.
//!
//! Batches differ between replicas. A reader that asks for the changes after an index may therefore
//! also get keys that changed a little earlier, which does no harm. It must also get the keys of
//! rows that changed back within a batch, as the index may lie between the two changes.

use std::ops::ControlFlow;

use metafs_consensus::codec;
use metafs_namespace::backup::is_backed_up;
use metafs_namespace::keys::table;
use metafs_namespace::{Changes, RowsError};
use rocksdb::{DB, ReadOptions, Snapshot, WriteBatch};
use serde::{Deserialize, Serialize};

/// Key of the [`Extent`].
const EXTENT_KEY: [u8; 2] = [table::STORAGE, b'T'];
/// Prefix of the rows with changed keys.
const PREFIX: [u8; 2] = [table::STORAGE, b'd'];
/// First key after these rows.
const PREFIX_END: [u8; 2] = [table::STORAGE, b'd' + 1];

/// Maximum size of the change log in bytes of keys: about ten million changes.
///
/// Beyond it the change log is cleared. The upload then starts a new base backup, which is faster
/// than catching up.
const MAX_BYTES: u64 = 1 << 30;

/// Bytes of pending keys at which they are written.
const MAX_PENDING_BYTES: usize = 256 << 10;

/// The part of the log that the change log covers, and its size.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Extent {
    /// All changes after this log index are in the change log.
    pub start: u64,
    /// Bytes of keys ever written.
    written: u64,
    /// Bytes of keys deleted since.
    truncated: u64,
}

/// How a batch updates the change log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Update {
    extent: Option<Extent>,
    /// Delete all existing rows.
    clear: bool,
    /// Add a row with the keys that the batch changed.
    append: bool,
}

/// Decides how a batch updates the change log. Pure.
///
/// `enabled`: a backup is configured. `before`: the log index before the batch. `last`: its last
/// log index. `added`: the bytes of keys that it changed.
fn plan_update(
    extent: Option<Extent>,
    enabled: bool,
    (before, last): (u64, u64),
    added: u64,
) -> Update {
    if !enabled {
        return Update { extent: None, clear: extent.is_some(), append: false };
    }
    let empty = Extent { start: before, written: 0, truncated: 0 };
    let Extent { start, written, truncated } = extent.unwrap_or(empty);
    let written = written.saturating_add(added);
    if written.saturating_sub(truncated) > MAX_BYTES {
        let extent = Some(Extent { start: last, written, truncated: written });
        return Update { extent, clear: true, append: false };
    }
    // Rows without an extent have an earlier format.
    let clear = extent.is_none();
    Update { extent: Some(Extent { start, written, truncated }), clear, append: added > 0 }
}

fn row_key(index: u64) -> [u8; 10] {
    let mut key = [0; 10];
    let (prefix, number) = key.split_at_mut(PREFIX.len());
    prefix.copy_from_slice(&PREFIX);
    number.copy_from_slice(&index.to_be_bytes());
    key
}

fn error(reason: impl std::fmt::Display) -> RowsError {
    RowsError::Storage(format!("change log: {reason}"))
}

/// Splits a row into the bytes written up to and including this row, and its keys.
fn split_row(row: &[u8]) -> Result<(u64, &[u8]), RowsError> {
    let (written, keys) = row.split_first_chunk().ok_or_else(|| error("incomplete row"))?;
    Ok((u64::from_le_bytes(*written), keys))
}

/// What the batches since the last write to RocksDB add to the change log.
#[derive(Default)]
pub(crate) struct PendingKeys {
    /// The log index after which `keys` has all changes, and the last log index.
    span: (u64, u64),
    /// The changed keys that are part of the backup, each after its length.
    keys: Vec<u8>,
    /// Whether a backup was configured at the last batch.
    enabled: bool,
    /// Whether a batch was not recorded, so that the existing rows are of no use.
    has_gap: bool,
    backed_up_index: Option<u64>,
}

impl PendingKeys {
    pub fn after(index: u64) -> Self {
        Self { span: (index, index), ..Self::default() }
    }

    /// Adds a batch that ends with the log index `last`.
    pub fn add(&mut self, changes: &Changes, last: u64) -> Result<(), RowsError> {
        if !changes.log_for_backup {
            *self = Self { has_gap: true, ..Self::after(last) };
            return Ok(());
        }
        (self.enabled, self.span.1) = (true, last);
        self.backed_up_index = self.backed_up_index.max(changes.backed_up_index);
        let changed = changes
            .rows
            .iter()
            .map(|row| row.key)
            .chain(changes.reverted.iter().map(Vec::as_slice));
        for key in changed.filter(|key| is_backed_up(key)) {
            let length = u16::try_from(key.len()).map_err(error)?;
            self.keys.extend_from_slice(&length.to_le_bytes());
            self.keys.extend_from_slice(key);
        }
        Ok(())
    }

    pub fn is_full(&self) -> bool {
        self.keys.len() >= MAX_PENDING_BYTES
    }
}

/// Adds the `pending` keys to the RocksDB batch `write`.
pub(crate) fn update(
    db: &DB,
    write: &mut WriteBatch,
    extent: Option<Extent>,
    pending: &PendingKeys,
) -> Result<(), RowsError> {
    let PendingKeys { span, ref keys, enabled, has_gap, backed_up_index } = *pending;
    let continued = if enabled && has_gap { None } else { extent };
    let Update { extent: mut new, clear, append } =
        plan_update(continued, enabled, span, keys.len() as u64);
    if clear {
        write.delete_range(PREFIX, PREFIX_END);
    }
    if append {
        let written = new.map_or(0, |extent| extent.written);
        write.put(row_key(span.1), [&written.to_le_bytes(), &keys[..]].concat());
    }
    if let (Some(extent), Some(uploaded)) = (&mut new, backed_up_index)
        && !clear
    {
        truncate(db, write, extent, uploaded)?;
    }
    if new != extent {
        match new {
            Some(extent) => {
                let row = codec::encode("extent", &extent).map_err(error)?;
                write.put(EXTENT_KEY, row);
            }
            None => write.delete(EXTENT_KEY),
        }
    }
    Ok(())
}

/// Deletes the changes up to `uploaded`, which the backup has.
fn truncate(
    db: &DB,
    write: &mut WriteBatch,
    extent: &mut Extent,
    uploaded: u64,
) -> Result<(), RowsError> {
    if uploaded <= extent.start {
        return Ok(());
    }
    let mut options = ReadOptions::default();
    options.set_iterate_lower_bound(PREFIX);
    let mut iterator = db.raw_iterator_opt(options);
    iterator.seek_for_prev(row_key(uploaded));
    if let Some(row) = iterator.value() {
        extent.truncated = split_row(row)?.0;
    }
    iterator.status().map_err(error)?;
    write.delete_range(&PREFIX[..], &row_key(uploaded.saturating_add(1))[..]);
    extent.start = uploaded;
    Ok(())
}

/// Reads the extent; `None` if there is no change log.
pub(crate) fn read_extent(db: &DB) -> Result<Option<Extent>, RowsError> {
    decode_extent(db.get(EXTENT_KEY))
}

fn decode_extent(
    row: Result<Option<Vec<u8>>, rocksdb::Error>,
) -> Result<Option<Extent>, RowsError> {
    let row = row.map_err(error)?;
    row.map(|bytes| codec::decode("extent", &bytes)).transpose().map_err(error)
}

/// Implements [`super::rows::SnapshotRows::visit_changed`].
pub(crate) fn visit_changed(
    snapshot: &Snapshot<'_>,
    index: u64,
    visit: &mut dyn FnMut(u64, &[u8]) -> ControlFlow<()>,
) -> Result<bool, RowsError> {
    if decode_extent(snapshot.get(EXTENT_KEY))?.is_none_or(|extent| extent.start > index) {
        return Ok(false);
    }
    let mut options = ReadOptions::default();
    options.set_iterate_upper_bound(PREFIX_END);
    options.fill_cache(false);
    let mut iterator = snapshot.raw_iterator_opt(options);
    iterator.seek(row_key(index.saturating_add(1)));
    while let Some((row, value)) = iterator.item() {
        let (_, mut keys) = split_row(value)?;
        let Some(last) = row.split_last_chunk::<8>().map(|(_, last)| u64::from_be_bytes(*last))
        else {
            return Err(error("row without a log index"));
        };
        while let Some((length, rest)) = keys.split_first_chunk::<2>() {
            let Some((key, rest)) = rest.split_at_checked(u16::from_le_bytes(*length).into())
            else {
                return Err(error("incomplete row"));
            };
            if visit(last, key).is_break() {
                return Ok(true);
            }
            keys = rest;
        }
        iterator.next();
    }
    iterator.status().map_err(error)?;
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn change_log_exists_while_a_backup_is_configured() {
        let created = plan_update(None, true, (4, 7), 30);
        assert_eq!(created.extent, Some(Extent { start: 4, written: 30, truncated: 0 }));
        assert!(created.append && created.clear);
        let unchanged = plan_update(created.extent, true, (7, 8), 0);
        assert_eq!(unchanged, Update { extent: created.extent, clear: false, append: false });
        let disabled = plan_update(created.extent, false, (8, 9), 10);
        assert_eq!(disabled, Update { extent: None, clear: true, append: false });
        let none = plan_update(None, false, (8, 9), 10);
        assert_eq!(none, Update { extent: None, clear: false, append: false });
    }

    #[test]
    fn change_log_is_cleared_when_it_exceeds_its_limit() {
        let full = Some(Extent { start: 4, written: MAX_BYTES + 7, truncated: 7 });
        assert!(!plan_update(full, true, (8, 9), 0).clear);
        let update = plan_update(full, true, (8, 9), 1);
        let written = MAX_BYTES + 8;
        assert_eq!(update.extent, Some(Extent { start: 9, written, truncated: written }));
        assert!(update.clear && !update.append);
    }

    #[test]
    fn truncation_counts_the_bytes_of_all_deleted_rows() {
        let dir = tempfile::tempdir().unwrap();
        let db = DB::open_default(dir.path()).unwrap();
        let mut extent = None;
        for index in 1..=100 {
            let mut write = WriteBatch::default();
            let update = plan_update(extent, true, (index - 1, index), index);
            let written = update.extent.unwrap().written;
            let keys = vec![0u8; index as usize];
            write.put(row_key(index), [&written.to_le_bytes()[..], &keys].concat());
            db.write(write).unwrap();
            extent = update.extent;
        }
        let mut extent = extent.unwrap();
        for uploaded in [0, 1, 40, 40, 99, 100, 200] {
            let mut write = WriteBatch::default();
            truncate(&db, &mut write, &mut extent, uploaded).unwrap();
            db.write(write).unwrap();
            let left: u64 = (uploaded + 1..=100).sum();
            let expected = Extent { start: uploaded, written: 5050, truncated: 5050 - left };
            assert_eq!(extent, expected);
            let rows = db.iterator(rocksdb::IteratorMode::Start).count() as u64;
            assert_eq!(rows, 100_u64.saturating_sub(uploaded));
        }
    }
}
