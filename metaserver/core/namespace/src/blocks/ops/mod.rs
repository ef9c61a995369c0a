//! Adds, commits and removes blocks of files on DataNodes, with the rules of `FSDirWriteFileOp`,
//! and of `checkUCBlock` and `updatePipeline` in `FSNamesystem`.
//!
//! The leader has chosen the DataNodes before it proposes a command, and has checked which replicas
//! they reported. The rules here depend on rows alone, so that all replicas decide alike.

mod adopt;
mod pool;
mod recovery;

use std::sync::Arc;

use metafs_format::Format;

use crate::batch::Batch;
use crate::blocks::groups::{GROUP_NUMBERS, pipeline_of, updated_pipeline_of};
use crate::blocks::{AddedBlock, Block, BlockOwner, FileBlock, MAX_BLOCKS, Target};
use crate::error::{ErrorKind, Failure, FsError, RowsError};
use crate::features::{CUT_BACK, SHORTER_COMMIT};
use crate::inode::{FileBody, Inode};
use crate::keys;
use crate::ops::{fail, ids};
use crate::path::resolve::Tree as _;
use crate::quota::usage::{Delta, verify_quota, verify_total};
use crate::reply::Reply;
use crate::rows::Rows;
use crate::striping::GroupId;
use crate::tiers::storage_policy::StoragePolicy;

/// A file that a client writes.
pub(crate) struct WrittenFile {
    /// The directories above it, from the root on.
    pub ancestors: Vec<Arc<Inode>>,
    pub inode: Arc<Inode>,
    pub body: FileBody,
    pub last: Option<FileBlock>,
}

impl WrittenFile {
    /// The file's length if its last block had `length` bytes.
    pub fn length_with(&self, length: u64) -> u64 {
        let present = self.last.as_ref().map_or(0, |last| last.block.length);
        self.body.length.saturating_sub(present).saturating_add(length)
    }

    /// The file's parity bytes if its last group had `length` bytes.
    fn parity_with(&self, length: u64) -> u64 {
        let Some(striping) = self.body.striping() else { return 0 };
        let present = self.last.as_ref().map_or(0, FileBlock::parity_bytes);
        self.body.parity().saturating_sub(present).saturating_add(striping.parity_bytes(length))
    }

    /// The change of the counts if the last block is `committed`, and a full one follows at `offset`.
    fn growth(&self, committed: Option<&FileBlock>, offset: u64) -> Delta {
        let Self { inode, body, .. } = self;
        if body.striped.is_none() {
            return Delta::resize(inode, offset.saturating_add(body.block_size))
                .plus(Delta::reserve(inode, 0));
        }
        let parity = committed.map_or(body.parity(), |last| self.parity_with(last.block.length));
        Delta::resize(inode, offset)
            .plus(Delta::parity(inode, parity))
            .plus(Delta::reserve(inode, body.rest_of_block(0)))
    }
}

/// Whether a client may add a block if it takes `previous` for the last one.
fn may_follow(previous: Option<Block>, last: Option<&FileBlock>, block_size: u64) -> bool {
    match (previous, last) {
        (None, None) => true,
        (Some(previous), Some(last)) => previous.is_same_version(&last.block),
        // After an append to a full block the client does not know this block.
        (None, Some(last)) => !last.is_being_written() && last.block.length >= block_size,
        (Some(_), None) => false,
    }
}

/// Returns the limit of a block's length. HBase writes its log into one block, whatever the block
/// size of the file, and HDFS allows that.
pub(super) fn max_length(block_size: u64) -> u64 {
    block_size.max(1 << 40)
}

/// Checks a length that the client reports for the block that it writes.
fn check_length(stored: Block, length: u64, block_size: u64) -> Result<(), FsError> {
    let message = if length < stored.length {
        format!("commitBlock length is less than the stored one {length} vs. {}", stored.length)
    } else if length > max_length(block_size) {
        format!("{stored} cannot have {length} bytes: the block size of its file is {block_size}")
    } else {
        return Ok(());
    };
    Err(FsError::new(ErrorKind::Io, message))
}

/// Returns the last block with its final length (`commitBlock`). `written`: the block as the client
/// has written it.
fn commit(
    last: &FileBlock,
    written: Block,
    block_size: u64,
    format: Format,
) -> Result<FileBlock, FsError> {
    let stored = last.block;
    let message = if written.id != stored.id {
        format!(
            "Trying to commit inconsistent block: id = {}, expected id = {}",
            written.id, stored.id
        )
    } else if !last.is_being_written() {
        return Ok(last.clone());
    } else if written.generation_stamp != stored.generation_stamp {
        format!("Commit block with mismatching GS. NN has {stored}, client submits {written}")
    } else {
        // A flush names no block. That of another thread may have meant the previous one.
        let may_shrink = format.has(SHORTER_COMMIT) && last.has_targets();
        let least = if may_shrink { Block { length: 0, ..stored } } else { stored };
        check_length(least, written.length, block_size)?;
        return Ok(FileBlock::committed(written));
    };
    Err(FsError::new(ErrorKind::Io, message))
}

/// Formats a block for a message. Java prints `null` if there is none.
fn shown(block: Option<Block>) -> String {
    block.map_or_else(|| "null".to_owned(), |block| block.to_string())
}

impl<R: Rows + ?Sized> Batch<'_, R> {
    pub(crate) fn block_owner(&mut self, block: u64) -> Result<BlockOwner, Failure> {
        let key = keys::block_owner(block);
        match self.overlay.raw(&key)? {
            Some(value) => Ok(keys::decode(&key, &value)?),
            None => fail(ErrorKind::Io, format!("blk_{} does not exist.", block.cast_signed())),
        }
    }

    pub(crate) fn block(&mut self, id: u64, index: u32) -> Result<FileBlock, RowsError> {
        let key = keys::block(id, index);
        match self.overlay.raw(&key)? {
            Some(value) => keys::decode(&key, &value),
            None => Err(keys::corrupt(&key, "missing".into())),
        }
    }

    /// Replaces an existing block. It keeps its striping, its tier, its holds and its line, and its
    /// mark unless `block` has one.
    pub(crate) fn set_block(
        &mut self,
        id: u64,
        index: u32,
        block: &FileBlock,
    ) -> Result<(), RowsError> {
        self.block_changes.blocks.push(block.block.id);
        let (before, mut next) = (self.block(id, index)?, block.clone());
        next.striping = before.striping;
        self.keep_line(&before, &mut next)?;
        next.lost_from = before.lasting_loss(next.block.length);
        (next.tier, next.sharing) = (before.tier, before.sharing.clone());
        if !next.sharing.is_empty() {
            self.follow_copy(&mut next)?;
        }
        self.note_dropped(&before, Some(&next));
        self.overlay.set_raw(&keys::block(id, index), Some(keys::encode(&next)?))
    }

    pub(crate) fn last_block(&mut self, inode: &Inode) -> Result<Option<FileBlock>, RowsError> {
        let index = inode.block_count().checked_sub(1);
        index.map(|index| self.block(inode.id, index)).transpose()
    }

    /// Finds a file that `holder` has open.
    fn written_file(&mut self, path: &str, id: u64, holder: &str) -> Result<WrittenFile, Failure> {
        let (ancestors, _) = self.check_lease(path, id, holder)?;
        Ok(self.read_written(ancestors, id)?)
    }

    pub(crate) fn read_written(
        &mut self,
        ancestors: Vec<Arc<Inode>>,
        id: u64,
    ) -> Result<WrittenFile, RowsError> {
        let inode = self.overlay.inode(id)?;
        let file = inode.and_then(|inode| Some((inode.file()?.clone(), inode)));
        let Some((body, inode)) = file else {
            return Err(keys::corrupt(&keys::inode(id), "no file".into()));
        };
        let last = self.last_block(&inode)?;
        Ok(WrittenFile { ancestors, inode, body, last })
    }

    /// Finds the file of a block that `holder` writes (`checkUCBlock`).
    fn file_of_block(&mut self, block: u64, holder: &str) -> Result<WrittenFile, Failure> {
        let signed = block.cast_signed();
        let Some(BlockOwner { file: id, .. }) = self.row(&keys::block_owner(block))? else {
            let message = format!("blk_{signed} does not exist or it is not under construction.");
            return fail(ErrorKind::Io, message);
        };
        let Some(ancestors) = self.find_ancestors(id)? else {
            let message = format!(
                "The file blk_{signed} belonged to does not exist or it is not under construction."
            );
            return fail(ErrorKind::Io, message);
        };
        let file = self.read_written(ancestors, id)?;
        let last = file.last.as_ref().filter(|last| last.block.id == block);
        if !last.is_some_and(FileBlock::is_being_written) {
            let message = format!(
                "Unexpected BlockUCState: blk_{signed} is COMPLETE but not UNDER_CONSTRUCTION"
            );
            return fail(ErrorKind::Io, message);
        }
        if file.body.lease.as_ref().is_none_or(|open| &*open.holder != holder) {
            let message =
                format!("Lease mismatch: blk_{signed} is accessed by a non lease holder {holder}");
            return fail(ErrorKind::LeaseExpired, message);
        }
        Ok(file)
    }

    /// Replaces the last block of a file, and updates the file's length and the counts above it.
    pub(crate) fn replace_last(
        &mut self,
        file: &WrittenFile,
        last: &FileBlock,
    ) -> Result<(), Failure> {
        let (id, count) = (file.inode.id, file.inode.block_count());
        let length = file.length_with(last.block.length);
        let delta = Delta::resize(&file.inode, length);
        let reserved = match last.is_being_written() {
            true => self.rest_of_block(&file.body, last.block.length),
            false => 0,
        };
        let parity = file.parity_with(last.block.length);
        let delta = delta
            .plus(Delta::reserve(&file.inode, reserved))
            .plus(Delta::parity(&file.inode, parity));
        verify_total(&file.ancestors, delta)?;
        self.add_usage(&ids(&file.ancestors), delta)?;
        let inode = self.overlay.edit(id)?;
        inode.reserved = reserved;
        inode.set_parity(parity);
        inode.set_blocks(count, length)?;
        Ok(self.set_block(id, count.saturating_sub(1), last)?)
    }

    pub(crate) fn add_block(
        &mut self,
        path: &str,
        id: u64,
        holder: &str,
        previous: Option<Block>,
        pipeline: &[Target],
    ) -> Result<Reply, Failure> {
        let file = self.written_file(path, id, holder)?;
        let (body, count) = (&file.body, file.inode.block_count());
        if file.inode.is_inline() && body.length > 0 {
            let message = format!(
                "{path} is stored inline, and cannot be continued on DataNodes yet. Append over \
                 webhdfs://, or write a new file"
            );
            return fail(ErrorKind::Unsupported, message);
        }
        if !may_follow(previous, file.last.as_ref(), body.block_size) {
            return self.repeat_add_block(path, &file, previous, pipeline);
        }
        if count >= MAX_BLOCKS {
            let message = format!(
                "File has reached the limit on maximum number of blocks \
                 (dfs.namenode.fs-limits.max-blocks-per-file): {count} >= {MAX_BLOCKS}"
            );
            return fail(ErrorKind::Io, message);
        }
        let committed = match (&file.last, previous) {
            (Some(last), Some(written)) => {
                Some(commit(last, written, body.block_capacity(), self.state.format)?)
            }
            _ => None,
        };
        let offset =
            committed.as_ref().map_or(body.length, |last| file.length_with(last.block.length));
        let full = file.growth(committed.as_ref(), offset);
        verify_quota(&file.ancestors, 0, full)?;
        verify_total(&file.ancestors, full)?;
        let (pool, striping) = (self.block_pool()?, body.striping());
        let pipeline = pipeline_of(striping, pipeline)?;
        if striping.is_some() && pool.last_block >= GROUP_NUMBERS - 1 {
            return fail(ErrorKind::Io, "The block pool has no ids left for groups".into());
        }

        if let Some(last) = &committed {
            self.replace_last(&file, last)?;
        }
        let mut block = self.next_block(pool)?;
        if striping.is_some() {
            block.id = GroupId::numbered(block.id).get();
            // Its writer needs the DataNodes before any of them has reported it.
            self.block_changes.blocks.push(block.id);
        }
        let tier = StoragePolicy::of_chain(file.ancestors.iter().chain([&file.inode]).rev())
            .unwrap_or_default()
            .for_striping(striping);
        let value = keys::encode(&FileBlock {
            tier,
            striping,
            ..FileBlock::written(block, pipeline.clone())
        })?;
        self.overlay.set_known_raw(&keys::block(id, count), None, Some(value));
        let owner = keys::encode(&BlockOwner { file: id, index: count })?;
        self.overlay.new_raw(&keys::block_owner(block.id), owner);
        self.overlay.edit(id)?.set_blocks(count.saturating_add(1), offset)?;
        self.reserve_space(&ids(&file.ancestors), id, self.rest_of_block(body, 0))?;
        Ok(Reply::BlockAdded(Box::new(AddedBlock { block, offset, pipeline })))
    }

    /// Answers an `AddBlock` whose previous block is not the last one. If it is the one before, the
    /// client has lost the first reply, and gets it again (`analyzeFileState`).
    fn repeat_add_block(
        &mut self,
        path: &str,
        file: &WrittenFile,
        previous: Option<Block>,
        chosen: &[Target],
    ) -> Result<Reply, Failure> {
        let penultimate = match file.inode.block_count().checked_sub(2) {
            Some(index) => Some(self.block(file.inode.id, index)?.block),
            None => None,
        };
        let repeated = match (previous, penultimate) {
            (Some(previous), Some(penultimate)) => previous.is_same_version(&penultimate),
            (previous, penultimate) => previous.is_none() && penultimate.is_none(),
        };
        match &file.last {
            // The lost reply was that of a NameNode, so no DataNode has the block yet.
            Some(FileBlock { block, has_unknown_pipeline: true, .. })
                if repeated && block.length == 0 =>
            {
                let (offset, pipeline) =
                    (file.body.length, pipeline_of(file.body.striping(), chosen)?);
                self.replace_last(file, &FileBlock::written(*block, pipeline.clone()))?;
                Ok(Reply::BlockAdded(Box::new(AddedBlock { block: *block, offset, pipeline })))
            }
            Some(FileBlock { block, pipeline: Some(pipeline), .. })
                if repeated && block.length == 0 =>
            {
                let (offset, pipeline) = (file.body.length, pipeline.clone());
                Ok(Reply::BlockAdded(Box::new(AddedBlock { block: *block, offset, pipeline })))
            }
            Some(last) if repeated => {
                let message = format!(
                    "Request looked like a retry to allocate block {} but it already contains {} \
                     bytes",
                    last.block, last.block.length
                );
                fail(ErrorKind::Io, message)
            }
            last => {
                let message = format!(
                    "Cannot allocate block in {path}: passed 'previous' block {} does not match \
                     actual last block in file {}",
                    shown(previous),
                    shown(last.as_ref().map(|last| last.block))
                );
                fail(ErrorKind::Io, message)
            }
        }
    }

    /// Removes the block that a client could not write. Does nothing if it is removed already.
    pub(crate) fn abandon_block(
        &mut self,
        path: &str,
        id: u64,
        holder: &str,
        block: u64,
    ) -> Result<Reply, Failure> {
        let file = self.written_file(path, id, holder)?;
        let last = file.last.as_ref().filter(|last| last.block.id == block);
        if last.is_some_and(FileBlock::is_being_written) {
            let kept = file.inode.block_count().saturating_sub(1);
            self.keep_blocks(&ids(&file.ancestors), &file.inode, kept, file.length_with(0))?;
        }
        Ok(Reply::Done)
    }

    /// Commits the last block, and closes the file. Returns false if the client must abandon or
    /// commit a block first.
    pub(crate) fn complete_blocks(
        &mut self,
        path: &str,
        id: u64,
        holder: &str,
        last: Option<Block>,
    ) -> Result<Reply, Failure> {
        let file = self.written_file(path, id, holder);
        if let Err(Failure::Fs(error)) = &file
            && error.kind == ErrorKind::LeaseExpired
            && self.is_closed_with(id, last)?
        {
            // The client repeats the call because it has lost the reply (HDFS-3031).
            return Ok(Reply::Bool(true));
        }
        let file = file?;
        match (&file.last, last) {
            (Some(stored), Some(written)) => {
                let committed =
                    commit(stored, written, file.body.block_capacity(), self.state.format)?;
                self.replace_last(&file, &committed)?;
            }
            // An image of HDFS does not show that this group was committed before the append.
            (
                Some(FileBlock { block, striping: Some(_), has_unknown_pipeline: true, .. }),
                None,
            ) if block.length > 0 => {
                self.replace_last(&file, &FileBlock::committed(*block))?;
            }
            (Some(stored), None) if stored.is_being_written() => return Ok(Reply::Bool(false)),
            (None, Some(written)) => {
                let message = format!("Cannot complete {path}: it has no block {written}");
                return fail(ErrorKind::Io, message);
            }
            (_, None) => {}
        }
        self.close_file(holder, id)?;
        Ok(Reply::Bool(true))
    }

    /// Whether the file `id` is closed, and `last` is its last block.
    fn is_closed_with(&mut self, id: u64, last: Option<Block>) -> Result<bool, RowsError> {
        let is_closed = |inode: &Arc<Inode>| inode.file().is_some_and(|file| file.lease.is_none());
        let Some(inode) = self.overlay.inode(id)?.filter(is_closed) else { return Ok(false) };
        Ok(match (self.last_block(&inode)?, last) {
            (Some(stored), Some(last)) => stored.block.is_same_version(&last),
            (stored, last) => stored.is_none() && last.is_none(),
        })
    }

    /// Records a larger length of the block that the client writes.
    pub(crate) fn sync_block(
        &mut self,
        path: &str,
        id: u64,
        holder: &str,
        length: u64,
    ) -> Result<Reply, Failure> {
        let file = self.written_file(path, id, holder)?;
        if let Some(FileBlock { block, pipeline: Some(pipeline), has_unknown_pipeline, .. }) =
            &file.last
            && length > block.length
            && file.body.striped.is_none()
        {
            check_length(*block, length, file.body.block_capacity())?;
            let longer = FileBlock::written(Block { length, ..*block }, pipeline.clone());
            let has_unknown_pipeline = *has_unknown_pipeline;
            self.replace_last(&file, &FileBlock { has_unknown_pipeline, ..longer })?;
        }
        Ok(Reply::Done)
    }

    pub(crate) fn new_generation_stamp(
        &mut self,
        holder: &str,
        block: u64,
    ) -> Result<Reply, Failure> {
        self.file_of_block(block, holder)?;
        Ok(Reply::GenerationStamp(self.next_generation_stamp()?))
    }

    pub(crate) fn update_pipeline(
        &mut self,
        holder: &str,
        previous: Block,
        next: Block,
        pipeline: &[Target],
    ) -> Result<Reply, Failure> {
        let file = self.file_of_block(previous.id, holder)?;
        let stored = file.last.as_ref().map_or(previous, |last| last.block);
        let message = if next.id != stored.id {
            format!("Update {previous} but the new block {next} has another id")
        } else if next.generation_stamp <= stored.generation_stamp {
            format!(
                "Update {previous} but the new block {next} does not have a larger generation \
                 stamp than the last block {stored}"
            )
        } else if next.generation_stamp > self.block_pool()?.last_generation_stamp {
            format!("Update {previous} but the generation stamp of {next} was never given out")
        } else if next.length < stored.length {
            format!(
                "Update {previous} (size={}) to a smaller size block {next} (size={})",
                stored.length, next.length
            )
        } else {
            check_length(stored, next.length, file.body.block_capacity())?;
            let striping = file.body.striping();
            // Only its commit gives a group a length.
            let length = if striping.is_some() { stored.length } else { next.length };
            let row = FileBlock::written(
                Block { length, ..next },
                updated_pipeline_of(striping, pipeline)?,
            );
            self.replace_last(&file, &row)?;
            if let Some(before) = &file.last {
                self.adopt_replicas(before, next.generation_stamp)?;
            }
            return Ok(Reply::Done);
        };
        fail(ErrorKind::Io, message)
    }

    /// Ends the last block of a file that its writer closes without a commit, having written
    /// nothing to DataNodes. The block keeps its length, or is removed if that is 0.
    ///
    /// The caller has given back the reserved space.
    pub(crate) fn end_last_block(&mut self, id: u64) -> Result<(), RowsError> {
        let Some(inode) = self.overlay.inode(id)? else { return Ok(()) };
        let (Some(last), Some(file)) = (self.last_block(&inode)?, inode.file()) else {
            return Ok(());
        };
        let index = inode.block_count().saturating_sub(1);
        if !last.is_being_written() {
            Ok(())
        } else if last.block.length > 0 {
            self.set_block(
                id,
                index,
                &FileBlock { pipeline: None, has_unknown_pipeline: false, ..last },
            )
        } else {
            self.keep_blocks(&[], &inode, index, file.length)
        }
    }

    /// Finds the block that an append to the file continues: the last one, if it is not full.
    pub(crate) fn unfinished_block(
        &mut self,
        inode: &Inode,
    ) -> Result<Option<(u32, FileBlock)>, Failure> {
        let block_size = inode.file().map_or(0, |file| file.block_size);
        match self.last_block(inode)?.filter(|last| last.block.length < block_size) {
            Some(FileBlock { block, recovery: Some(_), .. }) => {
                fail(ErrorKind::Retriable, format!("{block} is being recovered; retry"))
            }
            last => Ok(last.map(|last| (inode.block_count() - 1, last))),
        }
    }

    /// Continues a block of a file that was opened for append.
    ///
    /// It keeps its generation stamp until the client has built a pipeline.
    pub(crate) fn reopen_block(
        &mut self,
        id: u64,
        index: u32,
        block: FileBlock,
    ) -> Result<(), Failure> {
        self.prepare_line_for_append(&block)?;
        Ok(self.set_block(id, index, &FileBlock { pipeline: Some(Vec::new()), ..block })?)
    }

    /// Counts the blocks that contain the first `length` bytes of a file. Also returns how many
    /// more bytes the last one has.
    pub(crate) fn blocks_before(
        &mut self,
        inode: &Inode,
        length: u64,
    ) -> Result<(u32, u64), RowsError> {
        let prefix = keys::block_prefix(inode.id);
        let rows = self.overlay.scan_raw(&prefix, inode.block_count() as usize)?;
        let (mut count, mut end) = (0, 0_u64);
        for (key, value) in rows {
            if end >= length {
                break;
            }
            let block: FileBlock = keys::decode(&key, &value)?;
            end = end.saturating_add(block.block.length);
            count += 1;
        }
        Ok((count, end.saturating_sub(length)))
    }

    /// Adds up the lengths of a file's blocks.
    pub(crate) fn length_of_blocks(&mut self, inode: &Inode) -> Result<u64, RowsError> {
        let prefix = keys::block_prefix(inode.id);
        let rows = self.overlay.scan_raw(&prefix, inode.block_count() as usize)?;
        rows.iter().try_fold(0_u64, |sum, (key, value)| {
            Ok(sum.saturating_add(keys::decode::<FileBlock>(key, value)?.block.length))
        })
    }

    /// Keeps the first `count` blocks of a file, which have `length` bytes, and updates the counts
    /// of the directories `above`.
    pub(crate) fn keep_blocks(
        &mut self,
        above: &[u64],
        inode: &Inode,
        count: u32,
        length: u64,
    ) -> Result<(), RowsError> {
        self.remove_blocks(inode, count)?;
        self.recount_parity(above, inode.id)?;
        self.add_usage(above, Delta::resize(inode, length))?;
        self.reserve_space(above, inode.id, 0)?;
        self.overlay.edit(inode.id)?.set_blocks(count, length)
    }

    /// Removes the rows of a file's blocks from the index `first` on. Returns their number.
    pub(crate) fn remove_blocks(&mut self, inode: &Inode, first: u32) -> Result<u32, RowsError> {
        let (prefix, from) = (keys::block_prefix(inode.id), keys::block(inode.id, first));
        let limit = inode.block_count().saturating_sub(first);
        let rows = self.overlay.scan_raw_from(&prefix, &from, limit as usize)?;
        for (index, (key, value)) in (first..).zip(rows) {
            let owner = keys::encode(&BlockOwner { file: inode.id, index })?;
            let stored: FileBlock = keys::decode(&key, &value)?;
            self.overlay.set_known_raw(&key, Some(value), None);
            self.overlay.set_known_raw(&keys::block_owner(stored.block.id), Some(owner), None);
            self.block_removed(stored)?;
        }
        Ok(limit)
    }

    /// Removes the record that a block was cut back, if there is one.
    pub(crate) fn forget_cut(&mut self, block: u64) -> Result<(), RowsError> {
        let cut = keys::cut_back(block);
        if self.state.format.has(CUT_BACK)
            && let Some(record) = self.overlay.peek_raw(&cut)?
        {
            self.overlay.set_known_raw(&cut, Some(record), None);
        }
        Ok(())
    }

    /// Moves the blocks of `source` to the file `target`, where the first one gets the index
    /// `first`. Returns the source without blocks. Inline files stay as they are.
    pub(crate) fn move_blocks(
        &mut self,
        source: &Arc<Inode>,
        target: u64,
        first: u32,
    ) -> Result<Arc<Inode>, RowsError> {
        let count = source.block_count();
        if count == 0 {
            return Ok(source.clone());
        }
        let rows = self.overlay.scan_raw(&keys::block_prefix(source.id), count as usize)?;
        for (index, (key, value)) in (first..).zip(rows) {
            let FileBlock { block, .. } = keys::decode(&key, &value)?;
            self.overlay.set_known_raw(&key, Some(value.clone()), None);
            self.overlay.set_known_raw(&keys::block(target, index), None, Some(value));
            let from = keys::encode(&BlockOwner { file: source.id, index: index - first })?;
            let to = keys::encode(&BlockOwner { file: target, index })?;
            self.overlay.set_known_raw(&keys::block_owner(block.id), Some(from), Some(to));
            self.block_changes.blocks.push(block.id);
        }
        self.queue_tiers(target)?;
        let emptied = self.overlay.edit(source.id)?;
        emptied.set_blocks(0, 0)?;
        Ok(Arc::new(emptied.clone()))
    }
}
