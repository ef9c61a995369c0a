//! Keeps the decoded inodes of recently read paths, by directory and name.
//!
//! A lookup needs two memory accesses: the set for the hash, and the inode in it. The inode has its
//! own directory and name, so the set needs no keys. A new inode replaces the oldest one in its
//! set. Only queries fill the cache, so it costs a standby no time. See
//! `docs/adr/0036-path-caches.md`.

use std::sync::Arc;

use metafs_namespace::inode::Inode;

use super::slots::Slots;
use crate::place::Place;

/// Approximate memory of an inode in the cache, in bytes.
const INODE_SIZE: u64 = 256;

/// Larger inodes are not kept, so that the number of sets limits the memory.
const MAX_INODE_SIZE: usize = 384;

/// Number of inodes in a set. With its lock, a set then has the size of a cache line.
const WAYS: usize = 5;

/// Inodes with similar hashes, newest first.
#[derive(Default)]
struct Set {
    /// One byte of each hash, so that a lookup reads only the inode that it needs.
    tags: [u8; WAYS],
    inodes: [Option<Arc<Inode>>; WAYS],
}

impl Set {
    fn find(&self, hash: u64, parent: u64, name: &[u8]) -> Option<usize> {
        (0..WAYS).find(|&way| {
            self.tags[way] == hash as u8
                && self.inodes[way].as_ref().is_some_and(|inode| inode.is_at(parent, name))
        })
    }

    fn insert(&mut self, hash: u64, inode: &Arc<Inode>) {
        let same = self.find(hash, inode.parent, inode.name.as_bytes());
        let way = same.or_else(|| self.inodes.iter().position(Option::is_none)).unwrap_or(WAYS - 1);
        self.tags[..=way].rotate_right(1);
        self.inodes[..=way].rotate_right(1);
        (self.tags[0], self.inodes[0]) = (hash as u8, Some(inode.clone()));
    }
}

pub(super) struct PathCache(Slots<Set>);

impl PathCache {
    /// Creates an empty cache that needs about `bytes` when it is full.
    pub fn new(bytes: u64) -> Self {
        Self(Slots::new(bytes / INODE_SIZE / WAYS as u64))
    }

    pub fn get(&self, place: Place<'_>) -> Option<Arc<Inode>> {
        let set = self.0.get(place.hash)?;
        set.inodes[set.find(place.hash, place.parent, place.name)?].clone()
    }

    /// Adds an inode at its own place, whose entry points to it.
    pub fn insert(&self, place: Place<'_>, inode: &Arc<Inode>) {
        if inode.size() <= MAX_INODE_SIZE {
            self.0.fill(place.hash).insert(place.hash, inode);
        }
    }

    pub fn remove(&self, place: Place<'_>) {
        if let Some(mut set) = self.0.get(place.hash)
            && let Some(way) = set.find(place.hash, place.parent, place.name)
        {
            set.inodes[way] = None;
        }
    }

    pub fn clear(&self) {
        self.0.clear();
    }
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::cache::testing::test_file;

    fn file(number: usize) -> Arc<Inode> {
        Arc::new(test_file(number as u64, 1, &number.to_string(), "ann"))
    }

    fn insert(cache: &PathCache, inode: &Arc<Inode>) {
        cache.insert(Place::of(inode), inode);
    }

    /// Returns a cache that has one set, which is full.
    fn full_cache() -> PathCache {
        let cache = PathCache::new(0);
        (0..WAYS).for_each(|number| insert(&cache, &file(number)));
        cache
    }

    fn cached(cache: &PathCache) -> Vec<usize> {
        (0..10).filter(|number| cache.get(Place::of(&file(*number))).is_some()).collect()
    }

    #[test]
    fn full_set_drops_its_oldest_inode() {
        let cache = full_cache();
        assert_eq!(cached(&cache), [0, 1, 2, 3, 4]);
        insert(&cache, &file(5));
        assert_eq!(cached(&cache), [1, 2, 3, 4, 5]);
    }

    #[test]
    fn change_removes_an_inode_that_two_readers_have_inserted() {
        let cache = full_cache();
        insert(&cache, &file(3));
        cache.remove(Place::new(1, b"3"));
        assert_eq!(cached(&cache), [0, 1, 2, 4]);
        insert(&cache, &file(5));
        assert_eq!(cached(&cache), [0, 1, 2, 4, 5], "the free place is used first");
    }

    #[test]
    fn inodes_with_the_same_hash_are_kept_apart() {
        let mut set = Set::default();
        (0..2).for_each(|number| set.insert(7, &file(number)));
        let found = [b"0", b"1", b"2"].map(|name| set.find(7, 1, name));
        assert_eq!(found, [Some(1), Some(0), None]);
    }
}
