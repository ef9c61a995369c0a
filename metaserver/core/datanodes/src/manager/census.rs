//! Checks very many blocks by reading all blocks of the namespace in order: a *census*.
//!
//! That takes a small part of the time of looking each one up. A new leader starts with one.

use std::sync::Arc;

use metafs_namespace::blocks::{BlockOwner, StoredBlock};
use metafs_namespace::{Rows, RowsError, View};

use super::round::Round;
use crate::block_set::BlockSet;
use crate::rules;
use crate::state::State;
use crate::storage_numbers::ByStorage;

/// Limit of blocks that a step reads.
const STEP: usize = 16_384;

/// A census reads so many blocks in the time of one lookup.
const BLOCKS_PER_LOOKUP: u64 = 16;

#[derive(Debug, Default)]
pub(super) struct Census {
    /// Blocks to check, by a census if they are many.
    pub waiting: BlockSet,
    /// Those that waited when the census started. What remains at its end is in no file.
    unseen: BlockSet,
    /// A census must start, however few blocks wait.
    pub is_due: bool,
    /// Where the running census continues.
    next: Option<BlockOwner>,
}

/// Whether a census is the faster way to check these blocks.
pub(super) fn pays_for(blocks: &BlockSet, round: &Round) -> bool {
    blocks.len() > (round.reported_blocks / BLOCKS_PER_LOOKUP).max(STEP as u64)
}

impl Census {
    pub fn is_done(&self) -> bool {
        !self.is_due && self.next.is_none() && self.waiting.is_empty()
    }

    /// Whether a census of several steps waits for reports, which would make it start again.
    pub fn is_paused(&self, round: &Round) -> bool {
        self.next.is_some() && round.awaits_reports
    }

    pub fn unchecked(&self) -> u64 {
        self.waiting.len() + self.unseen.len()
    }

    /// Returns the next blocks to check. Adds those to `backlog` that must be looked up.
    pub fn advance<R: Rows + ?Sized>(
        &mut self,
        view: &View<'_, R>,
        round: &Round,
        backlog: &mut BlockSet,
    ) -> Result<Vec<StoredBlock>, RowsError> {
        if self.is_paused(round) {
            return Ok(Vec::new());
        }
        if self.next.is_none() {
            self.unseen = std::mem::take(&mut self.waiting);
            let starts = std::mem::take(&mut self.is_due) || pays_for(&self.unseen, round);
            self.next = starts.then_some(BlockOwner { file: 0, index: 0 });
        }
        let mut blocks = Vec::new();
        if let Some(from) = self.next {
            (blocks, self.next) = view.scan_blocks(from, STEP)?;
            let mut seen = BlockSet::default();
            seen.extend(blocks.iter().map(|stored| stored.block.block.id));
            self.waiting.remove_all(&seen);
            self.unseen.remove_all(&seen);
        }
        if self.next.is_none() {
            backlog.insert_all(&std::mem::take(&mut self.unseen));
        }
        Ok(blocks)
    }
}

/// Recognizes most blocks as sound, without looking up their DataNodes.
pub(super) struct Sieve {
    /// The racks of the storages in service. A later change of one has its blocks checked again.
    racks: ByStorage<Arc<str>>,
}

impl Sieve {
    pub fn new(state: &State, round: &Round) -> Self {
        let datanodes = state.in_service(round.now);
        let racks = datanodes.flat_map(|d| d.numbers().map(|storage| (storage, d.rack.clone())));
        Self { racks: racks.collect() }
    }

    pub fn is_sound(&self, state: &State, round: &Round, stored: &StoredBlock) -> bool {
        let block = &stored.block.block;
        let replicas = state.replicas_of(block.id);
        let replicas = replicas.map(|(at, replica)| (self.racks.get(at).map(|r| &**r), replica));
        rules::is_sound(stored, replicas, round.has_racks)
            && !rules::is_future(&round.pool, &round.jumps, block.id, block.generation_stamp)
    }
}
