//! Notices when DataNodes die, return, move or leave, and finds the blocks that this concerns.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use metafs_namespace::blocks::StoredBlock;
use metafs_namespace::settings::Service;
use metafs_namespace::storage_type::StorageType;
use metafs_types::striping::row_id;

use super::round::Round;
use crate::block_set::BlockSet;
use crate::fleet::Index;
use crate::rules::{Holder, Standing};
use crate::state::State;
use crate::storage_numbers::ByStorage;
use crate::{Datanodes, leaving};

/// Limit of slices that a step searches. They cover about a million blocks.
const SLICES: usize = 256;

/// One scan of all replicas, which finds the blocks of several DataNodes.
#[derive(Debug)]
struct Search {
    datanodes: BTreeSet<String>,
    /// Whether a storage's DataNode is live, and its UUID if it leaves.
    storages: ByStorage<(bool, Option<String>)>,
    next: u64,
}

#[derive(Debug, Default)]
pub(super) struct Topology {
    /// The DataNodes at the last step, with the times of their registrations, by UUID.
    known: BTreeMap<String, (Standing, Instant)>,
    /// The registrations whose full reports the last step has seen for the first time.
    reported: Vec<(Index, Instant)>,
    has_racks: bool,
    /// The blocks that need a DataNode that leaves, or that were not checked for it yet, by UUID.
    leaving: BTreeMap<String, BlockSet>,
    /// Those of `leaving` that have found no room on a storage type.
    lacking: BTreeMap<(String, StorageType), BlockSet>,
    /// The UUIDs of the DataNodes that wait for the next search.
    changed: BTreeSet<String>,
    search: Option<Search>,
    /// The groups that have a writer. They need DataNodes on which no search finds them yet.
    open_groups: BlockSet,
    /// A check of all blocks has ended, so `open_groups` is complete.
    knows_open_groups: bool,
    /// The open groups that a change of the DataNodes may concern.
    due_groups: BlockSet,
}

impl Topology {
    /// Notes the DataNodes whose blocks must be checked. Returns whether any DataNode has changed.
    pub fn update(&mut self, state: &State, round: &Round) -> bool {
        let leaves = |service| service != Service::InService;
        self.leaving.retain(|uuid, _| state.datanodes.get(uuid).is_some_and(|d| leaves(d.service)));
        self.lacking
            .retain(|(uuid, _), blocks| self.leaving.contains_key(uuid) && !blocks.is_empty());
        let concerns_all =
            std::mem::replace(&mut self.has_racks, round.has_racks) != round.has_racks;
        // Heartbeats wait meanwhile. Both lists have the same order, so none needs a lookup.
        let (mut known, mut changed) = (self.known.iter().peekable(), Vec::new());
        for (uuid, datanode) in state.datanodes.iter() {
            let present = (datanode.standing(round.now), datanode.registered);
            if datanode.is_reported && datanode.orders.registered_after.is_none() {
                self.reported.push((datanode.index, datanode.registered));
            }
            while known.next_if(|(other, _)| *other < uuid).is_some() {}
            if concerns_all
                || known.next_if(|(other, own)| *other == uuid && **own == present).is_none()
            {
                changed.push((uuid, datanode, present));
            }
        }
        let has_changed = !changed.is_empty();
        let is_new =
            |uuid: &str, time: Instant| self.known.get(uuid).is_none_or(|own| own.1 != time);
        if changed.iter().any(|(uuid, datanode, _)| is_new(uuid, datanode.registered)) {
            self.due_groups.insert_all(&self.open_groups);
        }
        for (uuid, datanode, present) in changed {
            let before = self.known.insert(uuid.clone(), present.clone()).map(|(before, _)| before);
            let Standing { rack, service, is_live, .. } = present.0;
            let is_same = before
                .is_some_and(|b| (&b.rack, b.service, b.is_live) == (&rack, service, is_live));
            if !is_same {
                let host = &datanode.registration.host_name;
                tracing::info!(host, uuid, %rack, ?service, is_live, "checking a DataNode's blocks");
            }
            if leaves(service) {
                self.leaving.entry(uuid.clone()).or_default();
            }
            if concerns_all || leaves(service) || !is_same {
                self.changed.insert(uuid.clone());
            }
        }
        if self.known.len() > state.datanodes.len() {
            self.known.retain(|uuid, _| state.datanodes.contains_key(uuid));
        }
        if self.search.is_none() {
            self.search = self.next_search(state, round);
        }
        has_changed
    }

    /// Records which groups may be older than the registrations that the last step has seen. Call it
    /// before [`Self::update`], because only a view that was taken later has all these groups.
    pub fn note_registrations(&mut self, datanodes: &Datanodes, round: &Round) {
        if self.reported.is_empty() {
            return;
        }
        self.due_groups.insert_all(&self.open_groups);
        let mut state = datanodes.state.write();
        for (index, registered) in self.reported.drain(..) {
            if let Some(datanode) = state.datanodes.at_mut(index)
                && datanode.registered == registered
            {
                datanode.orders.registered_after = Some(round.pool.last_block);
            }
        }
    }

    /// Lets the next search find the blocks of the DataNodes with these UUIDs too.
    pub fn search_for(&mut self, datanodes: BTreeSet<String>) {
        self.changed.extend(datanodes);
    }

    fn next_search(&mut self, state: &State, round: &Round) -> Option<Search> {
        let datanodes = std::mem::take(&mut self.changed);
        if !datanodes.is_empty() {
            self.due_groups.insert_all(&self.open_groups);
            let changed = self.leaving.iter_mut().filter(|(uuid, _)| datanodes.contains(*uuid));
            changed.for_each(|(_, blocks)| blocks.insert_all(&self.open_groups));
        }
        let known = datanodes.iter().filter_map(|uuid| Some((uuid, state.datanodes.get(uuid)?)));
        let storages = known.flat_map(|(uuid, datanode)| {
            let leaving = self.leaving.contains_key(uuid).then(|| uuid.clone());
            datanode.numbers().map(move |at| (at, (datanode.is_live(round.now), leaving.clone())))
        });
        let storages: ByStorage<_> =
            storages.filter(|(at, _)| state.replicas.count(*at) > 0).collect();
        (!storages.is_empty()).then_some(Search { datanodes, storages, next: 0 })
    }

    /// Adds some blocks of changed DataNodes to `found`, or to `lost` if the DataNodes are dead.
    pub fn search(&mut self, datanodes: &Datanodes, found: &mut BlockSet, lost: &mut BlockSet) {
        let (mut on_live, mut on_dead) = (Vec::new(), Vec::new());
        for _ in 0..SLICES {
            let Some(search) = self.search.take() else { return };
            let next = datanodes.state.read_slice(|state| {
                state.replicas.scan_places(search.next, |storage, block| {
                    let Some((is_live, leaving)) = search.storages.get(storage) else { return };
                    let block = row_id(block);
                    let ids = if *is_live { &mut on_live } else { &mut on_dead };
                    if ids.last() != Some(&block) {
                        ids.push(block);
                    }
                    if let Some(blocks) = leaving.as_ref().and_then(|id| self.leaving.get_mut(id)) {
                        blocks.insert(block);
                    }
                })
            });
            found.extend(on_live.drain(..));
            lost.extend(on_dead.drain(..));
            self.search = next.map(|next| Search { next, ..search });
        }
    }

    /// Returns the open groups that must be checked again.
    pub fn take_due_groups(&mut self) -> BlockSet {
        std::mem::take(&mut self.due_groups)
    }

    pub fn is_searching(&self) -> bool {
        self.search.is_some() || !self.changed.is_empty()
    }

    fn is_searching_for(&self, uuid: &str) -> bool {
        self.changed.contains(uuid) || self.search.iter().any(|it| it.datanodes.contains(uuid))
    }

    /// Returns the UUIDs of the dead DataNodes whose blocks were all found.
    pub fn dead(&self) -> BTreeSet<String> {
        let dead = self.known.iter().filter(|(_, (standing, _))| !standing.is_live);
        dead.map(|(uuid, _)| uuid).filter(|uuid| !self.is_searching_for(uuid)).cloned().collect()
    }

    /// Records which of the leaving DataNodes a block needs. Returns whether it needs any.
    pub fn check(
        &mut self,
        state: &State,
        round: &Round,
        id: u64,
        stored: Option<&StoredBlock>,
        holders: &[Holder],
    ) -> bool {
        let open_group = stored.and_then(|own| leaving::group_with_writer(&own.block));
        self.open_groups.set(id, open_group.is_some());
        let needed = match stored.filter(|_| !self.leaving.is_empty()) {
            Some(StoredBlock { block, replication, .. }) => {
                let default = round.default_replication;
                leaving::needed(state, block, *replication, default, holders, round.now)
            }
            None => Vec::new(),
        };
        let mut needs_any = false;
        for (uuid, blocks) in &mut self.leaving {
            let needs = needed.contains(&uuid.as_str());
            blocks.set(id, needs);
            needs_any |= needs;
        }
        if !needs_any {
            self.set_lacking_type(id, None);
        }
        needs_any
    }

    /// Returns the UUIDs of the running DataNodes whose maintenance still waits for a block.
    pub fn entering_maintenance(&self, state: &State, id: u64, holders: &[Holder]) -> Vec<String> {
        let running = holders
            .iter()
            .filter(|own| own.standing.service == Service::Maintenance && !own.standing.is_stale);
        let waits = |uuid: &&str| self.leaving.get(*uuid).is_some_and(|blocks| blocks.contains(id));
        running.map(|own| state.uuid(own)).filter(waits).map(str::to_owned).collect()
    }

    /// Lets leaving DataNodes wait for a block until its next check.
    pub fn keep_waiting(&mut self, id: u64, uuids: &[String]) {
        for uuid in uuids {
            if let Some(blocks) = self.leaving.get_mut(uuid) {
                blocks.insert(id);
            }
        }
    }

    /// Records the storage type for want of which the last copy of a block was not ordered.
    pub fn set_lacking_type(&mut self, id: u64, lacking: Option<StorageType>) {
        self.lacking.values_mut().for_each(|blocks| blocks.set(id, false));
        let Some(lacking) = lacking else { return };
        for (uuid, _) in self.leaving.iter().filter(|(_, blocks)| blocks.contains(id)) {
            let blocks = self.lacking.entry((uuid.clone(), lacking)).or_insert_with(|| {
                tracing::warn!(
                    uuid,
                    storage_type = lacking.name(),
                    "a DataNode cannot leave: too few others have room on a storage type"
                );
                BlockSet::default()
            });
            blocks.insert(id);
        }
    }

    /// Marks the leaving DataNodes that no block needs any more.
    ///
    /// `is_settled`: the checks cover all blocks.
    pub fn publish(&mut self, state: &mut State, is_settled: bool, now: Instant) {
        self.knows_open_groups |= is_settled;
        let knows_writers = self.knows_open_groups || state.replicas.groups() == 0;
        for (uuid, blocks) in &self.leaving {
            let Some(datanode) = state.datanodes.get_mut(uuid) else { continue };
            let standing = datanode.standing(now);
            let is_known = standing.is_verified || (!standing.is_live && datanode.is_known);
            datanode.orders.needs_report |= !standing.is_verified;
            datanode.orders.needed_by = (!self.is_searching_for(uuid)).then(|| blocks.len());
            let lacking =
                self.lacking.iter().filter(|((own, _), ids)| own == uuid && !ids.is_empty());
            datanode.orders.awaited_types = lacking.map(|((_, lacking), _)| *lacking).collect();
            datanode.orders.is_drained = is_known
                && knows_writers
                && blocks.is_empty()
                && !self.is_searching_for(uuid)
                && self.known.get(uuid) == Some(&(standing, datanode.registered));
        }
    }
}
