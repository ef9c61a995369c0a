//! The thread-safe entry point.

mod blocks;
mod damaged;
pub(crate) mod finder;
mod give_up;
mod groups;
mod guard;
mod hosts;
pub(crate) mod move_in;
pub(crate) mod move_out;
pub(crate) mod network;
mod slow;
mod writes;

use std::net::IpAddr;
use std::time::{Duration, Instant};

use metafs_namespace::blocks::Target;
use metafs_namespace::settings::DatanodeSettings;
use metafs_namespace::storage_type::StorageType;
use metafs_types::striping::block_number;
use parking_lot::Mutex;
use rand::seq::SliceRandom;
use tokio::sync::Notify;

use crate::datanode::STALE_AFTER;
use crate::locality::Position;
use crate::lock::SlicedLock;
use crate::lookup::REPORT_TIME;
use crate::report::ReportError;
use crate::rules::{self, Condition};
use crate::slow::SlowReports;
use crate::state::{FullReport, FullReportError, RegistrationError, State};
use crate::{
    AdminState, Capacity, Commands, DatanodeCounts, DatanodeInfo, Heartbeat, HeartbeatReply,
    Location, NotRegistered, Registration, Replica, ReplicaEvent, StorageKind, Version,
};

/// Number of replicas that are processed before the lock is released for other calls.
const SLICE: usize = 1024;

/// Number of replicas of a full report that are decoded and sorted at a time. They take 2 MiB.
const BATCH: usize = 64 * SLICE;

/// A rejected DataNode tries again within this time, unless it was stopped.
const REJECTION_TIME: Duration = Duration::from_secs(600);

/// All DataNodes that have registered with this server.
///
/// A DataNode is *live* while it sends heartbeats, *stale* after 30 s without one, and *dead* after
/// a time that is a setting. Methods that need the time get it as `now`.
#[derive(Debug)]
pub struct Datanodes {
    pub(crate) state: SlicedLock<State>,
    /// Notified of new replicas. Each one is for the blocks with some ids.
    arrivals: [Notify; 32],
    slow: Mutex<SlowReports>,
}

impl Default for Datanodes {
    fn default() -> Self {
        Self {
            state: SlicedLock::new(State::new(Instant::now())),
            arrivals: Default::default(),
            slow: Mutex::default(),
        }
    }
}

impl Datanodes {
    /// Applies the replicated settings.
    pub fn configure(&self, mut settings: DatanodeSettings) {
        if settings.listed.hosts.is_none() {
            settings.listed.hosts.clone_from(&self.state.read().own_hosts);
        }
        if self.state.read().settings != settings {
            let mut state = self.state.write();
            state.datanodes.values_mut().for_each(|datanode| datanode.configure(&settings));
            state.settings = settings;
        }
    }

    /// Adds a DataNode. One with a known UUID has moved, and keeps its replicas.
    ///
    /// # Errors
    /// A name is too long, there are too many DataNodes, or the host files do not admit it.
    pub fn register(
        &self,
        registration: Registration,
        now: Instant,
    ) -> Result<(), RegistrationError> {
        self.state.write().register(registration, now)
    }

    /// Updates the storages of a DataNode. One that is missing or has failed loses its replicas.
    ///
    /// # Errors
    /// The DataNode has to register first, for example because it is unknown or dead.
    pub fn heartbeat(
        &self,
        uuid: &str,
        heartbeat: Heartbeat,
        now: Instant,
    ) -> Result<HeartbeatReply, NotRegistered> {
        let Heartbeat { storages, transfers, failed_volumes, wants_report_lease, term } = heartbeat;
        let mut state = self.state.write();
        state.heartbeat(uuid, storages, transfers, failed_volumes, now)?;
        if !wants_report_lease
            && state.datanodes.get(uuid).is_some_and(|d| d.has_skipped_report(now))
        {
            return Err(NotRegistered);
        }
        let lease = wants_report_lease.then(|| state.leases.grant(uuid, now));
        let leads = state.leadership.as_ref().is_some_and(|own| Some(own.term) == term);
        let commands =
            if leads { state.take_commands(uuid, lease, now) } else { Commands::default() };
        Ok(HeartbeatReply { report_lease: lease.unwrap_or(0), commands })
    }

    /// Keeps a DataNode alive whose heartbeats are held up, and updates its storages.
    ///
    /// It ignores a DataNode that has to register: only the answer to a heartbeat can tell it so.
    pub fn lifeline(&self, uuid: &str, lifeline: Heartbeat, now: Instant) {
        let Heartbeat { storages, transfers, failed_volumes, .. } = lifeline;
        let _ = self.state.write().contact(uuid, storages, transfers, failed_volumes, now);
    }

    /// Returns whether a DataNode is due to get this version of the block keys, and records that.
    ///
    /// It does not confirm them. So it gets them again in each term, and after the time `repeat`.
    pub fn take_key_update(
        &self,
        uuid: &str,
        term: u64,
        version: u64,
        repeat: Duration,
        now: Instant,
    ) -> bool {
        let mut state = self.state.write();
        let Some(datanode) = state.datanodes.get_mut(uuid) else { return false };
        let is_due = datanode.keys_sent.is_none_or(|(sent_term, sent_version, time)| {
            (sent_term, sent_version) != (term, version) || now >= time + repeat
        });
        if is_due {
            datanode.keys_sent = Some((term, version, now));
        }
        is_due
    }

    /// Makes a DataNode register and send a full report, because some of its events are lost.
    pub fn require_registration(&self, uuid: &str) {
        if let Some(datanode) = self.state.write().datanodes.get_mut(uuid) {
            (datanode.must_register, datanode.is_reported) = (true, false);
            datanode.orders.distrust();
        }
    }

    /// Counts a DataNode as dead until it registers again.
    pub fn mark_failed(&self, uuid: &str) {
        if let Some(datanode) = self.state.write().datanodes.get_mut(uuid) {
            datanode.has_failed = true;
        }
    }

    /// Removes the stale DataNodes whose name and port another one has taken. Call it regularly.
    pub fn forget_replaced(&self, now: Instant) {
        if self.counts(now).replaced > 0 {
            self.state.write().forget_replaced(now);
        }
    }

    /// Whether [`Self::sweep`] has work to do.
    pub fn needs_sweep(&self) -> bool {
        !self.state.read().leftovers.is_empty()
    }

    /// Whether the next sweep should not wait for more work, for example because a disk has failed.
    pub fn is_sweep_urgent(&self) -> bool {
        self.state.read().leftovers.is_urgent()
    }

    /// Removes the replicas of storages that are gone and those that full reports lack, and lets
    /// the manager replace them. It scans all blocks, so call it on a thread that may block.
    pub fn sweep(&self) {
        let sweep = self.state.write_slice(|state| state.leftovers.begin_sweep(&state.replicas));
        let mut next = Some(0);
        while let Some(start) = next {
            // Most parts have no leftover, and so never keep a reader out.
            let mut found = Vec::new();
            next = self.state.parallel_slice(|state| {
                state.leftovers.find(&sweep, &state.replicas, start, &mut found)
            });
            for slice in found.chunks(SLICE) {
                self.state.write_slice(|state| state.remove_leftovers(&sweep, slice));
            }
        }
        drop(self.state.write_slice(|state| state.end_sweep(&sweep)));
    }

    /// Replaces what is known about a storage by a full report.
    ///
    /// Incremental reports that arrive meanwhile are newer, and stay valid. A large report takes
    /// some time, during which other calls proceed. So call this on a thread that may block.
    ///
    /// # Errors
    /// The report is invalid, outdated, or of a DataNode that has to register first. Then nothing
    /// is removed.
    pub fn full_report(
        &self,
        uuid: &str,
        storage: &str,
        kind: StorageKind,
        replicas: impl Iterator<Item = Result<Replica, ReportError>>,
    ) -> Result<(), FullReportError> {
        let Some(report) = self.state.write().begin_full_report(uuid, storage, kind)? else {
            return Ok(());
        };
        let result = self.replace_replicas(report, replicas);
        self.state.write().end_full_report(report);
        result
    }

    fn replace_replicas(
        &self,
        report: FullReport,
        replicas: impl Iterator<Item = Result<Replica, ReportError>>,
    ) -> Result<(), FullReportError> {
        let mut replicas = replicas.fuse();
        let mut reported = Vec::new();
        loop {
            // The lock is not held while the report is decoded.
            let mut batch = replicas.by_ref().take(BATCH).collect::<Result<Vec<_>, _>>()?;
            if batch.is_empty() {
                break;
            }
            // In this order, successive replicas are found along the same path. Of a block that is
            // listed twice, the last entry counts.
            batch.reverse();
            batch.sort_by_key(|replica| replica.block);
            batch.dedup_by_key(|replica| replica.block);
            let added = self.add_batch(report, &batch);
            self.arrivals.iter().for_each(Notify::notify_waiters);
            added?;
            reported.extend(batch.iter().map(|replica| replica.block));
        }
        reported.sort_unstable();
        reported.dedup();
        self.state.write().hide_unreported(report, reported)
    }

    fn add_batch(&self, report: FullReport, batch: &[Replica]) -> Result<(), FullReportError> {
        // These raise the highest numbers of the DataNode, which needs the exclusive lock.
        let highest = rules::highest(batch);
        let by_id = batch.iter().rfind(|replica| block_number(replica.block) == highest.block);
        let by_stamp = batch.iter().rfind(|replica| replica.generation_stamp == highest.stamp);
        let of_hdfs = match rules::hdfs_group_stamp(batch) {
            0 => None,
            stamp => batch.iter().rfind(|replica| replica.generation_stamp == stamp),
        };
        let newest = Vec::from_iter(by_id.into_iter().chain(by_stamp).chain(of_hdfs).copied());
        self.state.write_slice(|state| state.add_reported(report, &newest))?;
        let mut others = Vec::new();
        let mut slices = batch.chunks(SLICE).peekable();
        while let Some(slice) = slices.next() {
            others.extend(self.state.parallel_slice(|state| state.add_usual(report, slice))?);
            if others.len() >= SLICE / 4 || (slices.peek().is_none() && !others.is_empty()) {
                self.state.write_slice(|state| state.add_reported(report, &others))?;
                others.clear();
            }
        }
        Ok(())
    }

    /// Ends a full report and its lease after its last storage.
    pub fn finish_report(&self, uuid: &str, lease: u64) {
        let state = &mut *self.state.write();
        state.leases.end(uuid, lease);
        let Some(datanode) = state.datanodes.get_mut(uuid) else { return };
        if !datanode.is_known && datanode.last_seen < state.last_awaited + REPORT_TIME {
            state.last_awaited = state.last_awaited.max(datanode.last_seen);
        }
        state.expected.remove(&datanode.registration);
        datanode.came_with_replicas |=
            !datanode.is_known && (datanode.highest.block > 0 || datanode.hdfs_group_stamp > 0);
        (datanode.is_reported, datanode.is_reporting, datanode.is_known) = (true, false, true);
        datanode.last_report = Some(datanode.last_seen);
        let orders = &mut datanode.orders;
        if orders.verifying_lease == Some(lease) {
            (orders.is_verified, orders.needs_report) = (true, false);
        }
    }

    /// Adds and removes replicas of a storage.
    ///
    /// # Errors
    /// The DataNode has to register first.
    pub fn incremental_report(
        &self,
        uuid: &str,
        storage: &str,
        kind: StorageKind,
        events: &[(Replica, ReplicaEvent)],
    ) -> Result<(), NotRegistered> {
        for events in events.chunks(SLICE) {
            let mut state = self.state.write();
            state.incremental_report(uuid, storage, kind, events)?;
            // Otherwise the next slice would overtake the calls that wait.
            parking_lot::RwLockWriteGuard::unlock_fair(state);
            let received = events.iter().filter(|(_, event)| *event == ReplicaEvent::Received);
            received.for_each(|(replica, _)| self.arrival(replica.block).notify_waiters());
        }
        Ok(())
    }

    /// Returns the replicas that clients should use. Corrupt ones are the last resort.
    ///
    /// Those on stale and leaving DataNodes come last, and those on dead ones are left out.
    /// Otherwise the order is random, to spread the readers.
    pub fn locations(&self, version: impl Into<Version>, now: Instant) -> Vec<Location> {
        let version: Version = version.into();
        if let Some(group) = version.group() {
            return self.group_locations(&group, now);
        }
        let (state, block) = (self.state.read(), &version.block);
        let mut holders = state.holders(block.id, now);
        let best = holders.iter().filter_map(|holder| holder.rank(block)).min();
        holders.retain(|holder| best.is_some() && holder.rank(block) == best);
        holders.shuffle(&mut rand::rng());
        holders.sort_by_key(|holder| (holder.standing.is_stale, !holder.standing.is_in_service()));
        let is_corrupt = holders.iter().all(|holder| holder.condition(block) == Condition::Corrupt);
        let locations = holders.iter().filter_map(|holder| state.locate(holder, now));
        locations.map(|location| Location { is_corrupt, ..location }).collect()
    }

    /// Puts the nearest replicas first. Stale and leaving DataNodes stay last.
    pub fn sort_for(&self, client: IpAddr, locations: &mut [Location]) {
        let state = self.state.read();
        let client = state.position(client);
        locations.sort_by_key(|Location { datanode, .. }| {
            let address = datanode.registration.ip;
            let machine = state.machines.get(address).map(|own| &**own);
            (
                !datanode.is_live || Duration::from_millis(datanode.silent_ms) >= STALE_AFTER,
                datanode.admin_state != AdminState::InService,
                client.distance(Position { address, machine, rack: &datanode.rack }),
            )
        });
    }

    /// Returns the locations of stored targets in the same order, without DataNodes that are not
    /// registered.
    pub fn pipeline(&self, targets: &[Target], now: Instant) -> Vec<Location> {
        let state = self.state.read();
        targets.iter().filter_map(|target| state.locate_target(target, now)).collect()
    }

    /// Whether any DataNode has a finalized replica with this generation stamp and length.
    /// A group needs as many distinct indices as it has data blocks with bytes.
    pub fn has_replica(&self, wanted: impl Into<Version>) -> bool {
        self.state.read().has_replica(wanted.into())
    }

    /// Waits until [`Self::has_replica`] is true. Returns false after `timeout`.
    pub async fn wait_for_replica(&self, version: impl Into<Version>, timeout: Duration) -> bool {
        let version: Version = version.into();
        let wait = async {
            loop {
                // A replica that is reported after this line ends the wait.
                let arrived = self.arrival(version.block.id).notified();
                if self.has_replica(version) {
                    return;
                }
                arrived.await;
            }
        };
        tokio::time::timeout(timeout, wait).await.is_ok()
    }

    fn arrival(&self, block: u64) -> &Notify {
        let index = usize::try_from(block_number(block)).unwrap_or_default() % self.arrivals.len();
        &self.arrivals[index]
    }

    pub fn counts(&self, now: Instant) -> DatanodeCounts {
        self.state.read().counts(now)
    }

    /// Counts the DataNodes in service that have a working storage of a type.
    pub fn count_with(&self, storage_type: StorageType, now: Instant) -> usize {
        self.state.read().count_with(storage_type, now)
    }

    /// Returns the live DataNodes with this host name or IP address.
    pub fn on_host(&self, name: &str, now: Instant) -> Vec<Registration> {
        let state = self.state.read();
        let live = state.datanodes.named(name).filter(|datanode| datanode.is_live(now));
        live.map(|datanode| datanode.registration.clone()).collect()
    }

    /// Whether a DataNode could not register lately, because there are too many.
    pub fn rejects_datanodes(&self, now: Instant) -> bool {
        self.state.read().last_rejected.is_some_and(|time| now < time + REJECTION_TIME)
    }

    pub fn datanode(&self, uuid: &str, now: Instant) -> Option<DatanodeInfo> {
        let state = self.state.read();
        state.datanodes.get(uuid).map(|datanode| state.info(datanode, now))
    }

    /// Returns all DataNodes, also dead ones, by host name.
    pub fn datanodes(&self, now: Instant) -> Vec<DatanodeInfo> {
        let state = self.state.read();
        let datanodes = state.datanodes.values();
        let mut datanodes: Vec<_> = datanodes.map(|datanode| state.info(datanode, now)).collect();
        drop(state);
        datanodes.sort_by(|a, b| {
            let (a, b) = (&a.registration, &b.registration);
            (&a.host_name, &a.uuid).cmp(&(&b.host_name, &b.uuid))
        });
        datanodes
    }

    /// Returns the totals of all DataNodes that are not dead.
    pub fn capacity(&self, now: Instant) -> Capacity {
        self.state.read().tally(now).live_space.get()
    }

    /// Returns the totals that users are shown: those of the live DataNodes in service.
    pub fn capacity_in_service(&self, now: Instant) -> Capacity {
        self.state.read().tally(now).space_in_service.get()
    }
}

#[cfg(test)]
mod tests;
