//! Brings storage policies into the rows of blocks; see [`crate::tiers`].

use std::sync::Arc;

use bytes::Bytes;

use crate::blocks::FileBlock;
use crate::features::TIERS;
use crate::inode::{Inode, ROOT};
use crate::ops::ids;
use crate::path::resolve::Tree;
use crate::tiers::storage_policy::StoragePolicy;
use crate::tiers::{Section, TierTotals, inherits};
use crate::{Batch, Rows, RowsError, keys};

/// A step ends when it has read so many inodes and blocks.
const STEP: usize = 1000;

impl<R: Rows + ?Sized> Batch<'_, R> {
    fn tier_totals(&mut self) -> Result<Option<TierTotals>, RowsError> {
        if self.state.format.has(TIERS) { self.row(&Section::Totals.prefix()) } else { Ok(None) }
    }

    /// Puts or deletes a row, and counts it.
    fn set_tier_row(
        &mut self,
        section: Section,
        id: u64,
        value: Option<Bytes>,
    ) -> Result<(), RowsError> {
        let (key, mut totals) = (section.key(id), self.tier_totals()?.unwrap_or_default());
        let change = i64::from(value.is_some()) - i64::from(self.overlay.raw(&key)?.is_some());
        if let Section::Queue = section {
            // Only the first one is ever removed.
            let is_first = totals.queued == 0 || value.is_none();
            totals.queued_from = if is_first { id } else { totals.queued_from.min(id) };
            totals.queued = totals.queued.saturating_add_signed(change);
        } else {
            totals.trees = totals.trees.saturating_add_signed(change);
        }
        self.overlay.set_raw(&key, value)?;
        self.overlay.set_raw(&Section::Totals.prefix(), Some(keys::encode(&totals)?))
    }

    /// Keeps the list of trees right when `inode` gets this policy.
    pub(crate) fn list_tree(&mut self, inode: &Inode, policy: u8) -> Result<(), RowsError> {
        let [was_listed, is_listed] =
            [inode.storage_policy, policy].map(|id| StoragePolicy::of(id).is_tiered());
        if was_listed == is_listed || !self.state.format.has(TIERS) {
            return Ok(());
        }
        self.set_tier_row(Section::Trees, inode.id, is_listed.then_some(keys::PRESENT))
    }

    /// Lets all blocks at or below an inode get their tiers.
    pub(crate) fn queue_tiers(&mut self, id: u64) -> Result<(), RowsError> {
        match self.tier_totals()? {
            Some(_) => self.set_tier_row(Section::Queue, id, Some(keys::encode_raw(b""))),
            None => Ok(()),
        }
    }

    /// Like [`Self::queue_tiers`], for an inode that has got this policy.
    pub(crate) fn queue_policy(&mut self, id: u64, policy: u8) -> Result<(), RowsError> {
        if StoragePolicy::of(policy) == StoragePolicy::Hot {
            return self.queue_tiers(id);
        }
        self.set_tier_row(Section::Queue, id, Some(keys::encode_raw(b"")))
    }

    /// Follows a rename. Each side is an inode with its directories, from the root on.
    pub(crate) fn queue_moved(
        &mut self,
        (from, before): (&[Arc<Inode>], &Inode),
        (to, after): (&[Arc<Inode>], &Inode),
    ) -> Result<(), RowsError> {
        if after.has_uncounted_policy() {
            return self.queue_tiers(after.id);
        }
        let Some(totals) = self.tier_totals()?.filter(|_| inherits(after)) else { return Ok(()) };
        let mut is_due = !inherits(before)
            || StoragePolicy::of_chain(from.iter().rev())
                != StoragePolicy::of_chain(to.iter().rev());
        // It may have left a directory before its turn there.
        for directory in from.iter().filter(|_| totals.queued > 0) {
            is_due |= self.overlay.raw(&Section::Queue.key(directory.id))?.is_some();
        }
        if is_due { self.queue_tiers(after.id) } else { Ok(()) }
    }

    /// Works off a part of the queue.
    pub(crate) fn apply_tiers(&mut self) -> Result<(), RowsError> {
        let mut cost = 0;
        while cost < STEP
            && let Some(totals) = self.tier_totals()?.filter(|totals| totals.queued > 0)
        {
            let from = Section::Queue.key(totals.queued_from);
            let first = self.overlay.scan_raw_from(&Section::Queue.prefix(), &from, 1)?.pop();
            let Some((id, after)) =
                first.and_then(|(key, value)| Some((keys::trailing_id(&key)?, value)))
            else {
                return Err(keys::corrupt(&from, "the queue of tiers is too short".into()));
            };
            self.set_tier_row(Section::Queue, id, None)?;
            cost += self.count_policy(id)?;
            let tier = self.find_tier(id, &mut cost)?;
            match self.overlay.inode(id)?.zip(tier) {
                Some((inode, tier)) if inode.is_directory() => {
                    self.set_tiers_in(id, &keys::decode_raw(&from, &after)?, tier, &mut cost)?;
                }
                Some((file, tier)) => cost += self.set_tiers(&file, tier)?,
                None => {}
            }
        }
        Ok(())
    }

    /// Counts a policy of format 4 by type. Until then, WARM or ONE_SSD above it would count the
    /// length of its files as their own. Returns the number of directories above.
    fn count_policy(&mut self, id: u64) -> Result<usize, RowsError> {
        if let Some(inode) = self.overlay.inode(id)?.filter(|inode| inode.has_uncounted_policy())
            && let Some(above) = self.find_ancestors(id)?
        {
            self.store_policy(&ids(&above), &inode, inode.storage_policy)?;
            return Ok(above.len());
        }
        Ok(0)
    }

    /// `None`: the inode is deleted or in a trash, so its blocks stay as they are.
    fn find_tier(
        &mut self,
        mut id: u64,
        cost: &mut usize,
    ) -> Result<Option<StoragePolicy>, RowsError> {
        loop {
            *cost += 1;
            match self.overlay.inode(id)? {
                Some(inode) if inherits(&inode) && id != ROOT => id = inode.parent,
                found => {
                    return Ok(
                        found.and_then(|inode| StoragePolicy::of_chain([&inode].into_iter()))
                    );
                }
            }
        }
    }

    /// Continues with the entries of a directory `after` a name, and queues what remains.
    fn set_tiers_in(
        &mut self,
        id: u64,
        after: &[u8],
        tier: StoragePolicy,
        cost: &mut usize,
    ) -> Result<(), RowsError> {
        for (name, entry) in self.overlay.children(id, after, STEP)? {
            *cost += 1;
            match self.overlay.inode(entry.child)? {
                Some(child) if child.has_uncounted_policy() => self.queue_tiers(child.id)?,
                Some(child) if !inherits(&child) => {}
                Some(child) if child.is_directory() => self.queue_tiers(child.id)?,
                Some(file) => *cost += self.set_tiers(&file, tier)?,
                None => {}
            }
            if *cost >= STEP {
                return self.set_tier_row(Section::Queue, id, Some(keys::encode_raw(&name)));
            }
        }
        Ok(())
    }

    /// Returns the number of the file's blocks.
    fn set_tiers(&mut self, file: &Inode, tier: StoragePolicy) -> Result<usize, RowsError> {
        let tier = tier.for_striping(file.striping());
        for index in 0..file.block_count() {
            let stored = self.block(file.id, index)?;
            if stored.tier != tier {
                self.block_changes.blocks.push(stored.block.id);
                let value = keys::encode(&FileBlock { tier, ..stored })?;
                self.overlay.set_raw(&keys::block(file.id, index), Some(value))?;
            }
        }
        Ok(file.block_count() as usize)
    }
}
