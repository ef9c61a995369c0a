//! Resolves paths, from the root on, in committed rows or in the changes of a batch.

use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

use bytes::Bytes;
use metafs_format::Form;
use smallvec::SmallVec;

use crate::differences::Differences;
use crate::error::{ErrorKind, Failure, FsError, RowsError};
use crate::inode::{Dentry, Inode, ROOT};
use crate::keys;
use crate::path;
use crate::permission::{Checker, Checks, PathChain, check_access};
use crate::restrictions::{Action, Restriction};
use crate::rows::{Rows, read_entries, read_row};
use crate::snapshots::DOT_SNAPSHOT;

/// A path with fewer components is resolved without an allocation.
pub(crate) const USUAL_DEPTH: usize = 8;

/// Reads inodes and directory entries, for queries from committed rows, and for commands from a
/// batch.
pub(crate) trait Tree {
    fn inode(&mut self, id: u64) -> Result<Option<Arc<Inode>>, RowsError>;

    /// Reads the inode that a directory entry points to.
    fn child(&mut self, parent: u64, name: &[u8]) -> Result<Option<Arc<Inode>>, RowsError>;

    /// Reads up to `limit` entries of a directory, sorted by name, after the name `after`. An empty
    /// name precedes all others.
    fn entries(
        &mut self,
        parent: u64,
        after: &[u8],
        limit: usize,
    ) -> Result<Vec<(Vec<u8>, Dentry)>, RowsError>;

    fn dentry(&mut self, parent: u64, name: &[u8]) -> Result<Option<Dentry>, RowsError>;

    /// Reads a row that is neither an inode nor a directory entry.
    fn row<T: Form>(&mut self, key: &[u8]) -> Result<Option<T>, RowsError>;

    /// Reads the first such row with `prefix`, from the key `from` on.
    fn first_row(
        &mut self,
        prefix: &[u8],
        from: &[u8],
    ) -> Result<Option<(Vec<u8>, Bytes)>, RowsError>;

    /// Reads the mark of an inode; see [`crate::differences`].
    fn differences_below(&mut self, inode: &Inode) -> Result<Differences, RowsError> {
        if !inode.has_subdirectories() {
            return Ok(Differences::NONE);
        }
        Ok(self.row(&keys::differences(inode.id))?.unwrap_or_default())
    }
}

/// Reads committed rows.
pub(crate) struct Committed<'a, R: ?Sized>(pub &'a R);

impl<R: Rows + ?Sized> Tree for Committed<'_, R> {
    fn inode(&mut self, id: u64) -> Result<Option<Arc<Inode>>, RowsError> {
        self.0.inode(id)
    }

    fn child(&mut self, parent: u64, name: &[u8]) -> Result<Option<Arc<Inode>>, RowsError> {
        self.0.child(parent, name)
    }

    fn entries(
        &mut self,
        parent: u64,
        after: &[u8],
        limit: usize,
    ) -> Result<Vec<(Vec<u8>, Dentry)>, RowsError> {
        read_entries(self.0, parent, after, limit)
    }

    fn dentry(&mut self, parent: u64, name: &[u8]) -> Result<Option<Dentry>, RowsError> {
        self.0.dentry(parent, name)
    }

    fn row<T: Form>(&mut self, key: &[u8]) -> Result<Option<T>, RowsError> {
        read_row(self.0, key)
    }

    fn first_row(
        &mut self,
        prefix: &[u8],
        from: &[u8],
    ) -> Result<Option<(Vec<u8>, Bytes)>, RowsError> {
        let mut first = None;
        self.0.scan(prefix, Bound::Included(from), &mut |key, value| {
            first = Some((key.to_vec(), Bytes::copy_from_slice(value)));
            ControlFlow::Break(())
        })?;
        Ok(first)
    }
}

/// A path and the inodes along it, as far as they exist.
#[derive(Clone, Debug)]
pub(crate) struct ResolvedPath<'p> {
    pub path: &'p str,
    /// The components; `names[i]` is the name of `inodes[i + 1]`.
    pub names: SmallVec<&'p str, USUAL_DEPTH>,
    /// From the root to the last existing inode. A file ends the chain.
    pub inodes: SmallVec<Arc<Inode>, USUAL_DEPTH>,
}

impl<'p> ResolvedPath<'p> {
    /// The path in the form that permission checks need.
    pub fn chain(&self) -> PathChain<'_> {
        PathChain { inodes: &self.inodes, names: &self.names, path: self.path }
    }

    /// The path's own inode, if it exists.
    pub fn target(&self) -> Option<&Arc<Inode>> {
        self.inodes.get(self.names.len())
    }

    /// The parent directory, if it exists; `None` for the root.
    pub fn parent(&self) -> Option<&Arc<Inode>> {
        self.inodes.get(self.names.len().checked_sub(1)?)
    }

    /// The last component; empty for the root.
    pub fn name(&self) -> &'p str {
        self.names.last().copied().unwrap_or_default()
    }

    pub fn is_root(&self) -> bool {
        self.names.is_empty()
    }

    /// The existing directories above the path, from the root on.
    pub fn ancestors(&self) -> &[Arc<Inode>] {
        &self.inodes[..self.inodes.len().min(self.names.len())]
    }

    /// Returns the ids of [`ResolvedPath::ancestors`], and releases the inodes.
    ///
    /// A batch has to copy an inode before it changes it, unless nothing else refers to it.
    pub fn into_ancestor_ids(self) -> SmallVec<u64, USUAL_DEPTH> {
        self.ancestors().iter().map(|inode| inode.id).collect()
    }

    /// The storage policy in force at the path: its own, or the nearest one above it.
    #[inline]
    pub fn storage_policy(&self) -> u8 {
        last_storage_policy(self.version())
    }

    /// The inodes from the top of the snapshot on, or all if the path leads to none.
    #[inline]
    pub fn version(&self) -> &[Arc<Inode>] {
        let live = self.inodes.iter().rposition(|inode| inode.id == 0);
        &self.inodes[live.unwrap_or(0)..]
    }

    /// The storage policy that a new inode at the path inherits.
    pub fn inherited_storage_policy(&self) -> u8 {
        last_storage_policy(self.ancestors())
    }

    /// The path of `inodes[index]`.
    pub fn path_of(&self, index: usize) -> String {
        self.chain().path_of(index)
    }

    /// The path's file (`INodeFile.valueOf`).
    pub fn file(&self) -> Result<&Arc<Inode>, FsError> {
        expect_file(self.path, self.target())
    }

    /// The path's directory (`INodeDirectory.valueOf`).
    pub fn directory(&self) -> Result<&Arc<Inode>, FsError> {
        let inode = self.target().ok_or_else(|| not_found("Directory", self.path))?;
        if inode.is_directory() {
            return Ok(inode);
        }
        let message = format!("`{}': Is not a directory", self.path);
        Err(FsError::new(ErrorKind::PathIsNotDirectory, message))
    }

    /// The path's directory, which must allow snapshots.
    pub fn snapshottable(&self) -> Result<&Arc<Inode>, FsError> {
        Some(self.directory()?).filter(|inode| inode.is_snapshottable()).ok_or_else(|| {
            let message = format!("Directory is not a snapshottable directory: {}", self.path);
            FsError::new(ErrorKind::Snapshot, message)
        })
    }

    /// Whether the live inodes end at the `.snapshot` of a snapshottable directory.
    #[inline]
    pub fn leads_to_snapshots(&self) -> bool {
        self.names.get(self.inodes.len() - 1).is_some_and(|next| *next == DOT_SNAPSHOT)
            && self.inodes.last().is_some_and(|last| last.is_snapshottable())
    }

    /// The path's inode (`FSDirectory.resolveLastINode`).
    pub fn existing(&self) -> Result<&Arc<Inode>, FsError> {
        self.target().ok_or_else(|| {
            FsError::new(ErrorKind::FileNotFound, format!("cannot find {}", self.path))
        })
    }

    /// Checks that the parent exists (`FSDirectory.verifyParentDir`).
    pub fn verify_parent(&self) -> Result<(), FsError> {
        if self.names.len() <= 1 || self.parent().is_some() {
            return Ok(());
        }
        let parent = path::parent(self.path).unwrap_or("/");
        Err(FsError::new(
            ErrorKind::FileNotFound,
            format!("Parent directory doesn't exist: {parent}"),
        ))
    }
}

#[inline]
fn last_storage_policy(inodes: &[Arc<Inode>]) -> u8 {
    inodes.iter().map(|inode| inode.storage_policy).rfind(|policy| *policy != 0).unwrap_or(0)
}

/// Checks that `target`, which was found at `path`, is a file.
pub(crate) fn expect_file<'i>(
    path: &str,
    target: Option<&'i Arc<Inode>>,
) -> Result<&'i Arc<Inode>, FsError> {
    match target {
        None => Err(not_found("File", path)),
        Some(inode) if inode.is_directory() => {
            Err(FsError::new(ErrorKind::FileNotFound, format!("Path is not a file: {path}")))
        }
        Some(inode) => Ok(inode),
    }
}

/// An error such as `File does not exist: /a`.
pub(crate) fn not_found(kind: &str, path: &str) -> FsError {
    FsError::new(ErrorKind::FileNotFound, format!("{kind} does not exist: {path}"))
}

/// Resolves a normal path without permission checks.
pub(crate) fn lookup_path<'p>(
    tree: &mut impl Tree,
    path: &'p str,
) -> Result<ResolvedPath<'p>, Failure> {
    let names: SmallVec<&str, USUAL_DEPTH> = path::components(path).collect();
    let mut inodes = SmallVec::with_capacity(names.len() + 1);
    let Some(root) = tree.inode(ROOT)? else {
        return Err(not_formed().into());
    };
    let mut id = ROOT;
    let mut directory = true;
    inodes.push(root);
    for name in &names {
        if !directory {
            break;
        }
        let Some(inode) = tree.child(id, name.as_bytes())? else {
            break;
        };
        id = inode.id;
        directory = inode.is_directory();
        inodes.push(inode);
    }
    Ok(ResolvedPath { path, names, inodes })
}

/// Resolves a normal path for a change, and checks that the caller may traverse it
/// (`FSDirectory.resolvePath`).
///
/// `create`: the operation creates the path (`DirOp.CREATE`).
pub(crate) fn resolve_path<'p>(
    tree: &mut impl Tree,
    caller: &Checker<'_>,
    path: &'p str,
    create: bool,
) -> Result<ResolvedPath<'p>, Failure> {
    let resolved = lookup_path(tree, path)?;
    check_access(caller, &resolved, Checks { create, ..Checks::default() })?;
    if resolved.leads_to_snapshots() {
        let message = "Modification on a read-only snapshot is disallowed";
        return Err(FsError::new(ErrorKind::SnapshotAccessControl, message).into());
    }
    Ok(resolved)
}

/// The error while the namespace has no settings yet.
pub(crate) fn not_formed() -> FsError {
    Restriction::NotFormed.error(Action::Write)
}
