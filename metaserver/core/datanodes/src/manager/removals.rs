//! Keeps the replicas of removed blocks until the backup contains their removal.
//!
//! Otherwise a restore could bring back a file without its data. Nothing is stored for this: a
//! block that a view lacks was removed at that view's log index or before.

use std::time::{Duration, Instant};

use super::round::Round;
use crate::Datanodes;
use crate::block_set::BlockSet;

/// A backup that lags by this time has stalled.
const STALLED_AFTER: Duration = Duration::from_secs(10);

/// Blocks that were removed up to a log index.
#[derive(Debug, Default)]
struct Batch {
    index: u64,
    blocks: BlockSet,
}

#[derive(Debug, Default)]
pub(super) struct Removals {
    /// Gets all new blocks.
    open: Batch,
    /// Waits for the backup. Its index is fixed, so the backup reaches it.
    closed: Batch,
    /// When `closed` was closed.
    since: Option<Instant>,
    /// Blocks whose replicas may be deleted.
    released: BlockSet,
    /// Removals up to this log index were released, and the backup has not reached it yet.
    ahead: Option<u64>,
}

impl Removals {
    /// Whether the replicas of a removed block may be deleted. If not, [`Self::release`] returns
    /// the block later.
    pub fn may_delete(&mut self, id: u64, round: &Round) -> bool {
        if round.progress.is_backed_up(round.progress.applied) || self.released.contains(id) {
            return true;
        }
        if !self.closed.blocks.contains(id) {
            self.open.index = round.progress.applied;
            self.open.blocks.insert(id);
        }
        false
    }

    /// Forgets a block that has no replicas any more.
    pub fn forget(&mut self, id: u64) {
        for set in [&mut self.open.blocks, &mut self.closed.blocks, &mut self.released] {
            set.remove(id);
        }
    }

    /// Returns the blocks whose wait has ended.
    pub fn release(&mut self, round: &Round, datanodes: &Datanodes) -> BlockSet {
        self.ahead = self.ahead.filter(|index| !round.progress.is_backed_up(*index));
        if !self.closed.blocks.is_empty() && !round.progress.is_backed_up(self.closed.index) {
            let has_stalled = self.since.is_some_and(|since| round.now >= since + STALLED_AFTER);
            if !has_stalled || round.short_types.is_empty() {
                return BlockSet::default();
            }
            return self.release_early(round, datanodes);
        }
        self.since = Some(round.now);
        let blocks = std::mem::replace(&mut self.closed, std::mem::take(&mut self.open)).blocks;
        self.released.insert_all(&blocks);
        blocks
    }

    /// Ends the wait of the older blocks that have a replica on a type without room.
    fn release_early(&mut self, round: &Round, datanodes: &Datanodes) -> BlockSet {
        let frees_room = |id: &u64| {
            let state = datanodes.state.read();
            let mut storages =
                state.row_replicas(*id).filter_map(|(number, _)| state.storage(number));
            storages.any(|(_, storage)| round.short_types.contains(&storage.kind))
        };
        self.since = Some(round.now);
        let mut blocks = BlockSet::default();
        for batch in [&mut self.closed, &mut self.open] {
            blocks.extend(batch.blocks.from(0).filter(frees_room));
            if !blocks.is_empty() {
                tracing::warn!(
                    blocks = blocks.len(),
                    "the DataNodes are nearly full; deleting blocks whose removal is not backed up"
                );
                batch.blocks.remove_all(&blocks);
                self.ahead = self.ahead.max(Some(batch.index));
                break;
            }
        }
        self.released.insert_all(&blocks);
        blocks
    }

    pub fn waiting(&self) -> u64 {
        self.open.blocks.len() + self.closed.blocks.len()
    }

    pub fn is_ahead_of_backup(&self) -> bool {
        self.ahead.is_some()
    }
}
