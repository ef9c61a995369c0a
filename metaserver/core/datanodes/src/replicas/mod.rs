//! Which storages have a replica of a block, in a few bytes for each block.
//!
//! Storages have numbers. The *version* of a replica is its generation stamp, length and state. Up
//! to three replicas of one version fit into the *slot* of a block, which has 21 bytes.
//! The slots are in *pages* by block id. Where a block has more replicas, or replicas of several
//! versions, a table has them.
//!
//! There are no lists of blocks by storage. To remove the replicas of a storage, [`ReplicaMap`]
//! scans all slots, in steps.

mod pages;
mod slot;

use std::collections::BTreeMap;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use crate::Replica;
use pages::Pages;
use slot::{Entry, Slot};
pub use slot::{MAX_STORAGE_NUMBER, StorageNumber};

/// The replicas of the blocks whose slots are too small for them. A hash table would stop all
/// calls while it grows.
type Table = BTreeMap<u64, Box<[Entry]>>;

/// Limit of replicas of one block. More are ignored. HDFS allows 512 (`dfs.replication.max`).
const MAX_REPLICAS: usize = 1000;

#[derive(Debug, Default)]
pub struct ReplicaMap {
    pages: Pages,
    table: Table,
    /// Number of replicas by storage number.
    counts: Vec<AtomicU64>,
}

impl ReplicaMap {
    /// Adds a replica, in place of another version on the same storage.
    pub fn insert(&mut self, replica: &Replica, storage: StorageNumber) {
        let entry = (storage, *replica);
        self.pages.update(replica.block, |slot| {
            let is_new = slot.insert(entry).unwrap_or_else(|| {
                let mut is_new = false;
                change(replica.block, slot, &mut self.table, |entries| {
                    let before = entries.len();
                    entries.retain(|(other, _)| *other != storage);
                    if entries.len() < MAX_REPLICAS {
                        entries.push(entry);
                    }
                    is_new = entries.len() > before;
                });
                is_new
            });
            if is_new {
                *count(&mut self.counts, storage) += 1;
            }
        });
    }

    /// Adds the replicas that `may_add` accepts, that fit into their slots, and whose blocks are
    /// neither on `storage` nor on its `siblings`. Other threads may do the same meanwhile.
    ///
    /// Returns the replicas that it has neither added nor found.
    pub fn add_shared(
        &self,
        replicas: &[Replica],
        storage: StorageNumber,
        siblings: &[StorageNumber],
        may_add: impl Fn(&Replica) -> bool,
    ) -> Vec<Replica> {
        let Some(count) = self.counts.get(storage.get() as usize) else { return replicas.to_vec() };
        let mut added = 0;
        let others = self.pages.fill(replicas, |replica, slot| {
            let is_here = |(at, _): &Entry| *at == storage || siblings.contains(at);
            if let Some(known) = slot.entries(replica.block).find(is_here) {
                return known == (storage, *replica);
            }
            let is_added = may_add(replica) && slot.insert((storage, *replica)).is_some();
            added += u64::from(is_added);
            is_added
        });
        count.fetch_add(added, Relaxed);
        others
    }

    /// Removes the replica of a block from a storage, whatever its version.
    pub fn remove(&mut self, block: u64, storage: StorageNumber) {
        self.pages.update(block, |slot| {
            retain(block, slot, &mut self.table, |other| {
                if other == storage {
                    *count(&mut self.counts, storage) -= 1;
                }
                other != storage
            });
        });
    }

    /// Removes the replicas for which `keep` returns false. Each call handles a part of the blocks.
    ///
    /// The first call starts at 0. Each returns where the next one starts; `None`: it was the last.
    pub fn retain(
        &mut self,
        start: u64,
        mut keep: impl FnMut(u64, StorageNumber) -> bool,
    ) -> Option<u64> {
        let mut removed = Vec::new();
        let next = self.scan_places(start, |storage, block| {
            if !keep(block, storage) {
                removed.push((block, storage));
            }
        });
        removed.into_iter().for_each(|(block, storage)| self.remove(block, storage));
        next
    }

    /// Calls `visit` for all replicas. Each call handles a part of them, like [`Self::retain`].
    pub fn scan(&self, start: u64, mut visit: impl FnMut(StorageNumber, Replica)) -> Option<u64> {
        self.pages.scan(start, |block, slot| {
            self.entries(block, slot).for_each(|(storage, replica)| visit(storage, replica));
        })
    }

    /// Like [`Self::scan`], with only the ids of the blocks. It unpacks no version.
    pub fn scan_places(
        &self,
        start: u64,
        mut visit: impl FnMut(StorageNumber, u64),
    ) -> Option<u64> {
        self.pages.scan(start, |block, slot| {
            if slot.is_in_table() {
                self.entries(block, slot).for_each(|(storage, _)| visit(storage, block));
            }
            for storage in slot.storages() {
                visit(storage, block);
            }
        })
    }

    /// Returns a random block id at which a scan can start.
    pub fn random_start(&self) -> u64 {
        self.pages.random_start()
    }

    /// Returns the number of blocks with replicas.
    pub fn blocks(&self) -> u64 {
        self.pages.used() as u64
    }

    /// Returns the bytes on the heap. Each block in the table counts with four replicas.
    pub fn bytes(&self) -> u64 {
        let in_table = 2 * size_of::<(u64, Box<[Entry]>)>() + 4 * size_of::<Entry>();
        (self.pages.bytes() + self.table.len() * in_table) as u64
    }

    /// Returns all replicas of a block.
    pub fn replicas(&self, block: u64) -> impl Iterator<Item = (StorageNumber, Replica)> {
        self.entries(block, self.pages.get(block))
    }

    /// Like [`Self::replicas`] for many blocks. It is fastest if their ids descend.
    pub fn replicas_of_each(
        &self,
        blocks: impl Iterator<Item = u64>,
    ) -> impl Iterator<Item = impl Iterator<Item = Entry>> {
        let mut cursor = self.pages.cursor();
        blocks.map(move |block| self.entries(block, cursor.get(block)))
    }

    fn entries(&self, block: u64, slot: Slot) -> impl Iterator<Item = Entry> {
        let rest = if slot.is_in_table() { self.table.get(&block) } else { None };
        slot.entries(block).chain(rest.into_iter().flatten().copied())
    }

    /// Returns the number of replicas on a storage.
    pub fn count(&self, storage: StorageNumber) -> u64 {
        self.counts.get(storage.get() as usize).map_or(0, |count| count.load(Relaxed))
    }
}

fn count(counts: &mut Vec<AtomicU64>, storage: StorageNumber) -> &mut u64 {
    let index = storage.get() as usize;
    if counts.len() <= index {
        counts.resize_with(index + 1, AtomicU64::default);
    }
    counts[index].get_mut()
}

/// Keeps the replicas of a block on the storages for which `keep` returns true.
fn retain(
    block: u64,
    slot: &mut Slot,
    table: &mut Table,
    mut keep: impl FnMut(StorageNumber) -> bool,
) {
    if slot.is_in_table() {
        change(block, slot, table, |entries| entries.retain(|(storage, _)| keep(*storage)));
    } else {
        slot.retain(keep);
    }
}

/// Changes the replicas of a block, and stores them in its slot or in the table.
fn change(block: u64, slot: &mut Slot, table: &mut Table, f: impl FnOnce(&mut Vec<Entry>)) {
    let mut entries: Vec<Entry> = slot.entries(block).collect();
    if let Some(rest) = table.remove(&block) {
        entries.extend(rest.into_vec());
    }
    f(&mut entries);
    *slot = Slot::default();
    if entries.iter().any(|entry| slot.insert(*entry).is_none()) {
        *slot = Slot::IN_TABLE;
        table.insert(block, entries.into_boxed_slice());
    }
}

#[cfg(test)]
mod tests;
