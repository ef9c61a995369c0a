//! Gauges that are computed when Prometheus scrapes them.

use std::fmt;
use std::sync::Arc;

use metafs_format::Format;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::gauge::ConstGauge;

use super::Node;
use super::status::RaftRole;

pub(super) struct Gauges(pub Arc<Node>);

impl fmt::Debug for Gauges {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Gauges")
    }
}

impl Collector for Gauges {
    fn encode(&self, mut encoder: DescriptorEncoder) -> Result<(), fmt::Error> {
        let mut gauge = |name: &str, help: &str, value: u64| {
            let gauge = ConstGauge::new(i64::try_from(value).unwrap_or(i64::MAX));
            let encoder = encoder.encode_descriptor(name, help, None, gauge.metric_type())?;
            gauge.encode(encoder)
        };
        let status = self.0.status();
        gauge("metafs_raft_term", "Raft's term", status.term)?;
        let leads = u64::from(matches!(status.role, RaftRole::Leader { confirmed: true }));
        gauge("metafs_raft_is_leader", "Whether this member is the leader", leads)?;
        let known = u64::from(status.leader.is_some());
        gauge("metafs_raft_has_leader", "Whether this member knows a leader", known)?;
        let (format, newest) = (self.0.format().0.into(), Format::NEWEST.0.into());
        gauge("metafs_format_version", "Format version of the cluster", format)?;
        gauge("metafs_format_version_supported", "Newest format version of this server", newest)?;
        let members = status.members.len() as u64;
        gauge("metafs_raft_members", "Members of the cluster", members)?;
        let voters = status.members.values().filter(|m| m.voter).count() as u64;
        gauge("metafs_raft_voters", "Voting members of the cluster", voters)?;
        gauge("metafs_raft_last_log_index", "Last log index", status.last_log)?;
        gauge("metafs_raft_committed_index", "Last committed log index", status.committed)?;
        gauge("metafs_raft_applied_index", "Last applied log index", status.applied)?;
        gauge(
            "metafs_raft_flushed_index",
            "Last log index that is flushed to the state machine",
            status.flushed,
        )?;
        gauge("metafs_raft_purged_index", "Last purged log index", status.purged)?;
        gauge(
            "metafs_raft_log_size_bytes",
            "Size of the Raft log on disk",
            self.0.log.disk_bytes(),
        )?;
        let lag = status.peers.values().map(|p| status.last_log - p.matched.unwrap_or(0)).max();
        gauge(
            "metafs_raft_max_follower_lag",
            "Log entries that the slowest follower does not have; 0 on followers",
            lag.unwrap_or(0),
        )?;
        Ok(())
    }
}
