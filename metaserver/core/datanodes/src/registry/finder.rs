//! Finds the replicas of a healthy block without an allocation, for the most frequent call.

use std::net::IpAddr;
use std::time::Instant;

use metafs_namespace::blocks::Block;
use metafs_namespace::settings::Service;
use metafs_types::striping::{InternalId, MAX_WIDTH, Striping};
use rand::seq::SliceRandom as _;
use smallvec::SmallVec;

use super::Datanodes;
use crate::datanode::Datanode;
use crate::replicas::StorageNumber;
use crate::state::State;
use crate::storages::Storage;
use crate::{DatanodeInfo, Distance, Replica, ReplicaState, StorageKind, Version};

type ByIndex<T> = SmallVec<T, { MAX_WIDTH as usize }>;

/// Where a good replica is.
pub struct EncodedLocation<'a> {
    /// The result of [`ReplicaFinder::encode`].
    pub datanode: &'a [u8],
    pub storage: &'a str,
    pub kind: StorageKind,
    /// The index of an internal block. It is 0 for any other replica.
    pub index: u8,
    distance: Option<Distance>,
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
        let mut locations = SmallVec::<EncodedLocation<'_>, 4>::new();
        for (number, replica) in state.replicas_of(block.id) {
            let Some((datanode, storage)) = state.storage(number) else { continue };
            if !self.is_healthy(datanode, &replica, block) {
                return false;
            }
            let distance = Some(client.distance(datanode.position()));
            locations.push(EncodedLocation {
                distance,
                ..self.locate(&state, number, datanode, storage)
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

    /// Like [`Self::healthy`]. It also returns false if an index has several replicas, or a DataNode
    /// several indices, so that there is no order to choose.
    pub fn healthy_group(
        &self,
        block: &Block,
        striping: Striping,
        found: impl FnOnce(&[EncodedLocation<'_>]),
    ) -> bool {
        let version = Version { block: *block, striping: Some(striping) };
        let Some(group) = version.group() else { return false };
        let state = self.datanodes.state.read();
        // Among thousands of DataNodes, each of these lookups misses the CPU's caches. In short loops
        // of their own, it waits for those of all replicas at once.
        let replicas = ByIndex::from_iter(state.group_replicas(group.id));
        let datanodes = ByIndex::from_iter(replicas.iter().map(|(at, _)| state.last_owner(*at)));
        let storages = ByIndex::from_iter(replicas.iter().zip(&datanodes).map(|((at, _), own)| {
            own.and_then(|datanode| Some((datanode, datanode.storages.with_number(*at)?)))
        }));
        let (mut locations, mut used) = (ByIndex::<EncodedLocation<'_>>::new(), ByIndex::new());
        for (&(number, replica), &storage) in replicas.iter().zip(&storages) {
            let index = InternalId::of(replica.block).map_or(0, InternalId::index);
            let part = group.internal(index);
            let Some((datanode, storage)) = storage else { continue };
            if part.length == 0 || !datanode.is_live(self.now) {
                continue;
            }
            if !self.is_healthy(datanode, &replica, &part)
                || locations.last().is_some_and(|last| last.index == index)
                || used.contains(&datanode.index)
            {
                return false;
            }
            used.push(datanode.index);
            locations
                .push(EncodedLocation { index, ..self.locate(&state, number, datanode, storage) });
        }
        let is_readable = locations.len() >= group.needed().max(1);
        if is_readable {
            found(&locations);
        }
        is_readable
    }

    #[inline]
    fn is_healthy(&self, datanode: &Datanode, replica: &Replica, block: &Block) -> bool {
        replica.state == ReplicaState::Finalized
            && crate::state::block(replica) == *block
            && datanode.service == Service::InService
            && !datanode.is_stale(self.now)
            && !datanode.orders.is_deleting(replica)
    }

    #[inline]
    fn locate<'s>(
        &self,
        state: &'s State,
        number: StorageNumber,
        datanode: &'s Datanode,
        storage: &Storage,
    ) -> EncodedLocation<'s> {
        let encode = || (self.encode)(state.info(datanode, self.now));
        EncodedLocation {
            datanode: datanode.encoded.get_or_init(encode).as_slice(),
            storage: state.storage_id(number),
            kind: storage.kind,
            index: 0,
            distance: None,
        }
    }
}
