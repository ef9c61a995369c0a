//! Compares the namespace of a cluster that follows with a later image of the same HDFS.
//!
//! It walks both trees and all their snapshots. The rows themselves may differ: a cluster still
//! has those of deleted trees, and saves other versions for a snapshot than the converter does.

mod inodes;
mod rows;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use metafs_namespace::erasure_coding::{DEFAULT, PolicyTable, Scheme};
use metafs_namespace::inode::{Inode, ROOT, Usage};
use metafs_namespace::snapshots::DOT_SNAPSHOT;
use metafs_namespace::{Rows, RowsError, View, keys, path};

use self::inodes::{Findings, Side};
pub use self::rows::{Loader, RowFile};
use crate::edits::SNAPSHOT_TIMES;

/// Limit of the differences that a report lists for each cause.
const MAX_LISTED: usize = 100;
/// Entries of a directory that are read at once.
const PAGE: usize = 1000;

/// Why the edits do not determine a value. Two NameNodes of one HDFS can differ in these too.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    SnapshotTime,
    TimeInSnapshot,
    OpenInSnapshot,
    QuotaOfSnapshot,
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::SnapshotTime => {
                "Before Hadoop 3.3, edits lack the time of a snapshot, so the cluster uses its own"
            }
            Self::TimeInSnapshot => "HDFS lets some later changes of times show in a snapshot",
            Self::OpenInSnapshot => {
                "The active NameNode knows more about the end of an open file than its edits say"
            }
            Self::QuotaOfSnapshot => "An imported snapshot has the latest quotas of its directory",
        })
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Differences {
    pub count: u64,
    /// The first ones, each as a path and a description.
    pub listed: Vec<(String, String)>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// Files and directories that both sides have, also in snapshots.
    pub compared: u64,
    pub snapshots: u64,
    /// The cluster is wrong if there are any.
    pub errors: Differences,
    pub expected: BTreeMap<Cause, Differences>,
}

impl Report {
    fn add(&mut self, path: &str, Findings(findings): Findings) {
        for (text, cause) in findings {
            let list = match cause {
                Some(cause) => self.expected.entry(cause).or_default(),
                None => &mut self.errors,
            };
            list.count += 1;
            if list.listed.len() < MAX_LISTED {
                list.listed.push((path.into(), text));
            }
        }
    }

    fn add_error(&mut self, path: &str, text: &str) {
        self.add(path, Findings(vec![(text.into(), None)]));
    }
}

/// The inode of the cluster, then that of the image.
type Pair = [Arc<Inode>; 2];

/// Compares all. `layout` is that of the image. `progress` gets [`Report::compared`] at times.
///
/// # Errors
/// If rows cannot be read.
pub fn compare(
    cluster: &dyn Rows,
    image: &dyn Rows,
    layout: i32,
    progress: &mut dyn FnMut(u64),
) -> Result<Report, RowsError> {
    let views = [View::new(cluster)?, View::new(image)?];
    let has_snapshot_times = layout <= SNAPSHOT_TIMES;
    let (report, stack) = Default::default();
    let policies = [ec_policies(cluster)?, ec_policies(image)?];
    let has_policies = policies.iter().all(Option::is_some);
    let mut walk = Walk { views, has_policies, has_snapshot_times, report, stack };
    walk.pools()?;
    if let [Some(own), Some(other)] = &policies {
        let mut findings = Findings::default();
        // An image does not show the state of the default policy.
        for id in (0..=u8::MAX).filter(|id| *id != DEFAULT.id()) {
            let pair = [own, other].map(|table| table.get(id).map(|it| (it.policy, it.state)));
            findings.compare(&format!("the erasure coding policy {id}"), pair, None);
        }
        walk.report.add("/", findings);
    }
    walk.visit("/".into(), [cluster.inode(ROOT)?, image.inode(ROOT)?])?;
    while let Some((path, directories)) = walk.stack.pop() {
        walk.entries(&path, &directories, progress)?;
        if directories.iter().any(|directory| directory.is_snapshottable()) {
            walk.snapshots(&path, &directories)?;
        }
    }
    Ok(walk.report)
}

/// `None`: the import has not brought them.
fn ec_policies(rows: &dyn Rows) -> Result<Option<PolicyTable>, RowsError> {
    let key = keys::EC_POLICIES_KEY;
    rows.get(key)?.map(|value| keys::decode(key, &value)).transpose()
}

struct Walk<'a> {
    views: [View<'a, dyn Rows + 'a>; 2],
    has_policies: bool,
    has_snapshot_times: bool,
    report: Report,
    /// Directories whose entries are not compared yet.
    stack: Vec<(String, Pair)>,
}

impl Walk<'_> {
    fn pools(&mut self) -> Result<(), RowsError> {
        let pools = [self.views[0].block_pool()?, self.views[1].block_pool()?];
        let pools = pools.map(Option::unwrap_or_default);
        let ([own, other], mut findings) = (&pools, Findings::default());
        findings.compare("the block pool", [&own.pool_id, &other.pool_id], None);
        findings.compare("the last block id", [own.last_block, other.last_block], None);
        // The image of a standby may lack the latest stamps.
        let stamps = [own.last_generation_stamp, other.last_generation_stamp];
        findings.compare("the last generation stamp", [stamps[0].min(stamps[1]), stamps[1]], None);
        self.report.add("/", findings);
        Ok(())
    }

    fn visit(&mut self, path: String, found: [Option<Arc<Inode>>; 2]) -> Result<(), RowsError> {
        let pair = match found {
            [Some(own), Some(other)] => [own, other],
            [own, _] => {
                let side = if own.is_some() { "cluster" } else { "image" };
                self.report.add_error(&path, &format!("only the {side} has it"));
                return Ok(());
            }
        };
        let rows = [0, 1].map(|side| self.views[side].version_of(&pair[side]));
        let sides = [0, 1].map(|side| Side { rows: &rows[side], inode: &pair[side] });
        let mut findings = Findings::default();
        findings.inodes(sides, self.cause_for_mtime(&pair))?;
        if self.has_policies {
            let ends = pair.each_ref().map(|inode| inode.scheme() == Some(Scheme::Replicated));
            findings.compare("the policy `replication`", ends, None);
        }
        self.report.add(&path, findings);
        self.report.compared += 1;
        if pair.iter().all(|inode| inode.is_directory()) {
            self.stack.push((path, pair));
        }
        Ok(())
    }

    /// Why the modification time of an inode may differ.
    fn cause_for_mtime(&self, [own, inode]: &Pair) -> Option<Cause> {
        let snapshot = inode.snapshot();
        if inode.is_snapshottable() || snapshot.is_some_and(|at| at.root == inode.id) {
            return (!self.has_snapshot_times).then_some(Cause::SnapshotTime);
        }
        // It need not be after the snapshot: a directory takes that of an entry that moves in.
        (snapshot.is_some() && inode.mtime > own.mtime).then_some(Cause::TimeInSnapshot)
    }

    /// Visits inodes by their names.
    fn visit_all(&mut self, above: &str, inodes: [&[Arc<Inode>]; 2]) -> Result<(), RowsError> {
        let mut named = BTreeMap::<&str, [Option<Arc<Inode>>; 2]>::new();
        for (side, inodes) in inodes.into_iter().enumerate() {
            for inode in inodes {
                named.entry(&inode.name).or_default()[side] = Some(inode.clone());
            }
        }
        named.into_iter().try_for_each(|(name, found)| self.visit(path::join(above, name), found))
    }

    fn entries(
        &mut self,
        path: &str,
        directories: &Pair,
        progress: &mut dyn FnMut(u64),
    ) -> Result<(), RowsError> {
        let (mut after, mut children, mut below) = (Some(String::new()), 0, Usage::default());
        while let Some(start) = after.take() {
            let read = |side: usize| {
                let directory = &directories[side];
                self.views[side].version_of(directory).page(directory.id, start.as_bytes(), PAGE)
            };
            let pages = [read(0)?, read(1)?];
            // Both pages are complete up to the first end of a full one.
            let ends = pages.iter().filter_map(|page| page.inodes.get(PAGE - 1));
            after = ends.map(|last| last.name.to_string()).min();
            let is_known =
                |inode: &Arc<Inode>| after.as_ref().is_none_or(|end| *inode.name <= **end);
            let known =
                pages.each_ref().map(|it| &it.inodes[..it.inodes.partition_point(is_known)]);
            for usage in known[0].iter().map(|inode| inode.usage()) {
                children += 1;
                below = Usage {
                    directories: below.directories + usage.directories,
                    files: below.files + usage.files,
                    length: below.length + usage.length,
                    space: below.space + usage.space,
                };
            }
            self.visit_all(path, known)?;
            progress(self.report.compared);
        }
        let own = directories[0].directory().filter(|_| directories[0].snapshot().is_none());
        if own.is_some_and(|own| (own.children, own.below) != (children, below)) {
            self.report.add_error(path, "its counts in the cluster are not those of its entries");
        }
        Ok(())
    }

    fn snapshots(&mut self, path: &str, roots: &Pair) -> Result<(), RowsError> {
        let list = |side: usize| self.views[side].snapshots_of(roots[side].id, b"", usize::MAX);
        let lists = [list(0)?, list(1)?];
        let mut findings = Findings::default();
        let ids = lists.each_ref().map(|list| Vec::from_iter(list.iter().map(|(it, _)| it.id)));
        findings.compare("the list of snapshot ids", ids, None);
        self.report.add(path, findings);
        self.report.snapshots += lists[1].len() as u64;
        let [own, other] = lists.map(|list| Vec::from_iter(list.into_iter().map(|(_, top)| top)));
        self.visit_all(&path::join(path, DOT_SNAPSHOT), [&own, &other])
    }
}
