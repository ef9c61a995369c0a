//! Chooses the DataNodes for the blocks that clients write, and reserves room on them.

use std::time::Instant;

use metafs_namespace::blocks::{Block, Target};
use metafs_types::striping::GroupId;

use super::Datanodes;
use crate::datanode::Datanode;
use crate::reservations::Purpose;
use crate::row::replica_ids;
use crate::state::State;
use crate::{Location, Registration, Replica, ReplicaEvent, ReplicaState, Version, placement};

/// So many added blocks are remembered. They matter only until the first reports have arrived.
const MAX_FIRST_ADDED: u64 = 1 << 20;

impl Datanodes {
    /// Chooses DataNodes for new replicas of a block; see [`placement`]. It reserves no room.
    pub fn choose(&self, request: &placement::Request, now: Instant) -> Vec<Location> {
        self.choose_among(request, |_| true, now)
    }

    /// Like [`Self::choose`], in the form that the namespace stores.
    pub fn choose_targets(&self, request: &placement::Request, now: Instant) -> Vec<Target> {
        self.state.read().choose_as(request, &|_| true, &mut rand::rng(), now, |own| Target {
            datanode: own.datanode.registration.uuid.clone(),
            storage: own.storage.storage.clone(),
        })
    }

    /// Like [`Self::choose`]. `is_fit` runs under the lock, so it must not use this registry.
    pub fn choose_among(
        &self,
        request: &placement::Request,
        is_fit: impl Fn(&Registration) -> bool,
        now: Instant,
    ) -> Vec<Location> {
        let is_fit = |datanode: &Datanode| is_fit(&datanode.registration);
        self.state.read().choose(request, &is_fit, &mut rand::rng(), now)
    }

    /// Reserves room for a block that the namespace has. A repeated call reserves no more.
    pub fn reserve(&self, id: u64, targets: &[Target], bytes: u64) {
        reserve_pipeline(&mut self.state.write(), id, targets, bytes);
    }

    /// Like [`Self::reserve`], and records the block for [`Self::is_unconfirmed`].
    pub fn expect_block(&self, id: u64, targets: &[Target], bytes: u64) {
        let mut state = self.state.write();
        state.unconfirmed.insert(id);
        // A repeated call may get the block of a former leader, on DataNodes that are unknown here.
        if state.first_added.len() < MAX_FIRST_ADDED
            && targets.iter().all(|to| to.is_hole() || state.datanodes.contains_key(&to.datanode))
        {
            state.first_added.insert(id);
        }
        reserve_pipeline(&mut state, id, targets, bytes);
    }

    /// Records the replicas that a recovery has finalized, because their DataNodes may hold their
    /// reports back. Each target of a group has the internal block of its position.
    ///
    /// `source` is the block that the recovery has begun with. A DataNode that is not known to have
    /// it may have lost its replica since, unless the first report of the block is still to come.
    pub fn note_recovered(&self, source: u64, version: Version, targets: &[Target], now: Instant) {
        let mut holders = self.pipeline_of(version.block.id, targets, now);
        {
            let state = self.state.read();
            let known = state.row_holders(source, now);
            let is_known = |uuid: &str| {
                let index = state.datanodes.get(uuid).map(|datanode| datanode.index);
                known.iter().any(|own| Some(own.datanode) == index)
            };
            let is_new = state.unconfirmed.contains(source);
            holders.retain(|own| is_new || is_known(&own.datanode.registration.uuid));
        }
        for holder in holders {
            let internal = version.group().zip(holder.index).map(|(own, at)| own.internal(at));
            let Block { id, generation_stamp, length } = internal.unwrap_or(version.block);
            let replica =
                Replica { block: id, generation_stamp, length, state: ReplicaState::Finalized };
            let (uuid, events) =
                (&holder.datanode.registration.uuid, [(replica, ReplicaEvent::Received)]);
            // A DataNode that has to register again sends a full report.
            self.incremental_report(uuid, &holder.storage, holder.kind, &events).ok();
        }
    }

    /// Releases the room of a block on the DataNodes that its writer has given up. `kept` has the
    /// UUIDs of the others.
    pub fn release(&self, id: u64, kept: &[String]) {
        let mut state = self.state.write();
        for replica in replica_ids(id) {
            state.release(replica, |datanode, purpose| {
                purpose == Purpose::Write && !kept.contains(&datanode.registration.uuid)
            });
        }
    }
}

/// Each target of a group reports the internal block of its position.
fn reserve_pipeline(state: &mut State, id: u64, targets: &[Target], bytes: u64) {
    if GroupId::of(id).is_none() {
        return state.reserve(id, targets, bytes, Purpose::Write);
    }
    for (internal, target) in replica_ids(id).zip(targets) {
        state.reserve(internal, std::slice::from_ref(target), bytes, Purpose::Write);
    }
}
