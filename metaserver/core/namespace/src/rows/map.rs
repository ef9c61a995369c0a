//! A map from the keys of rows to values, which sorts its keys only when a scan needs them.
//!
//! Commands look up and add many rows, and rarely scan them. A sorted map would pay for the order
//! at each of these steps. See `docs/adr/0031-pending-rows.md`.

use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, Hasher as _};
use std::ops::{Bound, Range};
use std::sync::{Mutex, PoisonError};

use foldhash::fast::RandomState;
use hashbrown::HashTable;

/// Bytes of a usual key.
const USUAL_KEY: usize = 32;

struct Row<V> {
    /// The place of the key in [`RowMap::keys`].
    key: Range<usize>,
    hash: u64,
    value: V,
}

/// The sorted keys of a table.
#[derive(Default)]
struct Order {
    /// The rows from this position on are not in `positions` yet.
    end: usize,
    positions: BTreeMap<Vec<u8>, usize>,
}

/// Maps keys to values. A key needs no allocation of its own.
pub struct RowMap<V> {
    keys: Vec<u8>,
    /// In the order in which they were added.
    rows: Vec<Row<V>>,
    /// Positions in `rows`.
    index: HashTable<usize>,
    /// Random, because clients choose parts of the keys.
    hasher: RandomState,
    /// For each table that was scanned. `None` stands for all tables.
    orders: Mutex<BTreeMap<Option<u8>, Order>>,
}

impl<V> Default for RowMap<V> {
    fn default() -> Self {
        Self {
            keys: Vec::new(),
            rows: Vec::new(),
            index: HashTable::new(),
            hasher: RandomState::default(),
            orders: Mutex::default(),
        }
    }
}

impl<V> RowMap<V> {
    pub fn len(&self) -> usize {
        self.rows.len()
    }

    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// Allocates memory for `more` rows.
    pub fn reserve(&mut self, more: usize) {
        self.keys.reserve(more * USUAL_KEY);
        self.rows.reserve(more);
        self.index.reserve(more, |position| self.rows[*position].hash);
    }

    /// Removes all rows, and keeps their memory.
    pub fn clear(&mut self) {
        self.keys.clear();
        self.rows.clear();
        self.index.clear();
        self.orders = Mutex::default();
    }

    fn hash(&self, key: &[u8]) -> u64 {
        let mut hasher = self.hasher.build_hasher();
        hasher.write(key);
        hasher.finish()
    }

    fn row(&self, position: usize) -> (&[u8], &V) {
        let Row { key, value, .. } = &self.rows[position];
        (&self.keys[key.clone()], value)
    }

    fn find(&self, hash: u64, key: &[u8]) -> Option<usize> {
        self.index.find(hash, |position| self.row(*position).0 == key).copied()
    }

    /// Adds a key that the map does not have. Returns its position.
    fn push(&mut self, hash: u64, key: &[u8], value: V) -> usize {
        let (position, start) = (self.rows.len(), self.keys.len());
        self.keys.extend_from_slice(key);
        self.rows.push(Row { key: start..self.keys.len(), hash, value });
        self.index.insert_unique(hash, position, |position| self.rows[*position].hash);
        position
    }

    pub fn get(&self, key: &[u8]) -> Option<&V> {
        self.find(self.hash(key), key).map(|position| &self.rows[position].value)
    }

    /// Returns the value of `key`. If there is none, it first adds the result of `create`.
    ///
    /// # Errors
    /// If `create` fails.
    pub fn get_or_try_insert<E>(
        &mut self,
        key: &[u8],
        create: impl FnOnce() -> Result<V, E>,
    ) -> Result<&mut V, E> {
        let hash = self.hash(key);
        let position = match self.find(hash, key) {
            Some(position) => position,
            None => self.push(hash, key, create()?),
        };
        Ok(&mut self.rows[position].value)
    }

    /// Like [`RowMap::get_or_try_insert`], if `create` cannot fail.
    pub fn get_or_insert(&mut self, key: &[u8], create: impl FnOnce() -> V) -> &mut V {
        let Ok(value) = self.get_or_try_insert(key, || Ok::<_, !>(create()));
        value
    }

    /// Removes the rows whose keys `keep` rejects. It builds the whole map again.
    pub fn retain(&mut self, keep: impl Fn(&[u8]) -> bool) {
        let Self { keys, rows, .. } = std::mem::take(self);
        for Row { key, value, .. } in rows.into_iter().filter(|row| keep(&keys[row.key.clone()])) {
            let key = &keys[key];
            self.push(self.hash(key), key, value);
        }
    }

    /// Returns the rows in the order in which they were added.
    pub fn iter(&self) -> impl Iterator<Item = (&[u8], &V)> {
        (0..self.len()).map(|position| self.row(position))
    }

    /// Returns the rows with `prefix`, from `from` on, in byte order.
    pub fn scan(&self, prefix: &[u8], from: Bound<&[u8]>) -> impl Iterator<Item = (&[u8], &V)> {
        let start = match from {
            Bound::Included(key) | Bound::Excluded(key) if key >= prefix => from,
            _ => Bound::Included(prefix),
        };
        let table = prefix.first().copied();
        let next = move |(key, _): &(&[u8], &V)| self.first(table, Bound::Excluded(key));
        std::iter::successors(self.first(table, start), next)
            .take_while(move |(key, _)| key.starts_with(prefix))
    }

    /// Returns the first row of a table from `from` on. Updates the table's order first.
    fn first(&self, table: Option<u8>, from: Bound<&[u8]>) -> Option<(&[u8], &V)> {
        let mut orders = self.orders.lock().unwrap_or_else(PoisonError::into_inner);
        let order = orders.entry(table).or_default();
        for position in order.end..self.len() {
            let (key, _) = self.row(position);
            if key.starts_with(table.as_slice()) {
                order.positions.insert(key.to_vec(), position);
            }
        }
        order.end = self.len();
        let (_, position) = order.positions.range::<[u8], _>((from, Bound::Unbounded)).next()?;
        Some(self.row(*position))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn key() -> impl Strategy<Value = Vec<u8>> {
        prop::collection::vec(0u8..4, 0..5)
    }

    proptest! {
        #[test]
        fn map_behaves_like_a_sorted_map(
            steps in prop::collection::vec((0u8..100, key(), key(), key()), 1..400),
        ) {
            let (mut map, mut model) = (RowMap::default(), BTreeMap::new());
            for (step, key, prefix, from) in steps {
                if step == 0 {
                    map.retain(|other| !other.starts_with(&key));
                    model.retain(|other: &Vec<u8>, _| !other.starts_with(&key));
                } else if step == 1 {
                    map.clear();
                    model.clear();
                } else {
                    *map.get_or_insert(&key, || 0) += u32::from(step);
                    *model.entry(key).or_insert(0) += u32::from(step);
                }
                prop_assert_eq!((map.get(&from), map.len()), (model.get(&from), model.len()));
                // Most steps do not scan, so that a scan finds several new keys.
                if step < 30 {
                    let from = &from[..];
                    for from in [Bound::Unbounded, Bound::Included(from), Bound::Excluded(from)] {
                        let expected = model
                            .range::<[u8], _>((from, Bound::Unbounded))
                            .filter(|(key, _)| key.starts_with(&prefix))
                            .map(|(key, value)| (&key[..], value));
                        prop_assert!(map.scan(&prefix, from).eq(expected));
                    }
                }
            }
            let all = map.iter().map(|(key, value)| (key.to_vec(), *value));
            prop_assert_eq!(all.collect::<BTreeMap<_, _>>(), model);
        }
    }

    #[test]
    fn failed_insert_adds_nothing() {
        let mut map = RowMap::<u8>::default();
        assert_eq!(map.get_or_try_insert(b"key", || Err("failed")), Err("failed"));
        assert!(map.is_empty());
    }
}
