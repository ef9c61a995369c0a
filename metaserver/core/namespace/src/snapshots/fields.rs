//! What an inode records about snapshots.

use serde::{Deserialize, Serialize};

use super::{FileRef, SnapshotRef};
use crate::inode::{Inode, MAX_NUMBER, Usage};
use crate::quota::usage::Delta;

/// Few inodes record anything, so the others spend one pointer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotFields(Option<Box<Fields>>);

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Fields {
    /// Whether it is a *root*: a directory that allows snapshots.
    pub is_root: bool,
    /// Of a root: the id and the horizon of its newest snapshot.
    pub newest: Option<(u32, u64)>,
    /// Roots below it.
    pub roots_below: u64,
    /// Snapshots of the roots at and below it.
    pub snapshots: u32,
    pub held: Held,
    /// It was not in its present directory in the snapshots with a lower id.
    pub since: u32,
    /// The snapshots that have it at a former place.
    pub pins: Vec<Cover>,
    /// Only `/` has these.
    pub counters: Counters,
    /// Set in an inode that a query has read from a snapshot. No row has it.
    pub shown_in: Option<SnapshotRef>,
}

/// The snapshots of a root whose ids are at least `from`, and below `until`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Cover {
    pub root: u64,
    pub from: u32,
    pub until: u32,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Counters {
    pub next_id: u32,
    /// No snapshot has a higher horizon.
    pub horizon: u64,
    /// Deleted snapshots that still have rows, and stray versions that wait for the merge.
    pub merging: u32,
}

/// What only snapshots keep of a tree. It counts for the quotas.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Held {
    pub all: Delta,
    /// The space in `all` that files which still exist have given up.
    pub cut: i64,
}

impl Held {
    const NONE: Self = Self { all: Delta::NONE, cut: 0 };

    pub fn plus(self, other: Self) -> Self {
        Self { all: self.all.plus(other.all), cut: self.cut.saturating_add(other.cut) }
    }

    pub fn negated(self) -> Self {
        Self { all: self.all.negated(), cut: -self.cut }
    }

    /// What is left without `part`; `None`: it has too few names or too little space.
    pub fn without(self, part: Self) -> Option<Self> {
        let rest = self.plus(part.negated());
        let Delta { directories, files, space, .. } = rest.all;
        (directories.min(files).min(space) >= 0).then_some(rest)
    }

    /// The part of deleted and moved inodes, which is all that HDFS attributes to snapshots.
    pub fn of_entries(self) -> Usage {
        Delta { space: self.all.space.saturating_sub(self.cut), ..self.all }.usage()
    }

    pub fn is_plausible(&self) -> bool {
        self.all.is_plausible() && self.cut.unsigned_abs() < MAX_NUMBER
    }
}

static NONE: Fields = Fields {
    is_root: false,
    newest: None,
    roots_below: 0,
    snapshots: 0,
    held: Held::NONE,
    since: 0,
    pins: Vec::new(),
    counters: Counters { next_id: 0, horizon: 0, merging: 0 },
    shown_in: None,
};

impl SnapshotFields {
    pub(crate) fn shown_in(snapshot: SnapshotRef) -> Self {
        Self(Some(Box::new(Fields { shown_in: Some(snapshot), ..Fields::default() })))
    }

    #[inline]
    pub(crate) fn get(&self) -> &Fields {
        self.0.as_deref().unwrap_or(&NONE)
    }

    pub(crate) fn edit(&mut self, edit: impl FnOnce(&mut Fields)) {
        let mut fields = self.0.take().unwrap_or_default();
        edit(&mut fields);
        self.0 = (*fields != NONE).then_some(fields);
    }

    /// The roots at and below the inode.
    #[inline]
    pub(crate) fn roots(&self) -> u64 {
        self.0.as_ref().map_or(0, |fields| fields.roots_below + u64::from(fields.is_root))
    }

    /// Bytes of memory besides the pointer.
    #[inline]
    pub(crate) fn size(&self) -> usize {
        self.0.as_ref().map_or(0, |fields| size_of::<Fields>() + size_of_val(&*fields.pins))
    }

    pub(crate) fn is_plausible(&self) -> bool {
        let Fields { roots_below, held, counters, shown_in, .. } = self.get();
        held.is_plausible()
            && shown_in.is_none()
            && *roots_below.max(&counters.horizon) < MAX_NUMBER
    }
}

impl Inode {
    /// Whether it is a live directory that allows snapshots.
    #[inline]
    pub fn is_snapshottable(&self) -> bool {
        self.snapshots.get().is_root
    }

    /// The snapshot from which a query has read it.
    #[inline]
    pub fn snapshot(&self) -> Option<SnapshotRef> {
        self.snapshots.get().shown_in
    }

    pub fn file_ref(&self) -> FileRef {
        FileRef { inode: self.id, snapshot: self.snapshot() }
    }
}
