//! The inode of a cached directory. Pure.

use std::sync::Arc;

use metafs_namespace::inode::{Body, Inode};
use metafs_namespace::keys;

pub(super) enum Directory {
    Decoded(Arc<Inode>),
    /// Takes a quarter of the memory.
    Row(Box<[u8]>),
}

impl Directory {
    /// With `saves_memory`, a directory without subdirectories is kept as its row. Most are such,
    /// and a path passes at most one of them.
    pub fn new(inode: &Arc<Inode>, saves_memory: bool) -> Self {
        let is_leaf = matches!(&inode.body, Body::Directory(body) if body.below.directories == 0);
        // A large ACL is not in the row.
        if saves_memory && is_leaf && inode.acl.is_none() {
            let mut row = Vec::with_capacity(128);
            if keys::append(&**inode, &mut row).is_ok() {
                return Self::Row(row[..].into());
            }
        }
        Self::Decoded(inode.clone())
    }

    pub fn inode(&self) -> Option<Arc<Inode>> {
        match self {
            Self::Decoded(inode) => Some(inode.clone()),
            Self::Row(row) => keys::decode(&[], row).ok().map(Arc::new),
        }
    }

    /// Approximate bytes on the heap.
    pub fn size(&self) -> usize {
        match self {
            Self::Decoded(inode) => inode.size(),
            Self::Row(row) => row.len(),
        }
    }
}
