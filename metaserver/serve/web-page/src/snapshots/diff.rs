//! Returns one page of the changes between two versions of a directory.

use std::time::{Duration, Instant};

use metafs_namespace::snapshots::{Change, ChangeKind, DiffPage, DiffStart, report};
use metafs_namespace::{Failure, path};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::error::invalid;
use crate::files::reader::Scope;

/// A page ends once it has this many changes or bytes of paths, or after this time.
const PAGE: usize = 100;
const PAGE_BYTES: usize = 256 << 10;
const PAGE_TIME: Duration = Duration::from_millis(100);
/// The time for a page to find a place at which it may end.
const MAX_TIME: Duration = Duration::from_millis(500);
/// The steps that it gets for that in any case, so that a slow disk does not fail it.
const MIN_STEPS: usize = 8;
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

/// The path at which the visitor can open an entry, if the visitor may know the path of the top.
fn link(top: Option<&str>, relative: &str) -> Option<String> {
    let top = top.filter(|top| top.len() <= path::MAX_PATH_LENGTH)?;
    Some(if relative.is_empty() { top.to_owned() } else { path::join(top, relative) })
}

/// Adds the links to both versions.
fn describe([from, to]: &[Option<String>; 2], is_from_earlier: bool, change: &Change) -> Value {
    let Change { kind, path, target, later_path, is_directory, .. } = change;
    let later = later_path.as_ref().unwrap_or(path);
    let (old, new) = if is_from_earlier { (path, later) } else { (later, path) };
    let before = link(from.as_deref(), old);
    let after = link(to.as_deref(), target.as_ref().unwrap_or(new));
    let (kind, before, after) = match kind {
        ChangeKind::Created => ("Created", None, after),
        ChangeKind::Deleted => ("Deleted", before, None),
        ChangeKind::Modified => ("Modified", before, after),
        ChangeKind::Renamed => ("Renamed", before, after),
    };
    json!({
        "kind": kind,
        "path": path,
        "target": target,
        "directory": is_directory,
        "before": before,
        "after": after,
    })
}

/// The work is bounded, so a page may be empty although another one follows.
pub(crate) fn page(at: Scope<'_, '_>, query: &Query) -> Result<Value, Failure> {
    // The answer has whole paths, which a caller that knows only an inode id may not learn.
    if path::is_reserved(at.path) {
        return Err(invalid("The page compares no path below /.reserved.").into());
    }
    let Query { from, to, cursor } = query;
    let read =
        |start: &DiffStart| at.view.snapshot_diff(at.caller, at.path, from, to, start, BATCH);
    let started = Instant::now();
    let is_full = |changes: &[Change]| {
        changes.len() >= PAGE || changes.iter().map(Change::path_bytes).sum::<usize>() >= PAGE_BYTES
    };
    let mut all = read(&cursor.as_str().into())?;
    let mut steps = 0;
    while !(all.may_end() && (is_full(&all.changes) || started.elapsed() >= PAGE_TIME))
        && (steps < MIN_STEPS || started.elapsed() < MAX_TIME)
        && let Some(start) = all.next.take()
    {
        all.append(read(&start)?);
        steps = if all.may_end() { 0 } else { steps + 1 };
    }
    if !all.may_end() {
        return Err(invalid("This diff takes too long for the page. Use hdfs snapshotDiff.").into());
    }
    let next = all.next_page().map(String::from);
    let DiffPage { paths, is_from_earlier, changes, .. } = all;
    let changes = report(changes, is_from_earlier).into_iter();
    let changes = Vec::from_iter(changes.map(|one| describe(&paths, is_from_earlier, &one)));
    Ok(json!({"changes": changes, "next": next}))
}
