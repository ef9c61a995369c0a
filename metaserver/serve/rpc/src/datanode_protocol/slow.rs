//! The slow peers and disks in a heartbeat.

use std::time::Instant;

use metafs_datanodes::Datanodes;
use metafs_datanodes::slow::{DiskLatency, PeerLatency};

use crate::proto::hdfs::datanode::{SlowDiskReportProto, SlowPeerReportProto};

pub(super) fn record(
    datanodes: &Datanodes,
    uuid: &str,
    peers: Vec<SlowPeerReportProto>,
    disks: Vec<SlowDiskReportProto>,
) {
    if peers.is_empty() && disks.is_empty() {
        return;
    }
    let peers = peers.into_iter().filter_map(|peer| {
        let latency = PeerLatency {
            latency: peer.aggregate_latency(),
            median: peer.median(),
            deviation: peer.mad(),
            limit: peer.upper_limit_latency(),
        };
        Some((peer.data_node_id?, latency))
    });
    let disks = disks.into_iter().filter_map(|disk| {
        let latency = DiskLatency {
            metadata: disk.mean_metadata_op_latency,
            read: disk.mean_read_io_latency,
            write: disk.mean_write_io_latency,
        };
        Some((disk.base_path?, latency))
    });
    datanodes.report_slow(uuid, peers, disks, Instant::now());
}
