//! Proposes commands to Raft and waits until they are applied.

use std::time::Duration;

use bytes::Bytes;
use openraft::error::{ClientWriteError, ForwardReason, ForwardToLeader};
use openraft::impls::ProgressResponder;
use openraft::raft::ClientWriteResult;
use tokio::sync::{mpsc, watch};

use super::Node;
use super::batching::{extend_batch, next_batch};
use crate::fatal::Fatal;
use crate::log::LogStore;
use crate::machine::adapter::Raft;
use crate::types::{CommandBytes, Leadership, Peer, Reply, TypeConfig};

/// Maximum size of an encoded command in bytes. An append request with it must fit into a frame.
pub const MAX_COMMAND: usize = 16 << 20;

/// Maximum size of all commands in flight, in units of [`IN_FLIGHT_UNIT`] bytes. Others wait.
pub(super) const MAX_IN_FLIGHT: usize = 64 << 10;
const IN_FLIGHT_UNIT: usize = 1 << 10;

/// Maximum size of a command that shares its buffer with others, in bytes.
const MAX_JOINED: usize = 1 << 10;

/// Longest time for which a batch waits for the batch before it.
const MAX_WAIT: Duration = Duration::from_millis(5);

/// A batch of so many commands would gain little from more. It is replicated while the batch before
/// it is applied.
const LARGE_BATCH: usize = 128;

/// The result of an applied command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Applied<R = Reply> {
    /// The log index of the command.
    pub index: u64,
    pub reply: R,
}

/// Why a command was not applied, or a linearizable read is not possible.
///
/// Clients retry a command on another server unless its outcome is unknown. So all variants but
/// [`ProposeError::OutcomeUnknown`] guarantee that it was not applied and never will be.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// Another member is the leader, or none is.
    #[error("not the leader{}", leader_hint(leader))]
    NotLeader { leader: Option<(u64, Peer)> },
    /// No server can do it at the moment.
    #[error("{0}")]
    Retriable(String),
    /// The command may have been applied, or may still be.
    #[error("{0}")]
    OutcomeUnknown(String),
    /// This server has stopped serving.
    #[error("this server has stopped serving: {0}")]
    Stopped(String),
}

const TRANSFERRING: &str = "the leadership is being transferred";

impl ProposeError {
    /// Whether the leader has rejected a command because it transfers the leadership.
    pub fn is_transfer(&self) -> bool {
        matches!(self, Self::Retriable(reason) if reason == TRANSFERRING)
    }
}

/// Names the leader in an error message, if it is known.
pub(super) fn leader_hint(leader: &Option<(u64, Peer)>) -> String {
    leader.as_ref().map(|(_, peer)| format!("; that is {peer}")).unwrap_or_default()
}

pub(super) fn leader_of(forward: ForwardToLeader<TypeConfig>) -> Option<(u64, Peer)> {
    forward.leader_id.zip(forward.leader_node)
}

/// Converts openraft's reason for not accepting a command.
fn forward_error(own: u64, forward: ForwardToLeader<TypeConfig>) -> ProposeError {
    match forward.reason {
        ForwardReason::NotLeader if forward.leader_id != Some(own) => {
            ProposeError::NotLeader { leader: leader_of(forward) }
        }
        ForwardReason::LeadershipTransfer => ProposeError::Retriable(TRANSFERRING.into()),
        ForwardReason::LeaseExpired | ForwardReason::NotLeader => {
            ProposeError::Retriable("this leader cannot reach a quorum of the members".into())
        }
    }
}

/// An encoded command, the only leadership that may log it, and the receiver of its result.
pub(super) type Proposal =
    (Vec<u8>, Option<Leadership>, ProgressResponder<TypeConfig, ClientWriteResult<TypeConfig>>);

/// Copies the small commands of a batch into one buffer.
///
/// The log keeps them in memory for long. With an allocation each, they would later be freed one by
/// one, and new allocations would get memory that the CPU no longer has in its cache.
fn join_small(batch: &[Proposal]) -> Bytes {
    let small = || batch.iter().map(|(command, ..)| command).filter(|c| c.len() <= MAX_JOINED);
    let mut joined = Vec::with_capacity(small().map(Vec::len).sum());
    small().for_each(|command| joined.extend_from_slice(command));
    joined.into()
}

/// Passes queued commands to openraft in batches, until the queue is closed or Raft has stopped.
///
/// The commands of a batch share one write to the log and one request to each follower. So a
/// batch keeps growing until the clients of the one before it have their answers, and may send
/// their next commands. See `docs/adr/0033-batched-replication.md`.
pub(super) async fn run(
    raft: Raft,
    log: LogStore,
    mut answered: watch::Receiver<u64>,
    fatal: Fatal,
    mut queue: mpsc::UnboundedReceiver<Proposal>,
) {
    let (mut batch, mut committed) = (Vec::new(), log.watch_committed());
    while next_batch(&mut queue, &mut batch).await {
        let last = log.last();
        let is_answered = |index: &u64| last.is_none_or(|last| last.index <= *index);
        if !is_answered(&answered.borrow()) && raft.is_leader() {
            let previous = async {
                let _ = committed.wait_for(|committed| *committed >= last).await;
                if batch.len() + queue.len() < LARGE_BATCH {
                    let _ = answered.wait_for(is_answered).await;
                }
            };
            let _ = tokio::time::timeout(MAX_WAIT, previous).await;
            // In the first round, the runtime may only send the answers.
            extend_batch(&mut queue, &mut batch).await;
            extend_batch(&mut queue, &mut batch).await;
        }
        let mut joined = join_small(&batch);
        for (command, leadership, responder) in batch.drain(..) {
            let command = match command.len() {
                ..=MAX_JOINED => joined.split_to(command.len()),
                _ => command.into_boxed_slice().into(),
            };
            let command = CommandBytes(command);
            let sent = match leadership {
                None => raft.client_write_ff(command, Some(responder)).await,
                Some(only) => raft.write(command).with_leader(only).responder(responder).await,
            };
            if let Err(error) = sent {
                return fatal.raft_has_stopped(error.to_string()).await;
            }
        }
    }
}

/// Keeps a value until a future has ended, even if its owner stops waiting.
struct Holding<F: Future + Send + 'static, T: Send + 'static>(Option<(F, T)>);

impl<F: Future + Send + 'static, T: Send + 'static> Drop for Holding<F, T> {
    fn drop(&mut self) {
        if let Some((future, held)) = self.0.take()
            && let Ok(runtime) = tokio::runtime::Handle::try_current()
        {
            runtime.spawn(async move {
                future.await;
                drop(held);
            });
        }
    }
}

impl Node {
    /// The leadership that has created the last applied entry.
    pub fn applied_leadership(&self) -> Option<Leadership> {
        self.machine.last_applied().map(|applied| applied.leader_id)
    }

    /// Replicates a command of at most [`MAX_COMMAND`] bytes, and waits until it is applied.
    pub fn propose(&self, bytes: Vec<u8>) -> impl Future<Output = Result<Applied, ProposeError>> {
        self.propose_with(bytes, None, ())
    }

    /// Like [`Self::propose`]. With a `leadership`, the command gets into the log only while that lasts.
    ///
    /// `held` is dropped once the command is applied, refused, or left to the next leader. That is so
    /// even if this call is cancelled or times out.
    pub async fn propose_with(
        &self,
        bytes: Vec<u8>,
        leadership: Option<Leadership>,
        held: impl Send + 'static,
    ) -> Result<Applied, ProposeError> {
        self.ensure_serving()?;
        let units = (bytes.len() / IN_FLIGHT_UNIT + 1) as u32;
        let reason = || self.fatal_reason().unwrap_or_else(|| "shutting down".into());
        let stopped = || ProposeError::Stopped(reason());
        let permit = match self.in_flight.clone().try_acquire_many_owned(units) {
            Ok(permit) => permit,
            Err(_) => {
                let permit = self.in_flight.clone().acquire_many_owned(units);
                // Boxed, because it is rare, and each command copies its future.
                let permit = Box::pin(tokio::time::timeout(self.write_timeout(), permit)).await;
                let reason = "too many operations are waiting to be committed and applied";
                permit
                    .map_err(|_| ProposeError::Retriable(reason.into()))?
                    .map_err(|_| stopped())?
            }
        };
        let (responder, written) = ProgressResponder::complete_only();
        self.proposals.send((bytes, leadership, responder)).map_err(|_| stopped())?;
        let mut in_flight = Holding(None);
        let (written, _) = in_flight.0.insert((written, (permit, held)));
        let result = tokio::time::timeout(self.write_timeout(), written).await;
        if result.is_ok() {
            in_flight.0 = None;
        }
        match result {
            Ok(Ok(Ok(response))) => match response.data {
                Some(reply) => Ok(Applied { index: response.log_id.index, reply }),
                None => {
                    let reason = "the operation was applied without a result";
                    Err(ProposeError::OutcomeUnknown(reason.into()))
                }
            },
            Ok(Ok(Err(error))) => Err(self.write_error(error)),
            // Openraft has dropped the responder. The next leader may still commit the command, if
            // a follower already has it.
            Ok(Err(_)) => Err(ProposeError::OutcomeUnknown(format!(
                "this server stopped before the operation was applied: {}",
                reason()
            ))),
            Err(_) => Err(ProposeError::OutcomeUnknown(format!(
                "not committed and applied within {:?}",
                self.write_timeout()
            ))),
        }
    }

    /// After this time an election has usually decided whether the entry is committed.
    fn write_timeout(&self) -> Duration {
        self.timings.election_max() * 3 + Duration::from_secs(5)
    }

    fn write_error(&self, error: ClientWriteError<TypeConfig>) -> ProposeError {
        match error {
            ClientWriteError::ForwardToLeader(f) => forward_error(self.id(), f),
            ClientWriteError::LogEntryDiscarded(_) => {
                ProposeError::OutcomeUnknown("the leader changed in the meantime".into())
            }
            e => ProposeError::Retriable(e.to_string()),
        }
    }

    pub(super) fn ensure_serving(&self) -> Result<(), ProposeError> {
        match self.fatal_reason() {
            Some(reason) => Err(ProposeError::Stopped(reason)),
            None => Ok(()),
        }
    }

    /// Returns the fatal error of this node if there is one, and `error` otherwise.
    pub(super) fn fatal_reason_or(&self, error: &(impl std::error::Error + ?Sized)) -> String {
        self.fatal_reason().unwrap_or_else(|| error.to_string())
    }
}
