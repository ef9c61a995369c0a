//! Accepts connections from other members.
//!
//! After the handshake, requests go to openraft and snapshots to [`crate::snapshot::receive`].

use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::StreamExt;
use openraft::Snapshot;
use openraft::raft::SnapshotResponse;
use openraft::raft::{AppendEntriesRequest, AppendError};
use parking_lot::Mutex;
use tokio::io::BufReader;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;

use super::admission::Admission;
use super::connection::write_frames;
use super::frame::{self, Frame, MAX_FRAME};
use super::handshake::{self, HandshakeError};
use super::lost_leader::{self, Caller};
use super::message::{
    self, AppendAnswer, SnapshotAnswer, TransferMessage, VoteAnswer, VoteMessage, answer, request,
};
use super::{Context, transport};
use crate::codec::VoteCode;
use crate::log::LogStore;
use crate::machine::StateMachine;
use crate::machine::adapter::{Raft, SnapshotData};
use crate::snapshot::inbox::{Inbox, Transfer};
use crate::snapshot::receive::{Incoming, Received};
use crate::supervise::catch_panic;
use crate::types::{TypeConfig, Vote};

const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(3);

/// Time without a request after which a connection is closed. The client reconnects when needed.
const IDLE_TIMEOUT: Duration = Duration::from_secs(300);

/// A member whose write to the log takes longer confirms no heartbeats until it has ended.
const HUNG_WRITE: Duration = Duration::from_secs(1);

/// Length of the queues of answers for the socket and of append requests for openraft.
const QUEUE_LENGTH: usize = 128;

/// Minimum time between two log lines about rejected handshakes.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// Serves the connections from other members.
pub struct Server {
    context: Arc<Context>,
    raft: Raft,
    log: LogStore,
    machine: Arc<dyn StateMachine>,
    admission: Admission,
    /// When a rejection was last logged, and how many were not logged since.
    rejections: Mutex<Option<(Instant, u64)>>,
    snapshots: Inbox,
}

impl Server {
    /// `log` and `machine` are those of `raft`.
    pub fn new(
        context: Arc<Context>,
        raft: Raft,
        log: LogStore,
        machine: Arc<dyn StateMachine>,
    ) -> Arc<Self> {
        Arc::new(Self {
            context,
            raft,
            log,
            machine,
            admission: Admission::default(),
            rejections: Mutex::new(None),
            snapshots: Inbox::default(),
        })
    }

    /// Accepts connections until the task is aborted. That closes all connections.
    pub async fn run(self: Arc<Self>, listener: TcpListener) {
        let mut connections = tokio::task::JoinSet::new();
        let server = self.clone();
        connections.spawn(async move { server.snapshots.expire(&server.context).await });
        loop {
            tokio::select! {
                accepted = listener.accept() => match accepted {
                    Ok((stream, from)) => {
                        let server = self.clone();
                        connections.spawn(async move {
                            let panics = &server.context.metrics.connection_panics;
                            let handled = server.handle(stream, from.ip());
                            if let Some(Err(e)) = catch_panic(panics, handled).await {
                                tracing::debug!(%from, error = %e, "connection closed");
                            }
                        });
                    }
                    Err(error) => {
                        // Most likely the process has no free file descriptor at the moment.
                        tracing::warn!(%error, "cannot accept a connection");
                        tokio::time::sleep(Duration::from_millis(100)).await;
                    }
                },
                Some(_) = connections.join_next() => {}
            }
        }
    }

    async fn handle(&self, socket: TcpStream, from: IpAddr) -> io::Result<()> {
        let mut permit = self.admission.admit(from);
        let accepted = tokio::select! {
            accepted = transport::accept(&self.context, socket, from) => accepted,
            () = permit.evicted() => return Ok(()),
            () = tokio::time::sleep(HANDSHAKE_TIMEOUT) => return Ok(()),
        };
        let (stream, peer) = match accepted {
            Ok(accepted) => accepted,
            Err(error) => {
                self.log_rejection(from, &error);
                return Ok(());
            }
        };
        drop(permit);
        tracing::debug!(peer, %from, "connected");
        let (reader, writer) = stream.into_split();
        let (answers, queue) = mpsc::channel(QUEUE_LENGTH);
        let writing = tokio::spawn(write_frames(queue, writer, self.context.metrics.clone()));
        let caller = Caller::new(self.context.clone(), peer);
        let mut session =
            Session { server: self, caller: &caller, answers, stream: None, transfer: None };
        let mut reader = BufReader::with_capacity(32 << 10, reader);
        let mut was_used = false;
        let result = loop {
            let next = frame::read(&mut reader, MAX_FRAME);
            let frame = match tokio::time::timeout(IDLE_TIMEOUT, next).await {
                Ok(Ok(Some(frame))) => frame,
                Ok(Ok(None)) | Err(_) => break Ok(()),
                Ok(Err(e)) => break Err(e),
            };
            self.context.metrics.network_received_bytes.inc_by(frame.body.len() as u64);
            was_used = true;
            if let Err(e) = session.handle_request(frame).await {
                break Err(e);
            }
        };
        if let Some(transfer) = session.transfer {
            self.snapshots.interrupt(transfer).await;
        }
        // The writing task ends after it has written the last pending answer.
        drop(session);
        if tokio::time::timeout(self.context.request_timeout, writing).await.is_err() {
            tracing::debug!(peer, "could not write the last answers");
        }
        // A connection without requests only asked for the format version.
        if let Some(vote) = self.log.vote().filter(|_| was_used) {
            caller.close(vote);
        }
        result
    }

    /// Counts and logs a failed handshake. Logs at most one per [`LOG_INTERVAL`].
    fn log_rejection(&self, from: IpAddr, error: &HandshakeError) {
        if matches!(error, HandshakeError::Io(_)) {
            // Port scans and health probes.
            tracing::debug!(%from, %error, "connection closed during the handshake");
            return;
        }
        self.context.metrics.handshakes_refused.inc();
        let mut rejections = self.rejections.lock();
        match &mut *rejections {
            Some((logged_at, suppressed)) if logged_at.elapsed() < LOG_INTERVAL => *suppressed += 1,
            last => {
                let suppressed = last.map_or(0, |(_, suppressed)| suppressed);
                tracing::warn!(%from, %error, suppressed, "rejected a connection");
                *last = Some((Instant::now(), 0));
            }
        }
    }
}

/// A connection after the handshake.
struct Session<'a> {
    server: &'a Server,
    caller: &'a Arc<Caller>,
    answers: mpsc::Sender<Vec<u8>>,
    stream: Option<AppendStream>,
    /// The snapshot that is being received.
    transfer: Option<Transfer>,
}

/// A stream of append requests that openraft handles in order.
struct AppendStream {
    number: u64,
    requests: mpsc::Sender<AppendEntriesRequest<TypeConfig>>,
    /// Ids of the requests, for their answers.
    ids: mpsc::UnboundedSender<u64>,
}

fn broken_pipe<E>(_: E) -> io::Error {
    io::ErrorKind::BrokenPipe.into()
}

fn invalid(message: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, message.to_owned())
}

async fn reply(
    answers: &mpsc::Sender<Vec<u8>>,
    id: u64,
    result: Result<Vec<u8>, String>,
) -> io::Result<()> {
    let frame = match result {
        Ok(body) => frame::encode(id, answer::OK, &body)?,
        Err(text) => frame::encode(id, answer::ERROR, text.as_bytes())?,
    };
    answers.send(frame).await.map_err(broken_pipe)
}

impl Session<'_> {
    /// Handles a request. An error closes the connection.
    async fn handle_request(&mut self, frame: Frame) -> io::Result<()> {
        match frame.kind {
            request::APPEND_STREAM => self.append_stream(frame).await,
            request::GET_VOTE => {
                // Read from the log, where a vote is saved before it is granted. Raft's metrics may
                // be older.
                let vote = self.server.log.promise_vote().map(VoteCode::from);
                let body = message::encode("current vote", &vote)?;
                reply(&self.answers, frame.id, Ok(body)).await
            }
            request::HIGH_WATER => {
                self.server.context.high_water.raise_encoded(&frame.body)?;
                reply(&self.answers, frame.id, Ok(Vec::new())).await
            }
            handshake::REJECTED => {
                let rejection = handshake::decode_rejection(&frame.body)?;
                self.server.context.replication_error.set(Some(rejection.to_string()));
                Err(io::Error::other(rejection))
            }
            request::SNAPSHOT_BEGIN
            | request::SNAPSHOT_KEPT
            | request::SNAPSHOT_RESUME
            | request::SNAPSHOT_DATA
            | request::SNAPSHOT_FILE_END
            | request::SNAPSHOT_FINISH => self.handle_snapshot(frame).await,
            request::APPEND
            | request::VOTE
            | request::PRE_VOTE
            | request::TRANSFER
            | request::REPORT_LOSS => {
                let (raft, answers) = (self.server.raft.clone(), self.answers.clone());
                let (context, caller) = (self.server.context.clone(), self.caller.clone());
                let log = self.server.log.clone();
                tokio::spawn(async move {
                    let _caller = caller;
                    let panics = &context.metrics.connection_panics;
                    let handled = handle_single(&raft, &context, &log, frame.kind, frame.body);
                    let result = catch_panic(panics, handled).await;
                    let result = result.unwrap_or_else(|| Err("the request caused a panic".into()));
                    // The connection may be closed by now.
                    let _ = reply(&answers, frame.id, result).await;
                });
                Ok(())
            }
            kind => Err(invalid(&format!("unknown request type {kind}"))),
        }
    }

    async fn append_stream(&mut self, frame: Frame) -> io::Result<()> {
        let (number, _) =
            frame.body.split_first_chunk().ok_or_else(|| invalid("incomplete append request"))?;
        let number = u64::from_be_bytes(*number);
        let rpc = message::decode_append(frame.body.slice(8..))?;
        if self.stream.as_ref().is_none_or(|s| s.number != number) {
            self.server.context.replication_error.set(None);
            self.stream = Some(self.new_stream(number));
        }
        let Some(stream) = &self.stream else {
            return Err(io::Error::other("no append stream"));
        };
        // After a conflict or a higher vote the stream has ended on both sides. Its remaining
        // requests need no answer.
        if stream.ids.send(frame.id).is_ok() {
            let _ = stream.requests.send(rpc).await;
        }
        Ok(())
    }

    fn new_stream(&self, number: u64) -> AppendStream {
        let (requests, queue) = mpsc::channel(QUEUE_LENGTH);
        let (ids, mut waiting) = mpsc::unbounded_channel();
        let input = futures::stream::unfold(queue, |mut queue| async move {
            queue.recv().await.map(|rpc| (rpc, queue))
        });
        let results = self.server.raft.stream_append(input);
        let (answers, context) = (self.answers.clone(), self.server.context.clone());
        let panics = context.metrics.connection_panics.clone();
        let caller = self.caller.clone();
        let answering = async move {
            let _caller = caller;
            let mut results = std::pin::pin!(results);
            while let Some(result) = results.next().await {
                if let Ok(Ok(_) | Err(AppendError::Conflict { .. })) = &result {
                    context.leader_contact.record();
                }
                let Some(id) = waiting.recv().await else {
                    return;
                };
                let body = result.map_err(|e| e.to_string()).and_then(|result| {
                    message::encode("answer", &AppendAnswer::from(result))
                        .map_err(|e| e.to_string())
                });
                // Also after the connection has closed, the caller counts until the last result.
                let _ = reply(&answers, id, body).await;
            }
        };
        tokio::spawn(async move { catch_panic(&panics, answering).await });
        AppendStream { number, requests, ids }
    }

    async fn handle_snapshot(&mut self, frame: Frame) -> io::Result<()> {
        let id = frame.id;
        match self.handle_snapshot_part(frame).await {
            Ok(None) => Ok(()),
            Ok(Some(body)) => reply(&self.answers, id, Ok(body)).await,
            Err(e) => {
                tracing::warn!(error = %e, "could not receive a snapshot");
                if let Some(transfer) = self.transfer.take() {
                    drop(self.server.snapshots.take(transfer).await);
                }
                let is_full = e.kind() == io::ErrorKind::StorageFull;
                let kind = if is_full { answer::FULL } else { answer::ERROR };
                let frame = frame::encode(id, kind, e.to_string().as_bytes())?;
                self.answers.send(frame).await.map_err(broken_pipe)?;
                Err(e)
            }
        }
    }

    /// Handles a request that is part of a snapshot. Returns its answer, if it has one.
    async fn handle_snapshot_part(&mut self, frame: Frame) -> io::Result<Option<Vec<u8>>> {
        let server = self.server;
        if frame.kind == request::SNAPSHOT_BEGIN {
            let manifest = Incoming::decode_manifest(&frame.body)?;
            let vote = own_vote(&server.raft);
            if vote <= Vote::from(manifest.vote) {
                self.transfer = Some(server.snapshots.begin(&server.context, manifest).await?);
            }
            return snapshot_answer(vote).map(Some);
        }
        let Some(transfer) = self.transfer else {
            return Err(invalid("part of a snapshot that was not started"));
        };
        if frame.kind == request::SNAPSHOT_FINISH {
            let machine = server.machine.clone();
            let verification = server.snapshots.lock(transfer).await?.verification(machine)?;
            let incoming = server.snapshots.verify(transfer, verification).await?;
            let vote = Vote::from(incoming.vote());
            return install(&server.raft, vote, incoming.finish()?).await.map(Some);
        }
        let mut incoming = server.snapshots.lock(transfer).await?;
        match frame.kind {
            request::SNAPSHOT_KEPT => return Ok(Some(incoming.kept())),
            request::SNAPSHOT_RESUME => incoming.resume_file().await?,
            request::SNAPSHOT_DATA => incoming.write_data(&frame.body).await?,
            _ => incoming.finish_file(&frame.body).await?,
        }
        Ok(None)
    }
}

async fn install(raft: &Raft, vote: Vote, received: Received) -> io::Result<Vec<u8>> {
    let Received { meta, dir } = received;
    tracing::info!(snapshot = %meta, "installing a snapshot");
    let snapshot = Snapshot { meta, snapshot: SnapshotData::Received(dir.clone()) };
    let response = raft.install_full_snapshot(vote, snapshot).await;
    // The installation has moved the directory, unless openraft did not need the snapshot.
    match tokio::fs::remove_dir_all(&dir).await {
        Err(e) if e.kind() != io::ErrorKind::NotFound => {
            tracing::warn!(error = %e, "could not delete an unused snapshot");
        }
        _ => {}
    }
    snapshot_answer(response.map_err(io::Error::other)?.vote)
}

fn snapshot_answer(vote: Vote) -> io::Result<Vec<u8>> {
    let response = SnapshotResponse::<TypeConfig>::new(vote);
    Ok(message::encode("answer to a snapshot", &SnapshotAnswer::from(response))?)
}

fn own_vote(raft: &Raft) -> Vote {
    use openraft::async_runtime::watch::WatchReceiver;
    raft.metrics().borrow_watched().vote
}

/// Handles a request that does not depend on others of its connection.
///
/// Returns the body of the answer, or an error message for the client.
async fn handle_single(
    raft: &Raft,
    context: &Context,
    log: &LogStore,
    kind: u8,
    body: Bytes,
) -> Result<Vec<u8>, String> {
    let text = |e: &dyn std::error::Error| e.to_string();
    let encoded = match kind {
        request::APPEND => {
            let (time_ms, _) = body.split_first_chunk().ok_or("incomplete append request")?;
            let time_ms = i64::from_be_bytes(*time_ms);
            let rpc = message::decode_append(body.slice(8..)).map_err(|e| text(&e))?;
            let response = raft.append_entries(rpc).await.map_err(|e| text(&e))?;
            if !matches!(response, Err(AppendError::HigherVote(_))) {
                context.leader_contact.record();
                context.leader_contact.set_time(time_ms);
                context.lost_leader.clear();
            }
            // Openraft answers a heartbeat without the disk. The leader would take this member for
            // healthy, although it helps with no commit.
            let waited = log.time_in_write();
            if response.is_ok() && waited > HUNG_WRITE {
                return Err(format!("a write to its log has hung for {waited:.1?}"));
            }
            let answer = if response.is_ok() { AppendAnswer::Success } else { response.into() };
            message::encode("answer", &answer)
        }
        request::VOTE | request::PRE_VOTE => {
            let rpc: VoteMessage = message::decode("vote", &body).map_err(|e| text(&e))?;
            let own = raft.with_raft_state(|state| *state.vote_ref()).await;
            let rpc = rpc.into_request(own.map_err(|e| text(&e))?);
            let response = match kind {
                request::VOTE => raft.vote(rpc).await,
                _ => raft.pre_vote(rpc).await,
            };
            message::encode("answer", &VoteAnswer::from(response.map_err(|e| text(&e))?))
        }
        request::REPORT_LOSS => {
            let leader: VoteCode = message::decode("lost leader", &body).map_err(|e| text(&e))?;
            message::encode("answer", &lost_leader::report(raft, context, leader.into()).await)
        }
        _ => {
            let rpc: TransferMessage = message::decode("transfer", &body).map_err(|e| text(&e))?;
            let response = raft.handle_transfer_leader(rpc.into()).await.map_err(|e| text(&e))?;
            response.map_err(|e| text(&e))?;
            Ok(Vec::new())
        }
    };
    encoded.map_err(|e| text(&e))
}
