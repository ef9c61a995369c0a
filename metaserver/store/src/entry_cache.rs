//! Keeps directory entries, and the inodes of files with them, in their encoded form.
//!
//! A file needs about 50 bytes plus its name here, and 400 in caches of decoded rows. So a million
//! files fit into the default size. See `docs/adr/0036-path-caches.md`.
//!
//! The hash of directory and name selects a bucket. A bucket is a sequence of records, oldest
//! first. A record is a [`Head`] or a whole inode. The bucket lists the length of each record and
//! one byte of its hash, so a lookup reads only the record that it needs.

use std::cell::RefCell;

use metafs_namespace::encoding;
use metafs_namespace::inode::{Dentry, Inode, Kind};
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

use crate::slots::{Slots, hash_entry};

/// Maximum size of a bucket in bytes. When it is full, its oldest records are dropped.
const BUCKET_SIZE: usize = 1 << 10;

/// Maximum number of records in a bucket.
const MAX_RECORDS: usize = 40;

/// The tag of a record that was removed. Its space is reused when the bucket needs it.
const REMOVED: u8 = 0;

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

    fn tag(&self) -> u8 {
        (self.hash as u8).max(REMOVED + 1)
    }
}

#[derive(Clone, Copy, Default)]
struct Label {
    tag: u8,
    length: u8,
}

#[derive(Default)]
struct Bucket {
    /// One for each record.
    labels: SmallVec<[Label; MAX_RECORDS]>,
    records: Vec<u8>,
}

impl Bucket {
    /// Returns the number of an entry's record, its head, and its bytes.
    fn find(&self, key: Key<'_>) -> Option<(usize, Head<'_>, &[u8])> {
        let (mut start, tag) = (0, key.tag());
        for (number, label) in self.labels.iter().enumerate() {
            let end = start + usize::from(label.length);
            if label.tag == tag
                && let Some(record) = self.records.get(start..end)
                && let Ok(head) = postcard::from_bytes::<Head>(record)
                && (head.parent, head.name) == (key.parent, key.name)
            {
                return Some((number, head, record));
            }
            start = end;
        }
        None
    }

    fn remove(&mut self, number: usize) {
        self.labels[number].tag = REMOVED;
        while let Some(&Label { tag: REMOVED, length }) = self.labels.last() {
            self.labels.pop();
            self.records.truncate(self.records.len() - usize::from(length));
        }
    }

    /// Appends a record, unless it is too large.
    fn push(&mut self, key: Key<'_>, record: &[u8]) {
        let Ok(length) = u8::try_from(record.len()) else { return };
        let free = self.records.capacity() - self.records.len();
        if free < record.len() || self.labels.len() == MAX_RECORDS {
            self.make_room(record.len());
        }
        self.labels.push(Label { tag: key.tag(), length });
        self.records.extend_from_slice(record);
    }

    /// Drops the removed records, and the oldest ones that leave no room for one of `length` bytes.
    fn make_room(&mut self, length: usize) {
        let live = self.labels.iter().filter(|label| label.tag != REMOVED);
        let mut count = live.clone().count();
        let mut size = live.map(|label| usize::from(label.length)).sum::<usize>();
        let (mut start, mut kept) = (0, 0);
        self.labels.retain(|label| {
            let record = start..start + usize::from(label.length);
            start = record.end;
            if label.tag == REMOVED {
                return false;
            }
            if count == MAX_RECORDS || size + length > BUCKET_SIZE {
                (count, size) = (count - 1, size - record.len());
                return false;
            }
            if kept != record.start {
                self.records.copy_within(record.clone(), kept);
            }
            kept += record.len();
            true
        });
        self.records.truncate(kept);
        self.records.reserve_exact((kept + length).next_power_of_two() - kept);
    }

    fn push_entry(
        &mut self,
        key: Key<'_>,
        Dentry { child: id, kind }: Dentry,
        space: &mut Vec<u8>,
    ) {
        let form = if kind == Kind::Directory { Form::Directory } else { Form::File };
        if let Some(record) = encode(&Head { form, id, parent: key.parent, name: key.name }, space)
        {
            self.push(key, record);
        }
    }
}

/// Encodes a record in `space`; `None` if it is too large.
fn encode<'s>(content: &impl Serialize, space: &'s mut Vec<u8>) -> Option<&'s [u8]> {
    space.clear();
    encoding::append(content, space).ok()?;
    (space.len() <= MAX_RECORD).then_some(space)
}

thread_local! {
    /// Saves an allocation for each record that is encoded.
    static SPACE: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

pub(crate) struct EntryCache(Slots<Bucket>);

impl EntryCache {
    /// Creates an empty cache that needs about `bytes` when it is full.
    pub fn new(bytes: u64) -> Self {
        Self(Slots::new(bytes / BUCKET_SIZE as u64))
    }

    pub fn dentry(&self, parent: u64, name: &[u8]) -> Option<Dentry> {
        let key = Key::new(parent, name);
        self.0.get(key.hash)?.find(key).map(|(_, head, _)| head.dentry())
    }

    /// Returns the inode of a file.
    pub fn file(&self, parent: u64, name: &[u8]) -> Option<Inode> {
        let key = Key::new(parent, name);
        let bucket = self.0.get(key.hash)?;
        let (_, head, record) = bucket.find(key)?;
        if head.form != Form::FileWithInode {
            return None;
        }
        let (_, inode): (Form, _) = postcard::from_bytes(record).ok()?;
        Some(inode)
    }

    /// Puts (`Some`) or removes an entry.
    pub fn set_dentry(&self, parent: u64, name: &[u8], dentry: Option<Dentry>) {
        let key = Key::new(parent, name);
        let mut bucket = self.0.fill(key.hash);
        if let Some((number, ..)) = bucket.find(key) {
            bucket.remove(number);
        }
        if let Some(dentry) = dentry {
            SPACE.with_borrow_mut(|space| bucket.push_entry(key, dentry, space));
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
        let Some((number, head, _)) = bucket.find(key).filter(|found| found.1.id == inode.id)
        else {
            return;
        };
        // The encoded form lacks a large ACL. An open file changes soon.
        let is_kept = inode.acl.is_none() && inode.file().is_some_and(|file| file.lease.is_none());
        if !is_kept && head.form != Form::FileWithInode {
            return;
        }
        let dentry = head.dentry();
        bucket.remove(number);
        SPACE.with_borrow_mut(|space| {
            match is_kept.then(|| encode(&(Form::FileWithInode, inode), space)).flatten() {
                Some(record) => bucket.push(key, record),
                None => bucket.push_entry(key, dentry, space),
            }
        });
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
            storage_policy: 0,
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

    #[test]
    fn full_bucket_drops_removed_records_before_the_oldest_ones() {
        let (cache, limit) = (EntryCache::new(0), MAX_RECORDS as u64);
        let set = |id, is_present: bool| {
            let dentry = Dentry { child: id, kind: Kind::Directory };
            cache.set_dentry(id, b"name", is_present.then_some(dentry));
        };
        let cached = || (0..99).filter(|id| cache.dentry(*id, b"name").is_some());
        (0..limit).for_each(|id| set(id, true));
        set(5, false);
        (limit..limit + 3).for_each(|id| set(id, true));
        assert!(cached().eq((2..limit + 3).filter(|id| *id != 5)));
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
                prop_assert!(cache.0.fill(0).records.capacity() <= BUCKET_SIZE);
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
