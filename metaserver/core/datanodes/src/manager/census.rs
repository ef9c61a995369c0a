//! Checks very many blocks by reading all blocks of the namespace in order: a *census*.
//!
//! That takes a small part of the time of looking each one up. A new leader starts with one.

use std::sync::Arc;

use metafs_namespace::blocks::StoredBlock;
use metafs_namespace::{Rows, RowsError, View};

use super::round::Round;
use crate::block_scan::BlockScan;
use crate::block_set::BlockSet;
use crate::lock::CORES;
use crate::replicas::StorageNumber;
use crate::state::State;
use crate::storage_numbers::ByStorage;
use crate::{Replica, rules};

/// Limit of blocks that a thread reads in a step.
const STEP: usize = 16_384;

/// Limit of threads, because urgent blocks wait until all blocks of a step are checked.
const MAX_THREADS: usize = 32;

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
    /// `waiting` lacks reported blocks, until a search has found them.
    pub awaits_search: bool,
    scan: BlockScan,
}

/// Whether a census is the faster way to check these blocks.
pub(super) fn pays_for(blocks: &BlockSet, round: &Round) -> bool {
    blocks.len() > (round.reported_blocks / BLOCKS_PER_LOOKUP).max(STEP as u64)
}

impl Census {
    pub fn is_done(&self) -> bool {
        !self.is_due && !self.scan.is_running() && self.waiting.is_empty()
    }

    /// Whether a census of several steps waits for reports, which would make it start again.
    pub fn is_paused(&self, round: &Round) -> bool {
        self.scan.is_running() && round.awaits_reports
    }

    pub fn unchecked(&self) -> u64 {
        self.waiting.len() + self.unseen.len()
    }

    /// Returns the next blocks to check. Adds those to `backlog` that must be looked up.
    pub fn advance<R: Rows + Sync + ?Sized>(
        &mut self,
        view: &View<'_, R>,
        round: &Round,
        backlog: &mut BlockSet,
    ) -> Result<Vec<Vec<StoredBlock>>, RowsError> {
        if self.is_paused(round) {
            return Ok(Vec::new());
        }
        if !self.scan.is_running() {
            self.unseen = std::mem::take(&mut self.waiting);
            if std::mem::take(&mut self.is_due) || pays_for(&self.unseen, round) {
                self.scan = BlockScan::start();
            }
        }
        let mut parts = self.scan.step(view, MAX_THREADS.min(*CORES), STEP)?;
        parts.retain(|blocks| !blocks.is_empty());
        for blocks in &parts {
            let mut seen = BlockSet::default();
            seen.extend(blocks.iter().map(|stored| stored.block.block.id));
            self.waiting.remove_all(&seen);
            self.unseen.remove_all(&seen);
        }
        if !self.scan.is_running() {
            backlog.insert_all(&std::mem::take(&mut self.unseen));
        }
        Ok(parts)
    }
}

/// Recognizes most blocks as sound, without looking up their DataNodes.
pub(super) struct Sieve {
    /// The racks of the storages in service. A later change of one has its blocks checked again.
    racks: ByStorage<u32>,
    /// The names at the positions in `racks`.
    names: Vec<Arc<str>>,
}

impl Sieve {
    pub fn new(state: &State, round: &Round) -> Self {
        let datanodes = || state.in_service(round.now);
        let racks =
            datanodes().zip(0_u32..).flat_map(|(d, rack)| d.numbers().map(move |at| (at, rack)));
        Self { racks: racks.collect(), names: datanodes().map(|d| d.rack.clone()).collect() }
    }

    /// Returns each block, the last one first, with whether it is sound.
    pub fn sift<'b>(
        &self,
        state: &State,
        round: &Round,
        blocks: &'b [StoredBlock],
    ) -> impl Iterator<Item = (&'b StoredBlock, bool)> {
        let ids = blocks.iter().rev().map(|stored| stored.block.block.id);
        blocks.iter().rev().zip(state.replicas.replicas_of_each(ids)).map(|(stored, replicas)| {
            let shown = replicas.filter(|(at, replica)| !state.leftovers.hides(*at, replica.block));
            (stored, self.is_sound(round, stored, shown))
        })
    }

    fn is_sound(
        &self,
        round: &Round,
        stored: &StoredBlock,
        replicas: impl Iterator<Item = (StorageNumber, Replica)>,
    ) -> bool {
        let block = &stored.block.block;
        let rack = |at| self.racks.get(at).map(|position| &*self.names[*position as usize]);
        let replicas = replicas.map(|(at, replica)| (rack(at), replica));
        rules::is_sound(stored, replicas, round.has_racks)
            && !rules::is_future(&round.pool, &round.jumps, block.id, block.generation_stamp)
    }
}
