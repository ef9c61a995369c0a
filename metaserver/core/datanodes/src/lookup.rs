//! Answers questions about DataNodes and replicas.

use std::borrow::Cow;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use metafs_namespace::block_ids::Counters;
use metafs_namespace::blocks::{FileBlock, Target};
use metafs_namespace::settings::Service;
use metafs_namespace::storage_policy::StoragePolicy;
use metafs_namespace::storage_type::StorageType;
use rand::Rng;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::datanode::Datanode;
use crate::locality::Position;
use crate::placement::{self, Choice};
use crate::rules::Holder;
use crate::state::State;
use crate::storage_types::{Fallback, Types};
use crate::{DatanodeInfo, Location, ReplicaState, StorageKind, StorageReport};

/// Time in which running DataNodes find a server that has started.
const REGISTRATION_TIME: Duration = Duration::from_secs(10);

/// How long a server that has started waits for the next first report of a registered DataNode.
pub(crate) const REPORT_TIME: Duration = Duration::from_secs(300);

impl State {
    /// Returns the DataNodes that are not dead.
    pub fn live_datanodes(&self, now: Instant) -> impl Iterator<Item = &Datanode> {
        self.datanodes.values().filter(move |datanode| datanode.is_live(now))
    }

    pub fn in_service(&self, now: Instant) -> impl Iterator<Item = &Datanode> {
        self.live_datanodes(now).filter(|datanode| datanode.service == Service::InService)
    }

    /// Whether the DataNodes in service are in several racks.
    pub fn has_racks(&self, now: Instant) -> bool {
        let mut racks = self.in_service(now).map(|datanode| &datanode.rack);
        racks.next().is_some_and(|first| racks.any(|rack| rack != first))
    }

    /// Finds a client. Without `needs_rack`, it does not search for a DataNode with its address.
    pub fn position(&self, address: IpAddr, needs_rack: bool) -> Position {
        let machine = self.machines.get(address).cloned();
        let find = || self.datanodes.values().find(|datanode| datanode.registration.ip == address);
        let local = (needs_rack && machine.is_none()).then(find).flatten();
        Position { address, machine, rack: local.map(|datanode| datanode.rack.clone()) }
    }

    /// Returns the highest block id and generation stamp that live DataNodes have reported.
    pub fn highest(&self, now: Instant) -> Counters {
        self.live_datanodes(now).map(|d| d.highest).fold(Counters::default(), Counters::max)
    }

    pub fn awaits_reports(&self, now: Instant) -> bool {
        let is_due = |datanode: &Datanode| !datanode.is_known && !datanode.is_stale(now);
        now < self.started + REGISTRATION_TIME
            || (now < self.last_awaited + REPORT_TIME && self.datanodes.values().any(is_due))
    }

    /// Whether a DataNode that has not registered yet may still come. Later it would count as dead.
    pub fn expects_datanodes(&self, now: Instant) -> bool {
        now < self.started + Duration::from_secs(self.settings.dead_after_seconds.into())
    }

    /// Returns all replicas of a block, also those on dead DataNodes.
    pub fn holders(&self, id: u64, now: Instant) -> Vec<Holder> {
        let holder = |(number, replica)| {
            let (datanode, storage) = self.storage(number)?;
            Some(Holder {
                storage: number,
                kind: storage.report.kind,
                replica,
                standing: datanode.standing(now),
                is_deleting: datanode.orders.is_deleting(&replica),
                is_moved: datanode.moved.contains(id),
                lot: xxh3_64_with_seed(&id.to_be_bytes(), datanode.seed),
            })
        };
        self.replicas_of(id).filter_map(holder).collect()
    }

    /// Like [`Self::holders`], but takes the replicas in the block's pipeline for current ones.
    /// DataNodes do not report that a writer has given them a new generation stamp.
    pub fn holders_of(&self, stored: &FileBlock, now: Instant) -> Vec<Holder> {
        let mut holders = self.holders(stored.block.id, now);
        for holder in &mut holders {
            let is_in_pipeline = || match stored.has_unknown_pipeline {
                true => holder.replica.state == ReplicaState::BeingWritten,
                false => {
                    stored.pipeline.iter().flatten().any(|to| to.datanode == self.uuid(holder))
                }
            };
            if holder.replica.generation_stamp < stored.block.generation_stamp
                && holder.replica.state != ReplicaState::WaitingForRecovery
                && is_in_pipeline()
            {
                holder.replica.generation_stamp = stored.block.generation_stamp;
                holder.replica.state = ReplicaState::BeingWritten;
                holder.is_deleting = false;
            }
        }
        holders
    }

    pub fn info(&self, datanode: &Datanode, now: Instant) -> DatanodeInfo {
        let ms = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        DatanodeInfo {
            registration: datanode.registration.clone(),
            storages: datanode.storages.values().map(|storage| storage.report.clone()).collect(),
            transfers: datanode.transfers,
            failed_volumes: datanode.failed_volumes,
            silent_ms: ms(datanode.silence(now)),
            registered_ms: ms(now.saturating_duration_since(datanode.registered)),
            is_live: datanode.is_live(now),
            is_reported: datanode.is_reported,
            reported_ms: datanode.last_report.map(|time| ms(now.saturating_duration_since(time))),
            replicas: self.count_replicas(datanode),
            rack: datanode.rack.to_string(),
            admin_state: datanode.admin_state(),
        }
    }

    fn location(&self, datanode: &Datanode, storage: &StorageReport, now: Instant) -> Location {
        Location {
            datanode: self.info(datanode, now),
            storage: storage.storage.clone(),
            kind: storage.kind,
            is_corrupt: false,
        }
    }

    pub fn locate(&self, holder: &Holder, now: Instant) -> Option<Location> {
        let (datanode, storage) = self.storage(holder.storage)?;
        Some(self.location(datanode, &storage.report, now))
    }

    /// `None`: the DataNode is not registered.
    pub fn locate_target(&self, target: &Target, now: Instant) -> Option<Location> {
        let datanode = self.datanodes.get(&target.datanode)?;
        let storage = datanode.storages.get(&target.storage);
        Some(Location {
            datanode: self.info(datanode, now),
            storage: target.storage.clone(),
            kind: storage.map(|storage| storage.report.kind).unwrap_or_default(),
            is_corrupt: false,
        })
    }

    /// Chooses DataNodes for new replicas of a block, and reserves room on them.
    pub fn choose(
        &self,
        request: &placement::Request,
        rng: &mut impl Rng,
        now: Instant,
    ) -> Vec<Location> {
        let request = &*self.adapt(request, now);
        let candidate = |own| Datanode::candidate(own, request.block_size, &request.types, now);
        let mut candidates = Vec::from_iter(self.in_service(now).map(candidate));
        if let Some(writer) = request.writer.map(|address| self.position(address, true)) {
            for own in &mut candidates {
                own.distance = Some(self.machines.distance(&writer, own.registration.ip, own.rack));
            }
        }
        let location = |(registration, storage): Choice<'_>| {
            let datanode = self.datanodes.get(&registration.uuid)?;
            datanode.schedule(storage.kind, request.block_size);
            Some(self.location(datanode, storage, now))
        };
        placement::choose(request, candidates, rng).into_iter().filter_map(location).collect()
    }

    /// Lets COLD use DISK in a cluster without ARCHIVE. Otherwise the end of tiering would leave its
    /// COLD files without a place.
    fn adapt<'r>(
        &self,
        request: &'r placement::Request,
        now: Instant,
    ) -> Cow<'r, placement::Request> {
        let mut request = Cow::Borrowed(request);
        if request.types.policy == StoragePolicy::Cold
            && !self.live_datanodes(now).any(|datanode| datanode.has(StorageKind::Archive))
        {
            request.to_mut().types.cold_on_disk = true;
        }
        request
    }

    /// Whether the DataNode of a replica has a storage type that a request allows.
    pub fn has_allowed_type(
        &self,
        holder: &Holder,
        request: &placement::Request,
        now: Instant,
    ) -> bool {
        let request = self.adapt(request, now);
        let reports = self.storage(holder.storage).into_iter().flat_map(|(own, _)| own.reports());
        reports.filter_map(|report| report.kind.storage_type()).any(|own| request.types.allows(own))
    }

    /// Returns a type that a failed request wants, if a DataNode could serve it with another type.
    pub fn lacking_type(&self, request: &placement::Request, now: Instant) -> Option<StorageType> {
        let any = Types { fallback: Fallback::Any, ..Types::default() };
        let has_room = |datanode: &Datanode| {
            let uuid = &datanode.registration.uuid;
            datanode.candidate(request.block_size, &any, now).storage(&StorageType::ALL).is_some()
                && !request.excluded.contains(uuid)
                && !request.existing.contains(uuid)
        };
        let is_for_type = self.has_types && self.in_service(now).any(has_room);
        is_for_type.then(|| request.types.wanted(1).first().copied())?
    }
}
