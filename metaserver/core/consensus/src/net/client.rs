//! Sends requests to other members.
//!
//! [`Peers`] keeps the connections. Each member has one connection for log replication and one for
//! everything else, so that heartbeats and votes do not wait behind large append requests.
//! [`PeerClient`] implements openraft's network interface on them.

use std::collections::HashMap;
use std::future::Future;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::BoxStream;
use futures::{FutureExt, Stream, StreamExt, TryFutureExt};
use openraft::RaftNetworkFactory;
use openraft::error::{ReplicationClosed, StreamingError};
use openraft::network::{Backoff, RPCOption, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use parking_lot::Mutex;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

use super::Context;
use super::append_stream::{
    Rpc, StreamConfig, append, network_error, range, rpc_error, stream_result,
};
use super::connection::{CallError, Connection, Link};
use super::message::{
    self, AppendAnswer, LossReport, TransferMessage, VoteAnswer, VoteMessage, request,
};
use crate::codec::VoteCode;
use crate::machine::StateMachine;
use crate::machine::adapter::{NodeSnapshot, SnapshotData};
use crate::snapshot;
use crate::types::{Peer, TypeConfig, Vote};

/// The connections to all other members.
pub struct Peers {
    context: Arc<Context>,
    links: Mutex<HashMap<u64, Arc<Links>>>,
}

/// The connections to one member.
struct Links {
    addr: String,
    replication: Link,
    control: Link,
    /// Number of the last append stream, which holds the lock until it ends. Openraft lets a
    /// stopped stream finish beside the next, but a follower orders requests only within a stream.
    last_stream: Arc<tokio::sync::Mutex<u64>>,
}

impl Peers {
    pub fn new(context: Arc<Context>) -> Arc<Self> {
        Arc::new(Self { context, links: Mutex::default() })
    }

    fn links(&self, target: u64, peer: &Peer) -> Arc<Links> {
        let mut members = self.links.lock();
        let links = members.entry(target).or_insert_with(|| self.new_links(target, peer));
        if links.addr != peer.raft {
            *links = self.new_links(target, peer);
        }
        links.clone()
    }

    fn new_links(&self, target: u64, peer: &Peer) -> Arc<Links> {
        let link = || Link::new(self.context.clone(), target, peer.raft.clone());
        Arc::new(Links {
            addr: peer.raft.clone(),
            replication: link(),
            control: link(),
            last_stream: Arc::default(),
        })
    }

    /// Returns the connection for control requests. Does not connect; heartbeats do that.
    fn control(&self, target: u64) -> Result<Arc<Connection>, CallError> {
        let links = self.links.lock().get(&target).cloned();
        links.and_then(|links| links.control.existing_connection()).ok_or(CallError::Broken)
    }

    /// Reads the current vote of a member ([`request::GET_VOTE`]). Fails at once if not connected.
    pub async fn get_vote(&self, target: u64) -> Result<Option<Vote>, CallError> {
        let connection = self.control(target)?;
        let answer = connection.start(request::GET_VOTE, |_| Ok(())).await?;
        let body = connection.finish(answer).await?;
        let vote: Option<VoteCode> =
            message::decode("current vote", &body).map_err(io::Error::from)?;
        Ok(vote.map(Vote::from))
    }

    /// Asks a member whether `leader` is gone ([`request::REPORT_LOSS`]). Connects if needed.
    pub async fn report_loss(
        &self,
        target: u64,
        peer: &Peer,
        leader: Vote,
    ) -> Result<Option<LossReport>, CallError> {
        let body =
            message::encode("lost leader", &VoteCode::from(leader)).map_err(io::Error::from)?;
        let answer = self.links(target, peer).control.call(request::REPORT_LOSS, &body).await?;
        Ok(message::decode("report of a loss", &answer).map_err(io::Error::from)?)
    }

    /// Sends encoded high-water marks to a member. Fails at once if not connected.
    pub async fn send_high_water(&self, target: u64, marks: &[u8]) -> Result<(), CallError> {
        let connection = self.control(target)?;
        let fill = |out: &mut Vec<u8>| {
            out.extend_from_slice(marks);
            Ok(())
        };
        let answer = connection.start(request::HIGH_WATER, fill).await?;
        connection.finish(answer).await.map(drop)
    }
}

/// Creates a [`PeerClient`] for each use that openraft makes of a member.
pub struct NetworkFactory {
    peers: Arc<Peers>,
    machine: Arc<dyn StateMachine>,
}

impl NetworkFactory {
    /// `machine` knows which members are observers.
    pub fn new(peers: Arc<Peers>, machine: Arc<dyn StateMachine>) -> Self {
        Self { peers, machine }
    }

    fn client(&self, target: u64, peer: &Peer, heartbeats: bool) -> PeerClient {
        let (context, links) = (self.peers.context.clone(), self.peers.links(target, peer));
        let (machine, name) = (self.machine.clone(), peer.name.clone());
        PeerClient { context, machine, target, name, links, heartbeats, connecting: JoinSet::new() }
    }
}

impl RaftNetworkFactory<TypeConfig> for NetworkFactory {
    type Network = PeerClient;

    async fn new_client(&mut self, target: u64, node: &Peer) -> PeerClient {
        self.client(target, node, false)
    }

    async fn new_heartbeat_client(&mut self, target: u64, node: &Peer) -> PeerClient {
        self.client(target, node, true)
    }
}

/// Sends openraft's requests to one member.
pub struct PeerClient {
    context: Arc<Context>,
    machine: Arc<dyn StateMachine>,
    target: u64,
    name: String,
    links: Arc<Links>,
    heartbeats: bool,
    /// The attempt of [`PeerClient::connect_for_heartbeats`], if one is running.
    connecting: JoinSet<()>,
}

/// Whether the member `name` is notified of each new commit index at once.
///
/// This is so for observers, because clients read there, and until the settings are known.
fn notify_immediately(machine: &dyn StateMachine, name: &str) -> bool {
    machine.observers().is_none_or(|observers| observers.contains(name))
}

/// Whether the entries for a follower may wait while commits do not need it.
///
/// Not in a cluster with observers. They need entries at once, so the standbys would be the ones
/// that wait. After a crash of the leader, no standby would have enough entries to be elected.
fn may_pause(machine: &dyn StateMachine) -> bool {
    machine.observers().is_some_and(|observers| observers.is_empty())
}

impl PeerClient {
    /// Opens the control connection in a task, which goes on if the caller is cancelled.
    ///
    /// A heartbeat is cancelled after one interval. On a slow link, the handshake takes longer.
    async fn connect_for_heartbeats(&mut self) {
        if self.connecting.is_empty() && self.links.control.existing_connection().is_none() {
            let links = self.links.clone();
            // The link logs a failure, and returns it to the next request.
            self.connecting.spawn(async move { drop(links.control.connection().await) });
        }
        self.connecting.join_next().await;
    }

    async fn send_vote(
        &self,
        kind: u8,
        rpc: VoteRequest<TypeConfig>,
    ) -> Rpc<VoteResponse<TypeConfig>> {
        let body = message::encode("vote", &VoteMessage::from(&rpc)).map_err(network_error)?;
        let answer = self.links.control.call(kind, &body).await;
        let answer: VoteAnswer =
            message::decode("answer to a vote request", &answer.map_err(rpc_error)?)
                .map_err(network_error)?;
        Ok(answer.into())
    }

    async fn send_append(
        &self,
        rpc: AppendEntriesRequest<TypeConfig>,
    ) -> Rpc<AppendResult<TypeConfig>> {
        let mut body = Vec::with_capacity(128);
        body.extend_from_slice(&self.context.leader_contact.time().to_be_bytes());
        message::encode_append(&rpc, &mut body).map_err(network_error)?;
        self.context.advertised_commit.raise(rpc.leader_commit);
        let call = self.links.control.call(request::APPEND, &body);
        let answer: AppendAnswer =
            message::decode("answer to an append request", &call.await.map_err(rpc_error)?)
                .map_err(network_error)?;
        stream_result(answer, range(&rpc))
    }
}

fn deadline(option: &RPCOption) -> Instant {
    Instant::now() + option.hard_ttl()
}

/// Cancels a request at the deadline. Openraft does not, and sends a member no further heartbeat
/// while one is waiting.
async fn until<T>(deadline: Instant, request: impl Future<Output = Rpc<T>>) -> Rpc<T> {
    timeout_at(deadline, request).await.map_err(network_error)?
}

impl RaftNetworkV2<TypeConfig> for PeerClient {
    type SnapshotData = SnapshotData;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Rpc<AppendResult<TypeConfig>> {
        until(deadline(&option), self.send_append(rpc)).await
    }

    /// See [`super::append_stream`]. Heartbeats are sent one by one.
    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Rpc<BoxStream<'s, Rpc<AppendResult<TypeConfig>>>>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + Unpin + 'static,
    {
        Box::pin(async move {
            if self.heartbeats {
                let deadline = deadline(&option);
                until(deadline, self.connect_for_heartbeats().map(Ok)).await?;
                let this = &*self;
                let answers = input.then(move |rpc| until(deadline, this.send_append(rpc)));
                return Ok(answers.boxed());
            }
            let mut stream = self.links.last_stream.clone().lock_owned().await;
            *stream += 1;
            let connection = self.links.replication.connection().await.map_err(rpc_error)?;
            let (machine, name) = (self.machine.clone(), self.name.clone());
            let config = StreamConfig {
                context: self.context.clone(),
                connection,
                stream,
                may_pause: {
                    let machine = machine.clone();
                    Box::new(move || may_pause(&*machine))
                },
                notify_immediately: Box::new(move || notify_immediately(&*machine, &name)),
            };
            Ok(append(config, input))
        })
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Rpc<VoteResponse<TypeConfig>> {
        until(deadline(&option), self.send_vote(request::VOTE, rpc)).await
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Rpc<VoteResponse<TypeConfig>> {
        until(deadline(&option), self.send_vote(request::PRE_VOTE, rpc)).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: NodeSnapshot,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let send = snapshot::send::send(
            &self.context,
            self.target,
            self.links.control.addr(),
            vote,
            snapshot,
        );
        tokio::select! {
            closed = cancel => Err(StreamingError::Closed(closed)),
            sent = send => sent,
        }
    }

    async fn transfer_leader(
        &mut self,
        rpc: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Rpc<TransferLeaderResponse<TypeConfig>> {
        let body =
            message::encode("transfer", &TransferMessage::from(&rpc)).map_err(network_error)?;
        let call = self.links.control.call(request::TRANSFER, &body);
        until(deadline(&option), call.map_err(rpc_error)).await?;
        Ok(Ok(()))
    }

    fn backoff(&self) -> Option<Backoff> {
        let longest = Duration::from_millis(500);
        let pauses = std::iter::successors(Some(Duration::from_millis(20)), move |pause| {
            Some((*pause * 2).min(longest))
        });
        Some(Backoff::new(pauses))
    }
}
