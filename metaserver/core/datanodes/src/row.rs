//! Finds the replicas that belong to a row: those of a block, or all internal blocks of a group.

use std::ops::RangeInclusive;
use std::time::Instant;

use metafs_types::striping::{GroupId, InternalId, MAX_WIDTH};

use crate::Replica;
use crate::replicas::StorageNumber;
use crate::rules::Holder;
use crate::rules::groups::Spread;
use crate::state::State;

/// The ids of groups and of their internal blocks follow those of all replicated blocks.
pub(crate) const FIRST_GROUP: u64 = GroupId::numbered(0).get();

/// The ids under which DataNodes may store a block or a group.
pub(crate) fn replica_ids(row: u64) -> RangeInclusive<u64> {
    match InternalId::of(row).map(InternalId::group) {
        Some(group) => group.get()..=group.internal(MAX_WIDTH - 1).get(),
        None => row..=row,
    }
}

impl State {
    /// Like [`Self::replicas_of`], for all indices of a group.
    pub fn row_replicas(&self, row: u64) -> impl Iterator<Item = (StorageNumber, Replica)> {
        replica_ids(row).flat_map(move |id| self.replicas_of(id))
    }

    /// Like [`Self::holders`], for all indices of a group, in their order.
    pub fn row_holders(&self, row: u64, now: Instant) -> Vec<Holder> {
        match InternalId::of(row) {
            Some(_) => replica_ids(row).flat_map(|id| self.holders(id, now)).collect(),
            None => self.holders(row, now),
        }
    }

    pub fn spread(&self, now: Instant) -> Spread {
        Spread::of(self.tally(now).rack_sizes())
    }
}
