//! Applies the edits that open and close files, and change their blocks.
//!
//! Edits have no pipelines. HDFS runs the recoveries, and the rows only show that they are due, so
//! that the leader finishes them after the takeover.

use std::collections::BTreeSet;

use super::{check_number, misfit};
use crate::batch::Batch;
use crate::blocks::block_ids::Counters;
use crate::blocks::ops::WrittenFile;
use crate::blocks::{Block, BlockOwner, FileBlock, LAST_RESERVED_BLOCK, MAX_BLOCKS};
use crate::error::{Failure, RowsError};
use crate::keys;
use crate::ops::ids;
use crate::ops::leases::check_holder;
use crate::path::resolve::ResolvedPath;
use crate::quota::usage::{Delta, verify_total};
use crate::reply::{FileStatus, Reply};
use crate::rows::Rows;
use crate::striping::{GroupId, block_number};
use crate::tiers::storage_policy::StoragePolicy;

/// Checks that the counts can take a file of `length` bytes, and one more block.
fn check_length(file: &WrittenFile, length: u64) -> Result<(), Failure> {
    let most = length.saturating_add(file.body.rest_of_block(0));
    check_number("length", most)?;
    Ok(verify_total(&file.ancestors, Delta::resize(&file.inode, most))?)
}

impl<R: Rows + ?Sized> Batch<'_, R> {
    fn file_at(&mut self, at: &ResolvedPath<'_>) -> Result<WrittenFile, Failure> {
        Ok(self.read_written(at.ancestors().to_vec(), at.file()?.id)?)
    }

    fn closed_file_at(&mut self, at: &ResolvedPath<'_>) -> Result<WrittenFile, Failure> {
        let file = self.file_at(at)?;
        if file.body.lease.is_some() { misfit("it is open") } else { Ok(file) }
    }

    fn open_file_at(&mut self, at: &ResolvedPath<'_>) -> Result<WrittenFile, Failure> {
        let file = self.file_at(at)?;
        if file.body.lease.is_some() { Ok(file) } else { misfit("it is not open") }
    }

    pub(super) fn follow_append(
        &mut self,
        at: &ResolvedPath<'_>,
        holder: &str,
        new_block: bool,
    ) -> Result<Reply, Failure> {
        check_holder(holder)?;
        let file = self.closed_file_at(at)?;
        if file.body.striping().is_some() && !new_block {
            return misfit("a group cannot be continued");
        }
        check_length(&file, file.body.length)?;
        let encryption = self.encryption_at(at, false)?;
        self.open_file(holder, file.inode.id, true)?;
        let is_continued = |last: &&FileBlock| last.block.length != file.body.block_size;
        if let Some(last) = file.last.as_ref().filter(is_continued).filter(|_| !new_block) {
            self.replace_last(&file, &FileBlock::written_in_hdfs(last.block))?;
        }
        let status = FileStatus::of(self.overlay.edit(file.inode.id)?, "");
        let storage_policy = at.storage_policy();
        Ok(Reply::Opened(Box::new(FileStatus { storage_policy, encryption, ..status })))
    }

    pub(super) fn follow_add_block(
        &mut self,
        at: &ResolvedPath<'_>,
        previous: Option<Block>,
        block: Block,
    ) -> Result<(), Failure> {
        let file = self.open_file_at(at)?;
        if previous.is_some() != file.last.is_some()
            || file.last.as_ref().is_some_and(|last| last.recovery.is_some())
        {
            return misfit(format!("{block} cannot follow its last block"));
        }
        let blocks = Vec::from_iter(previous.into_iter().chain([block]));
        let first = (file.inode.block_count().saturating_sub(1), file.length_with(0));
        self.replace_blocks(&file, first, &blocks, false)
    }

    pub(super) fn follow_blocks(
        &mut self,
        at: &ResolvedPath<'_>,
        blocks: &[Block],
    ) -> Result<(), Failure> {
        let file = self.open_file_at(at)?;
        self.replace_blocks(&file, (0, 0), blocks, false)
    }

    /// Sets the blocks of a file that is about to be closed.
    pub(super) fn follow_last_blocks(
        &mut self,
        at: &ResolvedPath<'_>,
        blocks: &[Block],
    ) -> Result<(), Failure> {
        let file = self.file_at(at)?;
        self.replace_blocks(&file, (0, 0), blocks, true)
    }

    pub(super) fn follow_close(
        &mut self,
        at: &ResolvedPath<'_>,
        (mtime, atime): (i64, i64),
    ) -> Result<(), Failure> {
        let file = self.file_at(at)?;
        if let Some(open) = &file.body.lease {
            self.close_lease(&open.holder, file.inode.id)?;
        }
        let closed = self.overlay.edit(file.inode.id)?;
        (closed.mtime, closed.atime) = (mtime, atime);
        closed.file_mut()?.lease = None;
        Ok(())
    }

    pub(super) fn follow_recovery(&mut self, at: &ResolvedPath<'_>) -> Result<(), Failure> {
        let file = self.open_file_at(at)?;
        let Some((last, open)) = file.last.as_ref().zip(file.body.lease.as_ref()) else {
            return Ok(());
        };
        if !last.is_being_written() {
            // An image does not say whether a full block is finished.
            self.replace_last(&file, &FileBlock::written_in_hdfs(last.block))?;
        }
        self.recover_last_block(&open.holder, file.inode.id)?;
        Ok(())
    }

    pub(super) fn follow_truncate(
        &mut self,
        at: &ResolvedPath<'_>,
        length: u64,
        block: Option<Block>,
        time: i64,
    ) -> Result<(), Failure> {
        let file = self.closed_file_at(at)?;
        let (id, above) = (file.inode.id, ids(&file.ancestors));
        let (count, excess) = self.blocks_before(&file.inode, length)?;
        if file.body.striping().is_some()
            || length > file.body.length
            || block.is_some() != (excess > 0)
        {
            return misfit(format!("its blocks do not fit a truncation to {length} bytes"));
        }
        check_length(&file, file.body.length)?;
        let index = count.saturating_sub(1);
        let cut = block.map(|_| self.block(id, index)).transpose()?.map(|stored| stored.block);
        let copy = block.filter(|block| cut.is_some_and(|cut| cut.id != block.id));
        self.check_new_blocks(&file, copy.as_slice())?;

        self.keep_blocks(&above, &file.inode, count, length + excess)?;
        if let Some(copy) = copy {
            self.count_blocks(&[copy])?;
            self.start_copy_as(id, index, copy)?;
        }
        if let Some(cut) = cut {
            self.truncate_block(id, index, excess)?;
            self.reserve_space(&above, id, self.rest_of_block(&file.body, cut.length))?;
        }
        self.overlay.edit(id)?.mtime = time;
        Ok(())
    }

    fn check_new_blocks(&mut self, file: &WrittenFile, blocks: &[Block]) -> Result<(), Failure> {
        let mut seen = BTreeSet::new();
        for block in blocks {
            let (number, reserved) = match file.body.striping() {
                Some(_) => (GroupId::of(block.id).map_or(0, GroupId::number), 0),
                None => (block.id, LAST_RESERVED_BLOCK),
            };
            check_number("block id or generation stamp", number.max(block.generation_stamp))?;
            if number <= reserved
                || !seen.insert(block.id)
                || self.overlay.raw(&keys::block_owner(block.id))?.is_some()
            {
                return misfit(format!("{block} is not a new block"));
            }
        }
        Ok(())
    }

    /// Raises the counters to these blocks. The image of a standby may lack the latest stamps.
    fn count_blocks(&mut self, blocks: &[Block]) -> Result<(), Failure> {
        if let Some(last) = blocks.iter().filter_map(|block| GroupId::of(block.id)).max() {
            self.count_group(last.number())?;
        }
        let of = |block: &Block| Counters {
            block: block_number(block.id),
            stamp: block.generation_stamp,
        };
        self.raise_counters(blocks.iter().map(of).fold(Counters::default(), Counters::max))
    }

    /// Replaces the blocks of a file from the index `first` on, which begins at `offset`.
    ///
    /// Those that it has keep their ids. Only the last one may stay unfinished, unless `commits`.
    fn replace_blocks(
        &mut self,
        file: &WrittenFile,
        (first, offset): (u32, u64),
        blocks: &[Block],
        commits: bool,
    ) -> Result<(), Failure> {
        let (id, present) = (file.inode.id, file.inode.block_count());
        let count = u32::try_from(blocks.len()).unwrap_or(u32::MAX).saturating_add(first);
        if count > MAX_BLOCKS {
            return misfit(format!("it would have more than {MAX_BLOCKS} blocks"));
        }
        let length = blocks.iter().fold(offset, |sum, block| sum.saturating_add(block.length));
        check_length(file, length)?;
        let mut known = Vec::new();
        for (index, block) in (first..present).zip(blocks) {
            let stored = self.block(id, index)?;
            check_number("generation stamp", block.generation_stamp)?;
            if stored.block.id != block.id || stored.block.generation_stamp > block.generation_stamp
            {
                return misfit(format!("it has {} in the place of {block}", stored.block));
            }
            known.push(stored);
        }
        self.check_new_blocks(file, &blocks[known.len()..])?;

        self.count_blocks(blocks)?;
        self.drop_blocks(file, count)?;
        let (mut known, mut reserved) = (known.into_iter(), 0);
        for (index, block) in (first..).zip(blocks) {
            let stored = known.next();
            let is_written = !commits
                && index + 1 == count
                && stored.as_ref().is_none_or(FileBlock::is_being_written);
            let mut row = FileBlock::committed(*block);
            if is_written {
                let recovery = stored.as_ref().and_then(|stored| stored.recovery);
                row = FileBlock { recovery, ..FileBlock::written_in_hdfs(*block) };
                reserved = self.rest_of_block(&file.body, block.length);
            }
            match stored {
                Some(stored) if stored.block == *block && !stored.is_being_written() => {}
                Some(_) => self.set_block(id, index, &row)?,
                None => self.insert_block(file, index, row)?,
            }
        }
        let mut changed = (*file.inode).clone();
        changed.set_blocks(count, length)?;
        if let Some(striping) = file.body.striping() {
            // Either all groups are replaced, or the last one.
            let last = file.last.as_ref().filter(|_| first > 0);
            let kept =
                last.map_or(0, |last| file.body.parity().saturating_sub(last.parity_bytes()));
            let added: u64 = blocks.iter().map(|block| striping.parity_bytes(block.length)).sum();
            changed.set_parity(kept + added);
        }
        changed.reserved = reserved;
        let delta = Delta::of(&changed).plus(Delta::of(&file.inode).negated());
        self.add_usage(&ids(&file.ancestors), delta)?;
        *self.overlay.edit(id)? = changed;
        Ok(())
    }

    /// Removes the rows of the blocks from the index `first` on.
    fn drop_blocks(&mut self, file: &WrittenFile, first: u32) -> Result<(), RowsError> {
        let count = file.inode.block_count();
        let Some(last) = file.last.as_ref().filter(|_| first < count) else { return Ok(()) };
        // It has no data, so a snapshot that keeps it must not wait for its recovery.
        self.set_block(file.inode.id, count - 1, &FileBlock::committed(last.block))?;
        self.remove_blocks(&file.inode, first).map(drop)
    }

    fn insert_block(
        &mut self,
        file: &WrittenFile,
        index: u32,
        row: FileBlock,
    ) -> Result<(), RowsError> {
        let chain = file.ancestors.iter().chain([&file.inode]).rev();
        let striping = file.body.striping();
        let tier = StoragePolicy::of_chain(chain).unwrap_or_default().for_striping(striping);
        let row = FileBlock { tier, striping, ..row };
        let owner = BlockOwner { file: file.inode.id, index };
        self.block_changes.blocks.push(row.block.id);
        self.overlay.set_known_raw(
            &keys::block(owner.file, index),
            None,
            Some(keys::encode(&row)?),
        );
        self.overlay.new_raw(&keys::block_owner(row.block.id), keys::encode(&owner)?);
        Ok(())
    }
}
