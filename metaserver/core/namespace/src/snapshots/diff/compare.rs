//! Turns the two versions of a row into the entries of a diff.

use std::collections::HashMap;

use bytes::Bytes;

use super::READ_BYTES;
use super::changed::Between;
use super::cursor::Cursor;
use super::side::Side;
use crate::error::{Failure, RowsError};
use crate::inode::{Dentry, Inode, Kind};
use crate::keys::{self, table};
use crate::rows::Rows;
use crate::snapshots::keys::{inode_of, row_at};
use crate::snapshots::saved::data;
use crate::snapshots::{Change, ChangeKind};

/// Whether clients see a difference between two versions of an inode. Times do not count.
fn differs(a: &Inode, b: &Inode) -> bool {
    let file = |inode: &Inode| inode.file().map(|file| (file.length, file.replication));
    let quotas = |inode: &Inode| inode.directory().map(|body| (body.quota, body.space_quota));
    (&a.owner, &a.group, a.permission) != (&b.owner, &b.group, b.permission)
        || a.acl.as_deref() != b.acl.as_deref()
        || (a.storage_policy, &a.type_quotas) != (b.storage_policy, &b.type_quotas)
        || a.scheme() != b.scheme()
        || (file(a), quotas(a)) != (file(b), quotas(b))
}

fn join(directory: &str, name: &str) -> String {
    if directory.is_empty() { name.into() } else { format!("{directory}/{name}") }
}

/// One step of a diff.
pub(super) struct Comparison<'a, R: ?Sized> {
    pub earlier: Side<'a, R>,
    pub later: Side<'a, R>,
    /// The results of [`Self::has_stayed`].
    stayed: HashMap<u64, bool>,
    /// Besides that of the sides.
    work: usize,
    pub cursor: Cursor,
    pub changes: Vec<Change>,
}

impl<'a, R: Rows + ?Sized> Comparison<'a, R> {
    pub fn new([earlier, later]: [Side<'a, R>; 2], cursor: Cursor) -> Self {
        Self { earlier, later, stayed: HashMap::new(), work: 0, cursor, changes: Vec::new() }
    }

    /// See [`READ_BYTES`].
    pub fn work(&self) -> usize {
        self.work + self.earlier.work + self.later.work
    }

    /// Whether both versions have an inode, and all directories that were above it.
    fn has_stayed(&mut self, id: u64) -> Result<bool, Failure> {
        let (mut next, mut chain) = (Some(id), Vec::new());
        let has_stayed = loop {
            let Some(id) = next else { break true };
            if let Some(known) = self.stayed.get(&id) {
                break *known;
            }
            chain.push(id);
            if !(self.earlier.find(id)? && self.later.find(id)?) {
                break false;
            }
            next = self.earlier.parent(id);
        };
        self.stayed.extend(chain.into_iter().map(|id| (id, has_stayed)));
        Ok(has_stayed)
    }

    /// Whether the rows of the cursor's inode are compared. Otherwise the cursor passes them.
    pub fn enter(&mut self) -> Result<bool, Failure> {
        let Some(id) = self.cursor.inode() else { return Ok(true) };
        if !self.has_stayed(id)? {
            self.cursor.pass_inode();
            return Ok(false);
        }
        self.earlier.check(id)?;
        self.later.check(id)?;
        Ok(true)
    }

    /// Adds the changes of the row at the cursor, after [`Self::enter`].
    pub fn compare(&mut self, between: &Between<'_, impl Rows + ?Sized>) -> Result<(), Failure> {
        let position = &self.cursor.position;
        let found = row_at(position).and_then(|row| Some((inode_of(&row)?, row)));
        let (id, row) = found.ok_or_else(|| keys::corrupt(position, "no row".into()))?;
        if row[0] == table::DENTRY {
            return self.compare_entry(id, &row);
        }
        if self.cursor.is_reported || self.is_modified(id, &row, between)? {
            self.report(id)?;
            self.cursor.pass_inode();
        }
        Ok(())
    }

    fn values(&mut self, row: &[u8]) -> Result<[Option<Bytes>; 2], RowsError> {
        let values = [self.earlier.rows.get(row)?, self.later.rows.get(row)?];
        self.work += 2 * READ_BYTES + values.iter().flatten().map(Bytes::len).sum::<usize>();
        Ok(values)
    }

    fn is_modified(
        &mut self,
        id: u64,
        row: &[u8],
        between: &Between<'_, impl Rows + ?Sized>,
    ) -> Result<bool, RowsError> {
        if let table::INODE | table::ACL = row[0] {
            return Ok(differs(&*self.earlier.inode(id)?, &*self.later.inode(id)?));
        }
        if row[0] == table::XATTR {
            self.cursor.pass_xattrs();
            let Some(rows) = between.xattrs(id, &mut self.work)? else { return Ok(true) };
            for row in rows {
                let [old, new] = self.values(&row)?;
                if old != new {
                    return Ok(true);
                }
            }
            return Ok(false);
        }
        let [old, new] = self.values(row)?;
        if row[0] != table::BLOCK {
            // The move of an inline file to DataNodes is no change.
            return Ok(old.is_some() && new.is_some() && old != new);
        }
        // A file that was truncated and appended to may have its former length again, in another
        // block or in a longer one before this.
        let (old, new) = (data(row, old.as_ref())?, data(row, new.as_ref())?);
        Ok(old.is_some_and(|old| old.length > 0 && new.is_none_or(|new| new.id != old.id)))
    }

    /// Reports the cursor's inode as modified, once.
    fn report(&mut self, id: u64) -> Result<(), RowsError> {
        if !std::mem::replace(&mut self.cursor.is_reported, true) {
            let path = self.earlier.path(id);
            self.changes.push(Change {
                kind: ChangeKind::Modified,
                later_path: Some(self.later.path(id)).filter(|later| *later != path),
                path,
                target: None,
                inode: id,
                is_directory: self.earlier.inode(id)?.is_directory(),
                directory: id,
            });
        }
        Ok(())
    }

    fn compare_entry(&mut self, directory: u64, row: &[u8]) -> Result<(), Failure> {
        let [old, new] = self.values(row)?;
        if old == new {
            return Ok(());
        }
        self.report(directory)?;
        let decode = |value: Option<Bytes>| value.map(|it| keys::decode::<Dentry>(row, &it));
        let name = String::from_utf8_lossy(keys::dentry_name(row));
        let path = join(&self.earlier.path(directory), &name);
        let change = |kind, entry: Dentry, target, later_path| {
            let (inode, is_directory) = (entry.child, entry.kind == Kind::Directory);
            Change { kind, path: path.clone(), target, later_path, inode, is_directory, directory }
        };
        if let Some(entry) = decode(new).transpose()? {
            check_entry(&mut self.later, entry)?;
            self.earlier.find(entry.child)?;
            let source = self.earlier.parent(entry.child);
            // A rename is reported at its source, unless that is in a deleted tree.
            if source.map(|source| self.has_stayed(source)).transpose()? != Some(true) {
                let later = Some(join(&self.later.path(directory), &name)).filter(|it| *it != path);
                self.changes.push(change(ChangeKind::Created, entry, None, later));
            }
        }
        if let Some(entry) = decode(old).transpose()? {
            check_entry(&mut self.earlier, entry)?;
            let target = self.later.find(entry.child)?.then(|| self.later.path(entry.child));
            self.later.check(entry.child)?;
            let kind = if target.is_some() { ChangeKind::Renamed } else { ChangeKind::Deleted };
            self.changes.push(change(kind, entry, target, None));
        }
        Ok(())
    }
}

/// A directory that comes or goes is a changed one too, so the caller must be allowed to list it.
fn check_entry<R: Rows + ?Sized>(side: &mut Side<'_, R>, entry: Dentry) -> Result<(), Failure> {
    if entry.kind == Kind::Directory && side.find(entry.child)? {
        side.check(entry.child)?;
    }
    Ok(())
}
