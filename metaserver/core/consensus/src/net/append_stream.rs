//! Sends a stream of append requests to a follower over one connection.
//!
//! Up to [`MAX_IN_FLIGHT`] requests wait for an answer, and the answers come in order. The
//! [`CommitNotifier`] decides when the follower is notified of a new commit index. [`Pacing`]
//! lets the entries for a follower accumulate while commits do not need it.

use std::future::pending;
use std::io;
use std::sync::Arc;
use std::time::Instant;

use futures::future::BoxFuture;
use futures::stream::{BoxStream, FuturesOrdered};
use futures::{Stream, StreamExt};
use openraft::error::{NetworkError, RPCError, Unreachable};
use openraft::raft::{AppendEntriesRequest, AppendError, AppendResult};
use tokio::sync::OwnedMutexGuard;
use tokio::time::sleep_until;

use super::Context;
use super::commit_notifier::{Action, CommitNotifier};
use super::connection::{CallError, Connection};
use super::message::{self, AppendAnswer, request};
use super::pacing::Pacing;
use crate::types::{LogId, TypeConfig, Vote};

/// Maximum number of append requests of one stream that wait for an answer: one is on its way, one
/// is synced, and one is answered. Entries that arrive meanwhile share the next request, which
/// saves CPU time on both sides.
const MAX_IN_FLIGHT: usize = 3;

pub(super) type Rpc<T> = Result<T, RPCError<TypeConfig>>;

pub(super) fn rpc_error(error: CallError) -> RPCError<TypeConfig> {
    match &error {
        CallError::Connect { .. } => RPCError::Unreachable(Unreachable::new(&error)),
        _ => RPCError::Network(NetworkError::new(&error)),
    }
}

pub(super) fn network_error(error: impl std::error::Error + 'static) -> RPCError<TypeConfig> {
    RPCError::Network(NetworkError::new(&error))
}

/// The log ids before the first entry of a request, and of its last entry.
pub(super) type Range = (Option<LogId>, Option<LogId>);

pub(super) fn range(rpc: &AppendEntriesRequest<TypeConfig>) -> Range {
    let last = rpc.entries.last().map(|e| e.log_id).or(rpc.prev_log_id);
    (rpc.prev_log_id, last)
}

pub(super) fn stream_result(
    answer: AppendAnswer,
    (prev, last): Range,
) -> Rpc<AppendResult<TypeConfig>> {
    Ok(match answer {
        AppendAnswer::Success => Ok(last),
        AppendAnswer::Partial(id) => Ok(id.map(Into::into)),
        AppendAnswer::HigherVote(vote) => Err(AppendError::HigherVote(vote.into())),
        AppendAnswer::Conflict => {
            let impossible = "the follower reported a conflict before the first entry";
            let log_id = prev.ok_or_else(|| network_error(io::Error::other(impossible)))?;
            Err(AppendError::Conflict { log_id, hint: None })
        }
    })
}

/// The follower and the connection of a stream.
pub(super) struct StreamConfig {
    pub context: Arc<Context>,
    pub connection: Arc<Connection>,
    /// Identifies the stream on the connection. The next stream waits for this lock.
    pub stream: OwnedMutexGuard<u64>,
    /// Whether the follower is notified of each new commit index at once.
    pub notify_immediately: Box<dyn Fn() -> bool + Send>,
    /// Whether the follower's entries may wait; see [`Pacing`].
    pub may_pause: Box<dyn Fn() -> bool + Send>,
}

/// Who caused a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Origin {
    /// Openraft, with entries.
    Entries,
    /// Openraft, without entries.
    Raft,
    /// A commit notification. Openraft does not expect its answer.
    Notifier,
}

type Answer = (Origin, Rpc<AppendResult<TypeConfig>>);

struct AppendStream<S> {
    config: StreamConfig,
    /// `None` after the last request.
    input: Option<S>,
    in_flight: FuturesOrdered<BoxFuture<'static, Answer>>,
    /// `None` before the first request.
    progress: Option<Progress>,
    pacing: Pacing,
    /// Ends the stream with this error at the next poll.
    final_error: Option<RPCError<TypeConfig>>,
    failed: bool,
}

struct Progress {
    vote: Vote,
    /// The last entry that was sent.
    last_sent: Option<LogId>,
    notifier: CommitNotifier,
}

/// Sends the requests of `input` and returns their answers.
///
/// Requests that are replaced by a later commit notification have no answer. Everything happens
/// while the returned stream is polled. So if openraft drops it, `input` is dropped at once.
pub(super) fn append<'s, S>(
    config: StreamConfig,
    input: S,
) -> BoxStream<'s, Rpc<AppendResult<TypeConfig>>>
where
    S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + Unpin + 's,
{
    let stream = AppendStream {
        config,
        input: Some(input),
        in_flight: FuturesOrdered::new(),
        progress: None,
        pacing: Pacing::default(),
        final_error: None,
        failed: false,
    };
    futures::stream::unfold(stream, |mut stream| async move {
        let answer = stream.next_answer().await?;
        Some((answer, stream))
    })
    .boxed()
}

impl<S> AppendStream<S>
where
    S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + Unpin,
{
    async fn next_answer(&mut self) -> Option<Rpc<AppendResult<TypeConfig>>> {
        if self.failed {
            return None;
        }
        loop {
            if let Some(error) = self.final_error.take() {
                self.failed = true;
                return Some(Err(error));
            }
            let may_send = self.in_flight.len() < MAX_IN_FLIGHT;
            let deadline = self.progress.as_ref().and_then(|p| p.notifier.deadline());
            let pause = self.pacing.pause(Instant::now()).filter(|_| (self.config.may_pause)());
            let takes_input = may_send && pause.is_none() && self.input.is_some();
            let sent = tokio::select! {
                biased;
                Some((origin, answer)) = self.in_flight.next() => {
                    match &answer {
                        Ok(Ok(matched)) if self.needs_snapshot(*matched) => {
                            self.final_error = Some(needs_snapshot_error());
                        }
                        Ok(Ok(matched)) if origin == Origin::Entries => {
                            self.pacing.on_answer(*matched, (self.config.context.committed)());
                        }
                        Ok(Ok(_)) => {}
                        _ => self.failed = true,
                    }
                    if origin != Origin::Notifier || self.failed {
                        return Some(answer);
                    }
                    Ok(())
                }
                () = wait_until(deadline), if may_send && deadline.is_some() => {
                    self.send_notification().await
                }
                () = wait_until(pause), if pause.is_some() => Ok(()),
                rpc = next(&mut self.input), if takes_input => match rpc {
                    Some(rpc) => self.handle_request(rpc).await,
                    None => {
                        self.input = None;
                        // Openraft assumes that the follower knows the commit index of all
                        // requests, so it may not send it again.
                        if deadline.is_some() { self.send_notification().await } else { Ok(()) }
                    }
                },
                else => return None,
            };
            if let Err(error) = sent {
                self.failed = true;
                return Some(Err(error));
            }
        }
    }

    /// Whether the follower still needs entries that the log is about to purge.
    ///
    /// `matched`: the last entry that the follower has.
    fn needs_snapshot(&self, matched: Option<LogId>) -> bool {
        let last_sent = self.progress.as_ref().and_then(|p| p.last_sent);
        last_sent > matched && self.config.context.purge_target.is_beyond(matched)
    }

    /// Sends a request of openraft, unless its commit index can wait and it has nothing else.
    async fn handle_request(&mut self, mut rpc: AppendEntriesRequest<TypeConfig>) -> Rpc<()> {
        // The log gives no entries to a follower that needs a damaged one.
        if rpc.entries.is_empty() && self.config.context.purge_target.is_beyond(rpc.prev_log_id) {
            return Err(needs_snapshot_error());
        }
        let now = Instant::now();
        let (_, last_sent) = range(&rpc);
        match &mut self.progress {
            None => {
                let notifier = CommitNotifier::new(rpc.leader_commit, now);
                self.progress = Some(Progress { vote: rpc.vote, last_sent, notifier });
            }
            Some(progress) => {
                let has_content = !rpc.entries.is_empty() || rpc.prev_log_id != progress.last_sent;
                let immediate = (self.config.notify_immediately)();
                let notifier = &mut progress.notifier;
                match notifier.on_request(rpc.leader_commit, has_content, immediate, now) {
                    Action::Send(commit) => rpc.leader_commit = commit,
                    Action::Defer => return Ok(()),
                }
                progress.last_sent = last_sent;
            }
        }
        if rpc.entries.is_empty() {
            return self.send(Origin::Raft, rpc).await;
        }
        self.pacing.on_request(&rpc.entries, now);
        self.send(Origin::Entries, rpc).await
    }

    /// Notifies the follower of the newest commit index.
    async fn send_notification(&mut self) -> Rpc<()> {
        let Some(progress) = &mut self.progress else {
            return Ok(());
        };
        let rpc = AppendEntriesRequest {
            vote: progress.vote,
            prev_log_id: progress.last_sent,
            leader_commit: progress.notifier.notify(Instant::now()),
            entries: Vec::new(),
        };
        self.send(Origin::Notifier, rpc).await
    }

    async fn send(&mut self, origin: Origin, rpc: AppendEntriesRequest<TypeConfig>) -> Rpc<()> {
        let range = range(&rpc);
        let stream = *self.config.stream;
        self.config.context.advertised_commit.raise(rpc.leader_commit);
        let fill = |out: &mut Vec<u8>| {
            out.extend_from_slice(&stream.to_be_bytes());
            message::encode_append(&rpc, out).map_err(io::Error::from)
        };
        let connection = self.config.connection.clone();
        let answer = connection.start(request::APPEND_STREAM, fill).await.map_err(rpc_error)?;
        self.in_flight.push_back(Box::pin(async move {
            let answer = async {
                let body = connection.finish(answer).await.map_err(rpc_error)?;
                let answer: AppendAnswer =
                    message::decode("answer to an append request", &body).map_err(network_error)?;
                stream_result(answer, range)
            };
            (origin, answer.await)
        }));
        Ok(())
    }
}

/// See [`super::PurgeTarget`].
fn needs_snapshot_error() -> RPCError<TypeConfig> {
    let reason = "the follower is too far behind the log and needs a snapshot";
    network_error(io::Error::other(reason))
}

async fn next<S: Stream + Unpin>(input: &mut Option<S>) -> Option<S::Item> {
    match input {
        Some(input) => input.next().await,
        None => pending().await,
    }
}

async fn wait_until(time: Option<Instant>) {
    match time {
        Some(time) => sleep_until(time.into()).await,
        None => pending().await,
    }
}
