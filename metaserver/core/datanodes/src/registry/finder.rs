//! Finds the replicas of a healthy block without an allocation, for the most frequent call.

use std::net::IpAddr;
use std::time::Instant;

use metafs_namespace::blocks::Block;
use metafs_namespace::settings::Service;
use rand::seq::SliceRandom as _;
use smallvec::SmallVec;

use super::Datanodes;
use crate::{DatanodeInfo, Distance, ReplicaState, StorageKind};

/// Where a good replica is.
pub struct EncodedLocation<'a> {
    /// The result of [`ReplicaFinder::encode`].
    pub datanode: &'a [u8],
    pub storage: &'a str,
    pub kind: StorageKind,
    distance: Distance,
}

/// It lasts for one call.
pub struct ReplicaFinder<'a> {
    pub datanodes: &'a Datanodes,
    pub client: IpAddr,
    pub now: Instant,
    /// All finders share its result until the DataNode's next heartbeat, report or order. So all
    /// must have the same function.
    pub encode: fn(DatanodeInfo) -> Vec<u8>,
}

impl ReplicaFinder<'_> {
    /// Does the same as [`Datanodes::locations`] and [`Datanodes::sort_for`] in the usual case.
    /// `found` runs under the lock, so it must not use the registry.
    ///
    /// Returns false, without a call of `found`, if the block has no replica, or one that is not
    /// good, or not on a healthy DataNode.
    pub fn healthy(&self, block: &Block, found: impl FnOnce(&[EncodedLocation<'_>])) -> bool {
        let state = self.datanodes.state.read();
        let client = state.position(self.client);
        let mut locations = SmallVec::<[EncodedLocation<'_>; 4]>::new();
        for (number, replica) in state.replicas_of(block.id) {
            let Some((datanode, storage)) = state.storage(number) else { continue };
            if replica.state != ReplicaState::Finalized
                || crate::state::block(&replica) != *block
                || datanode.service != Service::InService
                || datanode.is_stale(self.now)
                || datanode.orders.is_deleting(&replica)
            {
                return false;
            }
            let encode = || (self.encode)(state.info(datanode, self.now));
            locations.push(EncodedLocation {
                datanode: datanode.encoded.get_or_init(encode).as_slice(),
                storage: state.storage_id(number),
                kind: storage.kind,
                distance: client.distance(datanode.position()),
            });
        }
        if locations.is_empty() {
            return false;
        }
        locations.shuffle(&mut rand::rng());
        locations.sort_by_key(|location| location.distance);
        found(&locations);
        true
    }
}
