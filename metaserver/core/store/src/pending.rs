//! Applied changes that RocksDB does not have yet. Pure.
//!
//! Most rows change again soon: directories, counters, leases, open files. So the changes of many
//! batches are collected here, and written together. See `docs/adr/0031-pending-rows.md`.
//!
//! A clone of [`Pending`] keeps seeing the changes as they were, while later batches are added.

use std::ops::{Bound, ControlFlow, Range};
use std::sync::Arc;

use bytes::Bytes;
use metafs_namespace::rows::merge::{Copied, Visitor, scan_merged};
use metafs_namespace::{RowChange, RowChanges, RowMap, RowsError};
use parking_lot::{RwLock, RwLockReadGuard, RwLockWriteGuard};

/// Number of rows at which they are written. That takes a few milliseconds.
const MAX_ROWS: usize = 8192;

/// Like [`MAX_ROWS`], for the bytes of all changes, including those that later ones have replaced.
const MAX_BYTES: usize = 4 << 20;

/// Number of rows that a scan copies at once. It holds no lock while it visits them.
const SCAN_STEP: usize = 8;

/// Number of rows of a batch after which waiting readers get the lock.
const ADD_STEP: usize = 64;

/// Returns a number that sorts like the first 16 bytes of `key`. It decides most comparisons.
fn sort_prefix(key: &[u8]) -> u128 {
    let mut head = [0; 16];
    let length = key.len().min(head.len());
    head[..length].copy_from_slice(&key[..length]);
    u128::from_be_bytes(head)
}

#[derive(Clone)]
struct Value {
    /// Its place in [`PendingRows::values`]; `None`: deleted.
    place: Option<Range<usize>>,
    /// The number of the batch that wrote it.
    batch: u64,
    /// The position in [`PendingRows::replaced`] of the value before, which a clone may need.
    before: Option<usize>,
}

struct Row {
    value: Value,
    /// The database has no such row, so a deletion need not be written.
    is_new: bool,
}

/// The difference between the applied rows and those in the database.
#[derive(Default)]
pub(crate) struct PendingRows {
    /// Prefixes under which all rows of the database are deleted, each with its batch.
    cleared: Vec<(u64, Vec<u8>)>,
    rows: RowMap<Row>,
    replaced: Vec<Value>,
    values: Vec<u8>,
    bytes: usize,
}

impl PendingRows {
    fn set(&mut self, RowChange { key, value, is_new }: RowChange<'_>, batch: u64) {
        self.bytes += key.len() + value.map_or(0, <[u8]>::len);
        let empty = |before| Value { place: None, batch, before };
        let row = &mut self.rows.get_or_insert(key, || Row { value: empty(None), is_new }).value;
        if row.batch != batch {
            let before = Some(self.replaced.len());
            self.replaced.push(std::mem::replace(row, empty(before)));
        }
        match (value, &row.place) {
            (None, _) => row.place = None,
            (Some(value), Some(place)) if place.len() == value.len() => {
                self.values[place.clone()].copy_from_slice(value);
            }
            (Some(value), _) => {
                row.place = Some(self.values.len()..self.values.len() + value.len());
                self.values.extend_from_slice(value);
            }
        }
    }

    fn bytes_of(&self, value: &Value) -> Option<&[u8]> {
        value.place.clone().map(|place| &self.values[place])
    }

    /// The value of a row after `batch`. `None`: no batch until then has changed it.
    fn value_at(&self, row: &Row, batch: u64) -> Option<Option<Bytes>> {
        let mut value = &row.value;
        while value.batch > batch {
            value = &self.replaced[value.before?];
        }
        Some(self.bytes_of(value).map(Bytes::copy_from_slice))
    }

    fn cleared_at(&self, batch: u64) -> impl Iterator<Item = &[u8]> {
        self.cleared.iter().filter(move |(by, _)| *by <= batch).map(|(_, prefix)| &prefix[..])
    }

    /// Whether the rows must be written before more are added.
    pub fn is_full(&self) -> bool {
        self.rows.len() >= MAX_ROWS || self.bytes >= MAX_BYTES || !self.cleared.is_empty()
    }

    pub fn rows(&self) -> usize {
        self.rows.len()
    }

    /// The bytes of all changes.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// The prefixes to delete from the database, before [`PendingRows::changes`] are written.
    pub fn cleared(&self) -> impl Iterator<Item = &[u8]> {
        self.cleared_at(u64::MAX)
    }

    /// The rows to put (`Some`) or to delete, sorted.
    pub fn changes(&self) -> impl Iterator<Item = (&[u8], Option<&[u8]>)> {
        let rows = self.rows.iter().filter(|(_, row)| row.value.place.is_some() || !row.is_new);
        let mut sorted = Vec::with_capacity(self.rows.len());
        sorted.extend(rows.map(|(key, row)| (sort_prefix(key), key, row)));
        if sorted.len() > 2 * MAX_ROWS {
            // So many rows come from a restore, and nearly all are in order. This sort uses that.
            sorted.sort_by_key(|(prefix, key, _)| (*prefix, *key));
        } else {
            sorted.sort_unstable_by_key(|(prefix, key, _)| (*prefix, *key));
        }
        sorted.into_iter().map(|(_, key, row)| (key, self.bytes_of(&row.value)))
    }
}

/// The pending rows as of one batch. Only the original may change them, no clone.
#[derive(Clone, Default)]
pub(crate) struct Pending {
    rows: Arc<RwLock<PendingRows>>,
    batch: u64,
}

impl Pending {
    /// Deletes all rows under the `cleared` prefixes, and then applies `changes`.
    pub fn add(&mut self, cleared: Vec<Vec<u8>>, changes: &RowChanges) {
        self.batch += 1;
        let mut all = self.rows.write();
        for prefix in cleared {
            let keys = all.rows.iter().map(|(key, _)| key).filter(|key| key.starts_with(&prefix));
            for key in &keys.map(<[u8]>::to_vec).collect::<Vec<_>>() {
                all.set(RowChange { key, value: None, is_new: false }, self.batch);
            }
            all.cleared.push((self.batch, prefix));
        }
        // Readers would wait for a table that grows.
        let expected = if self.batch == 1 { MAX_ROWS } else { 0 };
        all.rows.reserve(changes.len().max(expected));
        for (number, change) in (1..).zip(changes.iter()) {
            all.set(change, self.batch);
            if number % ADD_STEP == 0 {
                RwLockWriteGuard::bump(&mut all);
            }
        }
    }

    /// Returns empty pending rows. They have the memory of these, unless a clone still needs that.
    pub fn emptied(mut self) -> Self {
        match Arc::get_mut(&mut self.rows).map(RwLock::get_mut) {
            Some(PendingRows { cleared, rows, replaced, values, bytes }) => {
                cleared.clear();
                rows.clear();
                replaced.clear();
                values.clear();
                *bytes = 0;
                Self { batch: 0, ..self }
            }
            _ => Self::default(),
        }
    }

    /// Whether their memory is small enough to keep for [`Self::emptied`].
    pub fn is_worth_keeping(&self) -> bool {
        let all = self.all();
        all.rows.len() <= 2 * MAX_ROWS && all.bytes <= MAX_BYTES
    }

    /// The changes of all batches, to write them.
    pub fn all(&self) -> RwLockReadGuard<'_, PendingRows> {
        self.rows.read()
    }

    fn copy(&self, prefix: &[u8], from: Bound<&[u8]>) -> Vec<Copied> {
        let all = self.all();
        let rows = all.rows.scan(prefix, from);
        rows.filter_map(|(key, row)| {
            all.value_at(row, self.batch).map(|value| (key.to_vec(), value))
        })
        .take(SCAN_STEP)
        .collect()
    }

    /// Reads a row. `get_stored` reads it from the database.
    pub fn get(
        &self,
        key: &[u8],
        get_stored: impl FnOnce() -> Result<Option<Bytes>, RowsError>,
    ) -> Result<Option<Bytes>, RowsError> {
        let all = self.all();
        match all.rows.get(key).and_then(|row| all.value_at(row, self.batch)) {
            Some(value) => Ok(value),
            None if all.cleared_at(self.batch).any(|prefix| key.starts_with(prefix)) => Ok(None),
            None => {
                drop(all);
                get_stored()
            }
        }
    }

    /// Implements [`metafs_namespace::Rows::try_scan`]. `scan_stored` does the same in the database.
    pub fn scan(
        &self,
        prefix: &[u8],
        from: Bound<&[u8]>,
        visit: &mut Visitor<'_>,
        scan_stored: impl FnOnce(&mut Visitor<'_>) -> Result<bool, RowsError>,
    ) -> Result<bool, RowsError> {
        let cleared: Vec<_> = self.all().cleared_at(self.batch).map(<[u8]>::to_vec).collect();
        let is_cleared = |key: &[u8]| cleared.iter().any(|prefix| key.starts_with(prefix));
        let steps = std::iter::successors(Some(self.copy(prefix, from)), |step| {
            step.get(SCAN_STEP - 1).map(|(last, _)| self.copy(prefix, Bound::Excluded(last)))
        });
        scan_merged(steps.flatten(), visit, |visit| {
            let visit_kept: &mut Visitor<'_> = &mut |key, value| {
                if is_cleared(key) { ControlFlow::Continue(()) } else { visit(key, value) }
            };
            Ok(is_cleared(prefix) || scan_stored(visit_kept)?)
        })
    }
}

#[cfg(test)]
mod tests {
    use metafs_namespace::{Changes, MemoryRows, Rows};
    use proptest::prelude::*;

    use super::*;

    #[derive(Clone, Debug)]
    enum Step {
        Set(Vec<u8>, Option<u8>),
        Clear(Vec<u8>),
        /// Readers may come after the write, and before the pending rows are dropped.
        Write,
        /// A query starts, or all end.
        Read(bool),
    }

    /// Short and long keys, of which many are prefixes of others.
    fn key() -> impl Strategy<Value = Vec<u8>> {
        let part = prop::sample::select(vec![vec![0], vec![1], vec![0; 16]]);
        prop::collection::vec(part, 0..3).prop_map(|parts| parts.concat())
    }

    fn step() -> impl Strategy<Value = Step> {
        prop_oneof![
            12 => (key(), any::<Option<u8>>()).prop_map(|(key, value)| Step::Set(key, value)),
            1 => key().prop_map(Step::Clear),
            2 => Just(Step::Write),
            3 => any::<bool>().prop_map(Step::Read),
        ]
    }

    fn change<'a>(key: &'a [u8], value: Option<&'a [u8]>, is_new: bool) -> RowChange<'a> {
        RowChange { key, value, is_new }
    }

    fn first_rows(
        limit: usize,
        scan: impl FnOnce(&mut Visitor<'_>) -> Result<bool, RowsError>,
    ) -> Vec<(Vec<u8>, Vec<u8>)> {
        let mut found = Vec::new();
        scan(&mut |key, value| {
            found.push((key.to_vec(), value.to_vec()));
            if found.len() < limit { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })
        .unwrap();
        found
    }

    proptest! {
        #[test]
        fn reads_are_those_of_a_database_that_gets_each_change_at_once(
            steps in prop::collection::vec((step(), key(), key(), 1usize..16), 1..80),
        ) {
            let (mut model, mut stored) = (MemoryRows::default(), MemoryRows::default());
            let (mut pending, mut readers) = (Pending::default(), Vec::new());
            for (step, prefix, key, limit) in steps {
                let mut changes = Changes::default();
                match &step {
                    Step::Set(key, value) => {
                        let value = value.as_ref().map(std::slice::from_ref);
                        changes.rows.push(change(key, value, !model.rows.contains_key(key)));
                    }
                    Step::Clear(prefix) => changes.cleared.push(prefix.clone()),
                    Step::Read(false) => readers.clear(),
                    Step::Read(true) => {
                        readers.push((pending.clone(), stored.clone(), model.clone()));
                    }
                    Step::Write => {
                        let pending = pending.all();
                        prop_assert!(pending.changes().is_sorted());
                        let rows = pending.changes().map(|(key, value)| change(key, value, false));
                        let rows = rows.collect();
                        let cleared = pending.cleared().map(<[u8]>::to_vec).collect();
                        stored.apply(Changes { cleared, rows, ..Changes::default() });
                        prop_assert_eq!(&stored, &model);
                    }
                }
                pending.add(changes.cleared.clone(), &changes.rows);
                model.apply(changes);
                let earlier = readers.iter().map(|reader| (&reader.0, &reader.1, &reader.2));
                for (pending, stored, model) in earlier.chain([(&pending, &stored, &model)]) {
                    let value = pending.get(&key, || stored.get(&key)).unwrap();
                    prop_assert_eq!(value, model.get(&key).unwrap());
                    for from in [Bound::Unbounded, Bound::Included(&*key), Bound::Excluded(&*key)] {
                        let found = first_rows(limit, |visit| {
                            pending.scan(&prefix, from, visit, |f| stored.try_scan(&prefix, from, f))
                        });
                        let expected = first_rows(limit, |f| model.try_scan(&prefix, from, f));
                        prop_assert_eq!(found, expected);
                    }
                }
                if matches!(step, Step::Write) {
                    pending = pending.emptied();
                }
            }
        }
    }

    #[test]
    fn row_that_is_created_and_deleted_is_never_written() {
        let mut pending = Pending::default();
        pending.add(Vec::new(), &[change(b"key", Some(b"value"), true)].into_iter().collect());
        pending.add(Vec::new(), &[change(b"key", None, false)].into_iter().collect());
        assert_eq!(pending.all().changes().count(), 0);
    }
}
