//! The early election: it skips all timeouts if a majority reports that the leader is gone.
//!
//! The reports only decide when to campaign. If they are wrong, a working leader is replaced, as
//! safely as in any leadership transfer.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;

use openraft::async_runtime::WatchReceiver;
use openraft::raft::TransferLeaderRequest;
use tokio::time::{sleep, timeout};

use super::{CHECK_INTERVAL, Failover, successor};
use crate::net::lost_leader::{self, EARLY_ELECTION};
use crate::net::message::LossReport;
use crate::types::{Peer, Vote};

/// How long a majority waits for the remaining reports, so that all choose the same successor.
const GRACE: Duration = Duration::from_millis(100);

impl Failover {
    /// Campaigns as soon as this member is the successor of `lost`. May never return.
    pub(super) async fn campaign_early(&self, lost: Vote) {
        if !lost.committed {
            return;
        }
        // The raise may be committed, but not applied yet.
        while !self.context.identity.format().has(EARLY_ELECTION) {
            sleep(self.timings.heartbeat()).await;
        }
        let own = self.context.identity.node_id();
        // The timeout discards old reports. Another successor may fail before it campaigns.
        while timeout(self.timings.election_max(), self.find_successor(lost)).await != Ok(Some(own))
        {
            sleep(self.timings.heartbeat()).await;
        }
        tracing::info!("a majority reports that the leader is gone: starting an early election");
        self.context.metrics.early_elections.inc();
        // Raft ignores this if the vote has changed. If Raft has stopped, the role watcher says so.
        let _ = self.raft.handle_transfer_leader(TransferLeaderRequest::new(lost, own, None)).await;
    }

    /// Collects the reports of the voters, until one of them can be elected.
    async fn find_successor(&self, lost: Vote) -> Option<u64> {
        let own = self.context.identity.node_id();
        let stored = self.raft.metrics().borrow_watched().membership_config.clone();
        let (members, voters) = (stored.membership(), stored.membership().get_joint_config());
        members.voter_ids().find(|id| *id == own)?;
        let names = members.nodes().map(|(id, peer)| (peer.name.as_str(), *id));
        let order = successor::order_of_clients(names.collect(), lost.leader_id.node_id);
        let mut reports =
            BTreeMap::from([self.await_report(own, members.get_node(&own)?, lost).await]);
        let mut pending: FuturesUnordered<_> = (members.voter_ids())
            .filter(|id| ![own, lost.leader_id.node_id].contains(id))
            .filter_map(|id| Some(self.await_report(id, members.get_node(&id)?, lost)))
            .collect();
        while successor::choose(voters, &order, &reports).is_none() {
            reports.extend([pending.next().await?]);
        }
        reports.extend(pending.take_until(sleep(GRACE)).collect::<Vec<_>>().await);
        successor::choose(voters, &order, &reports)
    }

    /// Asks the voter `id` until it reports that `lost` is gone.
    async fn await_report(&self, id: u64, peer: &Peer, lost: Vote) -> (u64, LossReport) {
        let mut pause = CHECK_INTERVAL;
        loop {
            let report = if id == self.context.identity.node_id() {
                lost_leader::report(&self.raft, &self.context, lost).await
            } else {
                self.peers.report_loss(id, peer, lost).await.ok().flatten()
            };
            if let Some(report) = report {
                return (id, report);
            }
            sleep(pause).await;
            pause = (pause * 3 / 2).min(self.timings.heartbeat());
        }
    }
}
