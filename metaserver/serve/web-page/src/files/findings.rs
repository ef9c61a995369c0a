//! Finds directories that are near their quota, and those with many small files.
//!
//! Each directory knows its totals, so one without subdirectories is never listed. The search takes
//! the largest directories first, and stops at a budget.
//!
//! Quotas include what only snapshots keep. The search for small files leaves it out.
//!
//! A table with many small files stands for its partitions, unless the search starts at the table.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use metafs_frontend::walk::push_name;
use metafs_namespace::inode::Inode;
use metafs_namespace::{Failure, path};
use serde::Serialize;

use super::entry::{Amount, Hidden, Usage};
use super::listing::BATCH;
use super::reader::Scope;
use crate::error::missing;

/// Inodes that a search reads.
pub(crate) const BUDGET: usize = 50_000;
/// Directories that wait for their turn.
const MAX_WAITING: usize = 1000;
const MAX_FOUND: usize = 20;
const NEAR_PERCENT: u128 = 80;
const MANY_FILES: u64 = 100;
const SMALL_BYTES: u64 = 1 << 20;

#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Findings {
    pub near_quota: Vec<Found>,
    pub small_files: Vec<Found>,
    /// Some directories that the caller may list were left out.
    pub partial: bool,
}

#[derive(Debug, Serialize)]
pub(crate) struct Found {
    pub path: String,
    usage: Usage,
}

/// Returns how much is used of the fuller one of both quotas.
fn quota_percent(usage: &Usage) -> u128 {
    let percent = |used: u64, quota: Option<u64>| {
        quota.map_or(0, |quota| (u128::from(used) * 100).checked_div(quota.into()).unwrap_or(100))
    };
    let names = usage.files.saturating_add(usage.directories);
    percent(names, usage.quota).max(percent(usage.space, usage.space_quota))
}

fn has_small_files(usage: &Usage) -> bool {
    let Amount { files, bytes, .. } = usage.live();
    files >= MANY_FILES && bytes / files < SMALL_BYTES
}

/// Whether a directory is named like `day=3` or `2025-01-03`.
fn is_partition(name: &str) -> bool {
    name.contains('=') || name.starts_with(|first: char| first.is_ascii_digit())
}

/// Stands for totals that the caller may not see. The search descends, but this is no finding.
fn hidden(directories: u64) -> Usage {
    Usage { directories, ..Usage::default() }
}

impl Findings {
    /// `is_covered`: another directory is the better finding for the small files of this one.
    fn judge(&mut self, path: &str, usage: Usage, is_covered: bool) {
        let add = |list: &mut Vec<Found>, rank: fn(&Usage) -> u128| {
            list.push(Found { path: path.to_owned(), usage });
            list.sort_by_key(|found| Reverse(rank(&found.usage)));
            list.truncate(MAX_FOUND);
        };
        if quota_percent(&usage) >= NEAR_PERCENT {
            add(&mut self.near_quota, quota_percent);
        }
        if has_small_files(&usage) && !is_covered {
            add(&mut self.small_files, |usage| usage.live().files.into());
        }
    }
}

/// Where a directory is in the tree that is searched.
#[derive(Clone, Copy, PartialEq)]
enum Place {
    Top,
    Below,
    /// It is a partition of a table with many small files, or inside such a partition.
    InTable,
}

/// A directory that the caller may list.
struct Directory {
    inode: Arc<Inode>,
    usage: Usage,
    /// The caller may see its totals, and so those of all directories below it.
    is_checked: bool,
    place: Place,
}

impl Directory {
    /// `usage` is `None` if the caller may not see it.
    fn new(inode: &Arc<Inode>, usage: Option<Usage>, place: Place) -> Self {
        let is_checked = usage.is_some();
        let usage = usage.unwrap_or(hidden(inode.usage().directories));
        Self { inode: inode.clone(), usage, is_checked, place }
    }
}

#[derive(Default)]
struct Search {
    findings: Findings,
    /// Directories with subdirectories, by their number of files and their path.
    waiting: BTreeMap<(u64, String), Directory>,
    cost: usize,
    hidden: Hidden,
}

impl Search {
    fn add(&mut self, path: String, directory: Directory) {
        let Directory { usage, place, .. } = directory;
        // Renames can make such a path. The page could not open it.
        if path::is_too_long(&path) {
            self.findings.partial = true;
            return;
        }
        if usage.live().directories <= 1 {
            return self.findings.judge(&path, usage, place == Place::InTable);
        }
        self.waiting.insert((usage.live().files, path), directory);
        if self.waiting.len() > MAX_WAITING
            && let Some(((_, path), Directory { usage, place, .. })) = self.waiting.pop_first()
        {
            self.findings.judge(&path, usage, place == Place::InTable);
            self.findings.partial = true;
        }
    }

    /// `None`: the caller may not list the subdirectory.
    fn child(
        &mut self,
        at: Scope<'_, '_>,
        inode: &Arc<Inode>,
    ) -> Result<Option<Directory>, Failure> {
        let usage = Usage::of_found(at, inode, &mut self.cost, &mut self.hidden)?;
        let may_list = usage.is_some()
            || Usage::of_found(Scope { is_secure: false, ..at }, inode, &mut 0, &mut self.hidden)?
                .is_some();
        Ok(may_list.then(|| Directory::new(inode, usage, Place::Below)))
    }

    /// Judges a directory, and adds its subdirectories until the cost reaches `limit`.
    fn visit(
        &mut self,
        at: Scope<'_, '_>,
        mut path: String,
        Directory { inode: directory, usage, is_checked, place }: Directory,
        limit: usize,
    ) -> Result<(), Failure> {
        let at = Scope { is_secure: at.is_secure && !is_checked, ..at };
        let live = usage.live();
        let (mut unseen, mut explained, mut last) = (live.directories - 1, 0, String::new());
        let (may_be_table, mut is_table) =
            (place == Place::Below && has_small_files(&usage), false);
        // The last subdirectory takes the path over, so that a chain of them copies nothing.
        let (length, mut newest) = (path.len(), None::<Directory>);
        while unseen > 0 && self.cost < limit {
            let page = at.view.page_in(at.caller, (path.as_str(), &directory), &last, BATCH)?;
            self.cost += page.entries().len() + 1;
            for inode in page.inodes() {
                let name = inode.name.as_str();
                if at.is_secure && self.cost >= limit {
                    break;
                }
                name.clone_into(&mut last);
                unseen = unseen.saturating_sub(inode.usage().directories);
                if !inode.is_directory() {
                    continue;
                }
                push_name(&mut path, name);
                let found = self.child(Scope { path: &path, ..at }, inode)?;
                path.truncate(length);
                if let Some(below) = found {
                    let in_table = place == Place::InTable || (may_be_table && is_partition(name));
                    if has_small_files(&below.usage) {
                        is_table |= in_table;
                        explained = below.usage.live().files.max(explained);
                    }
                    let place = if in_table { Place::InTable } else { Place::Below };
                    if let Some(before) = newest.replace(Directory { place, ..below }) {
                        self.add(path::join(&path, &before.inode.name), before);
                    }
                }
            }
        }
        self.findings.partial |= unseen > 0;
        // One subdirectory has most of the files, and is a finding itself.
        let is_explained = !is_table && explained > live.files / 2;
        self.findings.judge(&path, usage, is_explained || place == Place::InTable);
        if let Some(below) = newest {
            push_name(&mut path, &below.inode.name);
            self.add(path, below);
        }
        Ok(())
    }
}

pub(crate) fn search(at: Scope<'_, '_>, budget: usize) -> Result<Findings, Failure> {
    // For its errors.
    at.view.content_summary(at.caller, at.path)?;
    let top = at.view.find(at.caller, at.path)?.ok_or_else(|| missing(at.path))?;
    let mut search = Search::default();
    let usage = Usage::of_top(at, &top, &mut search.hidden)?;
    search.add(at.path.to_owned(), Directory::new(&top, usage, Place::Top));
    while let Some(((_, path), directory)) = search.waiting.pop_last() {
        // One huge directory must leave something for the others.
        let limit = budget.min(search.cost + budget / 2);
        search.visit(at, path, directory, limit)?;
    }
    Ok(search.findings)
}
