//! The status of a node.

use std::collections::BTreeMap;
use std::time::Duration;

use openraft::ServerState;
use openraft::async_runtime::Instant as _;
use openraft::metrics::RaftMetrics;

use crate::net::SnapshotTransfer;
use crate::types::{LogId, Peer, StoredMembership, TypeConfig};

pub(super) type Metrics = RaftMetrics<TypeConfig>;

/// The role of this member, as it sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RaftRole {
    /// The volume was never part of a cluster.
    Pristine,
    /// Receives the log but has no vote, or was removed from the cluster.
    Learner,
    Follower,
    Candidate,
    Leader {
        /// The leader has applied an entry of its own term, and with it all entries that earlier
        /// leaders have committed. A quorum has answered it within an election timeout, so there is
        /// most likely no newer leader.
        confirmed: bool,
    },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RoleState {
    pub role: RaftRole,
    pub term: u64,
    /// The node id and addresses of the leader, if it is known.
    pub leader: Option<(u64, Peer)>,
}

/// A member of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    pub peer: Peer,
    pub voter: bool,
}

/// The progress of a snapshot that is being sent or received.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TransferProgress {
    pub bytes_done: u64,
    /// Size of the snapshot; 0 while it is being prepared.
    pub bytes_total: u64,
}

impl From<SnapshotTransfer> for TransferProgress {
    fn from(t: SnapshotTransfer) -> Self {
        Self { bytes_done: t.bytes_done, bytes_total: t.bytes_total }
    }
}

/// What the leader knows about another member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PeerProgress {
    /// The last log index that it has confirmed.
    pub matched: Option<u64>,
    /// Milliseconds since its last answer.
    pub last_contact_ms: Option<u64>,
    /// The snapshot that is being sent to it.
    pub snapshot: Option<TransferProgress>,
}

/// The status of a node.
#[derive(Clone, Debug)]
pub struct Status {
    pub node_id: u64,
    pub cluster_id: Option<String>,
    pub role: RaftRole,
    pub term: u64,
    /// The node id and addresses of the leader, if it is known.
    pub leader: Option<(u64, Peer)>,
    /// Index of the last log entry.
    pub last_log: u64,
    /// Index of the last entry known to be committed.
    pub committed: u64,
    /// Index of the last applied entry.
    pub applied: u64,
    /// Index of the last entry that is flushed to the state machine.
    pub flushed: u64,
    /// Index of the last entry that was purged from the log.
    pub purged: u64,
    /// Log index of the current membership.
    pub membership_index: u64,
    /// Whether the voters are being changed (joint consensus).
    pub joint: bool,
    pub members: BTreeMap<u64, Member>,
    /// The progress of the other members. Only the leader knows it; it is empty on others.
    pub peers: BTreeMap<u64, PeerProgress>,
    /// The snapshot that is being received.
    pub receiving: Option<TransferProgress>,
    /// Whether a leader is known and all known committed entries are applied.
    pub caught_up: bool,
    /// Whether the first settings are applied. No client is served before.
    pub has_settings: bool,
    /// Why this node cannot replicate from the leader. An administrator must fix the cause.
    pub replication_error: Option<String>,
    /// Why this node has stopped serving.
    pub fatal: Option<String>,
}

fn index(id: &Option<LogId>) -> u64 {
    id.map_or(0, |id| id.index)
}

pub(super) fn members(membership: &StoredMembership) -> BTreeMap<u64, Member> {
    let membership = membership.membership();
    let voters: std::collections::BTreeSet<u64> = membership.voter_ids().collect();
    membership
        .nodes()
        .map(|(id, peer)| (*id, Member { peer: peer.clone(), voter: voters.contains(id) }))
        .collect()
}

/// Whether a quorum has answered the leader within an election timeout.
fn has_quorum(metrics: &Metrics, election_max: Duration) -> bool {
    metrics.membership_config.membership().voter_ids().count() == 1
        || metrics.last_quorum_acked.is_some_and(|at| at.elapsed() < election_max)
}

/// Derives the role from openraft's metrics.
pub(super) fn role_state(
    metrics: &Metrics,
    applied: Option<LogId>,
    election_max: Duration,
) -> RoleState {
    let (vote, membership) = (&metrics.vote, &metrics.membership_config);
    let role = match metrics.state {
        ServerState::Leader => {
            let own_term = applied.is_some_and(|a| a.leader_id == vote.leader_id);
            RaftRole::Leader { confirmed: own_term && has_quorum(metrics, election_max) }
        }
        ServerState::Candidate => RaftRole::Candidate,
        ServerState::Follower => RaftRole::Follower,
        ServerState::Learner | ServerState::Shutdown => {
            let untouched = membership.log_id().is_none() && vote.leader_id.term == 0;
            if untouched { RaftRole::Pristine } else { RaftRole::Learner }
        }
    };
    let leader = metrics
        .current_leader
        .and_then(|id| Some((id, membership.membership().get_node(&id)?.clone())));
    RoleState { role, term: vote.leader_id.term, leader }
}

/// The parts of the status that are not in openraft's metrics.
pub(super) struct Local {
    pub cluster_id: Option<String>,
    pub election_max: Duration,
    pub applied: Option<LogId>,
    pub has_settings: bool,
    /// Whether the node has TLS, and no leader has called it since its start. The leader in its
    /// stored vote may reject its certificate, so it must not look ready.
    pub awaits_first_call: bool,
    pub flushed: u64,
    pub purged: u64,
    pub sending: BTreeMap<u64, SnapshotTransfer>,
    pub receiving: Option<SnapshotTransfer>,
    pub replication_error: Option<String>,
    pub fatal: Option<String>,
}

impl Status {
    pub(super) fn new(metrics: &Metrics, local: Local) -> Self {
        let membership = &metrics.membership_config;
        let RoleState { role, term, leader } =
            role_state(metrics, local.applied, local.election_max);
        let leader = leader.filter(|(id, _)| *id == metrics.id || !local.awaits_first_call);
        let committed = index(&metrics.cluster_committed.max(metrics.local_committed));
        let applied = index(&local.applied);
        let mut peers = BTreeMap::new();
        for (id, matched) in metrics.replication.iter().flatten() {
            if *id != metrics.id {
                let contact = metrics.heartbeat.as_ref().and_then(|h| h.get(id).copied().flatten());
                peers.insert(
                    *id,
                    PeerProgress {
                        matched: matched.map(|id| id.index),
                        last_contact_ms: contact
                            .map(|at| u64::try_from(at.elapsed().as_millis()).unwrap_or(u64::MAX)),
                        snapshot: local.sending.get(id).copied().map(Into::into),
                    },
                );
            }
        }
        Self {
            node_id: metrics.id,
            cluster_id: local.cluster_id,
            role,
            term,
            last_log: metrics.last_log_index.unwrap_or(0),
            committed,
            applied,
            flushed: local.flushed,
            purged: local.purged,
            membership_index: index(membership.log_id()),
            joint: membership.membership().get_joint_config().len() > 1,
            members: members(membership),
            peers,
            receiving: local.receiving.map(Into::into),
            caught_up: leader.is_some() && applied >= committed && local.receiving.is_none(),
            has_settings: local.has_settings,
            leader,
            replication_error: local.replication_error,
            fatal: local.fatal,
        }
    }
}
