//! A node: a member of a cluster, or a server with an empty volume that can become one.
//!
//! [`Node::start`] replays the log and starts Raft with its log, state machine
//! and network.

mod batching;
mod collector;
mod config;
mod failover;
mod formats;
mod high_water;
mod log_check;
mod maintenance;
mod membership;
mod read_index;
mod reclaim;
mod status;
mod transfer;
mod write;
mod yielding;

#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::future::BoxFuture;
use openraft::async_runtime::WatchReceiver;
use parking_lot::{Mutex, RwLock};
use prometheus_client::registry::Registry;
use tokio::sync::{Semaphore, mpsc, watch};
use tokio::task::AbortHandle;
use tokio::time::MissedTickBehavior;

use crate::continuation;
use crate::corruption;
use crate::fatal::{Fatal, FatalReason};
use crate::log::LogStore;
use crate::machine::StateMachine;
use crate::machine::adapter::{Adapter, Raft};
use crate::machine::applier::Applier;
use crate::machine::tracked::TrackedMachine;
use crate::metrics::ConsensusMetrics;
use crate::net::client::{NetworkFactory, Peers};
use crate::net::server::Server;
use crate::net::{
    AdvertisedCommit, Context, LeaderContact, LostLeader, PurgeTarget, ReplicationError,
    SnapshotTransfers,
};
use crate::space::Space;
use crate::supervise;
use crate::types::Peer;
use crate::volume::Volume;

use failover::{Failover, SilenceDetector};
use maintenance::Maintenance;
use read_index::{LeadershipChecker, ReadLease};

pub use config::{NodeConfig, StartError, Timings};
pub use maintenance::LogLimits;
pub use membership::ClusterError;
pub use reclaim::purge_stopped;
pub use status::{Member, PeerProgress, RaftRole, RoleState, Status, TransferProgress};
pub use write::{Applied, MAX_COMMAND, ProposeError};

/// A running node.
pub struct Node {
    raft: Raft,
    log: LogStore,
    machine: Arc<TrackedMachine>,
    applier: Arc<Applier>,
    context: Arc<Context>,
    own: Peer,
    timings: Timings,
    fatal: Fatal,
    role: watch::Receiver<RoleState>,
    /// The role in `role`. Each read on an observer checks it.
    raft_role: Arc<RwLock<RaftRole>>,
    reads: read_index::ReadQueue,
    lease: Arc<ReadLease>,
    proposals: mpsc::UnboundedSender<write::Proposal>,
    /// Limits the size of the commands in flight.
    in_flight: Arc<Semaphore>,
    campaigns: Arc<AtomicBool>,
    tasks: Mutex<Vec<AbortHandle>>,
}

impl Node {
    /// Opens the log of the volume, replays its committed entries into `state`, and starts Raft.
    ///
    /// With a new volume the node waits until [`Node::initialise`] forms a cluster, or until the
    /// leader of a cluster connects to it.
    ///
    /// The future is boxed, so that Raft is compiled in this crate and not in the caller's.
    #[inline(never)]
    pub fn start(
        config: NodeConfig,
        volume: Volume,
        state: Arc<dyn StateMachine>,
    ) -> BoxFuture<'static, Result<Arc<Self>, StartError>> {
        Box::pin(Self::open(config, volume, state))
    }

    async fn open(
        config: NodeConfig,
        volume: Volume,
        state: Arc<dyn StateMachine>,
    ) -> Result<Arc<Self>, StartError> {
        let NodeConfig { own, listener, key, transport, timings, limits } = config;
        let raft_config = Arc::new(config::raft_config(timings)?);
        let Volume { identity, fatal, metrics } = volume.clone();
        if let Some(successor) = continuation::successor(identity.dir()) {
            return Err(StartError::FormerMember(successor));
        }
        let machine = Arc::new(TrackedMachine::new(state.clone()));
        let log = blocking({
            let (volume, machine) = (volume.clone(), machine.clone());
            move || {
                let flushed = machine.flushed().last_log_id;
                let log = LogStore::open_after(volume, flushed).map_err(StartError::Log)?;
                replay(&log, &machine, u64::MAX)?;
                Ok(log)
            }
        })
        .await?;
        log_check::check_vote(log.vote(), machine.last_applied())?;
        log_check::purge_unreadable(log.clone(), machine.clone()).await?;
        let raft_role = Arc::new(RwLock::new(RaftRole::Pristine));
        let pause =
            yielding::pause(own.name.clone(), raft_role.clone(), machine.clone(), log.clone());
        let applier = Applier::start(machine.clone(), volume, pause).map_err(StartError::State)?;

        let context = Arc::new(Context {
            identity: identity.clone(),
            key,
            transport,
            request_timeout: timings.request_timeout(),
            max_backoff: timings.heartbeat(),
            metrics: metrics.clone(),
            transfers: SnapshotTransfers::default(),
            leader_contact: LeaderContact::default(),
            lost_leader: LostLeader::default(),
            candidacy: Mutex::default(),
            advertised_commit: AdvertisedCommit::default(),
            purge_target: PurgeTarget::default(),
            high_water: log.high_water().clone(),
            last_log_id: {
                let (log, machine) = (log.clone(), machine.clone());
                // After the installation of a snapshot, the log is updated a moment later.
                Box::new(move || log.last().max(machine.last_applied()))
            },
            committed: {
                let log = log.clone();
                Box::new(move || log.committed())
            },
            space: {
                let dir = identity.dir().to_owned();
                Box::new(move || Space::of(&dir))
            },
            replication_error: ReplicationError::default(),
        });
        let id = identity.node_id();
        let peers = Peers::new(context.clone());
        let network = NetworkFactory::new(peers.clone(), state.clone());
        let adapter = Adapter::new(log.clone(), machine.clone(), applier.clone(), metrics.clone());
        let answered = adapter.watch_answered();
        let raft = Raft::new(id, raft_config, network, log.clone(), adapter);
        let failed = |reason: String| match log.has_corrupt_entry() {
            true => StartError::Log(corruption::error(reason)),
            false => StartError::Raft(reason),
        };
        let raft =
            supervise::scope(fatal.clone(), raft).await.map_err(|e| failed(e.to_string()))?;
        // Until Raft's core task runs, the status is that of an empty volume.
        raft.with_raft_state(|_| ()).await.map_err(|e| failed(e.to_string()))?;

        let (role_sender, role) =
            watch::channel(RoleState { role: RaftRole::Pristine, term: 0, leader: None });
        let (reads, read_queue) = mpsc::unbounded_channel();
        let (proposals, proposal_queue) = mpsc::unbounded_channel();
        let node = Arc::new(Self {
            raft: raft.clone(),
            log: log.clone(),
            machine: machine.clone(),
            applier,
            context: context.clone(),
            own,
            timings,
            fatal: fatal.clone(),
            role,
            raft_role,
            reads,
            lease: Arc::new(ReadLease::new(log.clone())),
            proposals,
            in_flight: Arc::new(Semaphore::new(write::MAX_IN_FLIGHT)),
            campaigns: Arc::new(AtomicBool::new(true)),
            tasks: Mutex::default(),
        });
        let server = Server::new(context.clone(), raft.clone(), log.clone(), state);
        let checker = LeadershipChecker::new(
            raft.clone(),
            log.clone(),
            machine.clone(),
            context.clone(),
            peers.clone(),
            timings,
            node.lease.clone(),
        );
        node.spawn("the Raft server", server.run(listener));
        node.spawn("the read queue", read_index::run(checker, read_queue));
        let writes = write::run(raft.clone(), log.clone(), answered, fatal.clone(), proposal_queue);
        node.spawn("the write queue", writes);
        let roles = (role_sender, node.raft_role.clone());
        let role_watcher =
            watch_role(raft.clone(), machine.clone(), timings, metrics, fatal.clone(), roles);
        node.spawn("the role watcher", role_watcher);
        let high_water = high_water::run(raft.clone(), peers.clone(), context.clone(), timings);
        node.spawn("the sender of high-water marks", high_water);
        let campaigns = node.campaigns.clone();
        let failover =
            Failover { raft: raft.clone(), context: context.clone(), peers, timings, campaigns };
        node.spawn("the failover", failover.run());
        let detector = SilenceDetector { raft: raft.clone(), context: context.clone(), timings };
        node.spawn("the silence detector", detector.run());
        node.spawn("maintenance", Maintenance { raft, log, machine, context, limits, fatal }.run());
        Ok(node)
    }

    /// Runs an essential task until the shutdown.
    ///
    /// If it panics or ends earlier, that is a fatal error ([`Node::fatal`]).
    pub fn spawn(
        &self,
        task: &'static str,
        future: impl Future<Output = ()> + Send + 'static,
    ) -> AbortHandle {
        let spawned = supervise::spawn(&self.fatal, task, future);
        let abort = spawned.abort_handle();
        self.tasks.lock().push(abort.clone());
        abort
    }

    /// The node id of this volume.
    pub fn id(&self) -> u64 {
        self.context.identity.node_id()
    }

    /// The id of the cluster; `None` until the volume joins one.
    pub fn cluster_id(&self) -> Option<String> {
        self.context.identity.cluster_id()
    }

    /// The name and addresses of this member, as configured.
    pub fn own(&self) -> &Peer {
        &self.own
    }

    pub fn log(&self) -> &LogStore {
        &self.log
    }

    /// Whether the volume was never part of a cluster.
    pub fn is_pristine(&self) -> bool {
        self.log.is_empty() && self.machine.last_applied().is_none()
    }

    /// The index of the last applied entry; 0 if there is none.
    pub fn applied_index(&self) -> u64 {
        self.machine.applied_index()
    }

    /// Watches the index of the last applied entry.
    pub fn applied(&self) -> watch::Receiver<u64> {
        self.machine.applied()
    }

    /// Watches the role, the term and the leader.
    pub fn role(&self) -> watch::Receiver<RoleState> {
        self.role.clone()
    }

    /// The current role of [`Node::role`].
    pub fn raft_role(&self) -> RaftRole {
        *self.raft_role.read()
    }

    /// The time since the last message from a leader. It has no meaning on the leader itself.
    pub fn since_leader_contact(&self) -> Duration {
        self.context.leader_contact.elapsed()
    }

    /// The cluster's time in the leader's last heartbeat, in ms since the epoch.
    ///
    /// `None` if no heartbeat has contained it since the start.
    pub fn leader_time(&self) -> Option<i64> {
        Some(self.context.leader_contact.time()).filter(|time_ms| *time_ms > 0)
    }

    /// Sets the cluster's time for the heartbeats that this node sends as the leader.
    pub fn set_leader_time(&self, time_ms: i64) {
        self.context.leader_contact.set_time(time_ms);
    }

    /// Sets whether this member campaigns after an election timeout. It votes in any case.
    pub fn set_campaigning(&self, campaigns: bool) {
        self.raft.runtime_config().elect(campaigns);
        self.campaigns.store(campaigns, Ordering::Relaxed);
    }

    pub fn status(&self) -> Status {
        // Keep this borrow short: it blocks openraft.
        let metrics = self.raft.metrics().borrow_watched().clone();
        let local = status::Local {
            cluster_id: self.cluster_id(),
            election_max: self.timings.election_max(),
            applied: self.machine.last_applied(),
            has_settings: self.machine.state().observers().is_some(),
            awaits_first_call: self.context.transport.tls.is_some()
                && !self.context.leader_contact.has_happened(),
            flushed: self.machine.flushed().last_log_id.map_or(0, |id| id.index),
            purged: self.log.purged().map_or(0, |id| id.index),
            sending: self.context.transfers.sending(),
            receiving: self.context.transfers.receiving(),
            replication_error: self.context.replication_error.get(),
            fatal: self.fatal_reason(),
        };
        Status::new(&metrics, local)
    }

    /// The fatal error after which the node has stopped serving, if any.
    pub fn fatal_reason(&self) -> Option<String> {
        self.fatal.reason().map(|reason| reason.to_string())
    }

    /// Whether [corruption] has caused the fatal error.
    pub fn has_met_corruption(&self) -> bool {
        match self.fatal.reason() {
            Some(FatalReason::Corrupt(_)) => true,
            Some(FatalReason::Raft(_) | FatalReason::Panicked { .. }) => {
                self.log.has_corrupt_entry()
            }
            _ => false,
        }
    }

    /// Waits for a fatal error.
    pub async fn fatal(&self) -> FatalReason {
        self.fatal.wait().await
    }

    pub fn register_metrics(self: &Arc<Self>, registry: &mut Registry) {
        self.context.metrics.register(registry);
        registry.register_collector(Box::new(collector::Gauges(self.clone())));
    }

    /// Stops the node and flushes the state machine, so that a restart replays nothing.
    ///
    /// `transfer`: the leader first tries to transfer the leadership.
    pub async fn shutdown(&self, transfer: bool) {
        let status = self.status();
        if transfer
            && matches!(status.role, RaftRole::Leader { .. })
            && status.members.values().filter(|m| m.voter).count() > 1
            && status.fatal.is_none()
            && let Err(error) = self.transfer_leader(None).await
        {
            tracing::warn!(%error, "could not transfer the leadership");
        }
        self.fatal.set_stopping();
        self.in_flight.close();
        for task in self.tasks.lock().drain(..) {
            task.abort();
        }
        if self.raft.shutdown().await.is_err() {
            tracing::error!("Raft did not stop cleanly");
        }
        self.context.lost_leader.clear();
        let (machine, applier) = (self.machine.clone(), self.applier.clone());
        let failed = self.fatal_reason().is_some();
        let closed = tokio::task::spawn_blocking(move || {
            applier.join();
            let flushed = if failed { Ok(()) } else { machine.flush().map(drop) };
            machine.state().close();
            flushed
        });
        if let Ok(Err(error)) = closed.await {
            tracing::error!(%error, "the final flush failed; a restart will replay the log");
        }
        self.log.close().await;
        tracing::info!("the node has stopped");
    }
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, StartError> + Send + 'static,
) -> Result<T, StartError> {
    tokio::task::spawn_blocking(work).await.map_err(|e| StartError::Raft(e.to_string()))?
}

/// Applies the committed log entries that the state machine does not have. Blocks.
///
/// Stops early when `limit` bytes are unflushed.
fn replay(log: &LogStore, machine: &TrackedMachine, limit: u64) -> Result<(), StartError> {
    let applied = machine.last_applied();
    if let Some(applied) = applied
        && log.is_empty()
    {
        return Err(StartError::NoLog { applied: applied.index });
    }
    let mut next = applied.map_or(0, |id| id.index + 1);
    let first = log.purged().map_or(0, |id| id.index + 1);
    if next < first {
        return Err(StartError::Gap { applied: applied.map_or(0, |id| id.index), first });
    }
    let committed = log.committed().filter(|id| Some(*id) <= log.last());
    let end = committed.map_or(0, |id| id.index + 1);
    if next >= end {
        return Ok(());
    }
    tracing::info!(from = next, to = end - 1, "replaying the log");
    while next < end && machine.unflushed().1 < limit {
        let entries = log.read_blocking(next, end).map_err(StartError::Log)?;
        let Some(last) = entries.last() else {
            break;
        };
        next = last.log_id.index + 1;
        machine.apply_all(&entries, &|| {}).map_err(StartError::State)?;
    }
    Ok(())
}

/// Publishes the role, counts elections and leader changes, and reports if Raft has stopped.
async fn watch_role(
    raft: Raft,
    machine: Arc<TrackedMachine>,
    timings: Timings,
    metrics: ConsensusMetrics,
    fatal: Fatal,
    (role, raft_role): (watch::Sender<RoleState>, Arc<RwLock<RaftRole>>),
) {
    let (mut server, mut complete) = (raft.server_metrics(), raft.metrics());
    let mut applied = machine.applied();
    let mut previous: Option<(Option<u64>, u64)> = None;
    let mut tick = tokio::time::interval(timings.election_max() / 4);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        let raft_metrics = complete.borrow_watched().clone();
        if let Err(e) = &raft_metrics.running_state {
            return fatal.raft_has_stopped(e.to_string()).await;
        }
        let last_applied = machine.last_applied();
        let now = status::role_state(&raft_metrics, last_applied, timings.election_max());
        let unconfirmed = now.role == RaftRole::Leader { confirmed: false };
        let leader = (now.leader.as_ref().map(|(id, _)| *id), now.term);
        if now.role == RaftRole::Candidate && role.borrow().role != RaftRole::Candidate {
            metrics.elections.inc();
        }
        if previous.is_some_and(|previous| previous != leader) && leader.0.is_some() {
            metrics.leader_changes.inc();
        }
        previous = Some(leader);
        role.send_if_modified(|current| {
            let changed = *current != now;
            if changed {
                tracing::info!(
                    role = ?now.role,
                    term = now.term,
                    leader = now.leader.as_ref().map(|(_, peer)| peer.name.as_str()),
                    "role changed"
                );
                *raft_role.write() = now.role;
                *current = now;
            }
            changed
        });
        // The complete metrics change with each write, so they wake this task only while it waits
        // for them. Openraft publishes them after the server metrics.
        let is_outdated = {
            let server = server.borrow_watched();
            (server.vote, server.state) != (raft_metrics.vote, raft_metrics.state)
                || server.membership_config != raft_metrics.membership_config
        };
        let is_running = tokio::select! {
            changed = server.changed() => changed.is_ok(),
            changed = applied.changed(), if unconfirmed => changed.is_ok(),
            changed = complete.changed(), if unconfirmed || is_outdated => changed.is_ok(),
            _ = tick.tick() => true,
        };
        if !is_running {
            return fatal.raft_has_stopped("its core task ended without an error".into()).await;
        }
    }
}
