//! Reads many blocks of the namespace on several threads: all in steps, or some by their ids.

use metafs_namespace::blocks::{BlockOwner, StoredBlock};
use metafs_namespace::rows::parallel::in_parallel;
use metafs_namespace::{Rows, RowsError, View};

/// Up to so many blocks are looked up one by one, through RocksDB's cache.
const FEW: usize = 64;

/// Limit of threads that look blocks up. They wait for the disk, so they may outnumber the cores.
const LOOKUP_THREADS: usize = 16;

/// So many lookups are worth a thread.
const MIN_SHARE: usize = 256;

/// Returns those of these blocks that exist, sorted by id.
pub(crate) fn look_up<R: Rows + Sync + ?Sized>(
    view: &View<'_, R>,
    ids: &[u64],
) -> Result<Vec<StoredBlock>, RowsError> {
    let mut ids = ids.to_vec();
    ids.sort_unstable();
    ids.dedup();
    if ids.len() <= FEW {
        return ids.iter().filter_map(|id| view.block_by_id(*id).transpose()).collect();
    }
    let shares = ids.chunks(ids.len().div_ceil(LOOKUP_THREADS).max(MIN_SHARE));
    let mut found: Vec<StoredBlock> = Vec::with_capacity(ids.len());
    for blocks in in_parallel("block-lookup", shares, |share| view.blocks_by_id(share)) {
        found.extend(blocks?);
    }
    found.sort_unstable_by_key(|stored| stored.block.block.id);
    Ok(found)
}

/// What a scan has yet to read. The default is a scan that has ended.
#[derive(Debug, Default)]
pub struct BlockScan {
    /// The next place and the last file of each range.
    ranges: Vec<(BlockOwner, u64)>,
}

impl BlockScan {
    /// Starts with one range, so that a small namespace needs no thread.
    pub fn start() -> Self {
        Self { ranges: vec![(BlockOwner { file: 0, index: 0 }, u64::MAX)] }
    }

    pub fn is_running(&self) -> bool {
        !self.ranges.is_empty()
    }

    /// Reads up to `limit` blocks of each range. The next step has up to `threads` ranges.
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn step<R: Rows + Sync + ?Sized>(
        &mut self,
        view: &View<'_, R>,
        threads: usize,
        limit: usize,
    ) -> Result<Vec<Vec<StoredBlock>>, RowsError> {
        let read = |(from, last): (BlockOwner, u64)| view.scan_blocks_through(from, last, limit);
        let results = in_parallel("block-scan", self.ranges.iter().copied(), read);
        let (mut parts, mut ranges) = (Vec::new(), Vec::new());
        for (result, (_, last)) in results.into_iter().zip(&self.ranges) {
            let (blocks, next) = result?;
            parts.push(blocks);
            ranges.extend(next.map(|next| (next, *last)));
        }
        self.ranges = ranges;
        self.split(threads, view.next_inode());
        Ok(parts)
    }

    /// Halves the widest ranges until there are `count`.
    fn split(&mut self, count: usize, next_inode: u64) {
        let width =
            |(from, last): (BlockOwner, u64)| last.min(next_inode).saturating_sub(from.file);
        while self.ranges.len() < count {
            let widest = self.ranges.iter_mut().max_by_key(|range| width(**range));
            let Some(range) = widest.filter(|range| width(**range) > 0) else { return };
            let middle = range.0.file + width(*range) / 2;
            let last = std::mem::replace(&mut range.1, middle);
            self.ranges.push((BlockOwner { file: middle + 1, index: 0 }, last));
        }
    }
}
