//! Keeps directory entries, and the inodes of files with them, in their encoded form.
//!
//! A file needs about 50 bytes plus its name here, and 400 in caches of decoded rows. So a million
//! files fit into the default size. See `docs/adr/0036-path-caches.md`.
//!
//! The hash of directory and name selects a bucket. A bucket is a sequence of records, oldest
//! first. A record has its length, one byte of the hash, and a [`Head`] or a whole inode.

use std::ops::Range;

use metafs_namespace::inode::{Dentry, Inode, Kind};
use serde::{Deserialize, Serialize};

use super::slots::{Slots, hash_entry};

/// Maximum size of a bucket in bytes. When it is full, its oldest records are dropped.
const BUCKET_SIZE: usize = 1 << 10;

/// Bytes of the length and the hash of a record.
const PREFIX: usize = 2;

/// Maximum size of a record, because its length has one byte.
const MAX_RECORD: usize = u8::MAX as usize;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Form {
    /// Only the head. Directories change too often to keep more.
    Directory,
    /// Only the head.
    File,
    /// The head is the start of the file's encoded inode.
    FileWithInode,
}

/// The start of each record. After `form`, it has the first fields of [`Inode`].
#[derive(Serialize, Deserialize)]
struct Head<'a> {
    form: Form,
    id: u64,
    parent: u64,
    name: &'a [u8],
}

impl Head<'_> {
    fn dentry(&self) -> Dentry {
        let kind = if self.form == Form::Directory { Kind::Directory } else { Kind::File };
        Dentry { child: self.id, kind }
    }
}

#[derive(Clone, Copy)]
struct Key<'a> {
    parent: u64,
    name: &'a [u8],
    hash: u64,
}

impl<'a> Key<'a> {
    fn new(parent: u64, name: &'a [u8]) -> Self {
        Self { parent, name, hash: hash_entry(parent, name) }
    }
}

#[derive(Default)]
struct Bucket(Vec<u8>);

impl Bucket {
    /// Returns the place of an entry's record, and its head.
    fn find(&self, key: Key<'_>) -> Option<(Range<usize>, Head<'_>)> {
        let mut start = 0;
        while let Some(&[length, hash]) = self.0.get(start..)?.first_chunk() {
            let end = start + usize::from(length);
            if hash == key.hash as u8
                && let Ok(head) = postcard::from_bytes::<Head>(self.0.get(start + PREFIX..end)?)
                && (head.parent, head.name) == (key.parent, key.name)
            {
                return Some((start..end, head));
            }
            start = end;
        }
        None
    }

    fn remove(&mut self, key: Key<'_>) {
        if let Some((record, _)) = self.find(key) {
            self.0.drain(record);
        }
    }

    /// Appends a record. Returns false if it is too large.
    fn push(&mut self, key: Key<'_>, content: &impl Serialize) -> bool {
        let mut space = [0; MAX_RECORD - PREFIX];
        let Ok(content) = postcard::to_slice(content, &mut space) else { return false };
        let (length, mut dropped) = (PREFIX + content.len(), 0);
        while self.0.len() - dropped + length > BUCKET_SIZE {
            dropped += usize::from(self.0[dropped]);
        }
        self.0.drain(..dropped);
        self.0.reserve_exact((self.0.len() + length).next_power_of_two() - self.0.len());
        self.0.extend_from_slice(&[length as u8, key.hash as u8]);
        self.0.extend_from_slice(content);
        true
    }

    fn push_entry(&mut self, key: Key<'_>, Dentry { child: id, kind }: Dentry) {
        let form = if kind == Kind::Directory { Form::Directory } else { Form::File };
        self.push(key, &Head { form, id, parent: key.parent, name: key.name });
    }
}

pub(super) struct EntryCache(Slots<Bucket>);

impl EntryCache {
    /// Creates an empty cache that needs about `bytes` when it is full.
    pub fn new(bytes: u64) -> Self {
        Self(Slots::new(bytes / BUCKET_SIZE as u64))
    }

    pub fn dentry(&self, parent: u64, name: &[u8]) -> Option<Dentry> {
        let key = Key::new(parent, name);
        self.0.get(key.hash)?.find(key).map(|(_, head)| head.dentry())
    }

    /// Returns the inode of a file.
    pub fn file(&self, parent: u64, name: &[u8]) -> Option<Inode> {
        let key = Key::new(parent, name);
        let bucket = self.0.get(key.hash)?;
        let (record, _) = bucket.find(key).filter(|(_, head)| head.form == Form::FileWithInode)?;
        let (_, inode): (Form, _) = postcard::from_bytes(&bucket.0[record][PREFIX..]).ok()?;
        Some(inode)
    }

    /// Puts (`Some`) or removes an entry.
    pub fn set_dentry(&self, parent: u64, name: &[u8], dentry: Option<Dentry>) {
        let key = Key::new(parent, name);
        let mut bucket = self.0.fill(key.hash);
        bucket.remove(key);
        if let Some(dentry) = dentry {
            bucket.push_entry(key, dentry);
        }
    }

    /// Puts the inode of a file, if the entry with its directory and name is here and points to it.
    ///
    /// It must be called for each change. A file that moves or is deleted loses its entry in the
    /// same batch, except in a bulk load.
    pub fn set_inode(&self, inode: &Inode) {
        if inode.is_directory() {
            return;
        }
        let key = Key::new(inode.parent, inode.name.as_bytes());
        let Some(mut bucket) = self.0.get(key.hash) else { return };
        let found = bucket.find(key).map(|(record, head)| (record, head.dentry()));
        let Some((record, dentry)) = found.filter(|(_, dentry)| dentry.child == inode.id) else {
            return;
        };
        bucket.0.drain(record);
        // The encoded form lacks a large ACL.
        if inode.acl.is_some() || !bucket.push(key, &(Form::FileWithInode, inode)) {
            bucket.push_entry(key, dentry);
        }
    }

    pub fn clear(&self) {
        self.0.clear();
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use metafs_namespace::inode::{Body, FileBody};
    use proptest::prelude::*;

    use super::*;

    fn file(id: u64, parent: u64, name: &str, owner: &str) -> Inode {
        let body = FileBody { length: 1 << 20, replication: 3, block_size: 128 << 20, lease: None };
        Inode {
            id,
            parent,
            name: name.into(),
            owner: owner.into(),
            group: "supergroup".into(),
            permission: 0o644,
            mtime: 1 << 41,
            atime: 1 << 41,
            acl: None,
            xattrs: 0,
            body: Body::File(body),
        }
    }

    #[test]
    fn most_files_with_short_names_fit_into_64_bytes_each() {
        let cache = EntryCache::new(64 * 10_000);
        let files = || (0..10_000).map(|id| file(id, id / 100, &(id % 100).to_string(), "hdfs"));
        for inode in files() {
            let dentry = Dentry { child: inode.id, kind: Kind::File };
            cache.set_dentry(inode.parent, inode.name.as_bytes(), Some(dentry));
            cache.set_inode(&inode);
        }
        let is_cached = |inode: &Inode| cache.file(inode.parent, inode.name.as_bytes()).is_some();
        assert!(files().filter(is_cached).count() > 9_000);
    }

    proptest! {
        /// One bucket, so that records are dropped. Some names and owners are too long for one.
        #[test]
        fn cache_returns_the_last_value_or_nothing(
            steps in prop::collection::vec(
                (0..3_u8, 0..2_u64, 0..3_u64, 0..7_usize, 0..4_usize), 1..200,
            ),
        ) {
            let (cache, mut model) = (EntryCache::new(0), HashMap::new());
            for (step, id, parent, name, owner) in steps {
                let (name, owner) = ("n".repeat(1 + name * 42), "o".repeat(owner * 40));
                let (dentry, key) = (Dentry { child: id, kind: Kind::File }, (parent, name.clone()));
                match step {
                    0 => {
                        cache.set_dentry(parent, name.as_bytes(), None);
                        model.remove(&key);
                    }
                    1 => {
                        cache.set_dentry(parent, name.as_bytes(), Some(dentry));
                        model.insert(key, (dentry, None));
                    }
                    _ => {
                        let inode = file(id, parent, &name, &owner);
                        cache.set_inode(&inode);
                        if let Some(entry) = model.get_mut(&key).filter(|entry| entry.0 == dentry) {
                            entry.1 = Some(inode);
                        }
                    }
                }
                prop_assert!(cache.0.fill(0).0.capacity() <= BUCKET_SIZE);
                for (parent, length) in (0..21).map(|key| (key % 3, 1 + key as usize / 3 * 42)) {
                    let name = "n".repeat(length);
                    let expected = model.get(&(parent, name.clone()));
                    if let Some(dentry) = cache.dentry(parent, name.as_bytes()) {
                        prop_assert_eq!(Some(dentry), expected.map(|entry| entry.0));
                    }
                    if let Some(inode) = cache.file(parent, name.as_bytes()) {
                        prop_assert_eq!(Some(&inode), expected.and_then(|entry| entry.1.as_ref()));
                    }
                }
            }
        }
    }
}
