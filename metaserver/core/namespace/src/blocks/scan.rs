//! Reads all blocks in the order of their files, which is also the order of the inodes.

use std::ops::{Bound, ControlFlow};

use metafs_format::positional;

use crate::acl::row::StoredAcl;
use crate::blocks::{BlockOwner, Blocks, FileBlock, StoredBlock};
use crate::error::RowsError;
use crate::inode::Body;
use crate::keys::{self, table};
use crate::rows::Rows;
use crate::striping::row_id;
use crate::view::View;

/// After so many inodes without blocks, a seek is faster than reading on.
const MAX_SKIPPED: usize = 64;

impl<R: Rows + ?Sized> View<'_, R> {
    /// Reads up to `limit` blocks, from a place on. Also returns the place of the next one, if any.
    ///
    /// # Errors
    /// If rows cannot be read, or contradict each other.
    pub fn scan_blocks(
        &self,
        from: BlockOwner,
        limit: usize,
    ) -> Result<(Vec<StoredBlock>, Option<BlockOwner>), RowsError> {
        self.scan_blocks_through(from, u64::MAX, limit)
    }

    /// Like [`Self::scan_blocks`], but it ends after the file with the id `last`.
    ///
    /// # Errors
    /// If rows cannot be read, or contradict each other.
    pub fn scan_blocks_through(
        &self,
        from: BlockOwner,
        last: u64,
        limit: usize,
    ) -> Result<(Vec<StoredBlock>, Option<BlockOwner>), RowsError> {
        let (mut blocks, mut indexes) = (Vec::with_capacity(limit), Vec::with_capacity(limit));
        let next = self.visit_blocks(from, last, limit, |place, block| {
            blocks.push(StoredBlock { file: place.file, replication: 0, block, is_recent: false });
            indexes.push(place.index);
        })?;
        let mut done = 0;
        while done < blocks.len() {
            done += self.join_inodes(&mut blocks[done..], &indexes[done..])?;
        }
        Ok((blocks, next))
    }

    /// Like [`Self::scan_blocks_through`], but it reads no inodes.
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn visit_blocks(
        &self,
        from: BlockOwner,
        last: u64,
        limit: usize,
        mut visit: impl FnMut(BlockOwner, FileBlock),
    ) -> Result<Option<BlockOwner>, RowsError> {
        let (mut count, mut next) = (0, None);
        self.scan_while(&[table::BLOCK], &keys::block(from.file, from.index), |key, value| {
            let place = place(key).ok_or_else(|| keys::corrupt(key, "invalid key".into()))?;
            if count == limit || place.file > last {
                next = (place.file <= last).then_some(place);
                return Ok(false);
            }
            visit(place, keys::decode(key, value)?);
            count += 1;
            Ok(true)
        })?;
        Ok(next)
    }

    /// Like [`Self::block_by_id`] for ascending ids. Returns those that exist, in any order.
    ///
    /// It uses only short scans, so neighbours share a read, and a snapshot fills no cache.
    ///
    /// # Errors
    /// If rows cannot be read, or contradict each other.
    pub fn blocks_by_id(&self, ids: &[u64]) -> Result<Vec<StoredBlock>, RowsError> {
        let mut ids = Vec::from_iter(ids.iter().copied().map(row_id));
        ids.dedup();
        let mut owners: Vec<(BlockOwner, u64)> = Vec::with_capacity(ids.len());
        let wanted = Vec::from_iter(ids.iter().map(|id| keys::block_owner(*id)));
        self.visit_keys(&wanted, |at, value| {
            owners.push((keys::decode(&wanted[at], value)?, ids[at]));
            Ok(())
        })?;
        owners.sort_unstable_by_key(|(owner, _)| (owner.file, owner.index));
        let wanted = Vec::from_iter(owners.iter().map(|(at, _)| keys::block(at.file, at.index)));
        let mut blocks: Vec<StoredBlock> = Vec::with_capacity(owners.len());
        self.visit_keys(&wanted, |at, value| {
            let block: FileBlock = keys::decode(&wanted[at], value)?;
            let (BlockOwner { file, .. }, id) = owners[at];
            if at == blocks.len() && block.block.id == id {
                blocks.push(StoredBlock { file, replication: 0, block, is_recent: false });
            }
            Ok(())
        })?;
        if let Some((_, id)) = owners.get(blocks.len()) {
            let key = keys::block_owner(*id);
            return Err(keys::corrupt(&key, "its file does not have the block".into()));
        }
        let indexes = Vec::from_iter(owners.iter().map(|(owner, _)| owner.index));
        let mut done = 0;
        while done < blocks.len() {
            let group = blocks[done].file >> 8;
            let end = blocks.partition_point(|stored| stored.file >> 8 <= group);
            done += self.join_inodes(&mut blocks[done..end], &indexes[done..end])?;
        }
        Ok(blocks)
    }

    /// Visits the rows with these ascending keys, each with the position of its key.
    fn visit_keys(
        &self,
        wanted: &[Vec<u8>],
        mut visit: impl FnMut(usize, &[u8]) -> Result<(), RowsError>,
    ) -> Result<(), RowsError> {
        let mut at = 0;
        while let Some(start) = wanted.get(at) {
            // The table and 256 ids. Without a bound, a seek could pass very many deleted rows.
            let prefix = &start[..8];
            let end = at + wanted[at..].partition_point(|key| key.starts_with(prefix));
            let mut skipped = 0;
            self.scan_while(prefix, start, |key, value| {
                skipped += 1;
                while at < end && wanted[at].as_slice() <= key {
                    if wanted[at].as_slice() == key {
                        visit(at, value)?;
                    }
                    (at, skipped) = (at + 1, 0);
                }
                Ok(at < end && skipped < MAX_SKIPPED)
            })?;
            if skipped < MAX_SKIPPED {
                at = end;
            }
        }
        Ok(())
    }

    /// The id that the next inode gets.
    pub fn next_inode(&self) -> u64 {
        self.state.next_inode
    }

    /// Completes the first blocks from their inodes, with one seek. Returns their number.
    fn join_inodes(&self, blocks: &mut [StoredBlock], indexes: &[u32]) -> Result<usize, RowsError> {
        let (start, mut done, mut skipped) = (keys::inode(blocks[0].file), 0, 0);
        // With the table alone as the prefix, the store would read far ahead after each seek.
        self.scan_while(&start[..2], &start, |key, value| {
            if keys::trailing_id(key) != Some(blocks[done].file) {
                skipped += 1;
                return Ok(skipped < MAX_SKIPPED);
            }
            let (id, Body::BlockFile(file, Blocks { count })) = id_and_body(key, value)? else {
                return Ok(false);
            };
            while let Some(stored) = blocks.get_mut(done).filter(|next| next.file == id) {
                stored.replication = stored.block.replication(file.replication);
                stored.is_recent = file.lease.is_some() && count.saturating_sub(indexes[done]) <= 2;
                (done, skipped) = (done + 1, 0);
            }
            Ok(done < blocks.len())
        })?;
        if done == 0 {
            return Err(keys::corrupt(&start, "it has blocks, but is no file".into()));
        }
        Ok(done)
    }

    pub(crate) fn scan_while(
        &self,
        prefix: &[u8],
        start: &[u8],
        visit: impl FnMut(&[u8], &[u8]) -> Result<bool, RowsError>,
    ) -> Result<(), RowsError> {
        scan_while(self.rows, prefix, start, visit)
    }
}

/// Visits the rows with `prefix` from `start` on, as long as `visit` returns true.
pub(crate) fn scan_while<R: Rows + ?Sized>(
    rows: &R,
    prefix: &[u8],
    start: &[u8],
    mut visit: impl FnMut(&[u8], &[u8]) -> Result<bool, RowsError>,
) -> Result<(), RowsError> {
    let mut result = Ok(());
    rows.scan(prefix, Bound::Included(start), &mut |key, value| match visit(key, value) {
        Ok(true) => ControlFlow::Continue(()),
        last => {
            result = last.map(|_| ());
            ControlFlow::Break(())
        }
    })?;
    result
}

/// Decodes an inode without copying its names. The head of a form never changes.
fn id_and_body(key: &[u8], value: &[u8]) -> Result<(u64, Body), RowsError> {
    type Head<'a> = (u64, u64, [&'a [u8]; 3], u16, i64, i64, Option<StoredAcl>, u16, Body);
    match positional::take::<Head<'_>>(keys::raw_body(key, value)?) {
        Ok(((id, .., body), _tail)) => Ok((id, body)),
        Err(error) => Err(keys::corrupt(key, error.to_string())),
    }
}

/// The reverse of [`keys::block`].
fn place(key: &[u8]) -> Option<BlockOwner> {
    let (head, index) = key.split_last_chunk()?;
    Some(BlockOwner { file: keys::trailing_id(head)?, index: u32::from_be_bytes(*index) })
}
