//! Chooses the DataNodes for the blocks that clients write, and reserves room on them.

use std::time::Instant;

use metafs_namespace::blocks::Target;
use metafs_types::striping::GroupId;

use super::Datanodes;
use crate::datanode::Datanode;
use crate::reservations::Purpose;
use crate::row::replica_ids;
use crate::state::State;
use crate::{Location, Registration, placement};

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
