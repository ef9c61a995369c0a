//! Transfers the leadership to a voter that is connected and has caught up.
//!
//! When a transfer starts, openraft's leader stops accepting commands and sending heartbeats until
//! the next election. If the target fails, the leader starts one after an election timeout, but
//! not while its campaigns are off. This node then undoes the transfer: it grants the target its
//! vote for the next term, as if the target had asked for it. This makes it a follower, and it can
//! campaign.

use std::collections::BTreeMap;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use openraft::raft::VoteRequest;

use super::status::{PeerProgress, RaftRole};
use super::{ClusterError, Node, Status};
use crate::log::VOTE_PROMISE;
use crate::types::Vote;

/// Maximum number of entries that the target may still need. Clients wait until it has them.
const MAX_LAG: u64 = 10_000;

/// Chooses the voter that becomes the leader: `target` if it is given, else the most caught-up one.
///
/// A member is connected if it has answered within `timeout_ms`. `is_observer` returns whether the
/// member with a name is an observer. Observers are chosen only if there is no other voter.
fn choose_target(
    status: &Status,
    timeout_ms: u64,
    target: Option<u64>,
    is_observer: impl Fn(&str) -> bool,
) -> Result<u64, String> {
    let is_standby =
        |id: &u64| status.members.get(id).is_some_and(|member| !is_observer(&member.peer.name));
    let check = |id: u64, peer: &PeerProgress| -> Result<u64, String> {
        if !status.members.get(&id).is_some_and(|m| m.voter) {
            return Err(format!("node {id} is not a voter"));
        }
        if peer.last_contact_ms.is_none_or(|ms| ms > timeout_ms) {
            return Err(format!("node {id} does not answer"));
        }
        match peer.matched {
            Some(matched) if status.last_log.saturating_sub(matched) <= MAX_LAG => Ok(matched),
            _ => Err(format!("node {id} has not caught up")),
        }
    };
    match target {
        Some(id) if id == status.node_id => Err("this server is already the leader".into()),
        Some(id) => {
            let peers: &BTreeMap<u64, PeerProgress> = &status.peers;
            let peer = peers.get(&id).ok_or_else(|| format!("node {id} is not a member"))?;
            check(id, peer).map(|_| id)
        }
        None => status
            .peers
            .iter()
            .filter_map(|(id, peer)| Some((is_standby(id), check(*id, peer).ok()?, *id)))
            .max()
            .map(|(_, _, id)| id)
            .ok_or_else(|| "no other voter is connected and has caught up".into()),
    }
}

impl Node {
    /// Returns the voter to which this leader would transfer the leadership now.
    pub fn choose_successor(&self, to: Option<u64>) -> Result<u64, ClusterError> {
        let observers = self.machine.state().observers().unwrap_or_default();
        let is_observer = |name: &str| observers.contains(name);
        choose_target(&self.status(), self.timings.election_min_ms, to, is_observer)
            .map_err(ClusterError::Rejected)
    }

    /// Transfers the leadership to `to`, or to the best of the other voters. Returns the new
    /// leader.
    ///
    /// Fails and undoes the transfer if no member takes over within about an election timeout.
    pub async fn transfer_leader(&self, to: Option<u64>) -> Result<u64, ClusterError> {
        let status = self.status();
        if !matches!(status.role, RaftRole::Leader { .. }) {
            return match status.leader {
                Some((id, _)) if Some(id) == to => Ok(id),
                leader => Err(ClusterError::NotLeader { leader }),
            };
        }
        let to = self.choose_successor(to)?;
        tracing::info!(to, "transferring the leadership");
        let stopped = |e| ClusterError::Stopped(self.fatal_reason_or(&e));
        self.raft.trigger().transfer_leader(to).await.map_err(stopped)?;
        // First the target and then its voters may each wait for the end of a promise.
        let timeout = self.timings.election_max() + VOTE_PROMISE * 2;
        if let Some(leader) = self.wait_other_leader(timeout).await {
            tracing::info!(leader, "transferred the leadership");
            return Ok(leader);
        }
        tracing::warn!(to, "the target did not take over the leadership; undoing the transfer");
        self.undo_transfer(to, status.term).await?;
        Err(ClusterError::Unavailable(format!("node {to} did not take over the leadership")))
    }

    /// Waits until another member is the leader.
    async fn wait_other_leader(&self, timeout: Duration) -> Option<u64> {
        let own = self.id();
        let mut metrics = self.raft.server_metrics();
        let changed = async {
            loop {
                let leader = metrics.borrow_watched().current_leader;
                if let Some(leader) = leader.filter(|leader| *leader != own) {
                    return Some(leader);
                }
                metrics.changed().await.ok()?;
            }
        };
        tokio::time::timeout(timeout, changed).await.ok().flatten()
    }

    /// Makes this node a follower that campaigns at once. Does nothing if `term` is over.
    pub(super) async fn undo_transfer(&self, to: u64, term: u64) -> Result<(), ClusterError> {
        let stopped = |e: &dyn std::error::Error| ClusterError::Stopped(self.fatal_reason_or(e));
        // Openraft's metrics may still have the previous vote.
        let current_vote = || self.raft.with_raft_state(|state| *state.vote_ref());
        let own = current_vote().await.map_err(|e| stopped(&e))?;
        if own.leader_id.term > term {
            return Ok(());
        }
        let vote = Vote::new(term + 1, to);
        let mut request = VoteRequest::new(vote, self.log.last());
        request.leadership_transfer_from = Some(own);
        self.raft.vote(request).await.map_err(|e| stopped(&e))?;
        // The target may have won while the vote was saved. An election would depose it.
        if current_vote().await.map_err(|e| stopped(&e))? != vote {
            return Ok(());
        }
        self.raft.trigger().elect(false).await.map_err(|e| stopped(&e))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node::Member;
    use crate::testing::cluster::{Cluster, wait_ready_for_transfer};
    use crate::testing::subject::add;
    use crate::types::Peer;

    fn no_observers(_: &str) -> bool {
        false
    }

    fn status(peers: &[(u64, bool, Option<u64>, Option<u64>)]) -> Status {
        let peer = || Peer {
            name: String::new(),
            raft: String::new(),
            admin: String::new(),
            web: String::new(),
        };
        let member =
            |voter, id: u64| Member { peer: Peer { name: format!("m{id}"), ..peer() }, voter };
        Status {
            node_id: 1,
            cluster_id: None,
            role: RaftRole::Leader { confirmed: true },
            term: 1,
            leader: None,
            last_log: 20_000,
            committed: 0,
            applied: 0,
            flushed: 0,
            purged: 0,
            membership_index: 0,
            joint: false,
            members: peers
                .iter()
                .map(|(id, voter, ..)| (*id, member(*voter, *id)))
                .chain([(1, member(true, 1))])
                .collect(),
            peers: peers
                .iter()
                .map(|&(id, _, matched, last_contact_ms)| {
                    (id, PeerProgress { matched, last_contact_ms, snapshot: None })
                })
                .collect(),
            receiving: None,
            caught_up: true,
            has_settings: true,
            replication_error: None,
            fatal: None,
        }
    }

    #[test]
    fn only_connected_voters_that_have_caught_up_are_chosen() {
        let status = status(&[
            (2, true, Some(19_000), Some(10)),
            (3, true, Some(20_000), Some(10)),
            (4, true, Some(20_000), Some(5000)),
            (5, false, Some(20_000), Some(10)),
            (6, true, Some(100), Some(10)),
            (7, true, None, None),
        ]);
        assert_eq!(choose_target(&status, 200, None, no_observers), Ok(3));
        assert_eq!(choose_target(&status, 200, Some(2), no_observers), Ok(2));
        for (id, reason) in [
            (1, "already the leader"),
            (4, "does not answer"),
            (5, "not a voter"),
            (6, "not caught up"),
            (7, "does not answer"),
            (8, "not a member"),
        ] {
            let error = choose_target(&status, 200, Some(id), no_observers).unwrap_err();
            assert!(error.contains(reason), "{error}");
        }
    }

    #[test]
    fn observers_are_chosen_only_if_there_is_no_other_voter() {
        let status =
            status(&[(2, true, Some(19_000), Some(10)), (3, true, Some(20_000), Some(10))]);
        assert_eq!(choose_target(&status, 200, None, |name| name == "m3"), Ok(2));
        assert_eq!(choose_target(&status, 200, None, |_| true), Ok(3));
        assert_eq!(choose_target(&status, 200, Some(3), |name| name == "m3"), Ok(3));
    }

    /// Without the undo there would never be a leader again: the target is stopped, and the other
    /// members do not campaign.
    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn failed_transfer_is_undone() {
        let mut cluster = Cluster::formed(3).await;
        let leader = cluster.leader().await;
        let (target, other) = ((leader + 1) % 3, (leader + 2) % 3);
        for member in [leader, other] {
            cluster.members[member].node().raft.runtime_config().elect(false);
        }
        let id = cluster.members[target].node().id();
        // The leader does not notice at once that the target has stopped.
        cluster.members[target].stop(false).await;
        let node = cluster.members[leader].node().clone();
        node.raft.trigger().transfer_leader(id).await.unwrap();
        assert_eq!(node.wait_other_leader(node.timings.election_max()).await, None);
        let pending = node.propose(add("/a")).await;
        assert!(matches!(pending, Err(crate::ProposeError::Retriable(_))), "{pending:?}");
        node.undo_transfer(id, node.status().term).await.unwrap();
        cluster.propose(add("/a")).await.reply.unwrap();
        assert_eq!(cluster.leader().await, leader);

        // By now the leader has noticed.
        let error = node.transfer_leader(Some(id)).await.unwrap_err();
        assert!(matches!(error, ClusterError::Rejected(_)), "{error}");
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn undo_after_the_target_has_won_starts_no_election() {
        let cluster = Cluster::formed(2).await;
        let leader = cluster.leader().await;
        let node = cluster.members[leader].node();
        let (id, term) = (cluster.members[1 - leader].node().id(), node.status().term);
        wait_ready_for_transfer(node, id).await;
        assert_eq!(node.transfer_leader(Some(id)).await.unwrap(), id);
        node.undo_transfer(id, term).await.unwrap();
        let vote = node.raft.with_raft_state(|state| *state.vote_ref()).await.unwrap();
        assert_eq!(vote, Vote::new_committed(term + 1, id));
    }

    #[test]
    fn transfer_without_another_voter_is_an_error() {
        assert!(choose_target(&status(&[]), 200, None, no_observers).is_err());
    }
}
