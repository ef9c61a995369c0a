//! Applied changes that RocksDB does not have yet. Pure.
//!
//! Most rows change again soon: directories, counters, leases, open files. So the changes of many
//! batches are collected here, and written together. See `docs/adr/0031-pending-rows.md`.

use std::ops::{Bound, ControlFlow, Range};

use bytes::Bytes;
use metafs_namespace::{RowChange, RowChanges, RowMap, RowsError};

/// Number of rows at which they are written. Commands wait for that write, a few milliseconds.
const MAX_ROWS: usize = 8192;

/// Like [`MAX_ROWS`], for the bytes of all changes, including those that later ones have replaced.
const MAX_BYTES: usize = 4 << 20;

/// Takes a key and its value; breaks to end a scan.
pub(crate) type Visitor<'a> = dyn FnMut(&[u8], &[u8]) -> ControlFlow<()> + 'a;

/// Returns a number that sorts like the first 16 bytes of `key`. It decides most comparisons.
fn sort_prefix(key: &[u8]) -> u128 {
    let mut head = [0; 16];
    let length = key.len().min(head.len());
    head[..length].copy_from_slice(&key[..length]);
    u128::from_be_bytes(head)
}

struct Row {
    /// The place of the value in [`PendingRows::values`]; `None`: deleted.
    value: Option<Range<usize>>,
    /// The database has no such row, so a deletion need not be written.
    is_new: bool,
}

/// The difference between the applied rows and those in the database.
#[derive(Default)]
pub(crate) struct PendingRows {
    /// Prefixes under which all rows of the database are deleted.
    cleared: Vec<Vec<u8>>,
    rows: RowMap<Row>,
    values: Vec<u8>,
    bytes: usize,
}

impl PendingRows {
    /// Deletes all rows under the `cleared` prefixes, and then applies `changes`.
    pub fn add(&mut self, cleared: Vec<Vec<u8>>, changes: &RowChanges) {
        for prefix in cleared {
            self.rows.retain(|key| !key.starts_with(&prefix));
            self.cleared.push(prefix);
        }
        self.rows.reserve(changes.len());
        for RowChange { key, value, is_new } in changes.iter() {
            self.bytes += key.len() + value.map_or(0, <[u8]>::len);
            let row = self.rows.get_or_insert(key, || Row { value: None, is_new });
            match (value, &row.value) {
                (None, _) => row.value = None,
                (Some(value), Some(place)) if place.len() == value.len() => {
                    self.values[place.clone()].copy_from_slice(value);
                }
                (Some(value), _) => {
                    row.value = Some(self.values.len()..self.values.len() + value.len());
                    self.values.extend_from_slice(value);
                }
            }
        }
    }

    /// Removes all changes. Keeps their memory for the next ones, unless there were unusually many.
    pub fn clear(&mut self) {
        if self.rows.len() > 2 * MAX_ROWS || self.bytes > MAX_BYTES {
            *self = Self::default();
        }
        self.cleared.clear();
        self.rows.clear();
        self.values.clear();
        self.bytes = 0;
    }

    fn value(&self, row: &Row) -> Option<&[u8]> {
        row.value.clone().map(|place| &self.values[place])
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
    pub fn cleared(&self) -> &[Vec<u8>] {
        &self.cleared
    }

    /// The rows to put (`Some`) or to delete, sorted.
    pub fn changes(&self) -> impl Iterator<Item = (&[u8], Option<&[u8]>)> {
        let rows = self.rows.iter().filter(|(_, row)| row.value.is_some() || !row.is_new);
        let mut sorted = Vec::with_capacity(self.rows.len());
        sorted.extend(rows.map(|(key, row)| (sort_prefix(key), key, row)));
        if sorted.len() > 2 * MAX_ROWS {
            // So many rows come from a restore, and nearly all are in order. This sort uses that.
            sorted.sort_by_key(|(prefix, key, _)| (*prefix, *key));
        } else {
            sorted.sort_unstable_by_key(|(prefix, key, _)| (*prefix, *key));
        }
        sorted.into_iter().map(|(_, key, row)| (key, self.value(row)))
    }

    fn is_cleared(&self, key: &[u8]) -> bool {
        self.cleared.iter().any(|prefix| key.starts_with(prefix))
    }

    /// Reads a row. `get_stored` reads it from the database.
    pub fn get(
        &self,
        key: &[u8],
        get_stored: impl FnOnce() -> Result<Option<Bytes>, RowsError>,
    ) -> Result<Option<Bytes>, RowsError> {
        match self.rows.get(key) {
            Some(row) => Ok(self.value(row).map(Bytes::copy_from_slice)),
            None if self.is_cleared(key) => Ok(None),
            None => get_stored(),
        }
    }

    /// Implements [`metafs_namespace::Rows::scan`]. `scan_stored` does the same in the database.
    pub fn scan(
        &self,
        prefix: &[u8],
        from: Bound<&[u8]>,
        visit: &mut Visitor<'_>,
        scan_stored: impl FnOnce(&mut Visitor<'_>) -> Result<(), RowsError>,
    ) -> Result<(), RowsError> {
        let rows = self.rows.scan(prefix, from);
        let mut pending = rows.map(|(key, row)| (key, self.value(row))).peekable();
        let mut visit_present = |(key, value): (&[u8], Option<&[u8]>)| {
            value.map_or(ControlFlow::Continue(()), |value| visit(key, value))
        };
        let mut visit_through = |key: &[u8], stored: &[u8]| {
            while let Some(earlier) = pending.next_if(|(other, _)| *other < key) {
                visit_present(earlier)?;
            }
            let newer = pending.next_if(|(other, _)| *other == key);
            visit_present(newer.unwrap_or((key, (!self.is_cleared(key)).then_some(stored))))
        };
        let mut flow = ControlFlow::Continue(());
        if !self.is_cleared(prefix) {
            scan_stored(&mut |key, value| {
                flow = visit_through(key, value);
                flow
            })?;
        }
        if flow.is_continue() {
            let _ = pending.try_for_each(visit_present);
        }
        Ok(())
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
        ]
    }

    fn change<'a>(key: &'a [u8], value: Option<&'a [u8]>, is_new: bool) -> RowChange<'a> {
        RowChange { key, value, is_new }
    }

    fn first_rows(
        limit: usize,
        scan: impl FnOnce(&mut Visitor<'_>) -> Result<(), RowsError>,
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
            steps in prop::collection::vec((step(), key(), key(), 1usize..8), 1..80),
        ) {
            let (mut model, mut stored) = (MemoryRows::default(), MemoryRows::default());
            let mut pending = PendingRows::default();
            for (step, prefix, key, limit) in steps {
                let mut changes = Changes::default();
                match &step {
                    Step::Set(key, value) => {
                        let value = value.as_ref().map(std::slice::from_ref);
                        changes.rows.push(change(key, value, !model.rows.contains_key(key)));
                    }
                    Step::Clear(prefix) => changes.cleared.push(prefix.clone()),
                    Step::Write => {
                        prop_assert!(pending.changes().is_sorted());
                        let rows = pending.changes().map(|(key, value)| change(key, value, false));
                        let (rows, cleared) = (rows.collect(), pending.cleared().to_vec());
                        stored.apply(Changes { cleared, rows, ..Changes::default() });
                        prop_assert_eq!(&stored, &model);
                    }
                }
                pending.add(changes.cleared.clone(), &changes.rows);
                model.apply(changes);
                let value = pending.get(&key, || stored.get(&key)).unwrap();
                prop_assert_eq!(value, model.get(&key).unwrap());
                for from in [Bound::Unbounded, Bound::Included(&*key), Bound::Excluded(&*key)] {
                    let found = first_rows(limit, |visit| {
                        pending.scan(&prefix, from, visit, |each| stored.scan(&prefix, from, each))
                    });
                    let expected = first_rows(limit, |visit| model.scan(&prefix, from, visit));
                    prop_assert_eq!(found, expected);
                }
                if matches!(step, Step::Write) {
                    pending.clear();
                }
            }
        }
    }

    #[test]
    fn row_that_is_created_and_deleted_is_never_written() {
        let mut pending = PendingRows::default();
        pending.add(Vec::new(), &[change(b"key", Some(b"value"), true)].into_iter().collect());
        pending.add(Vec::new(), &[change(b"key", None, false)].into_iter().collect());
        assert_eq!(pending.changes().count(), 0);
    }
}
