//! Reads the rows of a snapshot: each is its first saved version, or else the live row.
//!
//! Only the rows of inodes that the snapshot contains have a meaning.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

use bytes::Bytes;

use super::contents::{Suffix, body, inline_length};
use super::keys::{by_id, by_name, inode_of, old, old_parts, old_prefix};
use super::saved::{Saved, first_version};
use super::{Snapshot, SnapshotFields, SnapshotRef};
use crate::blocks::{FileBlock, RECOVERY_HOLDER};
use crate::error::RowsError;
use crate::inode::{Dentry, Inode};
use crate::keys;
use crate::path::MAX_PATH_DEPTH;
use crate::path::resolve::{Committed, Tree};
use crate::rows::{Rows, follow, read_block, read_child, read_row, with_large_acl};

/// A scan reads so many rows of each table at first, and then more and more.
const FIRST_CHUNK: usize = 32;
const MAX_CHUNK: usize = 1024;

/// The entries of other times that one read passes. That takes a few milliseconds.
const MAX_PASSED: usize = 2048;

pub(crate) fn find_snapshot(
    tree: &mut impl Tree,
    root: u64,
    name: &str,
) -> Result<Option<Snapshot>, RowsError> {
    match tree.row(&by_name(root, name.as_bytes()))? {
        Some(id) => tree.row(&by_id(SnapshotRef { root, id })),
        None => Ok(None),
    }
}

/// The rows of a snapshot, or the live ones.
pub(crate) struct Version<'a, R: ?Sized> {
    pub rows: &'a R,
    pub snapshot: Option<SnapshotRef>,
}

/// The result of [`Version::entries`].
pub(crate) struct Entries {
    pub inodes: Vec<Arc<Inode>>,
    /// The last name that was passed. More entries may follow it.
    pub ended_early_at: Option<Vec<u8>>,
}

type Chunk = BTreeMap<Vec<u8>, Option<Bytes>>;

impl<R: Rows + ?Sized> Version<'_, R> {
    /// The path of an inode relative to the directory `top`, which the version must contain.
    /// `None`: the inode is not at or below it.
    pub fn path_below(&self, top: u64, mut id: u64) -> Result<Option<String>, RowsError> {
        let (mut names, mut passed) = (Vec::new(), BTreeSet::new());
        while id != top {
            // Renames make trees of any depth, but inodes that it lacks may form a circle.
            let inode = self.stored_inode(id)?;
            let inode = inode.filter(|_| names.len() < MAX_PATH_DEPTH || passed.insert(id));
            let Some(inode) = inode else { return Ok(None) };
            let entry = self.dentry(inode.parent, inode.name.as_bytes())?;
            if entry.is_none_or(|entry| entry.child != id) {
                return Ok(None);
            }
            names.push(inode.name.clone());
            id = inode.parent;
        }
        names.reverse();
        Ok(Some(names.join("/")))
    }

    /// The version of a row, unless that is the live one.
    #[inline]
    fn saved(&self, row: &[u8]) -> Result<Option<Saved>, RowsError> {
        let Some(snapshot) = self.snapshot else { return Ok(None) };
        Ok(first_version(&mut Committed(self.rows), snapshot, row)?.map(|(_, saved)| saved))
    }

    /// The value that the row of a content had.
    fn content(&self, snapshot: SnapshotRef, row: &[u8]) -> Result<Option<Bytes>, RowsError> {
        let inode = inode_of(row).map(|id| self.inode(id)).transpose()?.flatten();
        let length = inode.as_deref().map_or(0, inline_length);
        let mut content = Suffix::read(&mut Committed(self.rows), snapshot, row, length)?;
        if content.start > 0 {
            content.prepend(0, body(row, self.rows.get(row)?.as_ref())?);
        }
        Ok(content.value())
    }

    /// Reads an inode that the version may lack, to find out where it is.
    ///
    /// [`Rows::inode`] may read the blocks of a file, which only a version with that file has.
    pub fn stored_inode(&self, id: u64) -> Result<Option<Arc<Inode>>, RowsError> {
        let row = keys::inode(id);
        let Some(saved) = self.saved(&row)? else { return self.rows.inode(id) };
        let inode = saved.value.map(|value| keys::decode(&row, &value)).transpose()?;
        inode.map(|inode| with_large_acl(self, inode).map(Arc::new)).transpose()
    }

    /// Turns a stored inode into what clients see. In a snapshot, every file is closed.
    pub fn show(&self, stored: Arc<Inode>) -> Result<Arc<Inode>, RowsError> {
        let Some(snapshot) = self.snapshot else { return Ok(stored) };
        let mut inode = Arc::unwrap_or_clone(stored);
        (inode.snapshots, inode.reserved) = (SnapshotFields::shown_in(snapshot), 0);
        let Some(file) = inode.file() else { return Ok(Arc::new(inode)) };
        let (mut length, count) = (file.length, inode.block_count());
        if file.lease.as_ref().is_some_and(|open| &*open.holder == RECOVERY_HOLDER) {
            // During a truncation, the file counts more bytes than its blocks have.
            length = (0..count).try_fold(0_u64, |sum, index| {
                read_block(self, inode.id, index).map(|row| sum.saturating_add(row.block.length))
            })?;
        }
        inode.file_mut()?.lease = None;
        inode.set_blocks(if length == 0 { 0 } else { count }, length)?;
        Ok(Arc::new(inode))
    }

    /// Reads up to `limit` entries of a directory in a snapshot, after the name `after`.
    ///
    /// It must pass the entries that the directory had only at other times. After many, it stops.
    pub fn entries(
        &self,
        snapshot: SnapshotRef,
        (directory, after): (u64, &[u8]),
        limit: usize,
    ) -> Result<Entries, RowsError> {
        let (prefix, mut from) = (keys::dentry_prefix(directory), keys::dentry(directory, after));
        let (mut inodes, mut passed, mut size) = (Vec::new(), 0, FIRST_CHUNK);
        while passed < MAX_PASSED {
            let (chunk, end) = self.chunk(snapshot, (&prefix, Bound::Excluded(&from)), size)?;
            passed += size.saturating_sub(chunk.values().flatten().count());
            let present = chunk.iter().filter_map(|(key, value)| Some((key, value.as_ref()?)));
            for (key, value) in present.take(limit - inodes.len()) {
                let (name, entry) = (keys::dentry_name(key), keys::decode(key, value)?);
                inodes.extend(follow(directory, name, Some(entry), |it| self.inode(it.child))?);
            }
            let Some(end) = end.filter(|_| inodes.len() < limit) else {
                return Ok(Entries { inodes, ended_early_at: None });
            };
            (from, size) = (end, MAX_CHUNK.min(4 * size));
        }
        Ok(Entries { inodes, ended_early_at: Some(keys::dentry_name(&from).to_vec()) })
    }

    /// Reads the next rows after `from`. Also returns the last one that is known, if more follow.
    fn chunk(
        &self,
        snapshot: SnapshotRef,
        (prefix, from): (&[u8], Bound<&[u8]>),
        limit: usize,
    ) -> Result<(Chunk, Option<Vec<u8>>), RowsError> {
        let (mut found, mut end) = (Chunk::new(), None);
        self.rows.scan(prefix, from, &mut |key, value| {
            found.insert(key.to_vec(), Some(Bytes::copy_from_slice(value)));
            end = (found.len() == limit).then(|| key.to_vec());
            if end.is_some() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })?;
        let start = match from {
            Bound::Included(row) => Bound::Included(old(snapshot, row)),
            Bound::Excluded(row) => Bound::Excluded(old(SnapshotRef { id: !0, ..snapshot }, row)),
            Bound::Unbounded => Bound::Unbounded,
        };
        let (mut last, mut is_decided, mut count, mut failed) = (Vec::new(), false, 0, None);
        let mut add = |key: &[u8], value: &[u8]| {
            let (row, id) = old_parts(key).ok_or_else(|| keys::corrupt(key, "no row".into()))?;
            if end.as_ref().is_some_and(|end| row > *end) {
                return Ok(false);
            }
            if row != last {
                if count >= limit {
                    end = Some(last.clone());
                    return Ok(false);
                }
                (last, is_decided) = (row, false);
            }
            if id >= snapshot.id && !std::mem::replace(&mut is_decided, true) {
                found.insert(last.clone(), keys::decode::<Saved>(key, value)?.value);
            }
            count += 1;
            Ok(true)
        };
        let (old_prefix, start) = (old_prefix(snapshot.root, prefix), start.as_ref());
        self.rows.scan(&old_prefix, start.map(Vec::as_slice), &mut |key, value| match add(
            key, value,
        )
        .map_err(|error| failed = Some(error))
        {
            Ok(true) => ControlFlow::Continue(()),
            Ok(false) | Err(()) => ControlFlow::Break(()),
        })?;
        found.retain(|row, _| end.as_ref().is_none_or(|end| row <= end));
        failed.map_or(Ok((found, end)), Err)
    }
}

/// Where no version was saved, the methods use the caches of the live rows.
impl<R: Rows + ?Sized> Rows for Version<'_, R> {
    #[inline]
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RowsError> {
        if let (Some(snapshot), [keys::table::CONTENT, ..]) = (self.snapshot, key) {
            return self.content(snapshot, key);
        }
        self.saved(key)?.map_or_else(|| self.rows.get(key), |saved| Ok(saved.value))
    }

    fn scan(
        &self,
        prefix: &[u8],
        from: Bound<&[u8]>,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<(), RowsError> {
        let Some(snapshot) = self.snapshot else { return self.rows.scan(prefix, from, visit) };
        let (mut after, mut limit) = (None::<Vec<u8>>, FIRST_CHUNK);
        loop {
            let from = after.as_deref().map_or(from, Bound::Excluded);
            let (chunk, end) = self.chunk(snapshot, (prefix, from), limit)?;
            let mut present = chunk.iter().filter_map(|(key, value)| Some((key, value.as_ref()?)));
            if present.try_for_each(|(key, value)| visit(key, value)).is_break() || end.is_none() {
                return Ok(());
            }
            (after, limit) = (end, MAX_CHUNK.min(4 * limit));
        }
    }

    fn inode(&self, id: u64) -> Result<Option<Arc<Inode>>, RowsError> {
        if self.snapshot.is_none() {
            return self.rows.inode(id);
        }
        self.stored_inode(id)?.map(|stored| self.show(stored)).transpose()
    }

    fn dentry(&self, parent: u64, name: &[u8]) -> Result<Option<Dentry>, RowsError> {
        if self.snapshot.is_some()
            && let row = keys::dentry(parent, name)
            && let Some(saved) = self.saved(&row)?
        {
            return saved.value.map(|value| keys::decode(&row, &value)).transpose();
        }
        self.rows.dentry(parent, name)
    }

    fn inode_of(
        &self,
        parent: u64,
        name: &[u8],
        entry: Dentry,
    ) -> Result<Option<Arc<Inode>>, RowsError> {
        match self.snapshot {
            Some(_) => self.inode(entry.child),
            None => self.rows.inode_of(parent, name, entry),
        }
    }

    fn child(&self, parent: u64, name: &[u8]) -> Result<Option<Arc<Inode>>, RowsError> {
        match self.snapshot {
            Some(_) => read_child(self, parent, name),
            None => self.rows.child(parent, name),
        }
    }

    fn block(&self, file: u64, index: u32) -> Result<Option<FileBlock>, RowsError> {
        match self.snapshot {
            Some(_) => read_row(self, &keys::block(file, index)),
            None => self.rows.block(file, index),
        }
    }
}
