//! Reads and writes the rows of a [`crate::Batch`]: its [`Slots`], over the committed rows.
//!
//! This module contains no rules of the file system.

use std::collections::BTreeMap;
use std::collections::hash_map::Entry;
use std::ops::{Bound, ControlFlow, Range};
use std::sync::Arc;

use bytes::Bytes;

use crate::batch::checksum::{Checksums, RowEncoder};
use crate::batch::journal::Journal;
use crate::batch::slots::{InodeSlots, Slot, Slots};
use crate::blocks::Blocks;
use crate::error::RowsError;
use crate::inode::{Body, Dentry, DirectoryBody, FileBody, Inode};
use crate::keys::{self, is_covered, table};
use crate::rows::map::RowMap;
use crate::rows::{Rows, follow};
use crate::user_limits::accounts::Writes;

/// Like [`keys::dentry`], but reuses the memory of `key`.
#[inline]
fn dentry_key<'k>(parent: u64, name: &[u8], key: &'k mut Vec<u8>) -> &'k [u8] {
    key.clear();
    key.extend_from_slice(&keys::head(table::DENTRY, parent));
    key.extend_from_slice(name);
    key
}

/// Called with key and value of each row of a scan.
type ScanVisitor<'v> = dyn FnMut(&[u8], &[u8]) -> ControlFlow<()> + 'v;

/// Changes of a batch over committed `rows`.
pub(crate) struct Overlay<'a, R: ?Sized> {
    rows: &'a R,
    slots: Slots,
    /// See [`Overlay::load`].
    loaded: Option<RowEncoder>,
    /// See [`Overlay::size`].
    size: usize,
    /// Memory for [`dentry_key`].
    key: Vec<u8>,
    journal: Option<Journal>,
    pub writes: Writes,
}

impl<'a, R: Rows + ?Sized> Overlay<'a, R> {
    pub fn new(rows: &'a R) -> Self {
        Self {
            rows,
            slots: Slots::default(),
            loaded: None,
            size: 0,
            key: Vec::new(),
            journal: None,
            writes: Writes::default(),
        }
    }

    pub fn committed(&self) -> &'a R {
        self.rows
    }

    /// Records the former values of all rows of the tree that are written from now on.
    pub fn start_journal(&mut self) {
        self.journal = Some(Journal::default());
    }

    pub fn has_journal(&self) -> bool {
        self.journal.is_some()
    }

    pub fn take_journal(&mut self) -> Option<Journal> {
        self.journal.take()
    }

    /// Allocates the memory that so many usual commands need.
    pub fn reserve(&mut self, commands: usize) {
        /// The directories that the paths of most commands have in common.
        const SHARED: usize = 8;
        self.slots.inodes.reserve(SHARED + 2 * commands);
        self.slots.dentries.reserve(SHARED + 3 * commands);
        self.slots.raw.reserve(SHARED + 4 * commands);
    }

    /// Estimates the bytes of the changed rows, with the former values, which the checksum needs.
    ///
    /// A row that changed twice may count twice. Replicas batch commands differently, so no command
    /// may depend on this number.
    pub fn size(&self) -> usize {
        self.size
    }

    /// Deletes all rows that the checksum covers.
    pub fn delete_all(&mut self) {
        self.slots.inodes.clear();
        self.slots.dentries = RowMap::default();
        self.slots.raw.retain(|key| !is_covered(key));
        self.slots.cleared.extend((table::META + 1..=table::LAST).map(|tag| vec![tag]));
        self.slots.deleted_all = true;
    }

    /// Prepares for rows of another namespace, from an import or a backup.
    ///
    /// Their inodes lack large ACLs, which arrive as rows of their own. So no other command may use
    /// this overlay afterwards.
    pub fn start_bulk_load(&mut self) {
        self.slots.bulk_load = true;
    }

    /// Starts a bulk load with new rows that are encoded already. Only [`Overlay::end`] returns
    /// them, so the command must neither read nor write their keys.
    pub fn load(&mut self, rows: RowEncoder) {
        self.start_bulk_load();
        self.loaded = Some(rows);
    }

    pub fn is_bulk_load(&self) -> bool {
        self.slots.bulk_load
    }

    /// Returns the slot of a directory entry. The first call reads the committed entry.
    fn dentry_slot(&mut self, parent: u64, name: &[u8]) -> Result<&mut Slot<Dentry>, RowsError> {
        self.slots.dentries.get_or_try_insert(dentry_key(parent, name, &mut self.key), || {
            let entry =
                if self.slots.deleted_all { None } else { self.rows.dentry(parent, name)? };
            Ok(Slot::unchanged(entry))
        })
    }

    fn scan_committed(
        &self,
        prefix: &[u8],
        from: Bound<&[u8]>,
        visit: &mut ScanVisitor<'_>,
    ) -> Result<(), RowsError> {
        if self.slots.deleted_all && is_covered(prefix) {
            return Ok(());
        }
        self.rows.scan(prefix, from, visit)
    }

    pub fn inode(&mut self, id: u64) -> Result<Option<Arc<Inode>>, RowsError> {
        Ok(self.inode_slot(id, |rows| rows.inode(id))?.now.clone())
    }

    /// Returns the slot of an inode. The first call uses `read` to read the committed inode.
    fn inode_slot(
        &mut self,
        id: u64,
        read: impl FnOnce(&R) -> Result<Option<Arc<Inode>>, RowsError>,
    ) -> Result<&mut Slot<Arc<Inode>>, RowsError> {
        committed_inode(
            &mut self.slots.inodes,
            id,
            (!self.slots.deleted_all).then_some(self.rows),
            read,
        )
    }

    /// Returns the inode that a directory entry points to.
    pub fn child(&mut self, parent: u64, name: &[u8]) -> Result<Option<Arc<Inode>>, RowsError> {
        follow(parent, name, self.dentry(parent, name)?, |entry| {
            let slot = self.inode_slot(entry.child, |rows| rows.inode_of(parent, name, entry))?;
            Ok(slot.now.clone())
        })
    }

    /// Returns the place of an inode that is about to be written.
    fn write_inode(&mut self, id: u64) -> Result<&mut Option<Arc<Inode>>, RowsError> {
        let rows = (!self.slots.deleted_all).then_some(self.rows);
        let slot = committed_inode(&mut self.slots.inodes, id, rows, |rows| rows.inode(id))?;
        if slot.has_changed_large_acl() {
            self.slots.changed_acls.insert(id);
        }
        if !slot.written {
            // Its copy shares the ACL, which is written only if it changes.
            self.size += size_of::<Inode>();
        }
        self.journal.iter_mut().for_each(|journal| journal.inode(id, &slot.now));
        self.writes.inode(id, slot.now.as_deref());
        Ok(slot.write())
    }

    /// Returns an existing inode for changes.
    pub fn edit(&mut self, id: u64) -> Result<&mut Inode, RowsError> {
        match self.write_inode(id)? {
            Some(inode) => Ok(Arc::make_mut(inode)),
            None => Err(keys::corrupt(&keys::inode(id), "missing".into())),
        }
    }

    /// Adds an inode with a new id.
    pub fn new_inode(&mut self, inode: Arc<Inode>) {
        self.size += inode.size();
        self.journal.iter_mut().for_each(|journal| journal.inode(inode.id, &None));
        if !inode.is_directory() {
            self.writes.inode(inode.id, None);
        }
        self.slots.inodes.insert(inode.id, Slot::written(None, Some(inode)));
    }

    /// Puts (`Some`) or deletes an inode.
    pub fn set_inode(&mut self, id: u64, inode: Option<Arc<Inode>>) -> Result<(), RowsError> {
        *self.write_inode(id)? = inode;
        Ok(())
    }

    /// Applies `map` to the first `limit` inodes among `ids`. They may lack a large ACL.
    pub fn map_inodes<T>(
        &self,
        ids: Range<u64>,
        limit: usize,
        map: impl Fn(&Inode) -> T,
    ) -> Result<Vec<(u64, T)>, RowsError> {
        let (start, mut found, mut result) = (keys::inode(ids.start), Vec::new(), Ok(()));
        self.scan_committed(&[table::INODE], Bound::Included(&start), &mut |key, value| {
            match keys::decode::<Inode>(key, value) {
                Ok(inode) if inode.id >= ids.end => return ControlFlow::Break(()),
                Ok(inode) if self.slots.inodes.contains_key(&inode.id) => {}
                Ok(inode) => found.push((inode.id, map(&inode))),
                Err(error) => result = Err(error),
            }
            continue_if(result.is_ok() && found.len() < limit)
        })?;
        let known = self.slots.inodes.values().filter_map(|slot| slot.now.as_deref());
        found.extend(known.filter(|it| ids.contains(&it.id)).map(|it| (it.id, map(it))));
        found.sort_by_key(|(id, _)| *id);
        found.truncate(limit);
        result.map(|()| found)
    }

    pub fn dentry(&mut self, parent: u64, name: &[u8]) -> Result<Option<Dentry>, RowsError> {
        Ok(self.dentry_slot(parent, name)?.now)
    }

    /// Puts (`Some`) or deletes a directory entry.
    pub fn set_dentry(
        &mut self,
        parent: u64,
        name: &[u8],
        entry: Option<Dentry>,
    ) -> Result<(), RowsError> {
        let before = std::mem::replace(self.dentry_slot(parent, name)?.write(), entry);
        self.journal.iter_mut().for_each(|journal| journal.dentry(parent, name, before));
        Ok(())
    }

    /// Adds a directory entry that does not exist.
    pub fn new_dentry(&mut self, parent: u64, name: &[u8], entry: Dentry) {
        let slot = self
            .slots
            .dentries
            .get_or_insert(dentry_key(parent, name, &mut self.key), || Slot::unchanged(None));
        *slot = Slot::written(None, Some(entry));
        self.journal.iter_mut().for_each(|journal| journal.dentry(parent, name, None));
    }

    /// Reads up to `limit` entries of a directory, sorted by name, after the name `after`. An empty
    /// name precedes all others.
    pub fn children(
        &self,
        parent: u64,
        after: &[u8],
        limit: usize,
    ) -> Result<Vec<(Vec<u8>, Dentry)>, RowsError> {
        let prefix = keys::dentry_prefix(parent);
        let start = keys::dentry(parent, after);
        let mut found = BTreeMap::new();
        let mut failed = None;
        self.scan_committed(&prefix, Bound::Excluded(&start), &mut |key, value| {
            let name = keys::dentry_name(key);
            if self.slots.dentries.get(key).is_none() {
                match keys::decode::<Dentry>(key, value) {
                    Ok(entry) => found.insert(name.to_vec(), entry),
                    Err(error) => {
                        failed = Some(error);
                        return ControlFlow::Break(());
                    }
                };
            }
            continue_if(found.len() < limit)
        })?;
        if let Some(error) = failed {
            return Err(error);
        }
        let known = self.slots.dentries.scan(&prefix, Bound::Excluded(&start));
        let live =
            known.filter_map(|(key, slot)| Some((keys::dentry_name(key).to_vec(), slot.now?)));
        found.extend(live.take(limit));
        Ok(found.into_iter().take(limit).collect())
    }

    pub fn raw(&mut self, key: &[u8]) -> Result<Option<Bytes>, RowsError> {
        let read = || committed_row(self.rows, self.slots.deleted_all, key).map(Slot::unchanged);
        Ok(self.slots.raw.get_or_try_insert(key, read)?.now.clone())
    }

    /// Like [`Overlay::raw`], without keeping the value: for rows that are rarely read again.
    pub fn peek_raw(&self, key: &[u8]) -> Result<Option<Bytes>, RowsError> {
        match self.slots.raw.get(key) {
            Some(slot) => Ok(slot.now.clone()),
            None => committed_row(self.rows, self.slots.deleted_all, key),
        }
    }

    /// Puts (`Some`) or deletes a raw row.
    pub fn set_raw(&mut self, key: &[u8], value: Option<Bytes>) -> Result<(), RowsError> {
        let read = || committed_row(self.rows, self.slots.deleted_all, key).map(Slot::unchanged);
        let slot = self.slots.raw.get_or_try_insert(key, read)?;
        self.journal.iter_mut().for_each(|journal| journal.raw(key, &slot.now));
        self.writes.raw(key, slot.now.as_ref(), value.as_ref());
        self.size += key.len() + slot.replace(value);
        Ok(())
    }

    /// Like [`Overlay::set_raw`], for a row whose committed value the caller already knows; saves
    /// a read.
    pub fn set_known_raw(&mut self, key: &[u8], before: Option<Bytes>, value: Option<Bytes>) {
        let slot = self.slots.raw.get_or_insert(key, || Slot::unchanged(before));
        self.journal.iter_mut().for_each(|journal| journal.raw(key, &slot.now));
        self.writes.raw(key, slot.now.as_ref(), value.as_ref());
        self.size += key.len() + slot.replace(value);
    }

    /// Adds a raw row that does not exist.
    pub fn new_raw(&mut self, key: &[u8], value: Bytes) {
        self.size += key.len() + value.len();
        self.journal.iter_mut().for_each(|journal| journal.raw(key, &None));
        self.writes.raw(key, None, Some(&value));
        *self.slots.raw.get_or_insert(key, || Slot::unchanged(None)) =
            Slot::written(None, Some(value));
    }

    /// Deletes all raw rows with `prefix`.
    ///
    /// The checksum must not cover them, and this overlay must not use them again.
    pub fn delete_prefix(&mut self, prefix: Vec<u8>) {
        self.slots.raw.retain(|key| !key.starts_with(&prefix));
        self.slots.cleared.push(prefix);
    }

    /// Reads up to `limit` raw rows with `prefix`, in order.
    pub fn scan_raw(
        &self,
        prefix: &[u8],
        limit: usize,
    ) -> Result<Vec<(Vec<u8>, Bytes)>, RowsError> {
        self.scan_raw_from(prefix, prefix, limit)
    }

    /// Reads up to `limit` raw rows with `prefix`, in order, from the key `from` on.
    pub fn scan_raw_from(
        &self,
        prefix: &[u8],
        from: &[u8],
        limit: usize,
    ) -> Result<Vec<(Vec<u8>, Bytes)>, RowsError> {
        let from = Bound::Included(from);
        let mut found = BTreeMap::new();
        self.scan_committed(prefix, from, &mut |key, value| {
            if self.slots.raw.get(key).is_none() {
                found.insert(key.to_vec(), Bytes::copy_from_slice(value));
            }
            continue_if(found.len() < limit)
        })?;
        let known = self.slots.raw.scan(prefix, from);
        let live = known.filter_map(|(key, slot)| Some((key.to_vec(), slot.now.clone()?)));
        found.extend(live.take(limit));
        Ok(found.into_iter().take(limit).collect())
    }

    /// The checksums with the changes so far.
    pub fn checksums(&self) -> Result<Checksums, RowsError> {
        self.slots.checksums_after(self.rows.checksums()?)
    }

    /// Returns the rows that the commands have used, and those of [`Overlay::load`].
    pub(super) fn end(self) -> (Slots, Option<RowEncoder>) {
        (self.slots, self.loaded)
    }
}

/// Returns the slot of an inode. If there is none yet, `read` reads the inode from `rows`.
fn committed_inode<'s, R: ?Sized>(
    inodes: &'s mut InodeSlots,
    id: u64,
    rows: Option<&R>,
    read: impl FnOnce(&R) -> Result<Option<Arc<Inode>>, RowsError>,
) -> Result<&'s mut Slot<Arc<Inode>>, RowsError> {
    Ok(match inodes.entry(id) {
        Entry::Occupied(slot) => slot.into_mut(),
        Entry::Vacant(place) => place.insert(Slot::unchanged(rows.map_or(Ok(None), read)?)),
    })
}

fn continue_if(condition: bool) -> ControlFlow<()> {
    if condition { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
}

/// Reads a committed row, unless [`Overlay::delete_all`] has deleted it.
fn committed_row<R: Rows + ?Sized>(
    rows: &R,
    deleted_all: bool,
    key: &[u8],
) -> Result<Option<Bytes>, RowsError> {
    if deleted_all && is_covered(key) { Ok(None) } else { rows.get(key) }
}

/// Parts of an inode, for commands that know its kind.
impl Inode {
    #[inline]
    pub(crate) fn directory_mut(&mut self) -> Result<&mut DirectoryBody, RowsError> {
        match &mut self.body {
            Body::Directory(directory) => Ok(directory),
            _ => Err(keys::corrupt(&keys::inode(self.id), "no directory".into())),
        }
    }

    #[inline]
    pub(crate) fn file_mut(&mut self) -> Result<&mut FileBody, RowsError> {
        match &mut self.body {
            Body::File(file) | Body::BlockFile(file, _) => Ok(file),
            Body::Directory(_) => Err(keys::corrupt(&keys::inode(self.id), "no file".into())),
        }
    }

    /// Sets the length of a file on DataNodes and the number of its blocks. Without blocks the file
    /// is empty.
    pub(crate) fn set_blocks(&mut self, count: u32, length: u64) -> Result<(), RowsError> {
        let file = FileBody { length, ..self.file_mut()?.clone() };
        self.body = match count {
            0 => Body::File(file),
            _ => Body::BlockFile(file, Blocks { count }),
        };
        if count == 0 {
            self.set_parity(0);
        }
        Ok(())
    }
}
