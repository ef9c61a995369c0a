//! Records how many replicas each block could lose, so that no needed DataNode is taken away.

mod groups;

use std::collections::BTreeMap;

use metafs_namespace::blocks::{FileBlock, StoredBlock};
use metafs_namespace::settings::Service;
use metafs_types::striping::GroupId;
use metafs_types::{NeededGroup, PolicyInUse, Redundancy};

use super::round::Round;
use crate::ReplicaState;
use crate::block_set::BlockSet;
use crate::rules::groups::Group;
use crate::rules::{self, Condition, Holder};
use crate::state::State;

/// Limit of blocks that a list names.
const MAX_NAMED: usize = 5;

/// Sets of blocks by a key. No set is empty.
#[derive(Debug, Default)]
struct Keyed<K> {
    all: BlockSet,
    sets: BTreeMap<K, BlockSet>,
}

impl<K: Ord> Keyed<K> {
    fn set(&mut self, id: u64, key: Option<K>) {
        if key.as_ref().and_then(|key| self.sets.get(key)).is_some_and(|set| set.contains(id)) {
            return;
        }
        if self.all.remove(id) {
            self.sets.retain(|_, set| !(set.remove(id) && set.is_empty()));
        }
        if let Some(key) = key {
            self.all.insert(id);
            self.sets.entry(key).or_default().insert(id);
        }
    }
}

impl Keyed<String> {
    /// Puts a group into the sets of several DataNodes.
    fn set_all<'a>(&mut self, id: u64, uuids: impl Iterator<Item = &'a str>) {
        self.set(id, None);
        for uuid in uuids {
            self.all.insert(id);
            self.sets.entry(uuid.to_owned()).or_default().insert(id);
        }
    }

    fn first_of_each(&self) -> impl Iterator<Item = (String, u64)> {
        self.sets.iter().filter_map(|(uuid, set)| Some((uuid.clone(), set.from(0).next()?)))
    }
}

/// The results of the last check of each block. [`Redundancy`] says which replicas count.
#[derive(Debug, Default)]
pub(super) struct Reserves {
    /// Readable blocks with too few replicas, by their number.
    lacking: Keyed<u32>,
    /// Blocks that depend on one DataNode, by its UUID.
    last: Keyed<String>,
    /// Blocks with exactly two replicas, and groups that cannot lose two DataNodes.
    pairs: BlockSet,
    /// Blocks with several replicas that are all in one of several racks, and groups that cannot
    /// lose some rack.
    in_one_rack: BlockSet,
    /// Groups that cannot be read or written while a DataNode is stopped, by its UUID.
    without_spare: Keyed<String>,
    /// The numbers of all groups, which are denser than their ids. The key has the id of the
    /// policy, and its counts of data and parity blocks.
    policies: Keyed<(u8, u8, u8)>,
}

impl Reserves {
    /// Records a block that [`rules::is_sound`] has passed.
    pub fn record_sound(&mut self, state: &State, stored: &StoredBlock) {
        let id = stored.block.block.id;
        let only = (stored.replication == 1).then(|| {
            let (datanode, _) = state.storage(state.replicas_of(id).next()?.0)?;
            Some(datanode.registration.uuid.clone())
        });
        self.lacking.set(id, None);
        self.last.set(id, only.flatten());
        self.pairs.set(id, stored.replication == 2);
        self.in_one_rack.remove(id);
    }

    /// Whether [`Self::record_sound`] may change anything.
    pub fn concerns(&self, stored: &StoredBlock) -> bool {
        let sets = [&self.lacking.all, &self.last.all, &self.pairs, &self.in_one_rack];
        stored.replication <= 2 || sets.iter().any(|set| set.contains(stored.block.block.id))
    }

    /// Records any block. `stored` is `None` if no file has the block.
    pub fn record(
        &mut self,
        state: &State,
        round: &Round,
        id: u64,
        stored: Option<&StoredBlock>,
        holders: &[Holder],
    ) {
        if let Some(group) = stored.and_then(|own| Some((&own.block, Group::of(&own.block)?))) {
            return self.record_group(state, round, group, holders);
        }
        if let Some(removed) = GroupId::of(id) {
            self.without_spare.set(id, None);
            self.policies.set(removed.number(), None);
        }
        let usable = || holders.iter().filter(|h| stored.is_some_and(|s| has_data(&s.block, h)));
        let staying = usable().filter(|holder| {
            let standing = &holder.standing;
            standing.is_live && standing.service != Service::Decommission && !holder.may_vanish()
        });
        let mut places: Vec<_> = staying.map(|h| (state.uuid(h), &*h.standing.rack)).collect();
        if let Some(stored) = stored.filter(|_| !holders.is_empty()) {
            places.extend(unreported(state, round, &stored.block, holders));
        }
        let best = usable().max_by_key(|h| (h.standing.is_live, !h.standing.is_stale));
        let last = match places[..] {
            [] => best.map(|holder| state.uuid(holder)),
            [(uuid, _)] => Some(uuid),
            _ => None,
        };
        // The leader copies no block that is being written, and no replica in maintenance.
        let lacks = stored.is_some_and(|StoredBlock { block, replication, .. }| {
            let returns =
                |h: &&Holder| !h.standing.is_live && rules::is_in_maintenance(&block.block, h);
            !block.is_being_written()
                && best.is_some_and(|holder| holder.standing.is_live)
                && places.len() + usable().filter(returns).count() < usize::from(*replication)
        });
        let shares_rack = places.len() > 1 && places.iter().all(|(_, rack)| *rack == places[0].1);
        self.lacking.set(id, u32::try_from(places.len()).ok().filter(|_| lacks));
        self.last.set(id, last.map(str::to_owned));
        self.pairs.set(id, places.len() == 2);
        self.in_one_rack.set(id, round.has_racks && shares_rack);
    }

    /// `knows_racks`: there are several racks, and the checks cover all changes of them.
    pub fn summary(&self, missing: &BlockSet, knows_racks: bool) -> Redundancy {
        let first = |blocks: &BlockSet| blocks.from(0).take(MAX_NAMED).collect();
        let mut summary = Redundancy::default();
        if let Some((replicas, blocks)) = self.lacking.sets.first_key_value() {
            (summary.fewest_replicas, summary.under_replicated) = (Some(*replicas), first(blocks));
        }
        summary.missing = first(missing);
        summary.last_replicas = self.last.first_of_each().collect();
        let needed = |(uuid, id)| (uuid, NeededGroup { id, open_file: None });
        summary.groups_without_spare = self.without_spare.first_of_each().map(needed).collect();
        let policy = |(id, data, parity)| PolicyInUse { id, name: String::new(), data, parity };
        summary.policies = self.policies.sets.keys().copied().map(policy).collect();
        summary.survives_two = self.pairs.is_empty();
        summary.survives_rack = knows_racks && self.in_one_rack.is_empty();
        summary
    }
}

fn has_data(stored: &FileBlock, holder: &Holder) -> bool {
    match holder.condition(&stored.block) {
        Condition::Good | Condition::Finishing | Condition::Newer => true,
        Condition::Outdated => false,
        // The namespace does not know the length of a block that is being written.
        Condition::Corrupt => {
            stored.is_being_written() && holder.replica.state != ReplicaState::Damaged
        }
    }
}

/// Returns the UUIDs and racks of the DataNodes that receive a block, and have not reported it.
/// They do so only with their next heartbeat.
fn unreported<'a>(
    state: &'a State,
    round: &Round,
    stored: &'a FileBlock,
    holders: &[Holder],
) -> impl Iterator<Item = (&'a str, &'a str)> {
    stored.pipeline.iter().flatten().filter_map(move |target| {
        let datanode = state.datanodes.get(&target.datanode)?;
        let has_disk = datanode.storages.get(&target.storage)?.number.is_some();
        let is_reported = holders.iter().any(|holder| state.uuid(holder) == target.datanode);
        (has_disk && !is_reported && datanode.standing(round.now).is_in_service())
            .then_some((&*target.datanode, &*datanode.rack))
    })
}
