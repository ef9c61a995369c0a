//! Reads all blocks of the namespace in steps, with a range of files for each thread.

use std::panic::resume_unwind;
use std::thread;

use metafs_namespace::blocks::{BlockOwner, StoredBlock};
use metafs_namespace::{Rows, RowsError, View};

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
        let Some((first, others)) = self.ranges.split_first() else { return Ok(Vec::new()) };
        let results = thread::scope(|scope| {
            let mut started = Vec::new();
            for &range in others {
                let builder = thread::Builder::new().name("block-scan".into());
                started.push((range, builder.spawn_scoped(scope, move || read(range))));
            }
            let mut results = vec![read(*first)];
            results.extend(started.into_iter().map(|(range, thread)| match thread {
                Ok(thread) => thread.join().unwrap_or_else(|panic| resume_unwind(panic)),
                Err(_) => read(range),
            }));
            results
        });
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
