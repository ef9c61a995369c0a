//! Allows, creates, renames and deletes snapshots, with the rules of `FSDirSnapshotOp` and
//! `SnapshotManager`; see [`crate::snapshots`].

mod blocks;
mod chains;
mod charges;
mod contents;
mod fates;
mod growth;
mod guards;
mod keepers;
mod merge;
mod ordered;
mod save;
mod strays;

use std::sync::Arc;

use crate::batch::{Actor, Batch};
use crate::differences::survey;
use crate::error::{ErrorKind, Failure, RowsError};
use crate::features::FULL_CHARGES;
use crate::inode::{Inode, ROOT};
use crate::ops::{fail, ids};
use crate::path::resolve::{ResolvedPath, Tree as _, resolve_path};
use crate::permission::{Checks, check_access, check_superuser};
use crate::quota::usage::Delta;
use crate::reply::Reply;
use crate::restrictions::Action;
use crate::rows::Rows;
use crate::snapshots::covers::{OPEN, newest_below};
use crate::snapshots::fields::{Counters, Fields};
use crate::snapshots::keys::{Section, by_id, by_name};
use crate::snapshots::saved::Merge;
use crate::snapshots::versions::find_snapshot;
use crate::snapshots::{DOT_SNAPSHOT, MAX_SNAPSHOTS, Snapshot, SnapshotOp, SnapshotRef};
use crate::{keys, path};

/// HDFS's protocol has signed ids.
const MAX_ID: u32 = i32::MAX as u32;

/// A client's deletion merges so many rows itself. So small ones return with the final counts.
const MERGED_AT_ONCE: u32 = 256;

fn refuse<T>(message: String) -> Result<T, Failure> {
    fail(ErrorKind::Snapshot, message)
}

impl<R: Rows + ?Sized> Batch<'_, R> {
    pub(crate) fn change_snapshots(
        &mut self,
        actor: &Actor<'_>,
        op: &SnapshotOp,
    ) -> Result<Reply, Failure> {
        let is_for_owner = match op {
            SnapshotOp::Allow { .. } | SnapshotOp::Disallow { .. } => false,
            SnapshotOp::Create { schedule, .. } => schedule.is_none(),
            SnapshotOp::Rename { .. } | SnapshotOp::Delete { .. } => true,
            SnapshotOp::Expire { .. } => false,
        };
        if !is_for_owner {
            check_superuser(actor.effective, None)?;
        }
        let at = resolve_path(self, actor.effective, op.path(), false)?;
        check_access(actor.effective, &at, Checks { owner: is_for_owner, ..Checks::default() })?;
        match op {
            SnapshotOp::Allow { .. } => self.allow_snapshots(&at)?,
            SnapshotOp::Disallow { .. } => self.disallow_snapshots(&at)?,
            SnapshotOp::Create { name, schedule, .. } => {
                if schedule.is_none() {
                    self.verify_snapshots(actor, &at, true)?;
                }
                self.create_snapshot(&at, name, schedule.clone())?;
                let directory = path::join(at.path, DOT_SNAPSHOT);
                return Ok(Reply::Path(path::join(&directory, name)));
            }
            SnapshotOp::Rename { old, new, .. } => {
                // Its schedule will replace it, so this is another way to add snapshots.
                if let Ok(root) = at.snapshottable()
                    && find_snapshot(self, root.id, old)?.is_some_and(|it| it.schedule.is_some())
                {
                    self.verify_snapshots(actor, &at, false)?;
                }
                self.rename_snapshot(&at, old, new)?;
            }
            SnapshotOp::Delete { path, name } => {
                let Some(snapshot) = find_snapshot(self, at.snapshottable()?.id, name)? else {
                    return refuse(format!(
                        "Cannot delete snapshot {name} from path {path}: the snapshot does not \
                         exist."
                    ));
                };
                if self.defer_deletion(&at, &snapshot)? {
                    return Ok(Reply::Done);
                }
                self.delete_snapshot(&at, &snapshot)?;
                if self.state.format.has(FULL_CHARGES) {
                    let merge = |batch: &mut Self| batch.merge_snapshots(MERGED_AT_ONCE);
                    // A restriction only delays the merge.
                    if let Err(fatal @ Failure::Rows(_)) = self.if_allowed(Action::CleanUp, merge) {
                        return Err(fatal);
                    }
                }
            }
            SnapshotOp::Expire { id, schedule, .. } => {
                let key = by_id(SnapshotRef { root: at.snapshottable()?.id, id: *id });
                let is_own = |found: &Snapshot| found.schedule.as_ref() == Some(schedule);
                let found = self.row(&key)?.filter(is_own);
                found.iter().try_for_each(|snapshot| self.delete_snapshot(&at, snapshot))?;
                return Ok(Reply::Bool(found.is_some()));
            }
        }
        Ok(Reply::Done)
    }

    fn edit_fields(&mut self, id: u64, edit: impl FnOnce(&mut Fields)) -> Result<(), RowsError> {
        self.overlay.edit(id).map(|inode| inode.snapshots.edit(edit))
    }

    pub(crate) fn snapshot_counters(&mut self) -> Result<Counters, RowsError> {
        Ok(self.overlay.inode(ROOT)?.map(|top| top.snapshots.get().counters).unwrap_or_default())
    }

    pub(crate) fn allow_snapshots(&mut self, at: &ResolvedPath<'_>) -> Result<(), Failure> {
        let directory = at.directory()?;
        if directory.is_snapshottable() {
            return Ok(());
        }
        let other = match at.ancestors().iter().position(|inode| inode.is_snapshottable()) {
            Some(index) => Some(("ancestor", at.path_of(index))),
            None if directory.snapshots.roots() > 0 => {
                Some(("subdirectory", self.find_root(at.path, |_| true)?))
            }
            None => None,
        };
        if let Some((relation, other)) = other {
            return refuse(format!(
                "Nested snapshottable directories not allowed: path={}, the {relation} {other} is \
                 already a snapshottable directory.",
                at.path
            ));
        }
        Ok(self.set_snapshottable(at, directory, true)?)
    }

    pub(crate) fn disallow_snapshots(&mut self, at: &ResolvedPath<'_>) -> Result<(), Failure> {
        let directory = at.directory()?;
        if !directory.is_snapshottable() {
            return Ok(());
        }
        if directory.snapshots.get().snapshots > 0 {
            return refuse(format!(
                "The directory {} has snapshot(s). Please redo the operation after removing all \
                 the snapshots.",
                at.path
            ));
        }
        Ok(self.set_snapshottable(at, directory, false)?)
    }

    fn set_snapshottable(
        &mut self,
        at: &ResolvedPath<'_>,
        directory: &Inode,
        is_root: bool,
    ) -> Result<(), RowsError> {
        self.edit_fields(directory.id, |fields| fields.is_root = is_root)?;
        let roots = if is_root { 1 } else { -1 };
        self.add_usage(&ids(at.ancestors()), Delta { roots, ..Delta::default() })?;
        self.overlay.set_raw(&Section::Roots.key(directory.id), is_root.then_some(keys::PRESENT))
    }

    pub(crate) fn create_snapshot(
        &mut self,
        at: &ResolvedPath<'_>,
        name: &str,
        schedule: Option<String>,
    ) -> Result<(), Failure> {
        path::check_snapshot_name(at.path, name)?;
        let root = at.snapshottable()?;
        let top = at.inodes[0].snapshots.get();
        let (id, count) = (top.counters.next_id, top.snapshots);
        if id >= MAX_ID {
            return refuse("Failed to create the snapshot: all snapshot ids are used".into());
        } else if count >= MAX_SNAPSHOTS {
            return refuse(format!(
                "Failed to create snapshot: there are already {count} snapshot(s) and the file \
                 system snapshot limit is {MAX_SNAPSHOTS}"
            ));
        } else if find_snapshot(self, root.id, name)?.is_some() {
            return refuse(format!(
                "Failed to add snapshot: there is already a snapshot with the same name \"{name}\"."
            ));
        }
        let (time_ms, horizon) = (self.now(), self.state.next_inode);
        let is_surveyed = survey::position(self)?.is_none();
        let differences = is_surveyed.then(|| self.differences_below(root)).transpose()?;
        let (name, storage_policy) = (name.into(), at.storage_policy());
        let snapshot = Snapshot {
            id,
            name,
            time_ms,
            schedule,
            horizon,
            storage_policy,
            differences,
            is_deleted: false,
        };
        self.touch_directory(root.id, 0, time_ms)?;
        self.count_snapshot(&at.inodes, 1)?;
        self.store_snapshot(root.id, &snapshot)?;
        self.edit_fields(root.id, |fields| fields.newest = Some((id, horizon)))?;
        self.edit_fields(ROOT, |Fields { counters, .. }| {
            (counters.next_id, counters.horizon) = (id + 1, horizon);
        })?;
        Ok(())
    }

    pub(crate) fn rename_snapshot(
        &mut self,
        at: &ResolvedPath<'_>,
        old: &str,
        new: &str,
    ) -> Result<(), Failure> {
        if new.contains('/') {
            let message = "Snapshot name cannot contain \"/\"".into();
            return fail(ErrorKind::HadoopIllegalArgument, message);
        }
        path::check_component(at.path, new)?;
        path::check_snapshot_name(at.path, new)?;
        let (root, path) = (at.snapshottable()?.id, at.path);
        let Some(snapshot) = find_snapshot(self, root, old)? else {
            return refuse(format!("The snapshot {old} does not exist for directory {path}"));
        };
        if old == new {
            return Ok(());
        }
        if find_snapshot(self, root, new)?.is_some() {
            return refuse(format!("The snapshot {new} already exists for directory {path}"));
        }
        self.overlay.set_raw(&by_name(root, old.as_bytes()), None)?;
        Ok(self.store_snapshot(root, &Snapshot { name: new.into(), schedule: None, ..snapshot })?)
    }

    pub(crate) fn store_snapshot(
        &mut self,
        root: u64,
        snapshot: &Snapshot,
    ) -> Result<(), RowsError> {
        let Snapshot { id, name, .. } = snapshot;
        self.overlay.set_raw(&by_name(root, name.as_bytes()), Some(keys::encode(id)?))?;
        self.overlay.set_raw(&by_id(SnapshotRef { root, id: *id }), Some(keys::encode(snapshot)?))
    }

    /// Hides a snapshot at once, and leaves its rows to the merge.
    pub(crate) fn delete_snapshot(
        &mut self,
        at: &ResolvedPath<'_>,
        snapshot: &Snapshot,
    ) -> Result<(), Failure> {
        let root = at.snapshottable()?.id;
        self.touch_directory(root, 0, self.now())?;
        self.hide_snapshot(&at.inodes, root, snapshot)
    }

    /// `chain` has the directories from `/` to `root`.
    fn hide_snapshot(
        &mut self,
        chain: &[Arc<Inode>],
        root: u64,
        snapshot: &Snapshot,
    ) -> Result<(), Failure> {
        let id = snapshot.id;
        self.count_snapshot(chain, -1)?;
        self.overlay.set_raw(&by_name(root, snapshot.name.as_bytes()), None)?;
        self.overlay.set_raw(&by_id(SnapshotRef { root, id }), None)?;
        let newest = newest_below(self, root, OPEN)?.map(|found| (found.id, found.horizon));
        self.edit_fields(root, |fields| fields.newest = newest)?;
        // Only the merge finds out what an earlier snapshot keeps too.
        if !self.state.format.has(FULL_CHARGES) || newest_below(self, root, id)?.is_none() {
            chain.iter().try_for_each(|directory| self.refund(id, directory.id))?;
        }
        let merge = keys::encode(&Merge { root, last: Default::default(), refunded: 0 })?;
        self.overlay.set_raw(&Section::Deleted.key(id), Some(merge))?;
        Ok(self.count_merges(1)?)
    }

    /// Counts a new or deleted snapshot of the last inode in `chain`.
    ///
    /// Later changes of the command are not saved.
    fn count_snapshot(&mut self, chain: &[Arc<Inode>], change: i32) -> Result<(), RowsError> {
        self.save_for_snapshots()?;
        chain.iter().try_for_each(|directory| {
            self.edit_fields(directory.id, |fields| {
                fields.snapshots = fields.snapshots.saturating_add_signed(change);
            })
        })
    }
}
