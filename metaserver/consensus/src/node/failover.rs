//! Shortens the failover after the leader's process has ended.
//!
//! A follower notices this at once, because the leader's connections close. It then campaigns as
//! soon as the other voters grant votes again, without an election timeout on top. Requests of
//! clients wait for the result. See `docs/adr/0028-fast-failover.md`.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;

use super::{Node, Timings};
use crate::machine::adapter::Raft;
use crate::net::Context;
use crate::types::Vote;

const CHECK_INTERVAL: Duration = Duration::from_millis(5);

/// Returns how long after the leader's last message the voter `own` campaigns. Pure.
///
/// Voters grant no votes for the maximum election timeout. Then they take turns in the order of
/// their ids, so that their elections do not collide.
fn campaign_delay(timings: Timings, own: u64, voters: impl Iterator<Item = u64>) -> Duration {
    let turn = voters.filter(|id| *id <= own).count() as u32;
    timings.election_max() + timings.heartbeat() / 3 * turn
}

/// The task that replaces a leader whose connection has closed.
pub(super) struct Failover {
    pub raft: Raft,
    pub context: Arc<Context>,
    pub timings: Timings,
    /// See [`Node::set_campaigning`].
    pub campaigns: Arc<AtomicBool>,
}

impl Failover {
    /// Runs until the task is aborted.
    pub(super) async fn run(self) {
        let lost_leader = &self.context.lost_leader;
        loop {
            let lost = lost_leader.wait_lost().await;
            self.replace(lost).await;
            lost_leader.clear();
        }
    }

    /// Returns when there is a leader again, or when an election should have found one.
    async fn replace(&self, lost: Vote) {
        let Context { identity, leader_contact, lost_leader, .. } = &*self.context;
        let mut has_campaigned = false;
        while lost_leader.is_lost() && leader_contact.elapsed() < self.timings.election_max() * 2 {
            let metrics = self.raft.metrics().borrow_watched().clone();
            let is_unchanged = metrics.vote.leader_id == lost.leader_id;
            // A new leader accepts commands only after a quorum has answered it.
            let is_ready = |leader| leader != metrics.id || metrics.last_quorum_acked.is_some();
            if !is_unchanged && metrics.current_leader.is_some_and(is_ready) {
                return;
            }
            let voters = metrics.membership_config.voter_ids();
            let voters = voters.filter(|id| *id != lost.leader_id.node_id);
            let delay = campaign_delay(self.timings, identity.node_id(), voters);
            if is_unchanged
                && !has_campaigned
                && self.campaigns.load(Ordering::Relaxed)
                && leader_contact.elapsed() >= delay
            {
                has_campaigned = true;
                // With a pre-vote, so that a leader that reaches the others stays. If Raft has
                // stopped, the role watcher reports it.
                let _ = self.raft.trigger().elect(true).await;
            }
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    }
}

impl Node {
    /// If the leader's connection has closed, waits for the next leader.
    ///
    /// Returns two election timeouts after the leader's last message at the latest.
    pub async fn wait_for_failover(&self) {
        let lost_leader = &self.context.lost_leader;
        if lost_leader.is_lost() {
            // The timeout is for a node that has stopped.
            let timeout = self.timings.election_max() * 2;
            // Boxed, because it is rare, and each request copies its future.
            let _ = Box::pin(tokio::time::timeout(timeout, lost_leader.wait_cleared())).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ProposeError;
    use crate::testing::cluster::{Cluster, TIMEOUT};
    use crate::testing::subject::add;

    #[test]
    fn voters_take_turns_after_the_maximum_election_timeout() {
        let timings = Timings { heartbeat_ms: 300, ..Timings::default() };
        let delay = |own| campaign_delay(timings, own, [7, 3].into_iter()).as_millis();
        assert_eq!((delay(3), delay(7)), (3100, 3200));
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn stopped_leader_is_replaced_without_an_election_timeout_while_requests_wait() {
        let timings = Timings {
            heartbeat_ms: 900,
            election_min_ms: 2500,
            election_max_ms: 3000,
            ..Timings::default()
        };
        let mut cluster = Cluster::formed_with(3, timings).await;
        let leader = cluster.leader().await;
        let former = cluster.members[leader].node().id();
        cluster.wait_applied(cluster.members[leader].node().applied_index()).await;
        for member in &cluster.members {
            member.node().raft.runtime_config().elect(false);
        }
        cluster.members[leader].stop(false).await;
        let write_at = async |member: usize| {
            let node = cluster.members[member % 3].node();
            tokio::time::timeout(TIMEOUT, node.context.lost_leader.wait_lost()).await.unwrap();
            node.wait_for_failover().await;
            node.propose(add("/a")).await
        };
        match tokio::join!(write_at(leader + 1), write_at(leader + 2)) {
            (Ok(_), Err(ProposeError::NotLeader { leader: Some((id, _)) }))
            | (Err(ProposeError::NotLeader { leader: Some((id, _)) }), Ok(_)) => {
                assert_ne!(id, former)
            }
            answers => panic!("{answers:?}"),
        }
    }
}
