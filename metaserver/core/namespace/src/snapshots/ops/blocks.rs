//! Keeps the blocks that snapshots have; see [`crate::snapshots::sharing`].

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::batch::Batch;
use crate::blocks::{Block, BlockOwner, FileBlock, RECOVERY_HOLDER, Recovery};
use crate::error::{Failure, RowsError};
use crate::features::ONE_STAMP_FOR_COPY;
use crate::keys::{self, table};
use crate::path::resolve::Tree as _;
use crate::rows::Rows;
use crate::snapshots::covers::CoverFinder;
use crate::snapshots::keys::{inode_of, versions};
use crate::snapshots::saved::{Saved, first_version};
use crate::snapshots::sharing::{Hold, Shares, holder, is_holder};

impl<R: Rows + ?Sized> Batch<'_, R> {
    /// Adds `rows` to the count of the saved rows with the block of `saved`, if it has one.
    pub(super) fn count_hold(
        &mut self,
        root: u64,
        row: &[u8],
        saved: &Saved,
        rows: i32,
    ) -> Result<(), RowsError> {
        let Some((block, file)) = saved.data(row)?.zip(inode_of(row)) else { return Ok(()) };
        if row[0] != table::BLOCK {
            return Ok(());
        }
        let hold = Hold { root, file, replication: saved.replication };
        let mut roots = BTreeSet::new();
        self.edit_shares(block.id, |shares| {
            shares.count(hold, block.length, rows);
            // A concat moves the holds of a deleted snapshot. Otherwise all have the same row.
            let is_in_place = shares.holds.iter().all(|(hold, _)| hold.file == file);
            if rows < 0 && shares.longest == block.length && is_in_place {
                roots.extend(shares.holds.iter().map(|(hold, _)| hold.root));
            }
        })?;
        if roots.is_empty() {
            return Ok(());
        }
        // The longest version has gone.
        let mut longest = 0;
        for root in roots {
            for (key, value) in self.overlay.scan_raw(&versions(root, row), usize::MAX)? {
                let other = keys::decode::<Saved>(&key, &value)?.data(row)?;
                longest =
                    longest.max(other.filter(|it| it.id == block.id).map_or(0, |it| it.length));
            }
        }
        self.edit_shares(block.id, |shares| shares.longest = longest)
    }

    /// Changes what a block records, and removes it if only a holder is left of it.
    fn edit_shares(&mut self, id: u64, edit: impl FnOnce(&mut Shares)) -> Result<(), RowsError> {
        if let Some(removed) = self.removed_blocks.get_mut(&id) {
            removed.sharing.edit(edit);
            return Ok(());
        }
        let key = keys::block_owner(id);
        let Some(BlockOwner { file, index }) = self.row(&key)? else {
            return Err(keys::corrupt(&key, "a snapshot has this block, but no file".into()));
        };
        let mut block = self.block(file, index)?;
        let before = block.replication(0);
        block.sharing.edit(edit);
        self.overlay.set_raw(&keys::block(file, index), Some(keys::encode(&block)?))?;
        if block.replication(0) != before || block.tier.is_tiered() {
            self.block_changes.blocks.push(id);
        }
        if is_holder(file)
            && !block.is_held()
            && let Some(holder) = self.overlay.inode(file)?
        {
            self.purge(&holder)?;
        }
        Ok(())
    }

    /// Takes a block whose rows were removed. Saving them may still add a hold.
    #[inline]
    pub(crate) fn block_removed(&mut self, block: FileBlock) -> Result<(), RowsError> {
        self.block_changes.blocks.push(block.block.id);
        if block.sharing.is_empty() && !self.overlay.has_journal() {
            self.note_dropped(&block, None);
            return self.forget_cut(block.block.id);
        }
        self.removed_blocks.insert(block.block.id, block);
        Ok(())
    }

    /// Gives a removed block to a holder, if something needs it.
    pub(super) fn hold_or_forget(&mut self, mut block: FileBlock) -> Result<(), RowsError> {
        if !block.is_held() {
            self.note_dropped(&block, None);
            self.forget_cut(block.block.id)?;
            return self.end_copy(block.copy_of());
        }
        let holder = Arc::new(holder(&block));
        let file = holder.id;
        self.overlay.set_inode(file, Some(holder))?;
        if block.is_being_written() {
            block.recovery.get_or_insert(Recovery { stamp: None, truncates: false });
            self.open_file(RECOVERY_HOLDER, file, true)?;
        }
        self.overlay.set_raw(&keys::block(file, 0), Some(keys::encode(&block)?))?;
        let owner = keys::encode(&BlockOwner { file, index: 0 })?;
        self.overlay.set_raw(&keys::block_owner(block.block.id), Some(owner))
    }

    /// Whether a snapshot has a block of a file, so that a truncation must not cut it.
    pub(crate) fn is_shared(&mut self, file: u64, index: u32) -> Result<bool, RowsError> {
        if !self.overlay.has_journal() {
            return Ok(false);
        }
        let mut is_shared = self.block(file, index)?.is_held();
        for (_, snapshot) in CoverFinder::default().find(self, file)? {
            is_shared |= first_version(self, snapshot, &keys::block(file, index))?.is_none();
        }
        Ok(is_shared)
    }

    /// Replaces a block of a file by a new one, which DataNodes will copy from it.
    pub(crate) fn start_copy(&mut self, file: u64, index: u32) -> Result<(), Failure> {
        let mut pool = self.block_pool()?;
        // No replica gets this first stamp. It only must not pass for one of another history.
        if self.state.format.has(ONE_STAMP_FOR_COPY)
            && pool.last_generation_stamp > self.last_foreign_stamp(|_| true)?
        {
            pool.last_block = pool.last_block.saturating_add(1);
            self.set_block_pool(&pool)?;
            let (id, generation_stamp) = (pool.last_block, pool.last_generation_stamp);
            return self.start_copy_as(file, index, Block { id, generation_stamp, length: 0 });
        }
        let block = self.next_block(pool)?;
        self.start_copy_as(file, index, block)
    }

    /// Like [`Self::start_copy`], with the id and the generation stamp of `block`.
    pub(crate) fn start_copy_as(
        &mut self,
        file: u64,
        index: u32,
        block: Block,
    ) -> Result<(), Failure> {
        let mut source = self.block(file, index)?;
        let block = Block { length: source.block.length, ..block };
        let mut copy = FileBlock { tier: source.tier, ..FileBlock::committed(block) };
        copy.sharing.edit(|shares| shares.copy_of = Some(source.block));
        let replication = self.overlay.edit(file)?.file_mut()?.replication;
        source.sharing.edit(|shares| shares.copied_to = Some((block.id, replication)));
        self.overlay.set_raw(&keys::block(file, index), Some(keys::encode(&copy)?))?;
        self.overlay.set_raw(&keys::block_owner(source.block.id), None)?;
        let owner = keys::encode(&BlockOwner { file, index })?;
        self.overlay.new_raw(&keys::block_owner(block.id), owner);
        Ok(self.block_removed(source)?)
    }

    fn end_copy(&mut self, source: Option<Block>) -> Result<(), RowsError> {
        source.map_or(Ok(()), |source| self.edit_shares(source.id, |it| it.copied_to = None))
    }

    /// Keeps a copy and its source consistent, when `block` is a new version of one of them.
    pub(crate) fn follow_copy(&mut self, block: &mut FileBlock) -> Result<(), RowsError> {
        if let Some(copy) = block.copied_to() {
            self.edit_shares(copy, |shares| shares.copy_of = Some(block.block))?;
        }
        if block.recovery.is_none() {
            self.inherit_pieces(block)?;
            self.end_copy(block.copy_of())?;
            block.sharing.edit(|shares| shares.copy_of = None);
        }
        Ok(())
    }
}
