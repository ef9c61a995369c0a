//! Counts what only snapshots keep, so that a snapshot is no way around a quota.
//!
//! What a snapshot has and the tree loses is charged to the directories that are above it in the
//! snapshot. Those never change. As in HDFS, a move is a loss too, so a moved tree counts twice.

use std::sync::Arc;

use crate::batch::Batch;
use crate::error::RowsError;
use crate::inode::{Dentry, Inode};
use crate::keys;
use crate::path::MAX_PATH_DEPTH;
use crate::path::resolve::Tree as _;
use crate::quota::usage::Delta;
use crate::rows::Rows;
use crate::snapshots::SnapshotRef;
use crate::snapshots::fields::Held;
use crate::snapshots::keys::{inode_of, lost, old};
use crate::snapshots::saved::{Fate, Lost, Saved, appended, first_version, given_up};

impl<R: Rows + ?Sized> Batch<'_, R> {
    /// Like [`first_version`], but usually without a scan.
    pub(super) fn version(
        &mut self,
        snapshot: SnapshotRef,
        row: &[u8],
    ) -> Result<Option<(u32, Saved)>, RowsError> {
        match self.row(&old(snapshot, row))? {
            Some(saved) => Ok(Some((snapshot.id, saved))),
            None => first_version(self, snapshot, row),
        }
    }

    fn inode_in(&mut self, at: SnapshotRef, id: u64) -> Result<Option<Arc<Inode>>, RowsError> {
        let row = keys::inode(id);
        match self.version(at, &row)? {
            Some((_, saved)) => {
                saved.value.map(|it| keys::decode(&row, &it).map(Arc::new)).transpose()
            }
            None => self.overlay.inode(id),
        }
    }

    /// Charges an entry that `directory` has lost, with what is not charged yet below it.
    pub(super) fn charge_entry(
        &mut self,
        snapshot: SnapshotRef,
        directory: u64,
        entry: Dentry,
    ) -> Result<(), RowsError> {
        let Some(chain) = self.chain_in(snapshot, directory, true)? else { return Ok(()) };
        let Some(inode) = self.inode_in(snapshot, entry.child)? else { return Ok(()) };
        let earlier: Lost = self.row(&lost(snapshot.id, inode.id))?.unwrap_or_default();
        let all = Delta::of(&inode).plus(Delta::reserve(&inode, 0));
        let all = Delta { roots: 0, ..all.plus(earlier.counted.above(&inode).negated()) };
        self.charge(snapshot, &chain, Lost { held: Held { all, cut: 0 }, counted: all })
    }

    /// Records what has become of the block with the id `block`, if the snapshot has it in `row`.
    pub(super) fn set_fate(
        &mut self,
        snapshot: SnapshotRef,
        row: &[u8],
        block: u64,
        fate: Fate,
    ) -> Result<(), RowsError> {
        let Some((id, saved)) = self.version(snapshot, row)? else { return Ok(()) };
        let Fate::Shared(_) = saved.fate else { return Ok(()) };
        if saved.fate == fate || saved.data(row)?.is_none_or(|data| data.id != block) {
            return Ok(());
        }
        let (before, saved) = (saved.fate, Saved { fate, ..saved });
        self.overlay
            .set_raw(&old(SnapshotRef { id, ..snapshot }, row), Some(keys::encode(&saved)?))?;
        // The version of a deleted snapshot is charged when it is passed on.
        if id == snapshot.id { self.charge_data(snapshot, row, &saved, before) } else { Ok(()) }
    }

    /// Charges the change of a saved block or content from the fate `before` to its present one.
    pub(super) fn charge_data(
        &mut self,
        snapshot: SnapshotRef,
        row: &[u8],
        saved: &Saved,
        before: Fate,
    ) -> Result<(), RowsError> {
        let Some((data, file)) = saved.data(row)?.zip(inode_of(row)) else { return Ok(()) };
        let [before, now] = [before, saved.fate].map(|fate| given_up(saved, data.length, fate));
        // A deleted file is charged with its entry.
        if now != before
            && !matches!(saved.fate, Fate::Deleted(_) | Fate::Abandoned { .. })
            && let Some(chain) = self.chain_in(snapshot, file, true)?
        {
            let all = now.plus(before.negated());
            self.charge(
                snapshot,
                &chain,
                Lost { held: Held { all, cut: all.space }, counted: all },
            )?;
        }
        let held = appended(saved, data.length, saved.fate);
        if held != Held::default()
            && let Some(chain) = self.chain_in(snapshot, file, false)?
        {
            self.charge(snapshot, &chain, Lost { held, counted: Delta::default() })?;
        }
        Ok(())
    }

    /// Returns an inode of a snapshot and all directories above it, up to `/`.
    ///
    /// `None`: the snapshot lacks it, or `if_uncharged` and one of them is charged as a whole.
    fn chain_in(
        &mut self,
        snapshot: SnapshotRef,
        mut id: u64,
        if_uncharged: bool,
    ) -> Result<Option<Vec<Arc<Inode>>>, RowsError> {
        let mut chain = Vec::new();
        while id != snapshot.root {
            let inode = self.inode_in(snapshot, id)?.filter(|_| chain.len() < MAX_PATH_DEPTH);
            let Some(inode) = inode else { return Ok(None) };
            let entry = keys::dentry(inode.parent, inode.name.as_bytes());
            if if_uncharged && self.overlay.raw(&old(snapshot, &entry))?.is_some() {
                return Ok(None);
            }
            id = inode.parent;
            chain.push(inode);
        }
        // A root with snapshots cannot move.
        while let Some(inode) = self.overlay.inode(id)? {
            id = inode.parent;
            chain.push(inode);
            if id == 0 {
                break;
            }
        }
        Ok(Some(chain))
    }

    fn charge(
        &mut self,
        snapshot: SnapshotRef,
        chain: &[Arc<Inode>],
        mut amount: Lost,
    ) -> Result<(), RowsError> {
        for inode in chain {
            let key = lost(snapshot.id, inode.id);
            let Lost { held, counted } = self.row(&key)?.unwrap_or_default();
            let sum = Lost { held: held.plus(amount.held), counted: counted.plus(amount.counted) };
            self.overlay.set_raw(&key, Some(keys::encode(&sum)?))?;
            self.add_held(inode.id, amount.held)?;
            amount.held.all = amount.held.all.above(inode);
            amount.counted = amount.counted.above(inode);
        }
        Ok(())
    }

    /// Takes back what a deleted snapshot has charged to an inode.
    pub(super) fn refund(&mut self, snapshot: u32, inode: u64) -> Result<(), RowsError> {
        let key = lost(snapshot, inode);
        let Some(Lost { held, .. }) = self.row(&key)? else { return Ok(()) };
        self.add_held(inode, held.negated())?;
        self.overlay.set_raw(&key, None)
    }

    fn add_held(&mut self, id: u64, change: Held) -> Result<(), RowsError> {
        if self.overlay.inode(id)?.is_none() {
            return Ok(());
        }
        self.edit_fields(id, |fields| fields.held = fields.held.plus(change))
    }
}
