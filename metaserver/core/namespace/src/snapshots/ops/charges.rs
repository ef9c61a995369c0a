//! Counts what only snapshots keep, so that a snapshot is no way around a quota.
//!
//! What a snapshot has and the tree loses is charged to the directories that are above it in the
//! snapshot. Those never change. As in HDFS, a move is a loss too, so a moved tree counts twice.

use std::sync::Arc;

use super::chains::Walks;
use crate::batch::Batch;
use crate::error::RowsError;
use crate::features::FULL_CHARGES;
use crate::inode::{Dentry, Inode};
use crate::keys;
use crate::path::resolve::Tree as _;
use crate::quota::usage::Delta;
use crate::rows::Rows;
use crate::snapshots::SnapshotRef;
use crate::snapshots::covers::{CoverFinder, OPEN};
use crate::snapshots::fields::Held;
use crate::snapshots::keys::{inode_of, lost};
use crate::snapshots::saved::{Fate, Lost, Saved, appended, given_up};

/// The state of the charges of one command.
#[derive(Default)]
pub(super) struct Ledger {
    /// A deleted snapshot whose charges are moved, so that nothing counts twice during its merge.
    pub payer: Option<u32>,
    pub walks: Walks,
}

impl<R: Rows + ?Sized> Batch<'_, R> {
    /// The counts of an inode in a snapshot, without what is charged below it.
    fn uncharged(&mut self, snapshot: SnapshotRef, id: u64) -> Result<Option<Delta>, RowsError> {
        let Some(inode) = self.inode_in(snapshot, id)? else { return Ok(None) };
        let earlier: Lost = self.row(&lost(snapshot.id, inode.id))?.unwrap_or_default();
        let all = Delta::of(&inode).plus(Delta::reserve(&inode, 0));
        Ok(Some(Delta { roots: 0, ..all.plus(earlier.counted.above(&inode).negated()) }))
    }

    /// What the directories above a live inode will be charged if it leaves its place.
    pub(crate) fn charge_of_move(&mut self, inode: &Inode) -> Result<Option<Delta>, RowsError> {
        if !self.overlay.has_journal() || !self.state.format.has(FULL_CHARGES) {
            return Ok(None);
        }
        let covers = CoverFinder::default().find(self, inode.parent)?;
        if let Some(&(_, at)) = covers.iter().find(|(cover, _)| cover.until == OPEN)
            && self.version(at, &keys::dentry(inode.parent, inode.name.as_bytes()))?.is_none()
            && self.chain_in(&mut Walks::default(), at, inode.parent, true)?.is_some()
        {
            return self.uncharged(at, inode.id);
        }
        Ok(None)
    }

    /// The change of the counts for quotas when an inode is replaced.
    pub(crate) fn freed_by(&mut self, inode: &Inode) -> Result<Delta, RowsError> {
        let mut change = Delta::of(inode).negated();
        if !self.is_in_snapshot(inode.id)? {
            return Ok(change);
        } else if !self.state.format.has(FULL_CHARGES) {
            return Ok(Delta::NONE);
        }
        change = change.plus(self.charge_of_move(inode)?.unwrap_or_default());
        for (cover, newest) in CoverFinder::default().find(self, inode.id)? {
            change = change.plus(self.kept_growth((cover.from, newest), inode)?.above(inode));
        }
        // A charge never blocks a deletion.
        Ok(if change.space > 0 { Delta { files: change.files, ..Delta::NONE } } else { change })
    }

    /// What a file has appended to the blocks that it shares with snapshots. They keep that too.
    fn kept_growth(&mut self, cover: (u32, SnapshotRef), file: &Inode) -> Result<Delta, RowsError> {
        let (walks, mut sum) = (&mut Walks::default(), Delta::NONE);
        for index in 0..file.block_count() {
            let row = &keys::block(file.id, index);
            let Some(at) = self.keeper(walks, cover, row)? else { continue };
            let (live, Some(body)) = (self.block(file.id, index)?, file.file()) else { break };
            let saved = match self.version(at, row)? {
                Some((_, saved)) => saved,
                None => Saved::whole(self.overlay.raw(row)?, 0, body.replication),
            };
            if let Some(shared) = saved.data(row)?.filter(|it| it.id == live.block.id) {
                let length = live.block.length;
                let full =
                    if live.has_targets() { length.max(body.block_capacity()) } else { length };
                // A snapshot without the file is charged for the whole block.
                let charged =
                    if self.snapshot_has(walks, at, file.id)? { shared.length } else { 0 };
                sum = sum.plus(
                    appended(&saved, live.striping, charged, Fate::Abandoned { length, full }).all,
                );
            }
        }
        Ok(sum)
    }

    /// Charges an entry that `directory` has lost, with what is not charged yet below it.
    pub(super) fn charge_entry(
        &mut self,
        ledger: &mut Ledger,
        snapshot: SnapshotRef,
        directory: u64,
        entry: Dentry,
    ) -> Result<(), RowsError> {
        if let Some(chain) = self.chain_in(&mut ledger.walks, snapshot, directory, true)?
            && let Some(all) = self.uncharged(snapshot, entry.child)?
        {
            self.charge(
                ledger,
                snapshot,
                &chain,
                Lost { held: Held { all, cut: 0 }, counted: all },
            )?;
        }
        Ok(())
    }

    /// Charges the change of a saved block or content from the fate `before` to its present one.
    pub(super) fn charge_data(
        &mut self,
        ledger: &mut Ledger,
        snapshot: SnapshotRef,
        row: &[u8],
        saved: &Saved,
        before: Fate,
    ) -> Result<(), RowsError> {
        let Some((data, file)) = saved.data(row)?.zip(inode_of(row)) else { return Ok(()) };
        let striping = saved.striping(row);
        let [before, now] =
            [before, saved.fate].map(|fate| given_up(saved, striping, data.length, fate));
        let all = now.plus(before.negated());
        let held = appended(saved, striping, data.length, saved.fate);
        if now != before
            && self.state.format.has(FULL_CHARGES)
            && !self.snapshot_has(&mut ledger.walks, snapshot, file)?
        {
            // The file was outside the root at that time, but the snapshot keeps these bytes.
            let space = all.space.saturating_add(held.all.space).max(0);
            return self.charge_stray(ledger, snapshot, row, space);
        } else if now != before
            && !matches!(saved.fate, Fate::Deleted(_) | Fate::Abandoned { .. })
            && let Some(chain) = self.chain_in(&mut ledger.walks, snapshot, file, true)?
        {
            // The file still exists. A deleted one is charged with its entry.
            let amount = Lost { held: Held { all, cut: all.space }, counted: all };
            self.charge(ledger, snapshot, &chain, amount)?;
        }
        self.charge_unshown(ledger, snapshot, file, held)
    }

    /// Charges bytes that a snapshot keeps but does not show, to `owner` and all above it.
    pub(super) fn charge_unshown(
        &mut self,
        ledger: &mut Ledger,
        snapshot: SnapshotRef,
        owner: u64,
        held: Held,
    ) -> Result<(), RowsError> {
        if held != Held::default()
            && let Some(chain) = self.chain_in(&mut ledger.walks, snapshot, owner, false)?
        {
            self.charge(ledger, snapshot, &chain, Lost { held, counted: Delta::default() })?;
        }
        Ok(())
    }

    fn charge(
        &mut self,
        ledger: &Ledger,
        snapshot: SnapshotRef,
        chain: &[Arc<Inode>],
        mut amount: Lost,
    ) -> Result<(), RowsError> {
        for inode in chain {
            let key = lost(snapshot.id, inode.id);
            let Lost { held, counted } = self.row(&key)?.unwrap_or_default();
            let sum = Lost { held: held.plus(amount.held), counted: counted.plus(amount.counted) };
            self.overlay.set_raw(&key, Some(keys::encode(&sum)?))?;
            if let Some(key) = ledger.payer.map(|payer| lost(payer, inode.id))
                && let Some(paid) = self.row::<Lost>(&key)?
                && let Some(held) = paid.held.without(amount.held)
            {
                self.overlay.set_raw(&key, Some(keys::encode(&Lost { held, ..paid })?))?;
            } else {
                self.add_held(inode.id, amount.held)?;
            }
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
