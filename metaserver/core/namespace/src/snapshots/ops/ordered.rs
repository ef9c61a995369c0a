//! Deletes the snapshots of a directory in the order of their creation, if the settings ask for it.

use crate::batch::Batch;
use crate::error::{Failure, RowsError};
use crate::path;
use crate::path::resolve::ResolvedPath;
use crate::rows::Rows;
use crate::snapshots::Snapshot;
use crate::snapshots::covers::{OPEN, newest_below};
use crate::snapshots::keys::by_name;
use crate::snapshots::versions::find_snapshot;

impl<R: Rows + ?Sized> Batch<'_, R> {
    fn deletes_in_order(&self) -> bool {
        self.settings().is_some_and(|settings| settings.ordered_snapshot_deletion)
    }

    /// Marks a snapshot as deleted if an older one has to go first. Returns whether it did.
    pub(super) fn defer_deletion(
        &mut self,
        at: &ResolvedPath<'_>,
        snapshot: &Snapshot,
    ) -> Result<bool, Failure> {
        let root = at.snapshottable()?.id;
        if !self.deletes_in_order() || newest_below(self, root, snapshot.id)?.is_none() {
            return Ok(false);
        }
        let mut marked = Snapshot { is_deleted: true, schedule: None, ..snapshot.clone() };
        let name = format!("{}#{}", snapshot.name, snapshot.id);
        // A deletion must not fail, so the snapshot keeps its name if it cannot get the new one.
        if !snapshot.is_deleted
            && path::check_component(at.path, &name).is_ok()
            && find_snapshot(self, root, &name)?.is_none()
        {
            self.overlay.set_raw(&by_name(root, snapshot.name.as_bytes()), None)?;
            marked.name = name;
        }
        self.store_snapshot(root, &marked)?;
        Ok(true)
    }

    /// Deletes the oldest snapshot of `root` if it is marked. The end of its merge calls this again.
    pub(super) fn resume_deletions(&mut self, root: u64) -> Result<(), Failure> {
        if self.deletes_in_order()
            && let Some(oldest) = self.oldest_snapshot(root)?.filter(|it| it.is_deleted)
            && let Some(mut chain) = self.find_ancestors(root)?
        {
            chain.extend(self.overlay.inode(root)?);
            self.hide_snapshot(&chain, root, &oldest)?;
        }
        Ok(())
    }

    /// Bisects the ids, because the rows can be read only from the newest one on.
    fn oldest_snapshot(&mut self, root: u64) -> Result<Option<Snapshot>, RowsError> {
        let Some(mut oldest) = newest_below(self, root, OPEN)? else { return Ok(None) };
        let mut least = 0;
        while least < oldest.id {
            let middle = least + (oldest.id - least).div_ceil(2);
            match newest_below(self, root, middle)? {
                Some(older) => oldest = older,
                None => least = middle,
            }
        }
        Ok(Some(oldest))
    }
}
