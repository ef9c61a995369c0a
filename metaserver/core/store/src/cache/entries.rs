//! Keeps directory entries, and the inodes of files with them, in their encoded form.
//!
//! A file needs about 50 bytes plus its name here, and 400 in caches of decoded rows. So a million
//! files fit into the default size. See `docs/adr/0036-path-caches.md`.
//!
//! The hash of directory and name selects a bucket. A bucket is a sequence of records, oldest
//! first. A record is a [`Head`], which the row of an inode may follow. The bucket lists the length
//! of each record and one byte of its hash, so a lookup reads only the record that it needs.

use std::cell::RefCell;

use metafs_format::positional;
use metafs_namespace::inode::{Dentry, Inode};
use metafs_namespace::keys;
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

use super::slots::Slots;
use crate::place::Place;

/// Maximum size of a bucket in bytes. When it is full, its oldest records are dropped.
const BUCKET_SIZE: usize = 1 << 10;

/// Maximum number of records in a bucket.
const MAX_RECORDS: usize = 40;

/// The tag of a record that was removed. Its space is reused when the bucket needs it.
const REMOVED: u8 = 0;

/// Maximum size of a record, because its length has one byte.
const MAX_RECORD: usize = u8::MAX as usize;

/// The start of each record.
#[derive(Serialize, Deserialize)]
struct Head<'a> {
    entry: Dentry,
    parent: u64,
    name: &'a [u8],
}

fn tag(place: Place<'_>) -> u8 {
    (place.hash as u8).max(REMOVED + 1)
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
    /// Returns the number of an entry's record, the entry, and the row of its inode or no bytes.
    fn find(&self, place: Place<'_>) -> Option<(usize, Dentry, &[u8])> {
        let (mut start, tag) = (0, tag(place));
        for (number, label) in self.labels.iter().enumerate() {
            let end = start + usize::from(label.length);
            if label.tag == tag
                && let Some(record) = self.records.get(start..end)
                && let Ok((head, row)) = postcard::take_from_bytes::<Head>(record)
                && (head.parent, head.name) == (place.parent, place.name)
            {
                return Some((number, head.entry, row));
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
    fn push(&mut self, place: Place<'_>, record: &[u8]) {
        let Ok(length) = u8::try_from(record.len()) else { return };
        let free = self.records.capacity() - self.records.len();
        if free < record.len() || self.labels.len() == MAX_RECORDS {
            self.make_room(record.len());
        }
        self.labels.push(Label { tag: tag(place), length });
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

    /// Appends the record of an entry. It gets the inode of the file too, if that fits.
    fn push_entry(&mut self, place: Place<'_>, entry: Dentry, file: Option<&Inode>) {
        SPACE.with_borrow_mut(|record| {
            record.clear();
            let head = Head { entry, parent: place.parent, name: place.name };
            if positional::append(&head, record).is_err() {
                return;
            }
            let head_length = record.len();
            if let Some(file) = file {
                // The head has these three.
                let rest = Inode { id: 0, parent: 0, name: Default::default(), ..file.clone() };
                if keys::append(&rest, record).is_err() || record.len() > MAX_RECORD {
                    record.truncate(head_length);
                }
            }
            self.push(place, record);
        });
    }
}

thread_local! {
    /// Saves an allocation for each record that is encoded.
    static SPACE: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

pub(super) struct EntryCache(Slots<Bucket>);

impl EntryCache {
    /// Creates an empty cache that needs about `bytes` when it is full.
    pub fn new(bytes: u64) -> Self {
        Self(Slots::new(bytes / BUCKET_SIZE as u64))
    }

    pub fn dentry(&self, place: Place<'_>) -> Option<Dentry> {
        self.0.get(place.hash)?.find(place).map(|(_, entry, _)| entry)
    }

    /// Returns the inode of a file.
    pub fn file(&self, place: Place<'_>) -> Option<Inode> {
        let bucket = self.0.get(place.hash)?;
        let (_, entry, row) = bucket.find(place).filter(|(.., row)| !row.is_empty())?;
        let name = str::from_utf8(place.name).ok()?.into();
        Some(Inode { id: entry.child, parent: place.parent, name, ..keys::decode(&[], row).ok()? })
    }

    /// Puts (`Some`) or removes an entry. Either drops the inode that was kept with it.
    pub fn set_dentry(&self, place: Place<'_>, entry: Option<Dentry>) {
        let mut bucket = self.0.fill(place.hash);
        if let Some((number, ..)) = bucket.find(place) {
            bucket.remove(number);
        }
        if let Some(entry) = entry {
            bucket.push_entry(place, entry, None);
        }
    }

    /// Replaces or drops the inode at its own place, if that entry is here and points to it.
    pub fn set_inode(&self, place: Place<'_>, inode: &Inode) {
        // Directories change too often to be kept.
        let Some(file) = inode.file() else { return };
        let Some(mut bucket) = self.0.get(place.hash) else { return };
        let Some((number, entry, row)) = bucket.find(place) else { return };
        // The row lacks a large ACL. An open file changes soon.
        let is_kept = inode.acl.is_none() && file.lease.is_none();
        if entry.child == inode.id && (is_kept || !row.is_empty()) {
            bucket.remove(number);
            bucket.push_entry(place, entry, is_kept.then_some(inode));
        }
    }

    pub fn clear(&self) {
        self.0.clear();
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use metafs_namespace::inode::Kind;
    use proptest::prelude::*;

    use super::*;
    use crate::cache::testing::test_file;

    #[test]
    fn most_files_with_short_names_fit_into_64_bytes_each() {
        let cache = EntryCache::new(64 * 10_000);
        let files =
            || (0..10_000).map(|id| test_file(id, id / 100, &(id % 100).to_string(), "hdfs"));
        for inode in files() {
            let dentry = Dentry { child: inode.id, kind: Kind::File };
            cache.set_dentry(Place::of(&inode), Some(dentry));
            cache.set_inode(Place::of(&inode), &inode);
        }
        let is_cached = |inode: &Inode| cache.file(Place::of(inode)).is_some();
        assert!(files().filter(is_cached).count() > 9_000);
    }

    #[test]
    fn full_bucket_drops_removed_records_before_the_oldest_ones() {
        let (cache, limit) = (EntryCache::new(0), MAX_RECORDS as u64);
        let set = |id, is_present: bool| {
            let dentry = Dentry { child: id, kind: Kind::Directory };
            cache.set_dentry(Place::new(id, b"name"), is_present.then_some(dentry));
        };
        let cached = || (0..99).filter(|id| cache.dentry(Place::new(*id, b"name")).is_some());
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
                        cache.set_dentry(Place::new(parent, name.as_bytes()), None);
                        model.remove(&key);
                    }
                    1 => {
                        cache.set_dentry(Place::new(parent, name.as_bytes()), Some(dentry));
                        model.insert(key, (dentry, None));
                    }
                    _ => {
                        let inode = test_file(id, parent, &name, &owner);
                        cache.set_inode(Place::of(&inode), &inode);
                        if let Some(entry) = model.get_mut(&key).filter(|entry| entry.0 == dentry) {
                            entry.1 = Some(inode);
                        }
                    }
                }
                prop_assert!(cache.0.fill(0).records.capacity() <= BUCKET_SIZE);
                for (parent, length) in (0..21).map(|key| (key % 3, 1 + key as usize / 3 * 42)) {
                    let name = "n".repeat(length);
                    let expected = model.get(&(parent, name.clone()));
                    if let Some(dentry) = cache.dentry(Place::new(parent, name.as_bytes())) {
                        prop_assert_eq!(Some(dentry), expected.map(|entry| entry.0));
                    }
                    if let Some(inode) = cache.file(Place::new(parent, name.as_bytes())) {
                        prop_assert_eq!(Some(&inode), expected.and_then(|entry| entry.1.as_ref()));
                    }
                }
            }
        }
    }
}
