//! Lists snapshottable directories and their snapshots, a page at a time.

use std::iter::successors;

use metafs_namespace::inode::Inode;
use metafs_namespace::snapshots::{DOT_SNAPSHOT, ListedSnapshot, Snapshottable};
use metafs_namespace::{Failure, path};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::error::missing;
use crate::files::entry::{Amount, Usage};
use crate::files::listing::STEP;
use crate::files::reader::Scope;

const PAGE: usize = 100;

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Query {
    /// The path or the name of the last row on the page before.
    pub after: String,
}

#[derive(Serialize)]
struct Page {
    rows: Vec<Value>,
    /// The rows of all pages.
    total: usize,
    /// [`Query::after`] of the next page.
    next: Option<String>,
}

impl Page {
    /// `describe` adds the inodes that it reads to a cost. A page ends early if they are many.
    fn of<T>(
        items: &[T],
        total: usize,
        key: fn(&T) -> &String,
        describe: impl Fn(&T, &mut usize) -> Result<Value, Failure>,
    ) -> Result<Self, Failure> {
        let (mut rows, mut cost) = (Vec::new(), 0);
        for (item, is_last) in items.iter().zip((1..).map(|number| number == items.len())) {
            rows.push(describe(item, &mut cost)?);
            // A long path has many inodes.
            cost += key(item).len() / 16;
            if !is_last && (rows.len() == PAGE || cost >= STEP) {
                return Ok(Self { rows, total, next: Some(key(item).clone()) });
            }
        }
        Ok(Self { rows, total, next: None })
    }
}

/// Returns the snapshottable directory at or above the path.
fn covering(at: Scope<'_, '_>) -> Result<Option<String>, Failure> {
    let chain = at.view.inodes_along(at.caller, at.path)?;
    let paths = successors(Some(at.path), |below| path::parent(below));
    // A path into a snapshot has a former version of its root, right above `.snapshot`.
    let is_root = |inode: &Inode| inode.is_snapshottable() || inode.snapshot().is_some();
    let roots =
        paths.zip(chain.iter().rev()).filter(|(_, inode)| inode.as_deref().is_some_and(is_root));
    // Above an inode id, the given path is not the real one.
    let Some((root, _)) = roots.last() else { return Ok(None) };
    let is_real = at.view.find(at.caller, root)?.is_some_and(|inode| inode.is_snapshottable());
    Ok(is_real.then(|| root.to_owned()))
}

/// Lists the snapshottable directories below the path: the caller's, or all for a superuser.
fn roots(at: Scope<'_, '_>, query: &Query) -> Result<Page, Failure> {
    let (mut first, mut total, mut next) = (Vec::<Snapshottable>::new(), 0, Some(0));
    while let Some(start) = next {
        let (mut found, more) = at.view.snapshottable_from(at.caller, start)?;
        found.retain(|root| path::starts_with(&root.path, at.path));
        (total, next) = (total + found.len(), more);
        first.extend(found.into_iter().filter(|root| root.path > query.after));
        first.sort_by(|a, b| a.path.cmp(&b.path));
        first.truncate(PAGE + 1);
    }
    let describe = |Snapshottable { path, status, snapshots, .. }: &Snapshottable, cost: &mut _| {
        let usage = Usage::of_listed(Scope { path, ..at }, cost)?;
        Ok(json!({"path": path, "owner": status.owner, "snapshots": snapshots, "usage": usage}))
    };
    Page::of(&first, total, |root| &root.path, describe)
}

/// Lists the snapshots of the path, by name.
fn snapshots(at: Scope<'_, '_>, query: &Query) -> Result<Page, Failure> {
    let listed = at.view.snapshots(at.caller, at.path, &query.after, PAGE + 1)?;
    let directory = path::join(at.path, DOT_SNAPSHOT);
    let describe = |ListedSnapshot { snapshot, kept, .. }: &ListedSnapshot, cost: &mut _| {
        let path = &path::join(&directory, &snapshot.name);
        let usage = Usage::of_listed(Scope { path, ..at }, cost)?;
        Ok(json!({
            "name": snapshot.name,
            "created": snapshot.time_ms,
            "schedule": snapshot.schedule,
            "usage": usage,
            // It is a part of the totals, so it is hidden with them.
            "kept": usage.map(|_| Amount::from(*kept)),
        }))
    };
    let total =
        at.view.page(at.caller, &directory, None, 0)?.map_or(0, |none| none.remaining as usize);
    Page::of(&listed, total, |listed| &listed.snapshot.name, describe)
}

/// Returns the page for the path. Below a snapshottable directory, it only names that directory.
pub(crate) fn page(at: Scope<'_, '_>, query: &Query) -> Result<Value, Failure> {
    at.view.find(at.caller, at.path)?.ok_or_else(|| missing(at.path))?;
    Ok(match covering(at)? {
        None => json!({"roots": roots(at, query)?, "superuser": at.caller.superuser}),
        Some(root) if root != at.path => json!({"above": root}),
        Some(_) => json!({"snapshots": snapshots(at, query)?, "usage": Usage::of(at)?}),
    })
}
