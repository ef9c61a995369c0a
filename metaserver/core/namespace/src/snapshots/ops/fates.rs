//! Records what has become of saved blocks and contents, and passes versions to earlier snapshots.

use super::charges::Ledger;
use crate::batch::Batch;
use crate::error::RowsError;
use crate::features::{FULL_CHARGES, SHARED_CONTENTS};
use crate::keys::{self, table};
use crate::rows::Rows;
use crate::snapshots::SnapshotRef;
use crate::snapshots::keys::{changed, inode_of, old};
use crate::snapshots::saved::{Fate, Saved, first_version};

/// Whether a version has the block with the id `block`, and the file has it too.
fn shares(saved: &Saved, row: &[u8], block: u64) -> Result<bool, RowsError> {
    Ok(matches!(saved.fate, Fate::Shared(_)) && saved.data(row)?.is_some_and(|it| it.id == block))
}

impl<R: Rows + ?Sized> Batch<'_, R> {
    pub(super) fn store_version(
        &mut self,
        at: SnapshotRef,
        row: &[u8],
        saved: &Saved,
    ) -> Result<(), RowsError> {
        let key = old(at, row);
        if self.overlay.raw(&key)?.is_none() {
            self.overlay.set_known_raw(&changed(at, row), None, Some(keys::PRESENT));
        }
        self.overlay.set_raw(&key, Some(keys::encode(saved)?))
    }

    /// Gives `heir` the version that it has read from a later snapshot so far, and charges it.
    pub(super) fn pass_on(
        &mut self,
        ledger: &mut Ledger,
        heir: SnapshotRef,
        row: &[u8],
        mut saved: Saved,
    ) -> Result<(), RowsError> {
        let Some(inode) = inode_of(row) else { return Ok(()) };
        let is_content = row[0] == table::CONTENT && self.state.format.has(SHARED_CONTENTS);
        if is_content {
            let Some(needed) = self.inherit_content(heir, inode, &saved)? else { return Ok(()) };
            saved = needed;
        }
        self.store_version(heir, row, &saved)?;
        match &saved.value {
            Some(entry) if row[0] == table::DENTRY => {
                self.charge_entry(ledger, heir, inode, keys::decode(row, entry)?)?;
            }
            _ => self.charge_data(ledger, heir, row, &saved, Fate::Shared(saved.replication))?,
        }
        if is_content { self.cut_stray_content(ledger, heir, inode) } else { Ok(()) }
    }

    /// Records what has become of the block with the id `block`, if the snapshot has it in `row`.
    pub(super) fn set_fate(
        &mut self,
        ledger: &mut Ledger,
        snapshot: SnapshotRef,
        row: &[u8],
        (block, fate): (u64, Fate),
    ) -> Result<(), RowsError> {
        let Some((id, saved)) = self.version(snapshot, row)? else { return Ok(()) };
        if saved.fate == fate || !shares(&saved, row, block)? {
            return Ok(());
        }
        let (before, saved) = (saved.fate, Saved { fate, ..saved });
        if id == snapshot.id {
            self.store_version(snapshot, row, &saved)?;
            self.charge_data(ledger, snapshot, row, &saved, before)
        } else if self.state.format.has(FULL_CHARGES) {
            // The version is that of a deleted snapshot, and the charge cannot wait for the merge.
            self.count_hold(snapshot.root, row, &saved, 1)?;
            self.pass_on(ledger, snapshot, row, saved)
        } else {
            self.store_version(SnapshotRef { id, ..snapshot }, row, &saved)
        }
    }

    /// Tells the versions after `at` of a new replication, or a merge would bring the old one back.
    pub(super) fn update_later_fates(
        &mut self,
        mut at: SnapshotRef,
        row: &[u8],
        (block, fate): (u64, Fate),
    ) -> Result<(), RowsError> {
        if !matches!(fate, Fate::Shared(_))
            || !self.state.format.has(FULL_CHARGES)
            || self.snapshot_counters()?.merging == 0
        {
            return Ok(());
        }
        while let Some(id) = at.id.checked_add(1)
            && let Some((id, saved)) = first_version(self, SnapshotRef { id, ..at }, row)?
        {
            at.id = id;
            if saved.fate != fate && shares(&saved, row, block)? {
                self.store_version(at, row, &Saved { fate, ..saved })?;
            }
        }
        Ok(())
    }

    /// Charges a content that has moved to blocks. So far, the space of those has stood for it.
    pub(super) fn cut_moved_content(
        &mut self,
        ledger: &mut Ledger,
        at: SnapshotRef,
        file: u64,
    ) -> Result<(), RowsError> {
        self.set_fate(ledger, at, &keys::content(file), (0, Fate::Cut(0)))
    }

    /// The same if the snapshot lacks the file, because no lost entry will be charged for it.
    pub(super) fn cut_stray_content(
        &mut self,
        ledger: &mut Ledger,
        at: SnapshotRef,
        file: u64,
    ) -> Result<(), RowsError> {
        if self.snapshot_has(&mut ledger.walks, at, file)? {
            return Ok(());
        }
        self.cut_moved_content(ledger, at, file)
    }
}
