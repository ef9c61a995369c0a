//! Finds the replicas that belong to a row: those of a block, or all internal blocks of a group.

use std::ops::RangeInclusive;
use std::time::Instant;

use metafs_namespace::blocks::Block;
use metafs_types::striping::{GroupId, InternalId, MAX_WIDTH};

use crate::replicas::{Found, StorageNumber};
use crate::rules::Holder;
use crate::rules::groups::{Indices, Spread};
use crate::state::{State, block};
use crate::{Replica, ReplicaState, Version};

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
        match InternalId::of(row) {
            Some(id) => Found::Internal(self.group_replicas(id.group())),
            None => Found::Plain(self.replicas_of(row)),
        }
    }

    /// The replicas of all internal blocks, ordered by index.
    pub fn group_replicas(&self, group: GroupId) -> impl Iterator<Item = (StorageNumber, Replica)> {
        self.replicas
            .group_replicas(group)
            .filter(|(at, own)| !self.leftovers.hides(*at, own.block))
    }

    /// See [`crate::Datanodes::has_replica`].
    pub fn has_replica(&self, wanted: Version) -> bool {
        let is_exact = |at: StorageNumber, replica: &Replica, wanted: Block| {
            replica.state == ReplicaState::Finalized
                && block(replica) == wanted
                && self.storage(at).is_some()
        };
        let Some(group) = wanted.group() else {
            return self
                .replicas_of(wanted.block.id)
                .any(|(at, own)| is_exact(at, &own, wanted.block));
        };
        let exact = self.group_replicas(group.id).filter_map(|(at, own)| {
            let index = InternalId::of(own.block)?.index();
            (own.length > 0 && is_exact(at, &own, group.internal(index))).then_some(index)
        });
        Indices::from_iter(exact).count() >= group.needed()
    }

    /// Like [`Self::holders`], for all indices of a group, in their order.
    pub fn row_holders(&self, row: u64, now: Instant) -> Vec<Holder> {
        self.row_replicas(row).filter_map(|(at, own)| self.holder(at, own, now)).collect()
    }

    /// Whether one replica of a block passes a test, or enough indices to restore a group.
    pub fn has_enough(
        &self,
        version: Version,
        test: impl Fn(&Holder, &Block) -> bool,
        now: Instant,
    ) -> bool {
        let block = &version.block;
        match version.group() {
            Some(group) => {
                group.indices(&self.row_holders(block.id, now), test).count() >= group.needed()
            }
            None => self.holders(block.id, now).iter().any(|own| test(own, block)),
        }
    }

    pub fn spread(&self, now: Instant) -> Spread {
        Spread::of(self.tally(now).rack_sizes())
    }
}
