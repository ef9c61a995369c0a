//! Lets snapshots grow with a file that was open when they were taken, while the cluster follows
//! an HDFS that does so.
//!
//! Such snapshots still read the file's live rows, because opening it has saved its inode for all
//! earlier ones. They continue to read them, and their directories get the new counts.

use std::collections::{BTreeMap, BTreeSet};

use crate::batch::Batch;
use crate::error::RowsError;
use crate::inode::Inode;
use crate::keys;
use crate::quota::usage::Delta;
use crate::rows::Rows;
use crate::snapshots::covers::{CoverFinder, newest_below};
use crate::snapshots::fields::Cover;
use crate::snapshots::keys::old;
use crate::snapshots::saved::Saved;
use crate::snapshots::{Snapshot, SnapshotRef};

/// A saved inode of a directory, with the snapshot under which it is stored.
type Version = (u32, Saved, Inode);

impl<R: Rows + ?Sized> Batch<'_, R> {
    /// Like [`Self::save_for_snapshots`], after a change of only the blocks or the lease of the
    /// open file `before`.
    pub(crate) fn save_growth(&mut self, before: &Inode) -> Result<(), RowsError> {
        if !self.overlay.has_journal() {
            return self.save_for_snapshots();
        }
        let (mut growing, mut kept) = (Vec::new(), Vec::new());
        for (cover, newest) in CoverFinder::default().find(self, before.id)? {
            let (snapshots, earlier) = self.readers_of_live(cover, newest, before.id)?;
            if let Some(earlier) = earlier.as_ref().filter(|it| has(it, cover.from, before.id)) {
                let until = snapshots.last().map_or(cover.until, |oldest| oldest.id);
                kept.push((Cover { until, ..cover }, SnapshotRef { id: earlier.id, ..newest }));
            }
            growing.push((snapshots, earlier));
        }
        self.save_with_covers(Some((before.id, &kept)))?;
        let Some(now) = self.overlay.inode(before.id)? else { return Ok(()) };
        let delta = Delta::of(&now).plus(Delta::of(before).negated());
        for (snapshots, earlier) in growing.iter().filter(|_| delta != Delta::default()) {
            self.count_growth(snapshots, earlier.as_ref(), &now, delta)?;
        }
        Ok(())
    }

    /// Like [`Self::save_for_snapshots`], but saves the inode of `file` even if it has not changed.
    pub(crate) fn end_growth(&mut self, file: u64) -> Result<(), RowsError> {
        if !self.overlay.has_journal() {
            return Ok(());
        }
        self.overlay.edit(file)?;
        let covers = CoverFinder::default().find(self, file)?;
        self.save_with_covers(Some((file, &covers)))
    }

    /// Returns the snapshots that read the live inode, the newest first, and the one before them.
    fn readers_of_live(
        &mut self,
        cover: Cover,
        newest: SnapshotRef,
        file: u64,
    ) -> Result<(Vec<SnapshotRef>, Option<Snapshot>), RowsError> {
        let (mut readers, mut until) = (Vec::new(), newest.id + 1);
        while let Some(snapshot) = newest_below(self, cover.root, until)? {
            let at = SnapshotRef { id: snapshot.id, ..newest };
            if !has(&snapshot, cover.from, file) || self.version(at, &keys::inode(file))?.is_some()
            {
                return Ok((readers, Some(snapshot)));
            }
            readers.push(at);
            until = at.id;
        }
        Ok((readers, None))
    }

    /// Adds `delta` to the directories above `file` in `snapshots`, but not in `earlier`.
    fn count_growth(
        &mut self,
        snapshots: &[SnapshotRef],
        earlier: Option<&Snapshot>,
        file: &Inode,
        delta: Delta,
    ) -> Result<(), RowsError> {
        // Several snapshots may read the same version.
        let mut versions = BTreeMap::new();
        for snapshot in snapshots {
            let mut delta = delta;
            for (id, saved, directory) in self.saved_above(*snapshot, file)? {
                let above = delta.above(&directory);
                let at = SnapshotRef { id, ..*snapshot };
                versions.insert((directory.id, id), (at, saved, directory, delta));
                delta = above;
            }
        }
        for (at, saved, mut directory, delta) in versions.into_values() {
            let row = &keys::inode(directory.id);
            if let Some(earlier) = earlier.filter(|it| has(it, saved.from, directory.id))
                && let earlier = (SnapshotRef { id: earlier.id, ..at })
                && self.version(earlier, row)?.is_some_and(|(id, _)| id == at.id)
            {
                self.store_version(earlier, row, &saved)?;
            }
            delta.add_to(&mut directory)?;
            let saved = Saved { value: Some(keys::encode(&directory)?), ..saved };
            self.overlay.set_raw(&old(at, row), Some(keys::encode(&saved)?))?;
        }
        Ok(())
    }

    /// Returns the directories from `file` up to the root of a snapshot; none if it lacks the file.
    ///
    /// All are saved, because the file has either grown below them or has left them.
    fn saved_above(&mut self, at: SnapshotRef, file: &Inode) -> Result<Vec<Version>, RowsError> {
        let mut chain: Vec<Version> = Vec::new();
        let mut passed = BTreeSet::new();
        loop {
            let child = chain.last().map_or(file, |(.., directory)| directory);
            if !self.may_ascend(chain.len(), child.id, &mut passed) {
                break;
            } else if child.id == at.root {
                return Ok(chain);
            }
            let (row, is_linked) = (keys::inode(child.parent), self.is_linked_in(at, child)?);
            let Some((id, saved)) = self.version(at, &row)?.filter(|_| is_linked) else { break };
            let Some(value) = &saved.value else { break };
            let directory = keys::decode(&row, value)?;
            chain.push((id, saved, directory));
        }
        Ok(Vec::new())
    }
}

/// Whether a snapshot can have an inode that no snapshot before `from` has.
fn has(snapshot: &Snapshot, from: u32, inode: u64) -> bool {
    snapshot.id >= from && inode < snapshot.horizon
}
