//! What a server knows about one DataNode.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use metafs_namespace::block_ids::Counters;
use metafs_namespace::settings::{DatanodeSettings, Service};
use metafs_types::Machine;
use xxhash_rust::xxh3::xxh3_64;

use crate::block_set::BlockSet;
use crate::fleet::Index;
use crate::locality::Position;
use crate::orders::Orders;
use crate::placement::DEFAULT_RACK;
use crate::replicas::StorageNumber;
use crate::rules::Standing;
use crate::storages::Storages;
use crate::{AdminState, Registration};

/// Time without a heartbeat after which a DataNode is stale
/// (`dfs.namenode.stale.datanode.interval`).
pub const STALE_AFTER: Duration = Duration::from_secs(30);

#[derive(Debug)]
pub(crate) struct Datanode {
    pub index: Index,
    pub registration: Registration,
    pub storages: Storages,
    /// Disks of its last heartbeat that are beyond a limit.
    pub ignored_disks: usize,
    /// See [`crate::ReplicaFinder::encode`].
    pub encoded: OnceLock<Vec<u8>>,
    pub transfers: u32,
    pub failed_volumes: u32,
    /// The time of its last heartbeat, or of its registration.
    pub last_seen: Instant,
    /// The value of `last_seen` before its last heartbeat.
    pub seen_before: Instant,
    /// Like `last_seen`, but a lifeline counts too. That proves only that it runs: its reports may
    /// be held up.
    last_contact: Instant,
    /// The time of its last registration.
    pub registered: Instant,
    /// The time of its first registration with its present IP address.
    pub at_address_since: Instant,
    /// It needs the external addresses of other DataNodes.
    pub is_outside: bool,
    /// It has sent a full report since then.
    pub is_reported: bool,
    /// It has begun a full report, and not yet listed its last disk.
    pub is_reporting: bool,
    /// It has sent any full report.
    pub is_known: bool,
    /// The first of these had replicas.
    pub came_with_replicas: bool,
    /// The time of the heartbeat that preceded the end of its last full report.
    pub last_report: Option<Instant>,
    /// It has registered between the end of a full report and its next heartbeat.
    may_skip_report: bool,
    /// Another DataNode has registered with its name and port. It is dead until its next heartbeat.
    pub is_replaced: bool,
    /// This server has missed some of its events, so it has to register and report again.
    pub must_register: bool,
    /// It has announced that it stops because of its disks, or the host files no longer admit it.
    /// It is dead until it registers again.
    pub has_failed: bool,
    pub rack: Arc<str>,
    pub service: Service,
    dead_after: Duration,
    /// The machine with its IP address.
    pub machine: Option<Arc<Machine>>,
    /// Blocks that the Balancer has moved away from here, and that are not deleted yet.
    pub moved: BlockSet,
    /// The highest block id and generation stamp that it has reported since it registered.
    pub highest: Counters,
    /// Likewise, see [`crate::rules::hdfs_group_stamp`].
    pub hdfs_group_stamp: u64,
    /// A hash of the UUID.
    pub seed: u64,
    /// The term, the version and the time of the last command with block keys.
    pub keys_sent: Option<(u64, u64, Instant)>,
    /// Empty unless this server leads.
    pub orders: Orders,
}

impl Datanode {
    /// The caller must [`Self::configure`] it.
    pub fn new(index: Index, registration: Registration, now: Instant) -> Self {
        Self {
            seed: xxh3_64(registration.uuid.as_bytes()),
            moved: BlockSet::default(),
            highest: Counters::default(),
            hdfs_group_stamp: 0,
            registration,
            index,
            storages: Storages::default(),
            ignored_disks: 0,
            encoded: OnceLock::new(),
            transfers: 0,
            failed_volumes: 0,
            last_seen: now,
            seen_before: now,
            last_contact: now,
            registered: now,
            at_address_since: now,
            is_outside: false,
            is_reported: false,
            is_reporting: false,
            is_known: false,
            came_with_replicas: false,
            last_report: None,
            may_skip_report: false,
            is_replaced: false,
            must_register: false,
            has_failed: false,
            rack: DEFAULT_RACK.into(),
            service: Service::InService,
            dead_after: Duration::MAX,
            machine: None,
            keys_sent: None,
            orders: Orders::default(),
        }
    }

    /// Records another registration. The DataNode may have restarted, and may have lost replicas.
    pub fn register(&mut self, registration: Registration, now: Instant) {
        if registration.ip != self.registration.ip {
            self.at_address_since = now;
        }
        self.registration = registration;
        self.may_skip_report = self.last_report == Some(self.last_seen)
            || (self.may_skip_report && self.registered == self.last_seen);
        (self.last_seen, self.last_contact, self.registered) = (now, now, now);
        (self.is_reported, self.is_replaced, self.must_register) = (false, false, false);
        self.has_failed = false;
        self.keys_sent = None;
        (self.highest, self.hdfs_group_stamp) = (Counters::default(), 0);
        self.orders.registered_after = None;
        self.orders.distrust();
    }

    /// Whether it seems to have dropped the full report that follows its registration.
    ///
    /// A DataNode registers in one thread and reports in another. The end of a report then
    /// overwrites the plan for the next one with the regular time, which is hours away.
    pub fn has_skipped_report(&self, now: Instant) -> bool {
        self.may_skip_report && !self.is_reported && now >= self.registered + STALE_AFTER
    }

    pub fn contact(&mut self, transfers: u32, now: Instant) {
        (self.transfers, self.last_contact, self.is_replaced) = (transfers, now, false);
    }

    /// Applies the settings. Entries with a port come before those without, and files last.
    pub fn configure(&mut self, settings: &DatanodeSettings) {
        let names = self.registration.names();
        let entries = || names.iter().filter_map(|name| settings.hosts.get(name));
        let [.., ip] = &names;
        let rack = entries().find_map(|host| host.rack.as_ref()).or(settings.listed.racks.get(ip));
        self.rack = rack.map_or(DEFAULT_RACK, String::as_str).into();
        self.has_failed |= !self.registration.is_admitted(settings);
        let mut services =
            entries().map(|host| host.service).chain([settings.listed.service(&names)]);
        let service = services.find(|service| *service != Service::InService).unwrap_or_default();
        if service != self.service {
            self.service = service;
            // A client may just have started a block here. A full report shows that.
            self.orders.distrust();
        }
        self.dead_after = Duration::from_secs(settings.dead_after_seconds.into());
    }

    pub fn silence(&self, now: Instant) -> Duration {
        now.saturating_duration_since(self.last_contact)
    }

    /// Whether it was silent for so long that it is dead until it registers again.
    pub fn has_timed_out(&self, now: Instant) -> bool {
        self.silence(now) >= self.dead_after
    }

    pub fn is_live(&self, now: Instant) -> bool {
        !self.is_replaced && !self.has_failed && !self.has_timed_out(now)
    }

    pub fn is_stale(&self, now: Instant) -> bool {
        !self.is_live(now) || self.silence(now) >= STALE_AFTER
    }

    pub fn is_in_service(&self, now: Instant) -> bool {
        self.is_live(now) && self.service == Service::InService
    }

    /// Returns the times at which its silence makes it stale and dead.
    pub fn deadlines(&self) -> impl Iterator<Item = Instant> {
        [STALE_AFTER, self.dead_after]
            .into_iter()
            .filter_map(|own| self.last_contact.checked_add(own))
    }

    pub fn standing(&self, now: Instant) -> Standing {
        Standing {
            rack: self.rack.clone(),
            service: self.service,
            is_live: self.is_live(now),
            is_stale: self.is_stale(now),
            is_verified: self.orders.is_verified,
        }
    }

    pub fn admin_state(&self) -> AdminState {
        match (self.service, self.orders.is_drained) {
            (Service::InService, _) => AdminState::InService,
            (Service::Decommission, false) => AdminState::Decommissioning,
            (Service::Decommission, true) => AdminState::Decommissioned,
            (Service::Maintenance, false) => AdminState::EnteringMaintenance,
            (Service::Maintenance, true) => AdminState::InMaintenance,
        }
    }

    pub fn position(&self) -> Position<'_> {
        Position {
            address: self.registration.ip,
            machine: self.machine.as_deref(),
            rack: &self.rack,
        }
    }

    pub fn numbers(&self) -> impl Iterator<Item = StorageNumber> {
        self.storages.values().filter_map(|storage| storage.number)
    }
}

impl Registration {
    /// Returns the IP address with the data port.
    pub fn address(&self) -> String {
        SocketAddr::new(self.ip, u16::try_from(self.data_port).unwrap_or_default()).to_string()
    }

    pub(crate) fn is_admitted(&self, settings: &DatanodeSettings) -> bool {
        settings.listed.admits(&[self.address(), self.ip.to_string()])
    }

    /// Returns the names by which clients and administrators know the DataNode.
    pub(crate) fn names(&self) -> [String; 4] {
        let Self { ip, host_name, data_port, .. } = self;
        [format!("{host_name}:{data_port}"), self.address(), host_name.clone(), ip.to_string()]
    }
}
