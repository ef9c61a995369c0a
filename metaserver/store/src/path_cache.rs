//! Keeps the decoded inodes of recently read paths, by directory and name.
//!
//! A lookup needs two memory accesses: the set for the hash, and the inode in it. The inode has its
//! own directory and name, so the set needs no keys. A new inode replaces the oldest one in its
//! set. Only queries fill the cache, so it costs a standby no time. See
//! `docs/adr/0036-path-caches.md`.

use std::sync::Arc;

use metafs_namespace::Changes;
use metafs_namespace::inode::Inode;

use crate::slots::{Slots, hash_entry};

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

pub(crate) struct PathCache(Slots<Set>);

impl PathCache {
    /// Creates an empty cache that needs about `bytes` when it is full.
    pub fn new(bytes: u64) -> Self {
        Self(Slots::new(bytes / INODE_SIZE / WAYS as u64))
    }

    pub fn get(&self, parent: u64, name: &[u8]) -> Option<Arc<Inode>> {
        let hash = hash_entry(parent, name);
        let set = self.0.get(hash)?;
        set.inodes[set.find(hash, parent, name)?].clone()
    }

    /// Adds an inode that the entry with its directory and name points to.
    pub fn insert(&self, inode: &Arc<Inode>) {
        if inode.size() <= MAX_INODE_SIZE {
            let hash = hash_entry(inode.parent, inode.name.as_bytes());
            self.0.fill(hash).insert(hash, inode);
        }
    }

    /// Removes changed entries and inodes.
    ///
    /// An inode that moves or is deleted loses its entry in the same batch, except in a bulk load.
    pub fn invalidate(&self, changes: &Changes) {
        let entries = changes.dentries.iter().map(|(parent, name, _)| (*parent, &name[..]));
        let inodes = changes.inodes.iter().filter_map(|(_, inode)| inode.as_ref());
        for (parent, name) in entries.chain(inodes.map(|new| (new.parent, new.name.as_bytes()))) {
            let hash = hash_entry(parent, name);
            let Some(mut set) = self.0.get(hash) else { return };
            if let Some(way) = set.find(hash, parent, name) {
                set.inodes[way] = None;
            }
        }
    }

    pub fn clear(&self) {
        self.0.clear();
    }
}

#[cfg(test)]
mod tests {
    use metafs_namespace::inode::{Body, FileBody};

    use super::*;

    fn file(number: usize, mtime: i64) -> Arc<Inode> {
        Arc::new(Inode {
            id: number as u64,
            parent: 1,
            name: number.to_string().into(),
            owner: "ann".into(),
            group: "staff".into(),
            permission: 0o644,
            mtime,
            atime: 0,
            acl: None,
            xattrs: 0,
            storage_policy: 0,
            body: Body::File(FileBody { length: 0, replication: 1, block_size: 1, lease: None }),
        })
    }

    /// Returns a cache that has one set, which is full.
    fn full_cache() -> PathCache {
        let cache = PathCache::new(0);
        (0..WAYS).for_each(|number| cache.insert(&file(number, 0)));
        cache
    }

    fn cached(cache: &PathCache) -> Vec<usize> {
        (0..10).filter(|number| cache.get(1, number.to_string().as_bytes()).is_some()).collect()
    }

    #[test]
    fn full_set_drops_its_oldest_inode() {
        let cache = full_cache();
        assert_eq!(cached(&cache), [0, 1, 2, 3, 4]);
        cache.insert(&file(5, 0));
        assert_eq!(cached(&cache), [1, 2, 3, 4, 5]);
    }

    #[test]
    fn change_removes_an_inode_that_two_readers_have_inserted() {
        let cache = full_cache();
        cache.insert(&file(3, 0));
        cache.invalidate(&Changes { inodes: vec![(3, Some(file(3, 7)))], ..Changes::default() });
        assert_eq!(cached(&cache), [0, 1, 2, 4]);
        cache.insert(&file(5, 0));
        assert_eq!(cached(&cache), [0, 1, 2, 4, 5], "the free place is used first");
    }

    #[test]
    fn inodes_with_the_same_hash_are_kept_apart() {
        let mut set = Set::default();
        (0..2).for_each(|number| set.insert(7, &file(number, 0)));
        let found = [b"0", b"1", b"2"].map(|name| set.find(7, 1, name));
        assert_eq!(found, [Some(1), Some(0), None]);
    }
}
