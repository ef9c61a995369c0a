//! Lists one page of a directory, in any order and with a filter.
//!
//! The rows are sorted by name, so another order needs all entries. The browser asks for them in
//! *steps*. Each step reads a bounded range of names, and returns its best entries. The browser
//! merges them. So the server keeps no state, and the work ends when the visitor leaves.

use std::cmp::Ordering;

use metafs_namespace::inode::Inode;
use metafs_namespace::{Failure, path};
use serde::{Deserialize, Serialize};

use super::entry::{Entry, Usage, given_name};
use super::reader::Scope;
use crate::error::missing;

/// Inodes that a step reads.
pub(crate) const STEP: usize = 10_000;
/// Entries that are read together.
pub(super) const BATCH: usize = 128;
/// The 100 entries of a page, and one that shows that more follow.
const LIMIT: usize = 101;
/// The largest integer that JavaScript keeps exactly.
const MAX_KEY: u64 = (1 << 53) - 1;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Sort {
    #[default]
    Name,
    Size,
    Files,
    Modified,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct Query {
    pub sort: Sort,
    pub descending: bool,
    /// A part of the name, in any case.
    pub filter: String,
    /// The name and the key of the last entry on the page before; empty for the first page.
    pub after: String,
    pub after_key: u64,
    /// [`Step::next`] of the step before.
    pub from: String,
    /// The result of [`super::reader::Reader::start_of_page`], which may be a hidden name.
    #[serde(skip)]
    pub passed: Vec<u8>,
}

#[derive(Debug, Default, Serialize)]
pub(crate) struct Step {
    pub rows: Vec<Row>,
    /// Number of entries that were read.
    pub read: usize,
    /// The name after which the next step starts; `None`: the page is complete.
    pub next: Option<String>,
}

#[derive(Debug, Serialize)]
pub(crate) struct Row {
    /// Rows are sorted by this, and then by name.
    pub key: u64,
    pub entry: Entry,
}

impl Query {
    fn is_stored_order(&self) -> bool {
        self.sort == Sort::Name && !self.descending
    }

    /// The name after which the step starts.
    pub fn start(&self) -> &str {
        if self.is_stored_order() && self.after > self.from { &self.after } else { &self.from }
    }

    fn key(&self, inode: &Inode, usage: Usage) -> u64 {
        MAX_KEY.min(match self.sort {
            Sort::Name => 0,
            Sort::Size => usage.bytes,
            Sort::Files => usage.files,
            Sort::Modified => inode.mtime.max(0).unsigned_abs(),
        })
    }

    fn precedes(&self, first: (u64, &str), second: (u64, &str)) -> bool {
        first.cmp(&second) == if self.descending { Ordering::Greater } else { Ordering::Less }
    }

    /// Adds an entry to the sorted `rows`, if it belongs to the page as far as they show.
    fn offer(&self, rows: &mut Vec<Row>, name: &str, inode: &Inode, usage: Option<Usage>) {
        let own @ (key, _) = (self.key(inode, usage.unwrap_or_default()), name);
        let place = rows.partition_point(|row| self.precedes((row.key, &row.entry.name), own));
        let is_new = self.after.is_empty() || self.precedes((self.after_key, &self.after), own);
        if is_new && place < LIMIT {
            rows.insert(place, Row { key, entry: Entry::new(name, inode, usage) });
            rows.truncate(LIMIT);
        }
    }
}

/// Takes a step that reads about `budget` inodes.
pub(crate) fn step(at: Scope<'_, '_>, query: &Query, budget: usize) -> Result<Step, Failure> {
    let (filter, mut last) = (query.filter.to_lowercase(), query.start().to_owned());
    let mut start = last.as_bytes().max(query.passed.as_slice()).to_vec();
    let (mut step, mut cost) = (Step::default(), 0);
    let depth = path::components(&at.view.real_path(at.path)?).count();
    loop {
        let page = at.view.page(at.caller, at.path, Some(&start[..]), BATCH)?;
        let page = page.ok_or_else(|| missing(at.path))?;
        for (inode, (_, name)) in page.inodes().iter().zip(page.entries()) {
            if step.read + cost >= budget {
                return Ok(Step { next: Some(last), ..step });
            }
            if filter.is_empty() || name.to_lowercase().contains(&filter) {
                // A file is listed as itself, without a name.
                let name = if name.is_empty() { given_name(at) } else { name };
                let usage = Usage::of_child(at, inode, &mut cost)?;
                query.offer(&mut step.rows, name, inode, usage);
            }
            step.read += 1;
            name.clone_into(&mut last);
            if query.is_stored_order() && step.rows.len() == LIMIT {
                return Ok(step);
            }
        }
        if page.remaining == 0 {
            return Ok(step);
        }
        let pass = |after: &[u8]| at.view.pass_other_entries(at.caller, at.path, after);
        start = pass(last.as_bytes())?.unwrap_or_else(|| last.clone().into_bytes());
        if pass(&start)?.is_some() {
            return Ok(Step { next: Some(last), ..step });
        }
        // Each page resolves the path again.
        cost += depth;
    }
}
