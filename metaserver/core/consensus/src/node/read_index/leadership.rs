//! Confirms that this node is still the leader, from the votes of a quorum.
//!
//! Other Raft implementations confirm their leadership with a round of heartbeats. Here the leader
//! reads the members' current votes, which they keep in their logs; this needs no step of Raft. A
//! member saves its vote before it grants it. So if the votes of a quorum, read after a read
//! request has arrived, are still for this leader's term, then there was no leader of a later term
//! when the request arrived. All writes that were acknowledged until then are in this leader's log.
//! The leader then waits until it has applied them.
//!
//! This does not depend on clocks. See `docs/adr/0016-read-index-by-votes.md`.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use tokio::time::{Instant, sleep_until, timeout_at};

use super::lease::{Confirmation, ReadLease, boot_time};
use super::quorum::{is_quorum, order_voters, prefer_responders, smallest_quorum};
use crate::log::LogStore;
use crate::machine::adapter::Raft;
use crate::machine::tracked::TrackedMachine;
use crate::net::Context;
use crate::net::client::Peers;
use crate::node::config::Timings;
use crate::node::write::ProposeError;
use crate::types::Vote;

/// Once in this many rounds the leader asks all members, to find out which ones answer fastest.
///
/// In the other rounds it asks only as many as it needs.
const ASK_ALL_INTERVAL: u64 = 64;

/// Confirms the leadership of this node.
pub(in crate::node) struct LeadershipChecker {
    raft: Raft,
    log: LogStore,
    machine: Arc<TrackedMachine>,
    context: Arc<Context>,
    peers: Arc<Peers>,
    timings: Timings,
    lease: Arc<ReadLease>,
    /// The other voters, fastest first.
    order: Vec<u64>,
    rounds: u64,
}

/// The leadership as this node sees it, before it is confirmed.
struct Leadership {
    vote: Vote,
    voters: Vec<BTreeSet<u64>>,
}

impl LeadershipChecker {
    pub(in crate::node) fn new(
        raft: Raft,
        log: LogStore,
        machine: Arc<TrackedMachine>,
        context: Arc<Context>,
        peers: Arc<Peers>,
        timings: Timings,
        lease: Arc<ReadLease>,
    ) -> Self {
        Self { raft, log, machine, context, peers, timings, lease, order: Vec::new(), rounds: 0 }
    }

    /// Confirms that this node was the leader at some time after the call.
    ///
    /// Then waits until everything is applied that a client may have seen on any member by then.
    /// Returns the log index that is applied at least.
    pub(super) async fn confirm(&mut self, accepts_lease: bool) -> Result<u64, ProposeError> {
        let deadline = Instant::now() + self.timings.election_max();
        if accepts_lease && let Some(vote) = self.lease.check() {
            return self.wait_applied(&vote, deadline).await;
        }
        let epoch = self.log.epoch();
        let leadership = self.leadership()?;
        let asked = boot_time();
        self.confirm_by_quorum(&leadership, deadline).await?;
        self.context.metrics.read_barriers.inc();
        if self.timings.read_leases {
            self.lease.renew(Confirmation { vote: leadership.vote, epoch, asked });
        }
        self.wait_applied(&leadership.vote, deadline).await
    }

    /// Fails if this node knows that it is not the leader.
    fn leadership(&self) -> Result<Leadership, ProposeError> {
        let metrics = self.raft.metrics();
        // Keep this borrow short: it blocks openraft.
        let metrics = metrics.borrow_watched();
        if let Err(error) = &metrics.running_state {
            return Err(ProposeError::Stopped(error.to_string()));
        }
        let membership = metrics.membership_config.membership();
        let vote = metrics.vote;
        let saved = self.log.vote();
        let unchanged = saved.is_some_and(|saved| saved.leader_id == vote.leader_id);
        if metrics.state == ServerState::Leader && unchanged {
            // These voters may be one membership change behind, but not two, because a change
            // starts only after the previous one is visible here. Quorums of successive memberships
            // overlap, so this is safe.
            return Ok(Leadership { vote, voters: membership.get_joint_config().clone() });
        }
        let leader = metrics.current_leader.filter(|id| *id != self.context.identity.node_id());
        let leader = leader.and_then(|id| Some((id, membership.get_node(&id)?.clone())));
        Err(ProposeError::NotLeader { leader })
    }

    /// Reads the votes of other members until a quorum confirms the leadership.
    async fn confirm_by_quorum(
        &mut self,
        leadership: &Leadership,
        deadline: Instant,
    ) -> Result<(), ProposeError> {
        let Leadership { vote, voters, .. } = leadership;
        let own = self.context.identity.node_id();
        // `leadership` has already checked this node's own vote.
        let mut confirmed = BTreeSet::from([own]);
        if is_quorum(voters, &confirmed) {
            return Ok(());
        }
        self.rounds = self.rounds.wrapping_add(1);
        self.order = order_voters(voters, own, &self.order);
        let mut ask_all = self.rounds.is_multiple_of(ASK_ALL_INTERVAL);
        let targets =
            if ask_all { &self.order[..] } else { smallest_quorum(voters, own, &self.order) };
        let peers = &self.peers;
        let get_vote = |id: u64| async move { (id, peers.get_vote(id).await) };
        let mut requests: FuturesUnordered<_> = targets.iter().map(|id| get_vote(*id)).collect();
        let (mut responders, mut retry_at) = (Vec::new(), Instant::now() + self.retry_delay());
        loop {
            tokio::select! {
                // After a stall, answers count before the deadline. They cannot starve it: once
                // all members are asked, only the timer adds requests.
                biased;
                Some((id, answer)) = requests.next() => match answer {
                    Ok(Some(theirs)) if theirs.leader_id == vote.leader_id => {
                        confirmed.insert(id);
                        responders.push(id);
                        if is_quorum(voters, &confirmed) {
                            break;
                        }
                        continue;
                    }
                    // The member is not reachable, or has another vote. The rest may be enough.
                    _ if ask_all => continue,
                    _ => {}
                },
                () = sleep_until(retry_at.min(deadline)) => {
                    if Instant::now() >= deadline {
                        let reason = "this leader cannot reach a quorum of the members";
                        return Err(ProposeError::Retriable(reason.into()));
                    }
                }
            }
            if self.leadership()?.vote.leader_id != vote.leader_id {
                let reason = "another leader was elected meanwhile";
                return Err(ProposeError::Retriable(reason.into()));
            }
            ask_all = true;
            retry_at = Instant::now() + self.retry_delay();
            let missing = self.order.iter().filter(|id| !confirmed.contains(id));
            requests.extend(missing.map(|id| get_vote(*id)));
        }
        if ask_all {
            self.order = prefer_responders(&self.order, &responders);
        }
        Ok(())
    }

    /// Time without a quorum after which all members without an answer are asked (again).
    fn retry_delay(&self) -> Duration {
        Duration::from_millis((self.timings.heartbeat_ms / 4).max(10))
    }

    /// Waits until this node has applied everything that clients may have seen.
    async fn wait_applied(&self, vote: &Vote, deadline: Instant) -> Result<u64, ProposeError> {
        let advertised = self.context.advertised_commit.index();
        let reached = || readable_index(&self.machine, vote, advertised);
        if let Some(index) = reached() {
            return Ok(index);
        }
        let mut applied = self.machine.applied();
        let wait = async {
            loop {
                match reached() {
                    Some(index) => return Ok(index),
                    None => applied.changed().await?,
                }
            }
        };
        match timeout_at(deadline, wait).await {
            Ok(Ok::<u64, tokio::sync::watch::error::RecvError>(index)) => Ok(index),
            Ok(Err(_)) => Err(ProposeError::Stopped("shutting down".into())),
            Err(_) => Err(ProposeError::Retriable(format!(
                "log index {advertised}, or the first entry of term {}, was not applied in time",
                vote.leader_id.term
            ))),
        }
    }
}

/// Returns the last applied index, if the leader has applied everything that clients may have seen.
///
/// That is everything up to the `advertised` commit index, and an entry of its own term. The latter
/// comes after all entries that earlier leaders have acknowledged.
pub(super) fn readable_index(
    machine: &TrackedMachine,
    vote: &Vote,
    advertised: u64,
) -> Option<u64> {
    let applied = machine.last_applied()?;
    (applied.leader_id == vote.leader_id && applied.index >= advertised).then_some(applied.index)
}
