//! Finds the place that an inode has in a snapshot, while a command is applied.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::batch::Batch;
use crate::error::RowsError;
use crate::features::FULL_CHARGES;
use crate::inode::{Dentry, Inode};
use crate::keys;
use crate::path::MAX_PATH_DEPTH;
use crate::path::resolve::Tree as _;
use crate::rows::Rows;
use crate::snapshots::SnapshotRef;
use crate::snapshots::keys::old;
use crate::snapshots::saved::{Saved, first_version};

/// What the walks of one command have done.
#[derive(Default)]
pub(super) struct Walks {
    /// The inodes that they have passed.
    pub levels: usize,
    /// The answers of [`Batch::snapshot_has`].
    contained: BTreeMap<(u32, u64), bool>,
    /// By snapshot and inode: the lowest id from which on all snapshots are known to lack it too.
    pub absent_since: BTreeMap<(u32, u64), u32>,
}

impl<R: Rows + ?Sized> Batch<'_, R> {
    /// Like [`first_version`], but usually without a scan.
    pub(super) fn version(
        &mut self,
        snapshot: SnapshotRef,
        row: &[u8],
    ) -> Result<Option<(u32, Saved)>, RowsError> {
        match self.row(&old(snapshot, row))? {
            Some(saved) => Ok(Some((snapshot.id, saved))),
            None if self.is_last_snapshot(snapshot)? => Ok(None),
            None => first_version(self, snapshot, row),
        }
    }

    /// The last version of a row under a lower id. Scans only go forward, so it bisects the ids.
    pub(super) fn version_before(
        &mut self,
        at: SnapshotRef,
        row: &[u8],
    ) -> Result<Option<(u32, Saved)>, RowsError> {
        let (mut ids, mut id, mut last) = (0..at.id, 0, None);
        while !ids.is_empty() {
            match first_version(self, SnapshotRef { id, ..at }, row)? {
                Some((found, saved)) if found < ids.end => {
                    last = Some((found, saved));
                    ids.start = found + 1;
                }
                _ => ids.end = id,
            }
            id = ids.start.midpoint(ids.end);
        }
        Ok(last)
    }

    /// Whether its root can have no version under a higher id.
    fn is_last_snapshot(&mut self, at: SnapshotRef) -> Result<bool, RowsError> {
        let newest = self.overlay.inode(at.root)?.and_then(|root| root.snapshots.get().newest);
        Ok(newest.is_some_and(|(id, _)| id == at.id) && self.snapshot_counters()?.merging == 0)
    }

    pub(super) fn inode_in(
        &mut self,
        at: SnapshotRef,
        id: u64,
    ) -> Result<Option<Arc<Inode>>, RowsError> {
        let row = keys::inode(id);
        match self.version(at, &row)? {
            Some((_, saved)) => {
                saved.value.map(|it| keys::decode(&row, &it).map(Arc::new)).transpose()
            }
            None => self.overlay.inode(id),
        }
    }

    /// Whether the directory that an inode names has it in a snapshot.
    pub(super) fn is_linked_in(
        &mut self,
        at: SnapshotRef,
        inode: &Inode,
    ) -> Result<bool, RowsError> {
        let key = keys::dentry(inode.parent, inode.name.as_bytes());
        let entry: Option<Dentry> = match self.version(at, &key)? {
            Some((_, saved)) => saved.value.map(|it| keys::decode(&key, &it)).transpose()?,
            None => self.overlay.dentry(inode.parent, inode.name.as_bytes())?,
        };
        Ok(entry.is_some_and(|entry| entry.child == inode.id))
    }

    /// Whether an inode has a path in a snapshot. Its cover may include snapshots that lack it.
    pub(super) fn snapshot_has(
        &mut self,
        walks: &mut Walks,
        at: SnapshotRef,
        mut id: u64,
    ) -> Result<bool, RowsError> {
        let mut passed = BTreeSet::new();
        let has = loop {
            if let Some(known) = walks.contained.get(&(at.id, id)) {
                break *known;
            } else if id == at.root || !passed.insert(id) {
                break id == at.root;
            }
            let Some(inode) = self.inode_in(at, id)? else { break false };
            if !self.is_linked_in(at, &inode)? {
                break false;
            }
            id = inode.parent;
        };
        walks.levels += passed.len();
        walks.contained.extend(passed.into_iter().map(|id| ((at.id, id), has)));
        Ok(has)
    }

    /// Whether a walk up a snapshot goes on to `id` after so many `levels`.
    ///
    /// Renames make trees of any depth. But the inodes that a snapshot lacks may form a circle.
    pub(super) fn may_ascend(&self, levels: usize, id: u64, passed: &mut BTreeSet<u64>) -> bool {
        levels < MAX_PATH_DEPTH || (self.state.format.has(FULL_CHARGES) && passed.insert(id))
    }

    /// Returns an inode of a snapshot and all directories above it, up to `/`.
    ///
    /// `None`: the snapshot lacks it, or `if_uncharged` and one of them is charged as a whole.
    pub(super) fn chain_in(
        &mut self,
        walks: &mut Walks,
        snapshot: SnapshotRef,
        mut id: u64,
        if_uncharged: bool,
    ) -> Result<Option<Vec<Arc<Inode>>>, RowsError> {
        let (mut chain, mut passed) = (Vec::new(), BTreeSet::new());
        while id != snapshot.root {
            walks.levels += 1;
            if !self.may_ascend(chain.len(), id, &mut passed) {
                return Ok(None);
            }
            let Some(inode) = self.inode_in(snapshot, id)? else { return Ok(None) };
            let entry = keys::dentry(inode.parent, inode.name.as_bytes());
            if if_uncharged && self.overlay.raw(&old(snapshot, &entry))?.is_some() {
                return Ok(None);
            }
            id = inode.parent;
            chain.push(inode);
        }
        // A root with snapshots cannot move.
        while let Some(inode) = self.overlay.inode(id)? {
            walks.levels += 1;
            id = inode.parent;
            chain.push(inode);
            if id == 0 {
                break;
            }
        }
        Ok(Some(chain))
    }
}
