//! Tracks the open blocks that end where their objects end.
//!
//! That holds if their DataNodes are gone or have lost flushed bytes, and for all that were open at
//! a restored complete time. The latter have lost nothing of that time, so the leader closes their
//! files by itself. Any other restored block may end there too, so its recovery asks the store first.

use std::collections::BTreeMap;

use metafs_namespace::blocks::{Block, FileBlock};
use metafs_namespace::command::BlockOp;
use metafs_namespace::striping::block_number;

use super::Context;
use crate::ReplicaState;
use crate::block_set::BlockSet;
use crate::job_board::JobBoard;
use crate::manager::round::Round;
use crate::rules::{Condition, Holder, objects};

#[derive(Debug, Default)]
pub(in crate::manager) struct Ends {
    pub(super) blocks: BlockSet,
    /// Those of them that DataNodes must not recover now.
    held: BlockSet,
    /// Those of a complete time of which the store has all flushed bytes.
    whole: BlockSet,
    to_close: BTreeMap<u64, Block>,
}

/// What the search for the pieces of a block means for its recovery.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Search {
    Needless,
    Awaited,
    /// Only an archive, or a failing store that the cluster has left, holds the recovery up. That
    /// counts as a loss, so that a person sees it, and can give the search up.
    Stalled,
}

impl Context {
    /// Whether a block belongs to the [`Ends`].
    pub(super) fn is_end(&self, block: &FileBlock, holders: &[Holder]) -> bool {
        if !self.has_pieces || !block.is_open() {
            return false;
        }
        let may_have_more =
            self.is_inherited(block) && block.is_growing() && block.recovery.is_some();
        may_have_more || self.depends_on_store(block, holders)
    }

    /// Whether the recovery of such a block waits until the store was searched.
    ///
    /// Only after a restore can the store have more than the measured bytes.
    pub(super) fn search_for(
        &self,
        block: &FileBlock,
        holders: &[Holder],
        (has_failed, is_archived): (bool, bool),
    ) -> Search {
        let has_left = || !self.is_enabled || self.eras.foreign().next().is_some();
        let may_never_end = is_archived || (has_failed && has_left());
        let may_lose = block_number(block.block.id) < self.restored_below
            || (block.extent() > 0 && self.depends_on_store(block, holders));
        let can_recover = block.recovery.is_some()
            && !self.is_restored
            && !block.ends_at_flushed(self.flushed_through)
            && objects::has_usable_replica(block, holders);
        match (self.is_enabled || self.is_inherited(block), may_never_end) {
            (false, _) => Search::Needless,
            (true, true) if !may_lose => Search::Needless,
            (true, true) if can_recover => Search::Stalled,
            (true, _) => Search::Awaited,
        }
    }

    /// Whether the replicas of an open block cannot tell where it ends.
    fn depends_on_store(&self, block: &FileBlock, holders: &[Holder]) -> bool {
        let may_be_cut = block.recovery.is_some() && block.stored_length() < block.extent();
        let has = |own: &Holder| {
            let is_short = own.replica.state == ReplicaState::WaitingForRecovery
                && own.replica.length < block.extent();
            own.standing.is_live
                && own.condition(&block.block) != Condition::Outdated
                && !(may_be_cut && is_short)
        };
        let may_lack_mark = self.is_inherited(block) || may_be_cut;
        block.ends_at_flushed(self.flushed_through)
            || (block.is_growing() && may_lack_mark && !holders.iter().any(has))
    }

    /// How many bytes such a block may get. Those that its writer has recorded are no later ones.
    pub(super) fn limit_of_end(&self, block: &FileBlock) -> u64 {
        let is_exact = block.ends_at_flushed(self.flushed_through) || !block.is_growing();
        if is_exact { block.extent().max(block.block.length) } else { u64::MAX }
    }

    fn is_inherited(&self, block: &FileBlock) -> bool {
        block.line_stamp() <= self.eras.inherited_stamp()
    }
}

impl Ends {
    pub fn holds(&self, id: u64) -> bool {
        self.held.contains(id)
    }

    pub fn is_whole(&self, id: u64) -> bool {
        self.whole.contains(id)
    }

    pub(super) fn remove(&mut self, id: u64) {
        if self.blocks.remove(id) {
            self.held.remove(id);
            self.whole.remove(id);
        }
    }

    /// `is_probed`: a worker has read its objects, and the row has the result if it can.
    /// `awaits_search`: see [`Context::search_for`].
    pub(super) fn insert(
        &mut self,
        (context, round): (&Context, &Round),
        board: &JobBoard,
        block: &FileBlock,
        (is_probed, awaits_search): (bool, bool),
    ) {
        let id = block.block.id;
        let is_whole = is_probed
            && block.ends_at_flushed(context.flushed_through)
            && objects::stored_length(block, Some(board)) >= block.extent();
        self.blocks.insert(id);
        self.whole.set(id, is_whole);
        // A recovery would add later bytes, or drop bytes whose objects are not marked yet.
        self.held.set(id, is_whole || (!is_probed && awaits_search));
        if is_whole && round.may_command && !context.is_restored {
            self.to_close.insert(id, block.block);
        }
    }

    pub(super) fn take_proposals(&mut self) -> Vec<BlockOp> {
        std::mem::take(&mut self.to_close).into_values().map(BlockOp::GiveUp).collect()
    }
}
