//! The differences between two versions of a tree, and their order in HDFS's report.

use super::{DiffStart, FileRef};

/// One entry of a diff. Paths are relative to the directory that was compared.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    pub kind: ChangeKind,
    /// Below a directory that has moved, it has the earlier path of that.
    pub path: String,
    /// The new path of a rename.
    pub target: Option<String>,
    /// Where the later version has a created or modified inode, unless that is `path`.
    pub later_path: Option<String>,
    pub inode: u64,
    pub is_directory: bool,
    /// The inode that is reported as modified for this change: the directory of an entry.
    pub directory: u64,
}

impl Change {
    /// The bytes of its paths.
    pub fn path_bytes(&self) -> usize {
        self.path.len() + self.target.iter().chain(&self.later_path).map(String::len).sum::<usize>()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeKind {
    Modified,
    Created,
    Deleted,
    Renamed,
}

impl ChangeKind {
    /// HDFS's label.
    pub fn label(self) -> &'static str {
        match self {
            Self::Modified => "M",
            Self::Created => "+",
            Self::Deleted => "-",
            Self::Renamed => "R",
        }
    }
}

/// A part of a diff.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiffPage {
    /// The path of the snapshottable directory.
    pub root: String,
    /// The compared directory in the two versions of the request.
    pub versions: [FileRef; 2],
    /// Its paths there. `None`: the version lacks it, or has it at a place that the caller has not
    /// named, and cannot find by listing directories.
    pub paths: [Option<String>; 2],
    /// Whether the first version of the request is the earlier one.
    pub is_from_earlier: bool,
    /// From the earlier version to the later one.
    pub changes: Vec<Change>,
    /// The start of the next step, if there is one.
    pub next: Option<DiffStart>,
}

impl DiffPage {
    /// Whether a client can get this page: it is the last one, or has a cursor for clients.
    pub fn may_end(&self) -> bool {
        self.next.is_none() || self.next_page().is_some()
    }

    /// The cursor with which a client continues.
    pub fn next_page(&self) -> Option<&str> {
        self.next.as_ref()?.cursor()
    }

    /// Adds the step that has started at `next`.
    pub fn append(&mut self, step: Self) {
        self.changes.extend(step.changes);
        self.next = step.next;
    }
}

/// Sorts changes as HDFS does, and turns them to the direction of the request.
///
/// Modified inodes come by depth and path. Each directory is followed by the entries that it has
/// gained, and then by those that it has lost.
pub fn report(mut changes: Vec<Change>, is_from_earlier: bool) -> Vec<Change> {
    // Java compares signed bytes. The separator sorts before all of them.
    let sortable = |text: &str| {
        let signed = |byte: u8| if byte == b'/' { 0 } else { (byte ^ 0x80).max(1) };
        Vec::from_iter(text.bytes().map(signed))
    };
    changes.sort_by_cached_key(|Change { kind, path, .. }| {
        let (parent, name) = path.rsplit_once('/').unwrap_or(("", path));
        let (modified, rank, name) = match kind {
            ChangeKind::Modified => (path.as_str(), 0, ""),
            ChangeKind::Created => (parent, 1, name),
            ChangeKind::Deleted | ChangeKind::Renamed => (parent, 2, name),
        };
        (crate::path::components(modified).count(), sortable(modified), rank, sortable(name))
    });
    for change in changes.iter_mut().filter(|_| !is_from_earlier) {
        match (change.kind, &mut change.target) {
            (ChangeKind::Created, _) => change.kind = ChangeKind::Deleted,
            (ChangeKind::Deleted, _) => change.kind = ChangeKind::Created,
            (_, Some(target)) => std::mem::swap(&mut change.path, target),
            (_, None) => {}
        }
    }
    changes
}
