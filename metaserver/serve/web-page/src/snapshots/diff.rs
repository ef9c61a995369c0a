//! Returns one page of the changes between two versions of a directory.

use metafs_namespace::snapshots::{
    Change, ChangeKind, DOT_SNAPSHOT, DiffPage, FileRef, SnapshotRef, report,
};
use metafs_namespace::{ErrorKind, Failure, FsError, ListCheck, path};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::error::{invalid, missing};
use crate::files::entry::OWN_CHECK;
use crate::files::listing::STEP;
use crate::files::reader::Scope;

/// A page ends once it has this many changes.
const PAGE: usize = 100;
/// Rows that are compared together.
const BATCH: usize = 100;

/// An empty name means the live tree.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Query {
    pub from: String,
    pub to: String,
    /// `next` of the page before.
    pub cursor: String,
}

/// A snapshot, or the live tree.
#[derive(Clone, Copy)]
struct Version(Option<SnapshotRef>);

impl Version {
    fn named(at: Scope<'_, '_>, root: &str, name: &str) -> Result<Self, Failure> {
        if name.is_empty() {
            return Ok(Self(None));
        }
        let path = path::join(&path::join(root, DOT_SNAPSHOT), name);
        let top = at.view.find(at.caller, &path)?.ok_or_else(|| missing(&path))?;
        Ok(Self(top.snapshot()))
    }

    fn path_of(self, at: Scope<'_, '_>, inode: u64) -> Result<Option<String>, Failure> {
        Ok(at.view.path_of(FileRef { inode, snapshot: self.0 })?)
    }

    /// A diff names entries of any directory below `top`, so the caller must be able to list all.
    fn check_listable(self, at: Scope<'_, '_>, top: u64) -> Result<(), Failure> {
        let Some(path) = self.path_of(at, top)? else { return Ok(()) };
        if at.view.check_listable(at.caller, &path, &mut ListCheck::default(), OWN_CHECK)? {
            return Ok(());
        }
        let message = format!(
            "Checking whether {} may list all of {} needs more than {OWN_CHECK} entries. Compare \
             a subdirectory, or use hdfs snapshotDiff.",
            at.caller.user, at.path
        );
        Err(FsError::new(ErrorKind::AccessControl, message).into())
    }
}

/// Adds the paths at which the visitor can open both versions.
fn describe(at: Scope<'_, '_>, [from, to]: [Version; 2], change: Change) -> Result<Value, Failure> {
    let Change { kind, path, target, inode, is_directory, .. } = change;
    let (kind, before, after) = match kind {
        ChangeKind::Created => ("Created", None, to.path_of(at, inode)?),
        ChangeKind::Deleted => ("Deleted", from.path_of(at, inode)?, None),
        ChangeKind::Modified => ("Modified", from.path_of(at, inode)?, to.path_of(at, inode)?),
        ChangeKind::Renamed => ("Renamed", from.path_of(at, inode)?, to.path_of(at, inode)?),
    };
    Ok(json!({
        "kind": kind,
        "path": path,
        "target": target,
        "directory": is_directory,
        "before": before,
        "after": after,
    }))
}

/// The work is bounded, so a page may be empty although another one follows.
pub(crate) fn page(at: Scope<'_, '_>, query: &Query) -> Result<Value, Failure> {
    // The answer has whole paths, which a caller that knows only an inode id may not learn.
    if path::is_reserved(at.path) {
        return Err(invalid("The page compares no path below /.reserved.").into());
    }
    let Query { from, to, cursor } = query;
    let read = |cursor: &str| at.view.snapshot_diff(at.caller, at.path, from, to, cursor, BATCH);
    let DiffPage { root, is_from_earlier, mut changes, mut next } = read(cursor)?;
    let top = at.view.find(at.caller, at.path)?.ok_or_else(|| missing(at.path))?;
    let versions = [Version::named(at, &root, from)?, Version::named(at, &root, to)?];
    for version in versions {
        version.check_listable(at, top.id)?;
    }
    for _ in 1..STEP / BATCH {
        let Some(cursor) = next.take_if(|_| changes.len() < PAGE) else { break };
        let more = read(&cursor)?;
        changes.extend(more.changes);
        next = more.next;
    }
    let changes = report(changes, is_from_earlier).into_iter();
    let changes: Result<Vec<_>, _> = changes.map(|one| describe(at, versions, one)).collect();
    Ok(json!({"changes": changes?, "next": next}))
}
