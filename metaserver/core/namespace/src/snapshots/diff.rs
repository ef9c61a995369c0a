//! Compares two versions of a tree, with the results of HDFS's `SnapshotDiffInfo`.
//!
//! It reads only the rows that were saved between the two, so its time does not depend on the size
//! of the tree. They are visited in an order that the deletion of a snapshot does not affect.

use std::collections::{BTreeSet, HashMap};
use std::fmt::Write as _;
use std::sync::Arc;

use crate::caller::Caller;
use crate::error::{ErrorKind, Failure, FsError, RowsError};
use crate::inode::{Dentry, Inode, Kind};
use crate::keys::{self, head, table};
use crate::path::MAX_PATH_DEPTH;
use crate::path::resolve::Committed;
use crate::permission::access::Access;
use crate::rows::Rows;
use crate::snapshots::keys::{changed_parts, changed_prefix, inode_of, row_at};
use crate::snapshots::read_ahead::ReadAhead;
use crate::snapshots::saved::data;
use crate::snapshots::versions::{Version, find_snapshot};
use crate::snapshots::{Change, ChangeKind, DiffPage, SnapshotRef};
use crate::view::View;

/// Where a diff continues.
#[derive(Default)]
struct Cursor {
    /// See [`row_at`].
    position: Vec<u8>,
    /// Whether the inode of that row has been reported as modified.
    is_reported: bool,
}

impl Cursor {
    fn parse(text: &str) -> Option<Self> {
        let byte = |pair| u8::from_str_radix(std::str::from_utf8(pair).ok()?, 16).ok();
        let mut position: Vec<u8> = text.as_bytes().chunks(2).map(byte).collect::<Option<_>>()?;
        let is_reported = position.pop() == Some(1);
        (text.is_empty() || row_at(&position).is_some()).then_some(Self { position, is_reported })
    }

    fn to_text(&self) -> String {
        let mut text = String::new();
        for byte in self.position.iter().chain(&[self.is_reported.into()]) {
            let _ = write!(text, "{byte:02x}");
        }
        text
    }
}

/// Whether clients see a difference between two versions of an inode. Times do not count.
fn differs(a: &Inode, b: &Inode) -> bool {
    let file = |inode: &Inode| inode.file().map(|file| (file.length, file.replication));
    let quotas = |inode: &Inode| inode.directory().map(|body| (body.quota, body.space_quota));
    (&a.owner, &a.group, a.permission) != (&b.owner, &b.group, b.permission)
        || a.acl.as_deref() != b.acl.as_deref()
        || (a.storage_policy, &a.type_quotas) != (b.storage_policy, &b.type_quotas)
        || (file(a), quotas(a)) != (file(b), quotas(b))
}

fn join(directory: &str, name: &str) -> String {
    if directory.is_empty() { name.into() } else { format!("{directory}/{name}") }
}

/// One version of the compared tree.
struct Side<'a, R: ?Sized> {
    rows: Version<'a, R>,
    /// The inodes that were looked for, with their relative paths if they are in the tree.
    places: HashMap<u64, Option<(Arc<Inode>, String)>>,
}

impl<'a, R: Rows + ?Sized> Side<'a, R> {
    /// `top`: the compared directory, as `rows` have it.
    fn new(rows: Version<'a, R>, top: Option<Arc<Inode>>) -> Self {
        let places = top.map(|top| (top.id, Some((top, String::new())))).into_iter().collect();
        Self { rows, places }
    }

    fn place(&mut self, wanted: u64) -> Result<Option<(Arc<Inode>, String)>, RowsError> {
        let (mut id, mut chain) = (wanted, Vec::new());
        while !self.places.contains_key(&id) {
            // Rows of inodes that the version lacks may form a cycle.
            self.places.insert(id, None);
            let inode = self.rows.inode(id)?.filter(|_| chain.len() < MAX_PATH_DEPTH);
            let Some(inode) = inode else { break };
            id = inode.parent;
            chain.push(inode);
        }
        for inode in chain.into_iter().rev() {
            let Some(Some((_, above))) = self.places.get(&inode.parent) else { break };
            let entry = self.rows.dentry(inode.parent, inode.name.as_bytes())?;
            if entry.is_some_and(|entry| entry.child == inode.id) {
                let path = join(above, &inode.name);
                self.places.insert(inode.id, Some((inode, path)));
            }
        }
        Ok(self.places.get(&wanted).cloned().flatten())
    }
}

struct Comparison<'a, R: ?Sized> {
    earlier: Side<'a, R>,
    later: Side<'a, R>,
    changes: Vec<Change>,
}

impl<R: Rows + ?Sized> Comparison<'_, R> {
    /// Whether both versions have an inode, and all directories that were above it.
    fn has_stayed(&mut self, mut id: u64) -> Result<bool, RowsError> {
        while let Some((inode, path)) = self.earlier.place(id)? {
            if self.later.place(id)?.is_none() {
                break;
            } else if path.is_empty() {
                return Ok(true);
            }
            id = inode.parent;
        }
        Ok(false)
    }

    /// Adds the changes of a row. `is_reported`: its inode is reported as modified.
    fn compare(&mut self, row: &[u8], is_reported: &mut bool) -> Result<(), RowsError> {
        let Some(id) = inode_of(row) else { return Ok(()) };
        if (*is_reported && row[0] != table::DENTRY) || !self.has_stayed(id)? {
            return Ok(());
        }
        let (Some((before, path)), Some((after, _))) =
            (self.earlier.place(id)?, self.later.place(id)?)
        else {
            return Ok(());
        };
        let values = match row[0] {
            table::INODE | table::ACL => (None, None),
            _ => (self.earlier.rows.get(row)?, self.later.rows.get(row)?),
        };
        let is_modified = match (row[0], &values) {
            (table::INODE | table::ACL, _) => differs(&before, &after),
            // A file that was truncated and appended to may have its former length again.
            (table::BLOCK, (Some(old), Some(new))) => {
                let blocks = data(row, Some(old))?.zip(data(row, Some(new))?);
                blocks.is_some_and(|(old, new)| old.id != new.id && old.length > 0)
            }
            // The move of an inline file to DataNodes is no change.
            (table::BLOCK | table::CONTENT, (None, _) | (_, None)) => false,
            (_, (old, new)) => old != new,
        };
        if is_modified && !std::mem::replace(is_reported, true) {
            let (kind, is_directory) = (ChangeKind::Modified, before.is_directory());
            let (path, target) = (path.clone(), None);
            self.changes.push(Change {
                kind,
                path,
                target,
                inode: id,
                is_directory,
                directory: id,
            });
        }
        if is_modified && row[0] == table::DENTRY {
            let decode = |value: Option<_>| value.map(|it| keys::decode(row, it)).transpose();
            let entries = (decode(values.0.as_deref())?, decode(values.1.as_deref())?);
            let name = String::from_utf8_lossy(keys::dentry_name(row));
            self.compare_entry(id, &join(&path, &name), entries)?;
        }
        Ok(())
    }

    fn compare_entry(
        &mut self,
        directory: u64,
        path: &str,
        (old, new): (Option<Dentry>, Option<Dentry>),
    ) -> Result<(), RowsError> {
        let change = |kind, entry: Dentry, target| {
            let (inode, is_directory) = (entry.child, entry.kind == Kind::Directory);
            Change { kind, path: path.into(), target, inode, is_directory, directory }
        };
        if let Some(entry) = new {
            let source = self.earlier.place(entry.child)?.map(|(inode, _)| inode.parent);
            // A rename is reported at its source, unless that is in a deleted tree.
            if source.map(|source| self.has_stayed(source)).transpose()? != Some(true) {
                self.changes.push(change(ChangeKind::Created, entry, None));
            }
        }
        if let Some(entry) = old {
            let target = self.later.place(entry.child)?.map(|(_, path)| path);
            let kind = if target.is_some() { ChangeKind::Renamed } else { ChangeKind::Deleted };
            self.changes.push(change(kind, entry, target));
        }
        Ok(())
    }
}

impl<R: Rows + ?Sized> View<'_, R> {
    /// Compares two snapshots at and below `path`. An empty name stands for the live tree.
    ///
    /// It looks at up to `budget` rows after `cursor`, which is empty at first. The caller must be
    /// allowed to read the directory; [`Self::check_listable`] checks those below it.
    ///
    /// # Errors
    /// FileNotFound; PathIsNotDirectory; AccessControl; Snapshot; IllegalArgument for the cursor.
    pub fn snapshot_diff(
        &self,
        caller: &Caller,
        path: &str,
        from: &str,
        to: &str,
        cursor: &str,
        budget: usize,
    ) -> Result<DiffPage, Failure> {
        let (root, root_path, top) = self.at(caller, path, |resolved| {
            self.check_target(caller, resolved, Access::READ)?;
            let top = resolved.directory()?;
            match resolved.inodes.iter().position(|inode| inode.is_snapshottable()) {
                Some(at) if top.id != 0 => {
                    Ok((resolved.inodes[at].id, resolved.path_of(at), top.id))
                }
                _ => {
                    let message = format!(
                        "The path {path} is neither snapshottable nor under a snapshot root!"
                    );
                    Err(FsError::new(ErrorKind::Snapshot, message).into())
                }
            }
        })?;
        let id_of = |name: &str| match find_snapshot(&mut Committed(self.rows), root, name)? {
            Some(snapshot) => Ok(snapshot.id),
            None if name.is_empty() => Ok(u32::MAX),
            None => {
                let message =
                    format!("Cannot find the snapshot of directory {root_path} with name {name}");
                Err(Failure::from(FsError::new(ErrorKind::Snapshot, message)))
            }
        };
        let (from, to) = (id_of(from)?, id_of(to)?);
        let Some(mut cursor) = Cursor::parse(cursor) else {
            let message = "The start of a diff must be one that an earlier page has returned";
            return Err(FsError::new(ErrorKind::IllegalArgument, message).into());
        };
        let rows = &ReadAhead::new(self.rows);
        let side = |id: u32| {
            let snapshot = (id != u32::MAX).then_some(SnapshotRef { root, id });
            let rows = Version { rows, snapshot };
            let top = rows.path_below(root, top)?.and(rows.inode(top)?);
            Ok::<_, RowsError>(Side::new(rows, top))
        };
        let (first, end, budget) = (from.min(to), from.max(to), budget.max(1));
        let mut comparison =
            Comparison { earlier: side(first)?, later: side(end)?, changes: vec![] };
        let positions = self.changed_rows(SnapshotRef { root, id: first }, end, &cursor, budget)?;
        let has_more = positions.len() == budget;
        for position in positions {
            let row = row_at(&position).ok_or_else(|| keys::corrupt(&position, "no row".into()))?;
            cursor.is_reported &= cursor.position.get(..8) == position.get(..8);
            comparison.compare(&row, &mut cursor.is_reported)?;
            cursor.position = position;
        }
        let (changes, next) = (comparison.changes, has_more.then(|| cursor.to_text()));
        Ok(DiffPage { root: root_path, is_from_earlier: from < to, changes, next })
    }

    /// Finds the first `limit` rows after the cursor that were saved for a snapshot from `first` on,
    /// with an id below `end`.
    fn changed_rows(
        &self,
        mut first: SnapshotRef,
        end: u32,
        cursor: &Cursor,
        limit: usize,
    ) -> Result<BTreeSet<Vec<u8>>, RowsError> {
        let (prefix, mut found) = (head(table::CHANGED, first.root), BTreeSet::<Vec<u8>>::new());
        while first.id < end {
            let start = [&changed_prefix(first)[..], &cursor.position].concat();
            let mut next = end;
            self.scan_while(&prefix, &start, |key, _| {
                let parts = changed_parts(key).ok_or_else(|| keys::corrupt(key, "no row".into()));
                let (id, position) = parts?;
                let is_beyond =
                    found.len() == limit && found.last().is_some_and(|it| *position > it[..]);
                if id != first.id || is_beyond {
                    next = id.max(first.id + 1);
                    return Ok(false);
                }
                if *position != cursor.position
                    && found.insert(position.into())
                    && found.len() > limit
                {
                    found.pop_last();
                }
                Ok(true)
            })?;
            first.id = next;
        }
        Ok(found)
    }
}
