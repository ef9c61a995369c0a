//! The values that rows of the tree had before the current command wrote them.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use crate::inode::{Dentry, EntryName, Inode};
use crate::snapshots::keys::inode_of;

/// `None`: the row did not exist. The maps are sorted, so all members process them alike.
#[derive(Default)]
pub(crate) struct Journal {
    pub inodes: BTreeMap<u64, Option<Arc<Inode>>>,
    pub dentries: BTreeMap<(u64, EntryName), Option<Dentry>>,
    /// Contents, blocks and xattrs.
    pub raw: BTreeMap<Vec<u8>, Option<Bytes>>,
}

impl Journal {
    pub fn inode(&mut self, id: u64, before: &Option<Arc<Inode>>) {
        self.inodes.entry(id).or_insert_with(|| before.clone());
    }

    pub fn dentry(&mut self, parent: u64, name: &[u8], before: Option<Dentry>) {
        self.dentries.entry((parent, name.into())).or_insert(before);
    }

    pub fn raw(&mut self, key: &[u8], before: &Option<Bytes>) {
        if inode_of(key).is_some() {
            self.raw.entry(key.to_vec()).or_insert_with(|| before.clone());
        }
    }
}
