//! Connects the reports about slow peers and disks with the registered DataNodes.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::time::Instant;

use super::Datanodes;
use crate::DatanodeInfo;
use crate::fleet::Fleet;
use crate::slow::{DiskLatency, MAX_ENTRIES, PeerLatency, PeerReport, Slowest};

impl Datanodes {
    /// Records the slow peers of a heartbeat by their addresses, and the slow disks by their paths.
    pub fn report_slow(
        &self,
        uuid: &str,
        peers: impl Iterator<Item = (String, PeerLatency)>,
        disks: impl Iterator<Item = (String, DiskLatency)>,
        now: Instant,
    ) {
        let Some(own) = self.datanode(uuid, now).map(|own| own.registration) else { return };
        let reporter = SocketAddr::new(own.ip, u16::try_from(own.rpc_port).unwrap_or_default());
        for (address, latency) in peers.take(MAX_ENTRIES) {
            let peer = find(&self.state.read().datanodes, &address, now);
            self.slow.lock().add_peer(address, peer, PeerReport { reporter, latency, time: now });
        }
        for (path, latency) in disks.take(MAX_ENTRIES) {
            self.slow.lock().add_disk(format!("{reporter}:{path}"), latency, now);
        }
    }

    /// Whether a DataNode is one of [`Self::slowest`]. The answer may be some seconds old.
    pub fn is_among_slowest(&self, uuid: &str, now: Instant) -> bool {
        self.slow.lock().is_among_slowest(uuid, now)
    }

    pub fn slowest(&self, now: Instant) -> Slowest {
        self.slow.lock().slowest(now)
    }

    /// Returns all DataNodes that another one has reported as slow.
    pub fn slow_datanodes(&self, now: Instant) -> Vec<DatanodeInfo> {
        let uuids = self.slow.lock().uuids(now);
        BTreeSet::from_iter(uuids).iter().filter_map(|uuid| self.datanode(uuid, now)).collect()
    }
}

/// Returns the UUID of a peer. DataNodes name it by its IP address and the port of its web server.
fn find(fleet: &Fleet, address: &str, now: Instant) -> Option<String> {
    let (host, port) = address.rsplit_once(':')?;
    let (host, port) = (host.trim_matches(['[', ']']), port.parse::<u32>().ok()?);
    let host = host.parse::<IpAddr>().map_or_else(|_| host.to_owned(), |ip| ip.to_string());
    let best = fleet.named(&host).max_by_key(|datanode| {
        let own = &datanode.registration;
        ([own.http_port, own.https_port, own.data_port].contains(&port), datanode.is_live(now))
    });
    best.map(|datanode| datanode.registration.uuid.clone())
}
