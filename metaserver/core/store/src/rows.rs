//! Reads the rows of the namespace, without a cache.
//!
//! Queries and batches read [`CurrentRows`]: the pending rows, and then RocksDB. Long scans read
//! [`SnapshotRows`], a RocksDB snapshot.

use std::borrow::Cow;
use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

use bytes::Bytes;
use metafs_namespace::inode::{Dentry, Inode};
use metafs_namespace::policies::InForce;
use metafs_namespace::rows::merge::Visitor;
use metafs_namespace::state::State;
use metafs_namespace::{Rows, RowsError, Settings, keys, read_dentry, read_state};
use parking_lot::RwLock;
use rocksdb::{DB, DBAccess, DBRawIteratorWithThreadMode, ReadOptions, Snapshot};

use crate::cache::Source;
use crate::change_log;
use crate::damage::Damage;
use crate::database;
use crate::disk::StoredRows;
use crate::name_filter::NameFilter;
use crate::pending::Pending;
use crate::reply_packs::{LastPacks, ReplyPacks, find_reply};
use crate::spread;

/// What readers need besides the database, as of one batch. A clone stays at that batch.
#[derive(Clone)]
pub(crate) struct Version {
    pub pending: Pending,
    /// The pending rows before those, which RocksDB is getting. It may have them already.
    pub frozen: Option<Pending>,
    /// Later batches add to these two. That costs a clone a lookup in vain at most.
    pub names: Arc<RwLock<NameFilter>>,
    pub replies: Arc<RwLock<ReplyPacks>>,
    pub last_packs: LastPacks,
    pub settings: Option<Arc<Settings>>,
    pub counters: State,
}

/// Reads the rows as of the last entry that was applied when the reader started.
pub(crate) struct CurrentRows<'a> {
    pub stored: StoredRows<'a>,
    pub version: &'a Version,
}

impl CurrentRows<'_> {
    fn get_row(&self, key: &[u8]) -> Result<Option<Bytes>, RowsError> {
        self.version.pending.get(key, || match &self.version.frozen {
            Some(frozen) => frozen.get(key, || self.stored.get(key)),
            None => self.stored.get(key),
        })
    }

    fn scan_rows(
        &self,
        prefix: &[u8],
        from: Bound<&[u8]>,
        may_give_up: bool,
        visit: &mut Visitor<'_>,
    ) -> Result<bool, RowsError> {
        let scan_stored =
            |visit: &mut Visitor<'_>| self.stored.scan(prefix, from, may_give_up, visit);
        self.version.pending.scan(prefix, from, visit, |visit| match &self.version.frozen {
            Some(frozen) => frozen.scan(prefix, from, visit, scan_stored),
            None => scan_stored(visit),
        })
    }
}

impl Rows for CurrentRows<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RowsError> {
        let Some(call) = keys::split_retry(key) else { return self.get_row(key) };
        let mut packs = self.version.replies.read().packs_of(call);
        packs.retain(|pack| self.version.last_packs.includes(call.0, *pack));
        find_reply(call, &packs, |key| self.get_row(key))
    }

    fn scan(
        &self,
        prefix: &[u8],
        from: Bound<&[u8]>,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<(), RowsError> {
        self.scan_rows(prefix, from, false, visit).map(drop)
    }

    fn try_scan(
        &self,
        prefix: &[u8],
        from: Bound<&[u8]>,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<bool, RowsError> {
        self.scan_rows(prefix, from, true, visit)
    }

    fn dentry(&self, parent: u64, name: &[u8]) -> Result<Option<Dentry>, RowsError> {
        let is_absent = self.version.names.read().is_absent(parent, name);
        if is_absent { Ok(None) } else { read_dentry(self, parent, name) }
    }

    fn settings(&self) -> Result<Cow<'_, Option<Arc<Settings>>>, RowsError> {
        Ok(Cow::Borrowed(&self.version.settings))
    }

    fn state(&self) -> Result<Cow<'_, State>, RowsError> {
        Ok(Cow::Borrowed(&self.version.counters))
    }
}

impl Source for CurrentRows<'_> {
    fn is_slow(&self) -> bool {
        self.stored.is_slow()
    }

    fn some_inodes(&self, ids: &[u64]) -> Vec<Arc<Inode>> {
        spread::read(ids, |id| self.inode(id).ok().flatten())
    }

    fn some_blocks(&self, files: &[u64]) -> Vec<(u64, Bytes)> {
        let rows = spread::read(files, |file| Some((file, self.get(&keys::block(file, 0)).ok()?)));
        rows.into_iter().filter_map(|(file, row)| Some((file, row?))).collect()
    }
}

/// Reads the rows as of one log index, while the state machine keeps applying entries.
pub struct SnapshotRows<'a> {
    db: &'a DB,
    damage: &'a Damage,
    snapshot: Snapshot<'a>,
    applied: u64,
    /// Those of the store, so that a scan need not build their index again.
    pub(crate) policies: Option<InForce>,
}

impl<'a> SnapshotRows<'a> {
    pub(crate) fn new(db: &'a DB, damage: &'a Damage) -> Result<Self, RowsError> {
        let mut rows = Self { db, damage, snapshot: db.snapshot(), applied: 0, policies: None };
        let applied = database::decode_applied(rows.get(&database::APPLIED_KEY)?.as_deref());
        let applied = applied.map_err(|e| RowsError::Storage(e.to_string()))?;
        rows.applied = applied.map_or(0, |id| id.index);
        Ok(rows)
    }

    fn checked<T>(&self, read: Result<T, RowsError>) -> Result<T, RowsError> {
        read.inspect_err(|e| self.damage.check_read(self.db, e))
    }

    /// The last log index that was applied to these rows.
    pub fn applied(&self) -> u64 {
        self.applied
    }

    /// Calls `visit` for each change after `index` to a row that is part of the backup.
    ///
    /// `visit` gets the key and a log index at or after the change, in the order of the log. A key
    /// that changed several times comes several times. Returns false if the change log does not
    /// reach back to `index`.
    pub fn visit_changed(
        &self,
        index: u64,
        visit: &mut dyn FnMut(u64, &[u8]) -> ControlFlow<()>,
    ) -> Result<bool, RowsError> {
        self.checked(change_log::visit_changed(&self.snapshot, index, visit))
    }
}

impl Rows for SnapshotRows<'_> {
    fn state(&self) -> Result<Cow<'_, State>, RowsError> {
        let mut state = read_state(self)?;
        if state.policies == self.policies {
            state.policies.clone_from(&self.policies);
        }
        Ok(Cow::Owned(state))
    }

    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RowsError> {
        Ok(self.checked(self.snapshot.get(key).map_err(storage_error))?.map(Bytes::from))
    }

    fn scan(
        &self,
        prefix: &[u8],
        from: Bound<&[u8]>,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<(), RowsError> {
        let mut options = scan_options(prefix);
        // A one-byte prefix is a whole table, not the entries of one directory.
        if prefix.len() == 1 {
            options.set_readahead_size(1 << 20);
        }
        options.fill_cache(false);
        let iterator = self.snapshot.raw_iterator_opt(options);
        self.checked(scan(iterator, prefix, from, visit).map_err(storage_error))
    }
}

/// Converts an error for Raft and for the start, and marks it if a row is corrupt.
pub fn io_error(error: &RowsError) -> std::io::Error {
    match error {
        RowsError::Corrupt { .. } => metafs_consensus::corruption::error(error.to_string()),
        RowsError::Storage(_) | RowsError::NewerFormat(_) => {
            std::io::Error::other(error.to_string())
        }
    }
}

pub(crate) fn storage_error(error: rocksdb::Error) -> RowsError {
    RowsError::Storage(error.to_string())
}

pub(crate) fn scan_options(prefix: &[u8]) -> ReadOptions {
    let mut options = ReadOptions::default();
    if let Some(end) = successor(prefix) {
        options.set_iterate_upper_bound(end);
    }
    options
}

/// Returns the first key after all keys that start with `prefix`, if there is one.
pub(crate) fn successor(prefix: &[u8]) -> Option<Vec<u8>> {
    let kept = prefix.iter().rposition(|b| *b != u8::MAX)?;
    let mut end = prefix[..=kept].to_vec();
    end[kept] += 1;
    Some(end)
}

pub(crate) fn scan<D: DBAccess>(
    mut iterator: DBRawIteratorWithThreadMode<'_, D>,
    prefix: &[u8],
    from: Bound<&[u8]>,
    visit: &mut Visitor<'_>,
) -> Result<(), rocksdb::Error> {
    match from {
        Bound::Included(key) => iterator.seek(key.max(prefix)),
        Bound::Excluded(key) => {
            iterator.seek(key.max(prefix));
            if iterator.key() == Some(key) {
                iterator.next();
            }
        }
        Bound::Unbounded => iterator.seek(prefix),
    }
    while let Some((key, value)) = iterator.item() {
        if !key.starts_with(prefix) || visit(key, value).is_break() {
            return Ok(());
        }
        iterator.next();
    }
    iterator.status()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn successor_is_the_first_key_after_the_prefix() {
        assert_eq!(successor(&[1, 2]), Some(vec![1, 3]));
        assert_eq!(successor(&[1, 255, 255]), Some(vec![2]));
        assert_eq!(successor(&[255]), None);
        assert_eq!(successor(&[]), None);
    }
}
