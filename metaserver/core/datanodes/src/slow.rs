//! What DataNodes report about slow peers, and about their own slow disks.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use metafs_types::MAX_DATANODES;

/// A report counts for three times the default of `dfs.datanode.outliers.report.interval`.
pub(crate) const VALIDITY: Duration = Duration::from_secs(90 * 60);
/// Limit of the peers that one heartbeat adds, and of the disks that are kept.
pub(crate) const MAX_ENTRIES: usize = 256;
/// So many of the newest reports about a peer are kept.
const MAX_REPORTS: usize = 32;
/// Limits of the name of a peer and of a disk, bytes.
const MAX_ADDRESS: usize = 300;
const MAX_PATH: usize = 4096;
/// So many peers and disks are the slowest.
const TOP: usize = 5;
/// Heartbeats use a ranking for so long.
const RANKING_TIME: Duration = Duration::from_secs(10);

/// How long a DataNode needs to send a packet to a peer, and its statistics of all peers, ms.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct PeerLatency {
    pub latency: f64,
    pub median: f64,
    /// The median absolute deviation.
    pub deviation: f64,
    /// Above this latency, a peer is slow.
    pub limit: f64,
}

/// The mean times of a disk's operations, ms.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct DiskLatency {
    pub metadata: Option<f64>,
    pub read: Option<f64>,
    pub write: Option<f64>,
}

impl DiskLatency {
    fn highest(&self) -> f64 {
        [self.metadata, self.read, self.write].into_iter().flatten().fold(0.0, f64::max)
    }
}

#[derive(Clone, Copy, Debug)]
pub struct PeerReport {
    /// The RPC address of the DataNode that has sent it.
    pub reporter: SocketAddr,
    pub latency: PeerLatency,
    pub time: Instant,
}

/// The peers with the most reports, and the disks with the highest latency. The worst come first.
#[derive(Clone, Debug, Default)]
pub struct Slowest {
    /// With the address that the reports have.
    pub peers: Vec<(String, Vec<PeerReport>)>,
    /// With the RPC address of the DataNode, a colon and the path.
    pub disks: Vec<(String, DiskLatency)>,
}

#[derive(Debug, Default)]
struct Peer {
    /// `None`: no registered DataNode has its address.
    uuid: Option<String>,
    /// One for each reporter, the oldest first.
    reports: Vec<PeerReport>,
}

#[derive(Debug, Default)]
pub(crate) struct SlowReports {
    peers: BTreeMap<String, Peer>,
    /// The slowest first.
    disks: Vec<(String, DiskLatency, Instant)>,
    /// The keys of the slowest peers at the time `ranked`.
    top: Vec<String>,
    ranked: Option<Instant>,
}

impl SlowReports {
    pub fn add_peer(&mut self, address: String, uuid: Option<String>, report: PeerReport) {
        let has_room = self.peers.len() < MAX_DATANODES || self.peers.contains_key(&address);
        if !has_room || address.len() > MAX_ADDRESS {
            return;
        }
        let peer = self.peers.entry(address).or_default();
        peer.uuid = uuid;
        peer.reports.retain(|own| own.reporter != report.reporter);
        if peer.reports.len() == MAX_REPORTS {
            peer.reports.remove(0);
        }
        peer.reports.push(report);
    }

    pub fn add_disk(&mut self, name: String, latency: DiskLatency, now: Instant) {
        if name.len() <= MAX_PATH {
            self.disks.retain(|(own, ..)| *own != name);
            let at = self.disks.partition_point(|(_, own, _)| own.highest() > latency.highest());
            self.disks.insert(at, (name, latency, now));
            self.disks.truncate(MAX_ENTRIES);
        }
    }

    /// Drops the reports that have expired, and finds the slowest peers.
    fn rank(&mut self, now: Instant) {
        self.disks.retain(|(.., time)| now < *time + VALIDITY);
        self.peers.retain(|_, Peer { reports, .. }| {
            let expired = reports.iter().take_while(|own| now >= own.time + VALIDITY).count();
            reports.drain(..expired);
            !reports.is_empty()
        });
        // Of two peers with the most reports that are kept, the one with newer ones gets more.
        let mut all = Vec::from_iter(self.peers.iter().map(|(address, Peer { reports, .. })| {
            (Reverse((reports.len(), reports.first().map(|own| own.time))), address)
        }));
        if all.len() > TOP {
            all.select_nth_unstable(TOP);
            all.truncate(TOP);
        }
        all.sort_unstable();
        self.top = all.into_iter().map(|(_, address)| address.clone()).collect();
        self.ranked = Some(now);
    }

    pub fn is_among_slowest(&mut self, uuid: &str, now: Instant) -> bool {
        if self.ranked.is_none_or(|ranked| now >= ranked + RANKING_TIME) {
            self.rank(now);
        }
        let mut top = self.top.iter().filter_map(|address| self.peers.get(address));
        top.any(|peer| peer.uuid.as_deref() == Some(uuid))
    }

    /// Returns the DataNodes about which there is any report.
    pub fn uuids(&self, now: Instant) -> Vec<String> {
        let is_valid = |report: &PeerReport| now < report.time + VALIDITY;
        let slow = self.peers.values().filter(|peer| peer.reports.last().is_some_and(is_valid));
        slow.filter_map(|peer| peer.uuid.clone()).collect()
    }

    pub fn slowest(&mut self, now: Instant) -> Slowest {
        self.rank(now);
        let peers = self.top.iter().filter_map(|address| self.peers.get_key_value(address));
        let disks = self.disks.iter().take(TOP);
        Slowest {
            peers: peers.map(|(address, peer)| (address.clone(), peer.reports.clone())).collect(),
            disks: disks.map(|(name, latency, _)| (name.clone(), *latency)).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_of_the_largest_cluster_are_bounded_keep_the_slowest_and_expire() {
        let (mut all, time) = (SlowReports::default(), Instant::now());
        for number in 0..MAX_DATANODES as u16 + 10 {
            let reporter = SocketAddr::from(([10, 0, 0, 1], number));
            let report = PeerReport { reporter, latency: PeerLatency::default(), time };
            for name in ["worst".to_owned(), number.to_string(), number.to_string()] {
                all.add_peer(name.clone(), Some(name), report);
            }
        }
        for number in 0..1000 {
            let latency = DiskLatency { read: Some(f64::from(number)), ..DiskLatency::default() };
            all.add_disk(number.to_string(), latency, time);
        }
        assert_eq!((all.peers.len(), all.disks.len()), (MAX_DATANODES, MAX_ENTRIES));
        let Slowest { peers, disks } = all.slowest(time);
        assert!(peers.iter().map(|(_, reports)| reports.len()).eq([MAX_REPORTS, 1, 1, 1, 1]));
        assert!(
            disks.iter().map(|(name, _)| name.as_str()).eq(["999", "998", "997", "996", "995"])
        );
        assert!(all.is_among_slowest("worst", time) && !all.is_among_slowest("9", time));

        assert!(!all.is_among_slowest("worst", time + VALIDITY));
        assert!(all.peers.is_empty() && all.disks.is_empty());
    }
}
