//! Counters and histograms of the Raft log, the state machine and the network.
//!
//! Gauges are computed when Prometheus scrapes them, in `node/collector.rs`.

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::{Registry, Unit};

/// The counters and histograms of one node. Clones share them.
#[derive(Clone, Debug)]
pub struct ConsensusMetrics {
    pub log_sync_seconds: Histogram,
    pub log_sync_entries: Histogram,
    pub log_bytes: Counter,
    pub apply_seconds: Histogram,
    pub apply_entries: Histogram,
    pub leader_changes: Counter,
    pub elections: Counter,
    pub early_elections: Counter,
    pub snapshots_sent: Counter,
    pub snapshots_received: Counter,
    pub network_sent_bytes: Counter,
    pub network_received_bytes: Counter,
    pub handshakes_refused: Counter,
    pub connection_panics: Counter,
    /// ReadIndex rounds. One round serves all reads that were waiting.
    pub read_barriers: Counter,
}

impl Default for ConsensusMetrics {
    fn default() -> Self {
        let seconds = || Histogram::new(exponential_buckets(25e-6, 2.0, 18));
        let entries = || Histogram::new(exponential_buckets(1.0, 2.0, 13));
        Self {
            log_sync_seconds: seconds(),
            log_sync_entries: entries(),
            log_bytes: Counter::default(),
            apply_seconds: seconds(),
            apply_entries: entries(),
            leader_changes: Counter::default(),
            elections: Counter::default(),
            early_elections: Counter::default(),
            snapshots_sent: Counter::default(),
            snapshots_received: Counter::default(),
            network_sent_bytes: Counter::default(),
            network_received_bytes: Counter::default(),
            handshakes_refused: Counter::default(),
            connection_panics: Counter::default(),
            read_barriers: Counter::default(),
        }
    }
}

impl ConsensusMetrics {
    pub fn register(&self, registry: &mut Registry) {
        let raft = registry.sub_registry_with_prefix("metafs_raft");
        raft.register_with_unit(
            "log_sync",
            "Duration of a write to the Raft log with its fsync",
            Unit::Seconds,
            self.log_sync_seconds.clone(),
        );
        raft.register(
            "log_sync_entries",
            "Log entries in a write to the Raft log",
            self.log_sync_entries.clone(),
        );
        raft.register_with_unit(
            "log_appended",
            "Bytes appended to the Raft log",
            Unit::Bytes,
            self.log_bytes.clone(),
        );
        raft.register_with_unit(
            "apply",
            "Duration of applying a batch of log entries",
            Unit::Seconds,
            self.apply_seconds.clone(),
        );
        raft.register(
            "apply_entries",
            "Log entries that were applied together",
            self.apply_entries.clone(),
        );
        raft.register(
            "leader_changes",
            "Changes of the leader or its term that this member has seen",
            self.leader_changes.clone(),
        );
        raft.register(
            "elections",
            "Elections that this member has started",
            self.elections.clone(),
        );
        raft.register(
            "early_elections",
            "Elections that this member has started at once, because the leader was gone",
            self.early_elections.clone(),
        );
        raft.register(
            "snapshots_sent",
            "Snapshots sent to other members",
            self.snapshots_sent.clone(),
        );
        raft.register(
            "snapshots_received",
            "Snapshots received and installed",
            self.snapshots_received.clone(),
        );
        raft.register_with_unit(
            "network_sent",
            "Bytes sent to other members",
            Unit::Bytes,
            self.network_sent_bytes.clone(),
        );
        raft.register_with_unit(
            "network_received",
            "Bytes received from other members",
            Unit::Bytes,
            self.network_received_bytes.clone(),
        );
        raft.register(
            "handshakes_refused",
            "Connections from other servers that this member has rejected in the handshake",
            self.handshakes_refused.clone(),
        );
        raft.register(
            "connection_panics",
            "Panics while serving a connection from another member",
            self.connection_panics.clone(),
        );
        raft.register(
            "read_barriers",
            "ReadIndex rounds in which the leader has confirmed its leadership",
            self.read_barriers.clone(),
        );
    }
}
