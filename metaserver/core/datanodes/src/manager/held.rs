//! Counts the blocks of HDFS that no file has, and that stay until the move is finalized.
//!
//! The size is added up in passes over these blocks, so that it needs no memory for each.

use crate::block_set::BlockSet;
use crate::state::State;

/// Limit of blocks that a step adds up.
const STEP: usize = 4096;

#[derive(Debug, Default)]
pub(super) struct Held {
    /// See [`metafs_namespace::blocks::BlockPool::held_through`].
    through: u64,
    blocks: BlockSet,
    /// A block was checked since the running pass began.
    is_outdated: bool,
    /// The next block of the running pass, and the bytes before it.
    pass: Option<(u64, u64)>,
    /// The result of the last pass: bytes in all replicas.
    bytes: u64,
}

impl Held {
    /// Notes the result of a block's check.
    pub fn set(&mut self, id: u64, is_held: bool) {
        if is_held || (!self.blocks.is_empty() && self.blocks.contains(id)) {
            self.blocks.set(id, is_held);
            self.is_outdated = true;
        }
    }

    /// Adds the blocks to `due` if the pool holds others than before.
    pub fn observe(&mut self, through: u64, due: &mut BlockSet) {
        if std::mem::replace(&mut self.through, through) != through {
            due.insert_all(&self.blocks);
        }
    }

    /// Continues the count. Returns the blocks and their bytes.
    pub fn count(&mut self, state: &State) -> (u64, u64) {
        let starts = self.pass.is_none() && std::mem::take(&mut self.is_outdated);
        if let Some((from, mut bytes)) = self.pass.or(starts.then_some((0, 0))) {
            let mut ids = self.blocks.from(from);
            for (_, replica) in ids.by_ref().take(STEP).flat_map(|id| state.row_replicas(id)) {
                bytes = bytes.saturating_add(replica.length);
            }
            self.pass = ids.next().map(|next| (next, bytes));
            if self.pass.is_none() {
                self.bytes = bytes;
            }
        }
        (self.blocks.len(), self.bytes)
    }
}
