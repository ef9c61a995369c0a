//! Linearizable reads with Raft's ReadIndex.
//!
//! Before a read, the leader confirms that it still leads ([`leadership`]). Only one confirmation
//! runs at a time. All reads that arrive in the meantime share the next one. While the [`lease`]
//! of the last confirmation lasts, reads need none, and they renew it before it ends.

mod leadership;
mod lease;
mod quorum;

use tokio::sync::{mpsc, oneshot};

use super::Node;
use super::batching::next_batch;
use super::write::ProposeError;

pub(super) use leadership::LeadershipChecker;
pub(super) use lease::ReadLease;
pub(super) use quorum::is_quorum;

/// The log index that is applied at least, or why this node cannot serve reads.
type ReadIndex = Result<u64, ProposeError>;

/// A read that waits.
pub(super) struct Read {
    accepts_lease: bool,
    sender: oneshot::Sender<ReadIndex>,
}

/// The queue of reads that wait for a confirmation.
pub(super) type ReadQueue = mpsc::UnboundedSender<Read>;

/// Serves the queue until all its senders are dropped.
pub(super) async fn run(mut checker: LeadershipChecker, mut queue: mpsc::UnboundedReceiver<Read>) {
    let mut reads = Vec::new();
    while next_batch(&mut queue, &mut reads).await {
        let read_index = checker.confirm(reads.iter().all(|read| read.accepts_lease)).await;
        for read in reads.drain(..) {
            // The caller may no longer wait.
            let _ = read.sender.send(read_index.clone());
        }
    }
}

impl Node {
    /// Like [`Node::read`], but always asks the members. So it does not depend on clocks.
    pub async fn confirm_leadership(&self) -> Result<u64, ProposeError> {
        self.ensure_serving()?;
        self.queue_read(false).await
    }

    /// Makes the following reads of the local state linearizable. Only the leader can do this.
    ///
    /// Returns the log index that is applied at least.
    pub async fn read(&self) -> Result<u64, ProposeError> {
        if let Some(index) = self.leased_read() {
            return Ok(index);
        }
        self.ensure_serving()?;
        self.queue_read(true).await
    }

    /// Like [`Node::read`], if this node has a read lease and need not wait.
    pub fn leased_read(&self) -> Option<u64> {
        let advertised = self.context.advertised_commit.index();
        // The renewal is a read whose result is not needed. It fails only after the shutdown.
        let renew =
            || _ = self.reads.send(Read { accepts_lease: false, sender: oneshot::channel().0 });
        let vote = self.lease.check_and_renew(renew).filter(|_| self.fatal.reason().is_none())?;
        leadership::readable_index(&self.machine, &vote, advertised)
    }

    async fn queue_read(&self, accepts_lease: bool) -> ReadIndex {
        let (sender, read_index) = oneshot::channel();
        let stopped = || ProposeError::Stopped("shutting down".into());
        self.reads.send(Read { accepts_lease, sender }).map_err(|_| stopped())?;
        match read_index.await.map_err(|_| stopped())? {
            Err(ProposeError::Stopped(reason)) => {
                Err(ProposeError::Stopped(self.fatal_reason().unwrap_or(reason)))
            }
            result => result,
        }
    }
}
