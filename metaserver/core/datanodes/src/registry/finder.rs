//! Finds the replicas of many blocks for one client, and describes each storage only once.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::net::IpAddr;
use std::time::Instant;

use metafs_namespace::blocks::Block;
use rand::seq::SliceRandom as _;

use super::Datanodes;
use crate::Location;
use crate::locality::Position;
use crate::replicas::StorageNumber;
use crate::rules::Holder;

/// It lasts for one call. `T` describes a storage with its DataNode.
pub struct ReplicaFinder<'a, T> {
    datanodes: &'a Datanodes,
    client: IpAddr,
    now: Instant,
    describe: fn(Location) -> T,
    /// Set once a block has replicas in several racks.
    position: Option<Position>,
    known: BTreeMap<StorageNumber, (IpAddr, T)>,
}

impl<'a, T> ReplicaFinder<'a, T> {
    pub fn new(
        datanodes: &'a Datanodes,
        client: IpAddr,
        now: Instant,
        describe: fn(Location) -> T,
    ) -> Self {
        Self { datanodes, client, now, describe, position: None, known: BTreeMap::new() }
    }

    /// Does the same as [`Datanodes::locations`] and [`Datanodes::sort_for`] in the usual case.
    ///
    /// `None`: the block has no replica, or one that is not good, or not on a healthy DataNode.
    pub fn healthy(&mut self, block: &Block) -> Option<Vec<&T>> {
        let state = self.datanodes.state.read();
        let mut holders = state.holders(block.id, self.now);
        let is_healthy =
            |own: &Holder| own.counts(block) && own.standing.is_live && !own.standing.is_stale;
        if holders.is_empty() || !holders.iter().all(is_healthy) {
            return None;
        }
        for holder in &holders {
            if let Entry::Vacant(unknown) = self.known.entry(holder.storage) {
                let location = state.locate(holder, self.now)?;
                unknown.insert((location.datanode.registration.ip, (self.describe)(location)));
            }
        }
        let has_racks = holders.windows(2).any(|two| two[0].standing.rack != two[1].standing.rack);
        let client = match has_racks {
            true => &*self.position.get_or_insert_with(|| state.position(self.client, true)),
            false => &state.position(self.client, false),
        };
        holders.shuffle(&mut rand::rng());
        holders.sort_by_key(|own| {
            state.machines.distance(client, self.known[&own.storage].0, &own.standing.rack)
        });
        Some(holders.iter().map(|own| &self.known[&own.storage].1).collect())
    }
}
