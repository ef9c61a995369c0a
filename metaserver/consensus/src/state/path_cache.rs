//! Keeps the decoded inodes of recently read paths, by directory and name.
//!
//! A lookup needs two memory accesses: the slot, and the inode in it. The inode has its own
//! directory and name, so the slot needs no key. A new inode replaces the one in its slot. Only
//! queries fill the cache, so it costs a standby no time. See `docs/adr/0036-path-caches.md`.

use std::sync::Arc;

use metafs_namespace::Changes;
use metafs_namespace::inode::Inode;

use super::slots::{Slots, hash_entry};

/// Approximate memory of a slot with its inode, in bytes.
const SLOT_SIZE: u64 = 256;

/// Larger inodes are not kept, so that the number of slots limits the memory.
const MAX_INODE_SIZE: usize = 384;

pub(super) struct PathCache(Slots<Option<Arc<Inode>>>);

impl PathCache {
    /// Creates an empty cache that needs about `bytes` when it is full.
    pub fn new(bytes: u64) -> Self {
        Self(Slots::new(bytes / SLOT_SIZE))
    }

    pub fn get(&self, parent: u64, name: &[u8]) -> Option<Arc<Inode>> {
        let slot = self.0.get(hash_entry(parent, name))?;
        slot.as_ref().filter(|inode| inode.is_at(parent, name)).cloned()
    }

    /// Adds an inode that the entry with its directory and name points to.
    pub fn insert(&self, inode: &Arc<Inode>) {
        if inode.size() <= MAX_INODE_SIZE {
            *self.0.fill(hash_entry(inode.parent, inode.name.as_bytes())) = Some(inode.clone());
        }
    }

    /// Empties the slots of changed entries and inodes.
    ///
    /// An inode that moves or is deleted loses its entry in the same batch, except in a bulk load.
    pub fn invalidate(&self, changes: &Changes) {
        let entries = changes.dentries.iter().map(|(parent, name, _)| (*parent, &name[..]));
        let inodes = changes.inodes.iter().filter_map(|(_, inode)| inode.as_ref());
        for (parent, name) in entries.chain(inodes.map(|new| (new.parent, new.name.as_bytes()))) {
            let Some(mut slot) = self.0.get(hash_entry(parent, name)) else { return };
            *slot = None;
        }
    }

    pub fn clear(&self) {
        self.0.clear();
    }
}
