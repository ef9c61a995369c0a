//! Collects the high-water marks of all members on the leader, and sends them to the members.
//!
//! See [`crate::high_water`].

use std::sync::Arc;

use futures::future::join_all;
use openraft::async_runtime::WatchReceiver;
use tokio::time::{MissedTickBehavior, timeout};

use super::config::Timings;
use super::status::Metrics;
use crate::machine::adapter::Raft;
use crate::net::Context;
use crate::net::client::Peers;
use crate::types::LogId;

/// Returns the last committed entry that each member has confirmed, as this leader knows it.
///
/// Uncommitted entries do not count, because another leader may still replace them.
fn confirmed(metrics: &Metrics) -> Vec<(u64, LogId)> {
    let replication = metrics.replication.iter().flatten();
    let committed = |matched: &Option<LogId>| (*matched).min(metrics.cluster_committed);
    replication.filter_map(|(id, matched)| Some((*id, committed(matched)?))).collect()
}

/// Runs until the task is aborted.
pub(super) async fn run(raft: Raft, peers: Arc<Peers>, context: Arc<Context>, timings: Timings) {
    let mut tick = tokio::time::interval(timings.election_max() / 3);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    // The marks that all members have received.
    let mut sent = Vec::new();
    loop {
        tick.tick().await;
        // Keep this borrow short: it blocks openraft.
        let metrics = raft.metrics().borrow_watched().clone();
        let confirmed = confirmed(&metrics);
        let members: Vec<u64> =
            confirmed.iter().map(|(id, _)| *id).filter(|id| *id != metrics.id).collect();
        context.high_water.raise(confirmed);
        let Ok(marks) = context.high_water.encode() else { continue };
        if members.is_empty() || marks == sent {
            continue;
        }
        let sending = members.iter().map(|id| peers.send_high_water(*id, &marks));
        let sending = timeout(timings.election_max(), join_all(sending));
        if sending.await.is_ok_and(|results| results.iter().all(Result::is_ok)) {
            sent = marks;
        }
    }
}
