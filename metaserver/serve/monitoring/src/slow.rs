//! The slowest DataNodes and disks in the bean NameNodeStatus, as strings that contain JSON.

use metafs_datanodes::slow::{PeerReport, Slowest};
use serde_json::{Map, Value, json};

pub fn peers(slowest: &Slowest) -> String {
    let peers = slowest.peers.iter().map(|(address, reports)| {
        let mut reports = reports.clone();
        reports.sort_by_cached_key(|report| report.reporter.to_string());
        let reports = Value::from_iter(reports.iter().map(report));
        json!({"SlowNode": address, "SlowPeerLatencyWithReportingNodes": reports})
    });
    Value::from_iter(peers).to_string()
}

fn report(PeerReport { reporter, latency, .. }: &PeerReport) -> Value {
    json!({
        "ReportingNode": reporter.to_string(),
        "ReportedLatency": latency.latency,
        "MedianLatency": latency.median,
        "MadLatency": latency.deviation,
        "UpperLimitLatency": latency.limit,
    })
}

/// `None`: no disk is slow.
pub fn disks(slowest: &Slowest) -> Option<String> {
    let disks = slowest.disks.iter().map(|(name, own)| {
        let all = [("METADATA", own.metadata), ("READ", own.read), ("WRITE", own.write)];
        let known = all.into_iter().filter_map(|(op, ms)| Some((op.to_owned(), Value::from(ms?))));
        json!({"SlowDiskID": name, "Latencies": Map::from_iter(known)})
    });
    (!slowest.disks.is_empty()).then(|| Value::from_iter(disks).to_string())
}
