//! Recovers blocks: makes all replicas of a block agree on one length and a new generation stamp.
//!
//! A block needs this when its writer is gone, and when it is truncated. The commands here only
//! mark the block. The leader then lets a DataNode do the work, which commits the result.
//!
//! Meanwhile [`RECOVERY_HOLDER`] has the lease, so the former writer can change nothing.

use super::{WrittenFile, max_length};
use crate::batch::Batch;
use crate::blocks::{Block, BlockOwner, FileBlock, RECOVERY_HOLDER, Recovery};
use crate::error::{ErrorKind, Failure, RowsError};
use crate::features::{CUT_BACK, LENGTH_AFTER_CUT, PIECES};
use crate::keys;
use crate::ops::{fail, ids};
use crate::quota::usage::Delta;
use crate::reply::Reply;
use crate::rows::Rows;
use crate::snapshots::is_holder;
use crate::striping::block_number;
use crate::undelete::kept_trees;

impl<R: Rows + ?Sized> Batch<'_, R> {
    /// Takes an open file from its writer if its last block is being written. Returns false if it
    /// is not, so that the file can be closed at once.
    pub(crate) fn recover_last_block(&mut self, holder: &str, id: u64) -> Result<bool, RowsError> {
        let Some(inode) = self.overlay.inode(id)? else { return Ok(false) };
        let Some(last) = self.last_block(&inode)?.filter(FileBlock::is_being_written) else {
            return Ok(false);
        };
        if last.recovery.is_none() {
            self.close_lease(holder, id)?;
            self.open_file(RECOVERY_HOLDER, id, true)?;
            self.set_host(id, inode.file().and_then(|file| file.lease.as_ref()?.host))?;
            let recovery = Some(Recovery { stamp: None, truncates: false });
            self.set_block(id, inode.block_count() - 1, &FileBlock { recovery, ..last })?;
        }
        Ok(true)
    }

    /// Cuts `bytes` off the last block of a closed file, which stays open until the DataNodes have
    /// done the same. The caller updates the file's length.
    pub(crate) fn truncate_block(
        &mut self,
        id: u64,
        index: u32,
        bytes: u64,
    ) -> Result<(), RowsError> {
        let block = self.block(id, index)?.block;
        let truncated = FileBlock {
            block: Block { length: block.length.saturating_sub(bytes), ..block },
            pipeline: Some(Vec::new()),
            recovery: Some(Recovery { stamp: None, truncates: true }),
            ..FileBlock::committed(block)
        };
        self.open_file(RECOVERY_HOLDER, id, true)?;
        self.set_block(id, index, &truncated)
    }

    pub(super) fn fence_copies(&mut self, source: Block) -> Result<Reply, Failure> {
        let BlockOwner { file, index } = self.block_owner(source.id)?;
        let stored = self.block(file, index)?;
        if stored.block == source && stored.is_finished() && stored.copied_to().is_some() {
            let recovery = Some(Recovery { stamp: None, truncates: true });
            self.set_block(file, index, &FileBlock { recovery, ..stored })?;
        }
        Ok(Reply::Done)
    }

    pub(super) fn start_recovery(&mut self, block: Block) -> Result<Reply, Failure> {
        let BlockOwner { file, index } = self.block_owner(block.id)?;
        let stored = self.block(file, index)?;
        if stored.block != block || (stored.is_being_written() && stored.recovery.is_none()) {
            return fail(ErrorKind::Io, format!("{block} has changed, and needs no recovery"));
        }
        if stored.striping.is_some() && !stored.is_being_written() {
            return fail(ErrorKind::Io, format!("{block} is a committed group, and cannot be cut"));
        }
        let stamp = self.next_generation_stamp()?;
        // A fence cuts nothing, and the first attempt of a cut has left its record.
        let has_begun = self.state.format.has(PIECES) && stored.recovery.is_some();
        if self.state.format.has(CUT_BACK) && !stored.is_being_written() && !has_begun {
            self.overlay.set_raw(&keys::cut_back(block.id), Some(keys::PRESENT))?;
        }
        let truncates = stored.recovery.is_none_or(|recovery| recovery.truncates);
        let recovery = Some(Recovery { stamp: Some(stamp), truncates });
        self.set_block(file, index, &FileBlock { recovery, ..stored })?;
        Ok(Reply::GenerationStamp(stamp))
    }

    /// Finds the file `id` of a block. Also returns whether it is in a kept tree.
    fn recovered_file(&mut self, id: u64, block: Block) -> Result<(WrittenFile, bool), Failure> {
        let (ancestors, is_kept) = if is_holder(id) {
            (Vec::new(), false)
        } else if let Some(ancestors) = self.find_ancestors(id)? {
            (ancestors, false)
        } else if let Some(part) = kept_trees::find_by_id(self, id)? {
            (part.above, true)
        } else {
            // The file waits in the reap queue.
            return fail(ErrorKind::FileNotFound, format!("The file of {block} was deleted"));
        };
        Ok((self.read_written(ancestors, id)?, is_kept))
    }

    /// Removes a last block that has no data any more, which leaves the file with `length` bytes.
    ///
    /// A snapshot that has recorded bytes of it keeps it as a finished block, which is missing.
    fn drop_last_block(
        &mut self,
        file: &WrittenFile,
        block: Block,
        length: u64,
    ) -> Result<(), RowsError> {
        let (id, index) = (file.inode.id, file.inode.block_count().saturating_sub(1));
        self.set_block(id, index, &FileBlock::committed(block))?;
        if is_holder(id) {
            return Ok(());
        }
        self.keep_blocks(&ids(&file.ancestors), &file.inode, index, length)
    }

    /// `is_accepted`: it takes any last block, whatever snapshots lose with it.
    pub(crate) fn give_up_block(
        &mut self,
        block: Block,
        is_accepted: bool,
    ) -> Result<Reply, Failure> {
        if self.overlay.raw(&keys::block_owner(block.id))?.is_none() {
            return Ok(Reply::Done);
        }
        let BlockOwner { file: id, index } = self.block_owner(block.id)?;
        let mut stored = self.block(id, index)?;
        let (file, is_kept) = self.recovered_file(id, block)?;
        // Snapshots keep their length, so a cut for them alone must leave all their bytes.
        let has_unstored_end = (!is_holder(id) || stored.is_stored_for_snapshots())
            && stored.striping.is_none()
            && stored.backed_up_part().is_some_and(|part| part.block.length < block.length);
        let is_end = index + 1 == file.inode.block_count() && (is_accepted || has_unstored_end);
        if stored.block != block || !(stored.is_being_written() || is_end) {
            return fail(ErrorKind::Io, format!("{block} has changed, and was not given up"));
        }
        if let Some(source) = stored.copy_of() {
            let BlockOwner { file, index } = self.block_owner(source.id)?;
            let part = self.block(file, index)?.backed_up_part();
            if part.is_some_and(|part| part.block.length >= block.length) {
                let message = format!("{block} is being copied from {source}, which the store has");
                return fail(ErrorKind::Io, message);
            }
        }
        self.inherit_pieces(&mut stored)?;
        // During a truncation, the file counts more bytes than its blocks have.
        let length = self.length_of_blocks(&file.inode)?.saturating_sub(block.length);
        let above = ids(&file.ancestors);
        // The beginning of a group's object is not the beginning of its data.
        let is_usable = |part: &FileBlock| stored.striping.is_none() || part.block == block;
        if let Some(mut part) = stored.backed_up_part().filter(is_usable) {
            part.block.generation_stamp = self.next_generation_stamp()?;
            self.set_block(id, index, &part)?;
            self.keep_blocks(&above, &file.inode, index + 1, length + part.block.length)?;
        } else {
            let mut pool = self.block_pool()?;
            let number = block_number(block.id);
            pool.gaps.push(number..=number);
            self.set_block_pool(&pool)?;
            if is_holder(id) {
                self.drop_last_block(&file, block, length)?;
            } else {
                // If a snapshot has it, it stays unfinished. So it is recovered if replicas return.
                self.keep_blocks(&above, &file.inode, index, length)?;
            }
        }
        if let Some(open) = &file.body.lease {
            self.close_file(&open.holder, id)?;
        }
        if is_kept {
            self.kept_file_changed(&file.inode)?;
        }
        Ok(Reply::Done)
    }

    pub(super) fn commit_recovery(&mut self, block: Block) -> Result<Reply, Failure> {
        let BlockOwner { file: id, index } = self.block_owner(block.id)?;
        let stored = self.block(id, index)?;
        if stored.block == block && stored.recovery.is_none() {
            // The DataNode repeats the call.
            return Ok(Reply::Done);
        }
        let is_current = |recovery: &Recovery| match recovery.stamp {
            Some(stamp) => stamp == block.generation_stamp,
            None => {
                stored.striping.is_some()
                    && block.is_same_version(&stored.block)
                    && block.length > 0
            }
        };
        let Some(recovery) = stored.recovery.filter(is_current) else {
            let message = format!(
                "The recovery id {} does not match the current recovery of {}",
                block.generation_stamp, stored.block
            );
            return fail(ErrorKind::Io, message);
        };
        let (file, is_kept) = self.recovered_file(id, block)?;
        if block.length > max_length(file.body.block_capacity())
            || (recovery.truncates && block.length != stored.block.length)
        {
            let message = format!("{block} cannot have {} bytes after its recovery", block.length);
            return fail(ErrorKind::Io, message);
        }
        // The replicas may have lost bytes that the store has.
        let least = stored.stored_length();
        let block = Block { length: block.length.max(least), ..block };
        if recovery.truncates {
            self.set_block(id, index, &FileBlock::committed(block))?;
            if self.state.format.has(LENGTH_AFTER_CUT) && stored.is_being_written() {
                let length = self.length_of_blocks(&file.inode)?;
                let above = ids(&file.ancestors);
                self.add_usage(&above, Delta::resize(&file.inode, length))?;
                self.reserve_space(&above, id, 0)?;
                self.overlay.edit(id)?.file_mut()?.length = length;
            }
        } else if block.length > 0 {
            self.replace_last(&file, &FileBlock::committed(block))?;
        } else {
            self.drop_last_block(&file, stored.block, file.length_with(0))?;
        }
        if block.length > 0 {
            self.adopt_replicas(&stored, block.generation_stamp)?;
        }
        if let Some(open) = file.body.lease.filter(|_| stored.is_being_written()) {
            let first_event = self.events.len();
            self.close_file(&open.holder, id)?;
            self.count_events_of_file(id, first_event)?;
        }
        if is_kept {
            self.kept_file_changed(&file.inode)?;
        }
        Ok(Reply::Done)
    }
}
