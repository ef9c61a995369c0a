//! The place of an inode in the tree, as a key of hash tables.

use metafs_namespace::inode::Inode;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// A directory and a name in it.
#[derive(Clone, Copy)]
pub(crate) struct Place<'a> {
    pub parent: u64,
    pub name: &'a [u8],
    pub hash: u64,
}

impl<'a> Place<'a> {
    #[inline]
    pub fn new(parent: u64, name: &'a [u8]) -> Self {
        // With the id itself as the seed, short names in neighbouring directories would collide.
        Self { parent, name, hash: xxh3_64_with_seed(name, xxh3_64(&parent.to_le_bytes())) }
    }

    #[inline]
    pub fn of(inode: &'a Inode) -> Self {
        Self::new(inode.parent, inode.name.as_bytes())
    }
}
