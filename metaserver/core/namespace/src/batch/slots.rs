//! The rows that a batch has used, as committed and as changed. Encodes each changed row once.
//!
//! Inodes and directory entries are kept decoded.

use std::collections::{BTreeSet, HashMap};
use std::hash::{BuildHasherDefault, Hasher};
use std::sync::Arc;

use bytes::Bytes;

use crate::batch::checksum::{Checksums, RowEncoder, append_raw};
use crate::error::RowsError;
use crate::inode::{Dentry, EntryName, Inode};
use crate::keys::{self, table};
use crate::rows::Changes;
use crate::rows::map::RowMap;

/// A value, as committed and as changed by the batch.
#[derive(Debug)]
pub(super) struct Slot<T> {
    before: Option<T>,
    pub now: Option<T>,
    /// Whether a command has written the value.
    pub written: bool,
}

impl<T: Clone + PartialEq> Slot<T> {
    pub fn unchanged(value: Option<T>) -> Self {
        Self { before: value.clone(), now: value, written: false }
    }

    pub fn written(before: Option<T>, now: Option<T>) -> Self {
        Self { before, now, written: true }
    }

    pub fn write(&mut self) -> &mut Option<T> {
        self.written = true;
        &mut self.now
    }

    pub fn changed(&self) -> bool {
        self.written && self.before != self.now
    }

    /// Whether the value is as it was committed, but may have been another one in between.
    fn reverted(&self) -> bool {
        self.written && self.before == self.now
    }
}

impl Slot<Bytes> {
    /// Writes the value. Returns the bytes of the old and the new one together.
    pub fn replace(&mut self, value: Option<Bytes>) -> usize {
        let length = |value: &Option<Bytes>| value.as_ref().map_or(0, Bytes::len);
        length(&value) + length(&std::mem::replace(self.write(), value))
    }
}

impl Slot<Arc<Inode>> {
    #[inline]
    pub fn has_changed_large_acl(&self) -> bool {
        let (before, now) = (self.before.as_deref(), self.now.as_deref());
        before.and_then(Inode::large_acl) != now.and_then(Inode::large_acl)
    }
}

/// Hashes inode ids. The namespace assigns them, so clients cannot choose ids that collide.
#[derive(Default)]
pub(super) struct IdHasher(u64);

pub(super) type InodeSlots = HashMap<u64, Slot<Arc<Inode>>, BuildHasherDefault<IdHasher>>;

impl Hasher for IdHasher {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.write_u64(self.0 ^ u64::from(*byte));
        }
    }

    fn write_u64(&mut self, id: u64) {
        // Fibonacci hashing. The upper half is well mixed, so the lower half gets it, too.
        let mixed = id.wrapping_mul(0x9E37_79B9_7F4A_7C15);
        self.0 = mixed ^ (mixed >> 32);
    }
}

#[derive(Default)]
pub(super) struct Slots {
    pub inodes: InodeSlots,
    /// Inodes that were written again after the row of their ACL had changed.
    pub changed_acls: BTreeSet<u64>,
    pub dentries: RowMap<Slot<Dentry>>,
    /// Encoded rows of all other tables.
    pub raw: RowMap<Slot<Bytes>>,
    /// Prefixes of raw rows to delete.
    pub cleared: Vec<Vec<u8>>,
    /// All committed rows that the checksum covers are deleted, and must not be read.
    pub deleted_all: bool,
    /// See [`super::overlay::Overlay::start_bulk_load`].
    pub bulk_load: bool,
}

impl Slots {
    /// See [`Changes::reverted`].
    pub fn reverted_keys(&self) -> Vec<Vec<u8>> {
        let inodes = self.inodes.iter().filter(|(_, slot)| slot.reverted());
        let mut reverted: Vec<_> = inodes.map(|(id, _)| keys::inode(*id)).collect();
        let is_reverted = |id: &&u64| !self.inodes.get(id).is_some_and(Slot::has_changed_large_acl);
        reverted.extend(self.changed_acls.iter().filter(is_reverted).map(|id| keys::acl(*id)));
        let dentries = self.dentries.iter().filter(|(_, slot)| slot.reverted());
        reverted.extend(dentries.map(|(key, _)| key.to_vec()));
        let raw = self.raw.iter().filter(|(_, slot)| slot.reverted());
        reverted.extend(raw.map(|(key, _)| key.to_vec()));
        reverted
    }

    /// Takes the checksums of the committed rows, and returns those with the changes.
    pub fn checksums_after(&self, committed: Checksums) -> Result<Checksums, RowsError> {
        Ok(self.kept_of(committed) + self.encode(None)?.1)
    }

    /// Returns what remains of the checksums of the committed rows, before the changes are added.
    pub fn kept_of(&self, committed: Checksums) -> Checksums {
        if self.deleted_all { Checksums::default() } else { committed }
    }

    /// Returns the changed rows, inodes and entries, and how they change the checksums.
    pub fn encode(&self, loaded: Option<RowEncoder>) -> Result<(Changes, Checksums), RowsError> {
        let mut changes = Changes::default();
        changes.inodes.reserve(self.inodes.len());
        changes.dentries.reserve(self.dentries.len());
        let rows = self.inodes.len() + self.dentries.len() + self.raw.len();
        let mut encoder = loaded.unwrap_or_else(|| RowEncoder::new(rows, !self.bulk_load));
        for (&id, slot) in self.inodes.iter().filter(|(_, slot)| slot.changed()) {
            let (before, now) = (slot.before.as_deref(), slot.now.as_deref());
            encoder.replace(&keys::head(table::INODE, id), (before, now), keys::append)?;
            let (before, now) = (before.and_then(Inode::large_acl), now.and_then(Inode::large_acl));
            if before != now && !self.bulk_load {
                encoder.replace(&keys::acl(id), (before, now), |acl, out| {
                    keys::append(&acl.to_vec(), out)
                })?;
            }
            changes.inodes.push((id, slot.now.clone().filter(|inode| !inode.lacks_large_acl())));
        }
        for (key, slot) in self.dentries.iter().filter(|(_, slot)| slot.changed()) {
            encoder.replace(key, (slot.before.as_ref(), slot.now.as_ref()), keys::append)?;
            let name = EntryName::from(keys::dentry_name(key));
            changes.dentries.extend(keys::dentry_parent(key).map(|id| (id, name, slot.now)));
        }
        for (key, slot) in self.raw.iter().filter(|(_, slot)| slot.changed()) {
            encoder.replace(key, (slot.before.as_ref(), slot.now.as_ref()), append_raw)?;
        }
        changes.rows = encoder.rows;
        Ok((changes, encoder.checksum))
    }
}
