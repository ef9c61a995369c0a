//! Answers questions about DataNodes and replicas.

use std::borrow::Cow;
use std::collections::HashSet;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use metafs_namespace::block_ids::Counters;
use metafs_namespace::blocks::given_up::GivenUp;
use metafs_namespace::blocks::{FileBlock, Target};
use metafs_namespace::storage_policy::StoragePolicy;
use metafs_namespace::storage_type::StorageType;
use metafs_types::striping::InternalId;
use parking_lot::RwLockReadGuard;
use rand::RngExt;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::datanode::Datanode;
use crate::fleet::Tally;
use crate::locality::Position;
use crate::placement::{self, Choice, Policy};
use crate::replicas::StorageNumber;
use crate::rules::Holder;
use crate::state::State;
use crate::storage_types::{Fallback, Types};
use crate::{
    DatanodeCounts, DatanodeInfo, Location, Replica, ReplicaState, StorageKind, StorageReport,
};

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
        self.datanodes.values().filter(move |datanode| datanode.is_in_service(now))
    }

    /// Returns the totals at a time. Drop the result before you ask again.
    pub fn tally(&self, now: Instant) -> RwLockReadGuard<'_, Tally> {
        self.datanodes.tally(&self.reservations, now)
    }

    pub fn counts(&self, now: Instant) -> DatanodeCounts {
        self.tally(now).counts
    }

    /// Counts the DataNodes in service that have a working storage of a type.
    pub fn count_with(&self, storage_type: StorageType, now: Instant) -> usize {
        self.tally(now).all(storage_type, 0).iter().map(|list| list.len()).sum()
    }

    /// Whether the DataNodes in service are in several racks.
    pub fn has_racks(&self, now: Instant) -> bool {
        self.tally(now).racks() > 1
    }

    /// Finds a client. On an unknown machine, it has the rack of a DataNode with its address, or
    /// else that from the topology.
    pub fn position(&self, address: IpAddr) -> Position<'_> {
        let machine = self.machines.get(address).map(|own| &**own);
        let rack = match machine {
            Some(machine) => machine.rack.as_deref(),
            None => self.datanodes.with_address(address).map(|datanode| &*datanode.rack),
        };
        let rack = rack.or_else(|| self.client_racks.as_ref()?.get(address));
        Position { address, machine, rack: rack.unwrap_or_default() }
    }

    /// Returns the highest block id and generation stamp that live DataNodes have reported.
    pub fn highest(&self, now: Instant) -> Counters {
        self.tally(now).highest
    }

    /// Like [`Self::highest`], but with the stamps in the groups of HDFS.
    pub fn highest_with_hdfs_groups(&self, now: Instant) -> Counters {
        let highest = self.highest(now);
        let stamps = self.live_datanodes(now).map(|own| own.hdfs_group_stamp);
        Counters { stamp: stamps.fold(highest.stamp, u64::max), ..highest }
    }

    pub fn awaits_reports(&self, now: Instant) -> bool {
        now < self.started + REGISTRATION_TIME
            || (now < self.last_awaited + REPORT_TIME && self.counts(now).awaited > 0)
    }

    /// Whether a DataNode that has not registered yet may still come. Later it would count as dead.
    pub fn expects_datanodes(&self, now: Instant) -> bool {
        now < self.started + Duration::from_secs(self.settings.dead_after_seconds.into())
    }

    /// Whether a DataNode may still come whose replicas this server does not know. One in
    /// maintenance is expected without a time limit.
    pub fn may_lack_datanodes(&self, now: Instant) -> bool {
        let is_unknown = |name: &String| self.datanodes.named(name).all(|own| !own.is_known);
        self.expects_datanodes(now) || self.settings.in_maintenance().any(is_unknown)
    }

    /// Returns all replicas of a block, also those on dead DataNodes.
    pub fn holders(&self, id: u64, now: Instant) -> Vec<Holder> {
        self.replicas_of(id).filter_map(|(at, own)| self.holder(at, own, now)).collect()
    }

    /// `None`: the storage is gone.
    pub fn holder(&self, number: StorageNumber, replica: Replica, now: Instant) -> Option<Holder> {
        let id = replica.block;
        let (datanode, storage) = self.storage(number)?;
        Some(Holder {
            datanode: datanode.index,
            storage: number,
            kind: storage.kind,
            replica,
            standing: datanode.standing(now),
            is_deleting: datanode.orders.is_deleting(&replica),
            is_given_up: self.is_inherited(id, &datanode.registration.uuid),
            is_moved: datanode.moved.contains(id),
            lot: xxh3_64_with_seed(&id.to_be_bytes(), datanode.seed),
        })
    }

    /// Whether a former leader may have told a DataNode to delete its replica of a block.
    pub fn is_inherited(&self, block: u64, uuid: &str) -> bool {
        self.leadership.iter().any(|own| {
            let from_block = own.inherited.range(GivenUp { block, datanode: String::new() }..);
            from_block.take_while(|own| own.block == block).any(|own| own.datanode == uuid)
        })
    }

    /// Like [`Self::row_holders`], but takes the replicas in the block's pipeline for current ones.
    /// DataNodes do not report that a writer has given them a new generation stamp.
    pub fn holders_of(&self, stored: &FileBlock, now: Instant) -> Vec<Holder> {
        let mut holders = self.row_holders(stored.block.id, now);
        for holder in &mut holders {
            let is_in_pipeline = || match stored.has_unknown_pipeline {
                true => holder.replica.state == ReplicaState::BeingWritten,
                false if stored.striping.is_some() => {
                    let target = stored.pipeline.iter().flatten().nth(holder.index().into());
                    target.is_some_and(|to| to.datanode == self.uuid(holder))
                }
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
            storages: datanode.storages.reports().clone(),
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

    fn location(
        &self,
        datanode: &Datanode,
        storage: &str,
        kind: StorageKind,
        now: Instant,
    ) -> Location {
        let datanode = self.info(datanode, now);
        Location { datanode, storage: storage.to_owned(), kind, is_corrupt: false, index: None }
    }

    pub fn locate(&self, holder: &Holder, now: Instant) -> Option<Location> {
        let (datanode, storage) = self.storage(holder.storage)?;
        let found = self.location(datanode, self.storage_id(holder.storage), storage.kind, now);
        Some(Location {
            index: InternalId::of(holder.replica.block).map(InternalId::index),
            ..found
        })
    }

    /// `None`: the DataNode is not registered.
    pub fn locate_target(&self, target: &Target, now: Instant) -> Option<Location> {
        let datanode = self.datanodes.get(&target.datanode)?;
        let kind = datanode.storages.get(&target.storage).map(|storage| storage.kind);
        Some(self.location(datanode, &target.storage, kind.unwrap_or_default(), now))
    }

    /// Chooses DataNodes for new replicas of a block; see [`Policy::new`].
    pub fn choose(
        &self,
        request: &placement::Request,
        is_fit: &dyn Fn(&Datanode) -> bool,
        rng: &mut impl RngExt,
        now: Instant,
    ) -> Vec<Location> {
        self.choose_as(request, is_fit, rng, now, |Choice { datanode, storage }| {
            self.location(datanode, &storage.storage, storage.kind, now)
        })
    }

    /// Like [`Self::choose`], for a caller that needs no whole locations.
    pub fn choose_as<T>(
        &self,
        request: &placement::Request,
        is_fit: &dyn Fn(&Datanode) -> bool,
        rng: &mut impl RngExt,
        now: Instant,
        describe: impl Fn(Choice<'_>) -> T,
    ) -> Vec<T> {
        let request = self.adapt(request, now);
        let tally = self.tally(now);
        let policy = Policy::new(self, &tally, &request, is_fit, now);
        policy.choose(rng).into_iter().map(describe).collect()
    }

    /// Returns a DataNode's storage of the first of these types that has room for a block.
    pub fn room_on<'a>(
        &self,
        datanode: &'a Datanode,
        types: &[StorageType],
        block_size: u64,
    ) -> Option<&'a StorageReport> {
        let reports = datanode.storages.reports();
        types.iter().find_map(|&own| {
            let reserved = self.reservations.bytes(datanode.index, own);
            placement::choose_storage(reports.iter(), own, block_size, reserved)
        })
    }

    /// Lets COLD use DISK in a cluster without ARCHIVE. Otherwise the end of tiering would leave its
    /// COLD files without a place.
    fn adapt<'r>(
        &self,
        request: &'r placement::Request,
        now: Instant,
    ) -> Cow<'r, placement::Request> {
        let mut request = Cow::Borrowed(request);
        if request.types.policy == StoragePolicy::Cold && self.counts(now).with_archive == 0 {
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
        let all =
            self.storage(holder.storage).into_iter().flat_map(|(own, _)| own.storages.values());
        all.filter_map(|storage| storage.kind.storage_type()).any(|own| request.types.allows(own))
    }

    /// Returns a type that a failed request wants, if a DataNode could serve it with another type.
    pub fn lacking_type(
        &self,
        request: &placement::Request,
        is_fit: &dyn Fn(&Datanode) -> bool,
        now: Instant,
    ) -> Option<StorageType> {
        let any = Types { fallback: Fallback::Any, ..Types::default() };
        let named: HashSet<&String> = request.excluded.iter().chain(&request.existing).collect();
        let has_room = |datanode: &Datanode| {
            self.room_on(datanode, any.fallbacks(), request.block_size).is_some()
                && is_fit(datanode)
                && !named.contains(&datanode.registration.uuid)
        };
        let tally = self.tally(now);
        let lists = any.fallbacks().iter().flat_map(|own| tally.all(*own, request.block_size));
        let roomiest =
            lists.flat_map(|list| &list[placement::roomiest(0..list.len(), named.len())]);
        let is_for_type =
            self.has_types && roomiest.filter_map(|own| self.datanodes.at(own.index)).any(has_room);
        is_for_type.then(|| request.types.wanted(1).first().copied())?
    }
}
