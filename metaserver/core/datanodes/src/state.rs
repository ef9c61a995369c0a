//! The state of [`Datanodes`](crate::Datanodes). Callers hold a lock, so no method takes long.

mod shared_reports;

use std::collections::{HashMap, HashSet, VecDeque};
use std::sync::Arc;
use std::time::Instant;

use metafs_namespace::blocks::damaged::DamagedReplica;
use metafs_namespace::blocks::{Block, Target};
use metafs_namespace::settings::{DatanodeSettings, HostList};
use metafs_types::striping::InternalId;
use metafs_types::{MAX_DATANODE_DISKS, MAX_DATANODE_REPLICAS, MAX_DATANODES};

use crate::block_set::BlockSet;
use crate::datanode::{Datanode, STALE_AFTER};
use crate::expected::Expected;
use crate::fleet::{Fleet, Index};
use crate::leases::ReportLeases;
use crate::leftovers::{Inventory, Leftover, Leftovers, Sweep};
use crate::marks::Marks;
use crate::orders::{Leadership, Orders};
use crate::replicas::{ReplicaMap, StorageNumber};
use crate::report::ReportError;
use crate::reservations::{Purpose, Reservations, Room};
use crate::rules::{self, Holder};
use crate::storage_numbers::{StorageId, StorageNumbers};
use crate::storages::{Storage, Storages};
use crate::{
    NotRegistered, Registration, Replica, ReplicaEvent, ReplicaState, StorageKind, StorageReport,
};

/// Limit of the length of a UUID, a host name, and a storage id, bytes.
const MAX_NAME: usize = 255;

/// Why a DataNode cannot register.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RegistrationError {
    #[error("the {field} of the DataNode has {length} bytes, and at most {MAX_NAME} are allowed")]
    NameTooLong { field: &'static str, length: usize },
    #[error(
        "{MAX_DATANODES} DataNodes are registered, and more are not allowed. A new one can take \
         the place of one that is dead"
    )]
    TooManyDatanodes,
    #[error("the host files do not list the address {0} of the DataNode")]
    NotListed(std::net::IpAddr),
    #[error("the server has not been able to read its host files yet. Its log has the cause")]
    NoHostList,
}

/// Why a full report was not processed. What the server knew of the storage before stays valid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FullReportError {
    #[error(transparent)]
    NotRegistered(#[from] NotRegistered),
    #[error(transparent)]
    Report(#[from] ReportError),
    #[error("the storage has failed, or the DataNode has sent a newer block report of it")]
    Superseded,
}

/// A full report of a storage that is being processed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FullReport {
    storage: StorageNumber,
    /// Distinguishes the reports of a storage.
    id: u64,
}

#[derive(Debug)]
pub(crate) struct State {
    pub settings: DatanodeSettings,
    pub has_host_files: bool,
    /// See [`crate::Datanodes::set_own_hosts`].
    pub own_hosts: Option<HostList>,
    /// When the first DataNode registered. Until then, when the server started.
    pub started: Instant,
    /// When the last first report ended, of those that the server has waited for since its start.
    pub last_awaited: Instant,
    pub expected: Expected,
    pub leadership: Option<Leadership>,
    /// The last term in which this server has made sure that the counters are unused.
    pub jumped_term: Option<u64>,
    /// See [`crate::Datanodes::workers`].
    pub workers: Vec<std::net::SocketAddr>,
    /// See [`crate::Datanodes::set_inherited_stamp`].
    pub inherited_stamp: u64,
    /// See [`metafs_namespace::View::flushed_through`].
    pub flushed_through: u64,
    /// See [`crate::Datanodes::has_storage_types`].
    pub has_types: bool,
    pub machines: crate::locality::Machines,
    /// `None`: the server has no topology.
    pub client_racks: Option<crate::client_racks::ClientRacks>,
    pub external: Arc<crate::External>,
    /// The host names that have no external address yet.
    pub pending_hosts: Vec<String>,
    pub datanodes: Fleet,
    /// When a DataNode was last rejected because there are too many.
    pub last_rejected: Option<Instant>,
    /// After a release, the tally must count the DataNode again, or the placement misses its room.
    pub reservations: Reservations,
    numbers: StorageNumbers,
    pub replicas: ReplicaMap,
    /// [`Self::storage`] and [`Self::replicas_of`] hide them.
    pub leftovers: Leftovers,
    pub marks: Marks,
    pub leases: ReportLeases,
    /// The blocks that this leader has added, until a DataNode reports a finalized replica.
    /// Only its row says how many indices a group needs, so the manager confirms groups.
    pub unconfirmed: BlockSet,
    /// The first blocks that this server has added. It has missed no report of them.
    pub first_added: BlockSet,
    /// The UUIDs of the last DataNodes that were removed because others have taken their places.
    pub replaced: VecDeque<String>,
    /// The full reports that are being processed, with the blocks of incremental reports that came
    /// meanwhile. These are newer.
    reports: HashMap<StorageNumber, (u64, HashSet<u64>)>,
    /// The id of the last full report.
    last_report: u64,
}

impl State {
    pub fn new(now: Instant) -> Self {
        Self {
            settings: DatanodeSettings::default(),
            has_host_files: false,
            own_hosts: None,
            started: now,
            last_awaited: now,
            expected: Expected::new(Vec::new(), now),
            leadership: None,
            jumped_term: None,
            workers: Vec::new(),
            inherited_stamp: 0,
            flushed_through: 0,
            has_types: false,
            machines: Default::default(),
            client_racks: None,
            external: Default::default(),
            pending_hosts: Vec::new(),
            datanodes: Fleet::default(),
            last_rejected: None,
            reservations: Reservations::default(),
            numbers: StorageNumbers::default(),
            replicas: ReplicaMap::default(),
            leftovers: Leftovers::default(),
            marks: Marks::default(),
            leases: ReportLeases::default(),
            unconfirmed: BlockSet::default(),
            first_added: BlockSet::default(),
            replaced: VecDeque::new(),
            reports: HashMap::new(),
            last_report: 0,
        }
    }

    /// Starts or ends a term as the leader. All earlier orders about blocks end.
    pub fn set_leadership(&mut self, leadership: Option<Leadership>) {
        let term = leadership.as_ref().map(|own| own.term);
        self.leadership = leadership;
        self.marks.keep(self.marks.recorded.clone());
        self.unconfirmed = BlockSet::default();
        self.reservations = Reservations::default();
        for datanode in self.datanodes.values_mut() {
            // A new leader answers clients before its manager has started.
            let balancer_bandwidth = term.and(datanode.orders.balancer_bandwidth);
            datanode.orders = Orders { balancer_bandwidth, ..Orders::default() };
        }
    }

    pub fn awaits_host_list(&self) -> bool {
        self.has_host_files && self.settings.listed.hosts.is_none()
    }

    pub fn register(
        &mut self,
        registration: Registration,
        now: Instant,
    ) -> Result<(), RegistrationError> {
        let names = [("UUID", &registration.uuid), ("host name", &registration.host_name)];
        if let Some((field, name)) = names.into_iter().find(|(_, name)| name.len() > MAX_NAME) {
            return Err(RegistrationError::NameTooLong { field, length: name.len() });
        }
        if self.awaits_host_list() {
            return Err(RegistrationError::NoHostList);
        }
        if !registration.is_admitted(&self.settings) {
            return Err(RegistrationError::NotListed(registration.ip));
        }
        if self.datanodes.len() >= MAX_DATANODES && !self.datanodes.contains_key(&registration.uuid)
        {
            let Some(uuid) = self.longest_dead(now) else {
                self.last_rejected = Some(now);
                return Err(RegistrationError::TooManyDatanodes);
            };
            self.remove(&uuid);
        }
        if self.datanodes.is_empty() {
            (self.started, self.last_awaited) = (now, now);
        }
        // A DataNode that has lost its disks returns with another UUID.
        let Registration { host_name, data_port, .. } = &registration;
        let named = self.datanodes.named(&format!("{host_name}:{data_port}"));
        let former = named.filter(|other| other.registration.host_name == *host_name);
        let former = Vec::from_iter(former.map(|other| other.index));
        for index in former {
            if let Some(other) = self.datanodes.at_mut(index) {
                other.is_replaced = true;
            }
        }
        let datanode = self.datanodes.register(registration, now);
        datanode.configure(&self.settings);
        datanode.machine = self.machines.get(datanode.registration.ip).cloned();
        self.reservations.release_datanode(datanode.index);
        Ok(())
    }

    /// Returns the UUID of the dead DataNode that has been silent for the longest time.
    fn longest_dead(&self, now: Instant) -> Option<String> {
        if self.counts(now).live == self.datanodes.len() {
            return None;
        }
        let dead = self.datanodes.values().filter(|datanode| !datanode.is_live(now));
        dead.min_by_key(|own| own.last_seen).map(|own| own.registration.uuid.clone())
    }

    fn remove(&mut self, uuid: &str) {
        if let Some(datanode) = self.datanodes.remove(uuid) {
            self.reservations.release_datanode(datanode.index);
            self.retire(datanode.numbers());
        }
    }

    /// Call it after a change of the machines.
    pub fn assign_machines(&mut self) {
        let machines = &self.machines;
        let has_moved = |own: &Datanode| {
            own.machine.as_ref().map(Arc::as_ptr)
                != machines.get(own.registration.ip).map(Arc::as_ptr)
        };
        for datanode in self.datanodes.select_mut(has_moved) {
            datanode.machine = machines.get(datanode.registration.ip).cloned();
        }
    }

    /// Reserves room for a block on those of its targets that have not reported it.
    pub fn reserve(&mut self, id: u64, targets: &[Target], bytes: u64, purpose: Purpose) {
        for target in targets {
            let Some(datanode) = self.datanodes.get(&target.datanode) else { continue };
            let storages = &datanode.storages;
            let is_reported =
                self.replicas_of(id).any(|(at, _)| storages.with_number(at).is_some());
            let storage = storages.get(&target.storage).filter(|_| !is_reported);
            if let Some(storage_type) = storage.and_then(|own| own.kind.storage_type()) {
                let is_replacement = self.reservations.contains(id, datanode.index);
                self.reservations.reserve(
                    id,
                    datanode.index,
                    Room { purpose, storage_type, bytes },
                );
                // While there is room for more, the lists can wait for the next heartbeat.
                if is_replacement || self.room_on(datanode, &[storage_type], bytes).is_none() {
                    let index = datanode.index;
                    self.datanodes.recount(index);
                }
            }
        }
    }

    /// Ends the selected reservations of a block.
    pub fn release(&mut self, id: u64, ends: impl Fn(&Datanode, Purpose) -> bool) {
        let ends = |at, purpose| self.datanodes.at(at).is_none_or(|own| ends(own, purpose));
        for index in self.reservations.ending(id, ends) {
            self.reservations.release(id, index);
            self.datanodes.recount(index);
        }
    }

    pub fn heartbeat(
        &mut self,
        uuid: &str,
        reports: Vec<StorageReport>,
        transfers: u32,
        failed_volumes: u32,
        now: Instant,
    ) -> Result<(), NotRegistered> {
        let index = self.contact(uuid, reports, transfers, failed_volumes, now)?;
        let datanode = self.datanodes.at_mut(index).ok_or(NotRegistered)?;
        (datanode.seen_before, datanode.last_seen) = (datanode.last_seen, now);
        self.reservations.heartbeat(index);
        Ok(())
    }

    /// Records what heartbeats and lifelines have in common.
    pub fn contact(
        &mut self,
        uuid: &str,
        mut reports: Vec<StorageReport>,
        transfers: u32,
        failed_volumes: u32,
        now: Instant,
    ) -> Result<Index, NotRegistered> {
        let datanode = self.datanodes.get_mut(uuid).ok_or(NotRegistered)?;
        if datanode.must_register || datanode.has_failed || datanode.has_timed_out(now) {
            return Err(NotRegistered);
        }
        datanode.contact(transfers, now);
        datanode.failed_volumes = failed_volumes;
        let index = datanode.index;

        let count = reports.len();
        reports.retain(|report| report.storage.len() <= MAX_NAME);
        reports.truncate(MAX_DATANODE_DISKS);
        self.has_types |= reports.iter().any(|report| report.kind != StorageKind::Disk);
        let storages = Storages::new(reports, |report| {
            if report.failed {
                return None;
            }
            datanode.storages.get(&report.storage).and_then(|known| known.number).or_else(|| {
                let storage = report.storage.clone();
                self.numbers.assign(StorageId { datanode: uuid.to_owned(), index, storage })
            })
        });
        let failed = storages.reports().iter().filter(|report| report.failed).count();
        let ignored = count - failed - storages.values().filter_map(|own| own.number).count();
        if ignored > datanode.ignored_disks {
            tracing::warn!(
                datanode = uuid,
                ignored,
                "storages of a DataNode are ignored: their ids are too long or not unique, or \
                 there are more than {MAX_DATANODE_DISKS}"
            );
        }
        let gone =
            Vec::from_iter(datanode.numbers().filter(|at| storages.with_number(*at).is_none()));
        (datanode.storages, datanode.ignored_disks) = (storages, ignored);
        if !gone.is_empty() {
            let storages: Vec<_> = gone.iter().filter_map(|n| self.numbers.storage(*n)).collect();
            tracing::warn!(?storages, "storages have failed or are missing, with their replicas");
        }
        self.retire(gone);
        Ok(index)
    }

    pub fn forget_replaced(&mut self, now: Instant) {
        let gone =
            self.datanodes.values().filter(|d| d.is_replaced && d.silence(now) >= STALE_AFTER);
        let gone = Vec::from_iter(gone.map(|datanode| datanode.registration.uuid.clone()));
        for uuid in gone {
            self.remove(&uuid);
            self.replaced.push_front(uuid);
            self.replaced.truncate(MAX_DATANODES);
        }
    }

    /// Ends full reports of storages that are gone, and queues the removal of their replicas.
    fn retire(&mut self, gone: impl IntoIterator<Item = StorageNumber>) {
        for storage in gone {
            self.reports.remove(&storage);
            self.leftovers.inventories.remove(&storage);
            self.leftovers.gone.push(storage);
        }
    }

    /// Removes the leftovers that a sweep has found, and lets the manager replace them.
    pub fn remove_leftovers(&mut self, sweep: &Sweep, found: &[Leftover]) {
        for &(storage, block) in found {
            if self.leftovers.remove(sweep, &mut self.replicas, (storage, block))
                && let Some(leadership) = &mut self.leadership
            {
                leadership.lost.insert(block);
            }
        }
    }

    /// Frees the numbers of the storages that are gone. See [`Leftovers::end_sweep`].
    pub fn end_sweep(&mut self, sweep: &Sweep) -> Vec<Inventory> {
        self.numbers.free(&sweep.gone);
        self.leftovers.end_sweep(sweep, &self.replicas)
    }

    /// Returns the number of a storage, which may be new. `None`: its replicas are not recorded.
    fn number(
        &mut self,
        uuid: &str,
        storage: &str,
        kind: StorageKind,
    ) -> Result<Option<StorageNumber>, NotRegistered> {
        let datanode = self.datanodes.get_mut(uuid).ok_or(NotRegistered)?;
        if let Some(storage) = datanode.storages.get(storage) {
            return Ok(storage.number);
        }
        if storage.len() > MAX_NAME || datanode.storages.reports().len() >= MAX_DATANODE_DISKS {
            tracing::warn!(
                datanode = uuid,
                "a report is ignored: the id of its storage is too long, or the DataNode has more \
                 than {MAX_DATANODE_DISKS} storages"
            );
            return Ok(None);
        }
        let id = StorageId {
            datanode: uuid.to_owned(),
            index: datanode.index,
            storage: storage.to_owned(),
        };
        let number = self.numbers.assign(id);
        let report = StorageReport { storage: storage.to_owned(), kind, ..Default::default() };
        let known = &datanode.storages;
        let reports = known.reports().iter().cloned().chain([report]).collect();
        datanode.storages =
            Storages::new(reports, |own| known.get(&own.storage).map_or(number, |old| old.number));
        Ok(number)
    }

    pub fn incremental_report(
        &mut self,
        uuid: &str,
        storage: &str,
        kind: StorageKind,
        events: &[(Replica, ReplicaEvent)],
    ) -> Result<(), NotRegistered> {
        let Some(storage) = self.number(uuid, storage, kind)? else {
            return Ok(());
        };
        let room = self.check_room(storage, events.len());
        if let Err(error) = room {
            tracing::warn!(datanode = uuid, %error, "new replicas are ignored");
        }
        let siblings = self.siblings(storage);
        let datanode = self.datanodes.get_mut(uuid).ok_or(NotRegistered)?;
        let present = events.iter().filter(|(_, event)| *event != ReplicaEvent::Deleted);
        let present = present.map(|(replica, _)| replica);
        datanode.highest = datanode.highest.max(rules::highest(present.clone()));
        datanode.hdfs_group_stamp = datanode.hdfs_group_stamp.max(rules::hdfs_group_stamp(present));
        let mut changed = self.reports.get_mut(&storage).map(|(_, changed)| changed);
        for (replica, event) in events {
            let id = replica.block;
            let is_known = self.replicas.replicas(id).any(|(other, _)| other == storage);
            if *event == ReplicaEvent::Received {
                self.reservations.release(id, datanode.index);
                if InternalId::of(id).is_none() {
                    self.unconfirmed.remove(id);
                }
            } else if *event == ReplicaEvent::Receiving {
                self.reservations.begin(id, datanode.index);
            }
            match event {
                ReplicaEvent::Deleted if is_known => {
                    self.marks.end(uuid, id);
                    self.replicas.remove(id, storage);
                    datanode.moved.remove(id);
                    datanode.orders.deletions.remove(&id);
                }
                ReplicaEvent::Received | ReplicaEvent::Receiving if is_known || room.is_ok() => {
                    // A former leader may have missed the deletion of a replica that it has marked.
                    let keeps_mark = self.leadership.is_some();
                    let (place, mark) = ((storage, &siblings[..]), self.marks.find(uuid, replica));
                    let replica = &marked(replica, mark);
                    if record(&mut self.replicas, &self.leftovers, replica, place, keeps_mark)
                        && let Some((leadership, mark)) = self.leadership.as_mut().zip(mark)
                    {
                        leadership.reread(mark);
                    }
                    self.leftovers.add(storage, id);
                    if !datanode.orders.is_deleting(replica) {
                        datanode.orders.deletions.remove(&id);
                    }
                }
                _ => {}
            }
            if let Some(changed) = &mut changed {
                changed.insert(id);
            }
            if let Some(leadership) = &mut self.leadership
                && (is_known || (room.is_ok() && *event != ReplicaEvent::Deleted))
            {
                leadership.changed.insert(id);
            }
        }
        Ok(())
    }

    /// Returns the other storages of the same DataNode.
    fn siblings(&self, storage: StorageNumber) -> Vec<StorageNumber> {
        let all = self.storage(storage).into_iter().flat_map(|(datanode, _)| datanode.numbers());
        all.filter(|other| *other != storage).collect()
    }

    /// Returns an error if the DataNode of a storage has too many replicas for `more`.
    fn check_room(&self, storage: StorageNumber, more: usize) -> Result<(), ReportError> {
        let replicas =
            self.storage(storage).map_or(0, |(datanode, _)| self.count_replicas(datanode));
        match replicas + more as u64 {
            0..=MAX_DATANODE_REPLICAS => Ok(()),
            too_many => Err(ReportError::TooManyOnDatanode(too_many)),
        }
    }

    /// Starts to process a full report. `None`: the replicas of the storage are not recorded.
    pub fn begin_full_report(
        &mut self,
        uuid: &str,
        storage: &str,
        kind: StorageKind,
    ) -> Result<Option<FullReport>, NotRegistered> {
        let Some(storage) = self.number(uuid, storage, kind)? else {
            return Ok(None);
        };
        self.datanodes.get_mut(uuid).ok_or(NotRegistered)?.is_reporting = true;
        self.last_report += 1;
        self.reports.insert(storage, (self.last_report, HashSet::new()));
        Ok(Some(FullReport { storage, id: self.last_report }))
    }

    /// Returns the blocks of incremental reports since the start of a full one.
    fn changed_since(
        reports: &HashMap<StorageNumber, (u64, HashSet<u64>)>,
        report: FullReport,
    ) -> Result<&HashSet<u64>, FullReportError> {
        match reports.get(&report.storage) {
            Some((id, changed)) if *id == report.id => Ok(changed),
            _ => Err(FullReportError::Superseded),
        }
    }

    /// Adds replicas from a full report.
    pub fn add_reported(
        &mut self,
        report: FullReport,
        replicas: &[Replica],
    ) -> Result<(), FullReportError> {
        self.check_room(report.storage, replicas.len())?;
        let changed = Self::changed_since(&self.reports, report)?;
        let siblings = self.siblings(report.storage);
        let uuid = self.numbers.storage(report.storage).map(|id| &id.datanode);
        if let Some(datanode) = uuid.and_then(|uuid| self.datanodes.get_mut(uuid)) {
            datanode.highest = datanode.highest.max(rules::highest(replicas));
            datanode.hdfs_group_stamp =
                datanode.hdfs_group_stamp.max(rules::hdfs_group_stamp(replicas));
            for replica in replicas {
                match replica.state {
                    ReplicaState::Finalized => {
                        self.reservations.release(replica.block, datanode.index)
                    }
                    _ => self.reservations.begin(replica.block, datanode.index),
                }
            }
        }
        for replica in replicas.iter().filter(|replica| !changed.contains(&replica.block)) {
            let mark = uuid.and_then(|uuid| self.marks.find(uuid, replica));
            let (replica, place) = (&marked(replica, mark), (report.storage, &siblings[..]));
            if !record(&mut self.replicas, &self.leftovers, replica, place, true) {
                continue;
            }
            self.leftovers.add(report.storage, replica.block);
            if let Some(leadership) = &mut self.leadership {
                mark.into_iter().for_each(|own| leadership.reread(own));
                // Such a replica starts safe mode, which must not wait behind the other ones.
                if rules::is_jumped_over(&leadership.jumps, replica.block, replica.generation_stamp)
                {
                    leadership.changed.insert(replica.block);
                } else {
                    leadership.bulk_changed.insert(replica.block);
                }
            }
            if replica.state == ReplicaState::Finalized && InternalId::of(replica.block).is_none() {
                self.unconfirmed.remove(replica.block);
            }
        }
        Ok(())
    }

    /// Hides the replicas that a full report does not have, until a sweep removes them. `reported`
    /// has the ids of all that it has, in order.
    pub fn hide_unreported(
        &mut self,
        report: FullReport,
        reported: Vec<u64>,
    ) -> Result<(), FullReportError> {
        let later = Self::changed_since(&self.reports, report)?.clone();
        let (known, count) = (self.replicas.count(report.storage), reported.len() as u64);
        // Most reports lack nothing. Then no sweep is necessary.
        if later.is_empty() && known == count {
            self.leftovers.inventories.remove(&report.storage);
        } else {
            let hidden = known.saturating_sub(count);
            let inventory = Inventory { report: report.id, reported, later, hidden };
            self.leftovers.inventories.insert(report.storage, inventory);
        }
        Ok(())
    }

    /// Returns the replicas of a block, without those that a full report has lacked.
    pub fn replicas_of(&self, id: u64) -> impl Iterator<Item = (StorageNumber, Replica)> {
        self.replicas.replicas(id).filter(move |(at, _)| !self.leftovers.hides(*at, id))
    }

    /// Ends a full report, with or without success.
    pub fn end_full_report(&mut self, report: FullReport) {
        if Self::changed_since(&self.reports, report).is_ok() {
            self.reports.remove(&report.storage);
        }
    }

    /// Returns the storage with a number, and its DataNode. `None`: it is gone.
    pub fn storage(&self, number: StorageNumber) -> Option<(&Datanode, &Storage)> {
        let datanode = self.last_owner(number)?;
        Some((datanode, datanode.storages.with_number(number)?))
    }

    /// The only DataNode that can have the storage with this number.
    #[inline]
    pub fn last_owner(&self, number: StorageNumber) -> Option<&Datanode> {
        self.datanodes.at(self.numbers.storage(number)?.index)
    }

    pub fn storage_id(&self, number: StorageNumber) -> &str {
        self.numbers.storage(number).map_or("", |id| &id.storage)
    }

    /// Returns the UUID of a holder's DataNode.
    pub fn uuid(&self, holder: &Holder) -> &str {
        self.numbers.storage(holder.storage).map_or("", |id| &id.datanode)
    }

    pub fn orders(&mut self, holder: &Holder) -> Option<&mut Orders> {
        let id = self.numbers.storage(holder.storage)?;
        self.datanodes.get_mut(&id.datanode).map(|datanode| &mut datanode.orders)
    }

    pub fn count_replicas(&self, datanode: &Datanode) -> u64 {
        let count = |at| self.replicas.count(at).saturating_sub(self.leftovers.hidden(at));
        datanode.numbers().map(count).sum()
    }
}

/// Returns a reported replica as it is recorded.
fn marked(replica: &Replica, mark: Option<&DamagedReplica>) -> Replica {
    Replica { state: mark.map_or(replica.state, |_| ReplicaState::Damaged), ..*replica }
}

/// Adds a replica in place of any other one of its DataNode. Returns false if nothing has changed.
///
/// A DataNode that moves a replica to another disk reports the old one as gone much later. If both
/// counted, the leader would delete the only one as an excess replica.
fn record(
    map: &mut ReplicaMap,
    leftovers: &Leftovers,
    replica: &Replica,
    (at, siblings): (StorageNumber, &[StorageNumber]),
    keeps_mark: bool,
) -> bool {
    let id = replica.block;
    let former = map.replicas(id).find(|(other, _)| *other == at || siblings.contains(other));
    // A DataNode reports a damaged replica as finalized, also after it has moved it.
    let damaged = Replica { state: ReplicaState::Damaged, ..*replica };
    let is_marked = keeps_mark
        && replica.state == ReplicaState::Finalized
        && former.is_some_and(|(other, known)| known == damaged && !leftovers.hides(other, id));
    let replica = if is_marked { &damaged } else { replica };
    match former {
        Some((other, _)) if other != at => _ = map.remove(id, other),
        Some((_, known)) if known == *replica && !leftovers.hides(at, id) => return false,
        _ => {}
    }
    map.insert(replica, at);
    true
}

pub(crate) fn block(replica: &Replica) -> Block {
    let Replica { block: id, generation_stamp, length, state: _ } = *replica;
    Block { id, generation_stamp, length }
}
