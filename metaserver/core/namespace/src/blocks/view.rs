//! Looks up the blocks of files.

use std::collections::BTreeMap;
use std::ops::{Bound, ControlFlow};

use bytes::Bytes;

use crate::block_backup::{Eras, Piece};
use crate::blocks::block_ids::Jump;
use crate::blocks::{
    BlockOwner, BlockPool, FEW_BLOCKS, FileBlock, FileBlocks, RECOVERY_HOLDER, StoredBlock,
};
use crate::caller::Caller;
use crate::error::{Failure, RowsError};
use crate::inode::Inode;
use crate::keys;
use crate::reply::FileEnd;
use crate::restrictions::Action;
use crate::rows::{Rows, read_block, read_row};
use crate::settings::DatanodeSettings;
use crate::snapshots::FileRef;
use crate::striping::row_id;
use crate::undelete::KEPT_PARENT;
use crate::view::View;

impl<R: Rows + ?Sized> View<'_, R> {
    /// What identifies the cluster for DataNodes; `None`: the leader has not created it yet.
    ///
    /// # Errors
    /// If the row cannot be read.
    pub fn block_pool(&self) -> Result<Option<BlockPool>, RowsError> {
        read_row(self.rows, keys::BLOCK_POOL_KEY)
    }

    /// The rows about the block pool that exports and backups contain, in order.
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn block_pool_rows(&self) -> Result<Vec<(Bytes, Bytes)>, RowsError> {
        let mut rows = Vec::new();
        for prefix in keys::block_pool_prefixes() {
            self.rows.scan(prefix, Bound::Unbounded, &mut |key, value| {
                rows.push((Bytes::copy_from_slice(key), Bytes::copy_from_slice(value)));
                ControlFlow::Continue(())
            })?;
        }
        Ok(rows)
    }

    /// The eras of the block backup.
    ///
    /// # Errors
    /// If the row cannot be read.
    pub fn eras(&self) -> Result<Eras, RowsError> {
        let all = read_row(self.rows, keys::ERAS_KEY)?.unwrap_or_default();
        Ok(Eras::new(all, self.settings().as_ref().and_then(|own| own.backup.as_ref())))
    }

    /// Returns those `objects` of the era with this name that no block needs; see [`Eras::needs`].
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn unneeded_objects(&self, era: u64, objects: Vec<Piece>) -> Result<Vec<Piece>, RowsError> {
        let (eras, mut unneeded) = (self.eras()?, Vec::new());
        // An incomplete namespace lacks blocks that were not removed.
        let is_complete = self.allows(Action::Assess)?;
        for object in objects.into_iter().filter(|_| is_complete) {
            let block = self.block_by_id(object.block)?.map(|stored| stored.block);
            unneeded.extend((!eras.needs(era, &object, block.as_ref())).then_some(object));
        }
        Ok(unneeded)
    }

    /// Whether every finished block should get an object.
    ///
    /// # Errors
    /// If the state of a restore cannot be read.
    pub fn uploads_blocks(&self) -> Result<bool, RowsError> {
        let settings = self.settings();
        let backup = settings.as_ref().and_then(|own| own.backup.as_ref());
        Ok(backup.is_some_and(|backup| backup.includes_blocks())
            && !self.restrictions()?.leave_blocks_to_hdfs()
            && self.tablestore_mode()? == crate::settings::BackupMode::AsyncUpload)
    }

    /// See [`crate::state::State::drain_started_ms`].
    pub fn drain_started_ms(&self) -> Option<i64> {
        self.state.drain_started_ms
    }

    /// When the rolling upgrade of the DataNodes started, ms since the epoch; `None`: none runs.
    ///
    /// # Errors
    /// If the row cannot be read.
    pub fn rolling_upgrade(&self) -> Result<Option<u64>, RowsError> {
        read_row(self.rows, keys::ROLLING_UPGRADE_KEY)
    }

    /// The jumps of the block pool's counters, in ascending order.
    ///
    /// # Errors
    /// If the row cannot be read.
    pub fn jumps(&self) -> Result<Vec<Jump>, RowsError> {
        Ok(read_row(self.rows, keys::JUMPS_KEY)?.unwrap_or_default())
    }

    /// Whether a block had only replicas that were newer than the namespace, which were cut back to
    /// its length. They have other bytes if a lost cluster truncated them and then appended.
    ///
    /// # Errors
    /// If the row cannot be read.
    pub fn is_cut_back(&self, block: u64) -> Result<bool, RowsError> {
        Ok(self.rows.get(&keys::cut_back(block))?.is_some())
    }

    /// # Errors
    /// If the row cannot be read.
    pub fn datanode_settings(&self) -> Result<DatanodeSettings, RowsError> {
        Ok(read_row(self.rows, keys::DATANODES_KEY)?.unwrap_or_default())
    }

    /// Finds a block, or the group of an internal block. `None`: no file has it.
    ///
    /// # Errors
    /// If rows cannot be read, or contradict each other.
    pub fn block_by_id(&self, id: u64) -> Result<Option<StoredBlock>, RowsError> {
        let id = row_id(id);
        let key = keys::block_owner(id);
        let Some(BlockOwner { file, index }) = read_row(self.rows, &key)? else { return Ok(None) };
        let (block, inode) = (read_block(self.rows, file, index)?, self.rows.inode(file)?);
        let found = inode.as_ref().and_then(|inode| Some((inode.file()?, inode.block_count())));
        let Some((body, count)) = found.filter(|_| block.block.id == id) else {
            return Err(keys::corrupt(&key, "its file does not have the block".into()));
        };
        let is_recent = body.lease.is_some() && count.saturating_sub(index) <= 2;
        let replication = block.replication(body.replication);
        Ok(Some(StoredBlock { file, replication, block, is_recent }))
    }

    /// Lists up to `limit` ids of blocks in order, after the id `after`.
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn block_ids(&self, after: u64, limit: usize) -> Result<Vec<u64>, RowsError> {
        let after = keys::block_owner(after);
        self.ids(&[keys::table::BLOCK_OWNER], Bound::Excluded(&after), limit)
    }

    /// Lists up to `limit` inode ids of files that wait for the recovery of their last block.
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn recovering_files(&self, limit: usize) -> Result<Vec<u64>, RowsError> {
        self.ids(&keys::lease_file_prefix(RECOVERY_HOLDER), Bound::Unbounded, limit)
    }

    /// Lists the ids of the blocks that truncations make by a copy, in the first 1000 recoveries.
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn unfinished_copies(&self) -> Result<Vec<u64>, RowsError> {
        let mut copies = Vec::new();
        for file in self.recovering_files(1000)? {
            let last = self.file_end(file)?.and_then(|end| end.last);
            copies.extend(last.filter(|last| last.copy_of().is_some()).map(|last| last.block.id));
        }
        Ok(copies)
    }

    /// Lists the inode ids of open files in order, after the id `after`. Deleted trees may still
    /// have some.
    ///
    /// The rows are sorted by holder, so it reads the keys of all open files.
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn open_files(&self, after: u64) -> Result<Vec<u64>, RowsError> {
        let mut ids = self.ids(&[keys::table::LEASE_FILE], Bound::Unbounded, usize::MAX)?;
        ids.retain(|id| *id > after);
        ids.sort_unstable();
        Ok(ids)
    }

    /// Lists the blocks that are [open](FileBlock::is_open), also those of deleted files.
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn open_blocks(&self) -> Result<Vec<FileBlock>, RowsError> {
        let mut open = Vec::new();
        for file in self.open_files(0)? {
            let count = self.rows.inode(file)?.map_or(0, |inode| inode.block_count());
            if let Some(index) = count.checked_sub(1) {
                open.extend(self.rows.block(file, index)?.filter(FileBlock::is_open));
            }
        }
        Ok(open)
    }

    /// See [`crate::backup::RestoreState::flushed_through`].
    ///
    /// # Errors
    /// If the state of the restore cannot be read.
    pub fn flushed_through(&self) -> Result<u64, RowsError> {
        Ok(self.restore_state()?.map_or(0, |restore| restore.flushed_through))
    }

    fn ids(&self, prefix: &[u8], from: Bound<&[u8]>, limit: usize) -> Result<Vec<u64>, RowsError> {
        let mut ids = Vec::new();
        self.rows.scan(prefix, from, &mut |key, _| {
            ids.extend(keys::trailing_id(key));
            if ids.len() < limit { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })?;
        Ok(ids)
    }

    /// `getBlockLocations`: the blocks that overlap a part of a file, and its last block.
    ///
    /// An inline file has none.
    ///
    /// # Errors
    /// FileNotFound, also for a directory; AccessControl.
    pub fn file_blocks(
        &self,
        caller: &Caller,
        path: &str,
        offset: u64,
        length: u64,
    ) -> Result<FileBlocks, Failure> {
        let inode = self.readable_file(caller, path)?;
        Ok(self.blocks_of(&inode, offset, length)?)
    }

    /// Like [`View::file_blocks`], for an inode id, and without a permission check: for the answers
    /// to clients that write the file or list its directory. `None`: there is no such file.
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn inode_blocks(
        &self,
        file: impl Into<FileRef>,
        offset: u64,
        length: u64,
    ) -> Result<Option<FileBlocks>, RowsError> {
        match self.inode(file)?.filter(|inode| !inode.is_directory()) {
            Some(inode) => self.blocks_of(&inode, offset, length).map(Some),
            None => Ok(None),
        }
    }

    /// Reads the end of a file, without a permission check. `None`: there is no such file.
    ///
    /// It still finds the files of a deleted directory; see [`View::is_kept`].
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn file_end(&self, file: impl Into<FileRef>) -> Result<Option<FileEnd>, RowsError> {
        let Some(inode) = self.inode(file)? else { return Ok(None) };
        let Some((file, layout)) =
            inode.file().zip(inode.layout()).filter(|_| inode.parent != KEPT_PARENT)
        else {
            return Ok(None);
        };
        let from_end = |distance| {
            let index = layout.block_count().checked_sub(distance);
            index.map(|index| read_block(&self.rows_of(&inode), inode.id, index)).transpose()
        };
        Ok(Some(FileEnd {
            file: file.clone(),
            layout,
            atime: inode.atime,
            penultimate: from_end(2)?,
            last: from_end(1)?,
        }))
    }

    /// Like [`View::inode_blocks`], if the caller has the inode.
    ///
    /// # Errors
    /// If rows cannot be read, or the inode is a directory.
    pub fn blocks_of(
        &self,
        inode: &Inode,
        offset: u64,
        length: u64,
    ) -> Result<FileBlocks, RowsError> {
        let Some((file, layout)) = inode.file().zip(inode.layout()) else {
            return Err(keys::corrupt(&keys::inode(inode.id), "it is no file".into()));
        };
        let mut found = FileBlocks {
            layout,
            ec_policy: inode.ec_policy(),
            length: file.length,
            under_construction: file.lease.is_some(),
            blocks: Vec::new(),
            appended: BTreeMap::new(),
            encryption: inode.encryption.clone(),
            last: None,
        };
        if layout.is_inline() {
            return Ok(found);
        }
        let end = offset.saturating_add(length);
        if inode.snapshot().is_some() {
            return self.add_snapshot_blocks(inode, (offset, end), &mut found).map(|()| found);
        }
        let (mut position, mut failed) = (0_u64, None);
        let mut add = |block: FileBlock| {
            let start = position;
            position = position.saturating_add(block.block.length);
            // Empty blocks have no data to read. The end of a block being written is unknown.
            if start < end && (position > offset.max(start) || block.is_being_written()) {
                found.blocks.push((start, block.clone()));
            }
            found.last = Some((start, block));
        };
        if layout.block_count() <= FEW_BLOCKS {
            for index in 0..layout.block_count() {
                // A deleted file may have lost some already.
                self.rows.block(inode.id, index)?.into_iter().for_each(&mut add);
            }
        } else {
            self.rows.scan(
                &keys::block_prefix(inode.id),
                Bound::Unbounded,
                &mut |key, value| {
                    failed = keys::decode(key, value).map(&mut add).err();
                    if failed.is_some() {
                        ControlFlow::Break(())
                    } else {
                        ControlFlow::Continue(())
                    }
                },
            )?;
        }
        if let Some(error) = failed {
            return Err(error);
        }
        if let Some((start, last)) = &found.last
            && last.is_being_written()
        {
            found.length = *start;
        }
        Ok(found)
    }
}
