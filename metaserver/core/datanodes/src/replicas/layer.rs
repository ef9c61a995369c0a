//! The slots of one kind, and a table for the replicas that do not fit into them.

use std::collections::BTreeMap;

use super::pages::Pages;
use super::slot::{Entry, Packed};
use super::{MAX_REPLICAS, StorageNumber};
use crate::Replica;

/// By [`Packed::key`]. A hash table would stop all calls while it grows.
type Table = BTreeMap<u64, Box<[Entry]>>;

#[derive(Debug, Default)]
pub(super) struct Layer<S> {
    pub pages: Pages<S>,
    pub table: Table,
}

impl<S: Packed> Layer<S> {
    /// Returns whether the storage has one replica more.
    pub fn insert(&mut self, replica: &Replica, storage: StorageNumber) -> bool {
        let (key, entry, mut is_new) = (S::key(replica.block), (storage, *replica), false);
        self.pages.update(key, |slot| {
            is_new = slot.insert(entry).unwrap_or_else(|| {
                change(key, slot, &mut self.table, |entries| {
                    entries.retain(|(at, own)| (*at, own.block) != (storage, replica.block));
                    if entries.len() < MAX_REPLICAS {
                        let at = entries.partition_point(|(_, own)| own.block <= replica.block);
                        entries.insert(at, entry);
                    }
                })
            });
        });
        is_new
    }

    /// See [`super::ReplicaMap::add_shared`]. It also returns the number of added replicas.
    pub fn add_shared(
        &self,
        replicas: &[Replica],
        storage: StorageNumber,
        siblings: &[StorageNumber],
        may_add: impl Fn(&Replica) -> bool,
    ) -> (Vec<Replica>, u64) {
        let mut added = 0;
        let others = self.pages.fill(replicas, |replica, slot| {
            let is_here = |(at, own): &Entry| {
                own.block == replica.block && (*at == storage || siblings.contains(at))
            };
            if let Some(known) = slot.entries(S::key(replica.block)).find(is_here) {
                return known == (storage, *replica);
            }
            let is_added = may_add(replica) && slot.insert((storage, *replica)).is_some();
            added += u64::from(is_added);
            is_added
        });
        (others, added)
    }

    /// Returns whether the storage had the replica.
    pub fn remove(&mut self, block: u64, storage: StorageNumber) -> bool {
        let (key, mut is_removed) = (S::key(block), false);
        self.pages.update(key, |slot| {
            is_removed = match slot.is_in_table() {
                true => change(key, slot, &mut self.table, |entries| {
                    entries.retain(|(at, own)| (*at, own.block) != (storage, block));
                }),
                false => slot.remove(block, storage),
            };
        });
        is_removed
    }

    /// Takes and returns a key.
    pub fn scan(&self, start: u64, mut visit: impl FnMut(StorageNumber, Replica)) -> Option<u64> {
        self.pages.scan(start, |key, slot| {
            self.entries(key, slot).for_each(|(storage, replica)| visit(storage, replica));
        })
    }

    pub fn entries(&self, key: u64, slot: S) -> impl Iterator<Item = Entry> {
        let rest = if slot.is_in_table() { self.table.get(&key) } else { None };
        slot.entries(key).chain(rest.into_iter().flatten().copied())
    }

    /// Returns the bytes on the heap, if each row of the table has so many `replicas`.
    pub fn bytes(&self, replicas: usize) -> u64 {
        let in_table = 2 * size_of::<(u64, Box<[Entry]>)>() + replicas * size_of::<Entry>();
        (self.pages.bytes() + self.table.len() * in_table) as u64
    }
}

/// Changes the replicas of a slot, and stores them there or in the table. Returns whether their
/// number has changed.
fn change<S: Packed>(
    key: u64,
    slot: &mut S,
    table: &mut Table,
    edit: impl FnOnce(&mut Vec<Entry>),
) -> bool {
    let mut entries: Vec<Entry> = slot.entries(key).collect();
    if let Some(rest) = table.remove(&key) {
        entries.extend(rest.into_vec());
    }
    let before = entries.len();
    edit(&mut entries);
    let has_changed = entries.len() != before;
    *slot = S::default();
    if entries.iter().any(|entry| slot.insert(*entry).is_none()) {
        *slot = S::IN_TABLE;
        table.insert(key, entries.into_boxed_slice());
    }
    has_changed
}
