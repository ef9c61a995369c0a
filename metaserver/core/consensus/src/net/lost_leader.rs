//! What a member knows about the loss of its leader, and what it tells the other voters.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, OnceLock};

use metafs_format::{Feature, Format};
use openraft::async_runtime::WatchReceiver;
use parking_lot::Mutex;
use tokio::net::TcpStream;
use tokio::sync::watch;

use super::Context;
use super::connection::first_answer;
use super::message::{Candidacy, LossReport};
use crate::machine::adapter::Raft;
use crate::types::Vote;

pub(crate) const EARLY_ELECTION: Feature = Feature { format: Format::V5, name: "early elections" };

/// The leader whose connection to this node has closed, until the failover has ended.
#[derive(Debug, Default)]
pub struct LostLeader {
    lost: watch::Sender<Option<Vote>>,
    /// The number of [`Caller`]s by node id, without zeros.
    pub(crate) callers: Mutex<BTreeMap<u64, usize>>,
}

impl LostLeader {
    pub fn set(&self, leader: Vote) {
        self.lost.send_replace(Some(leader));
    }

    pub fn get(&self) -> Option<Vote> {
        *self.lost.borrow()
    }

    pub fn clear(&self) {
        self.lost.send_if_modified(|lost| lost.take().is_some());
    }

    /// Ends the failover from `leader`. The loss of a later leader stays.
    pub fn forget(&self, leader: Vote) {
        self.lost.send_if_modified(|lost| lost.take_if(|lost| *lost == leader).is_some());
    }

    /// Waits until a leader is lost, and returns its vote.
    pub async fn wait_lost(&self) -> Vote {
        let mut lost = self.lost.subscribe();
        loop {
            if let Some(leader) = *lost.borrow_and_update() {
                return leader;
            }
            // The channel is open, as `self` is its sender.
            let _ = lost.changed().await;
        }
    }

    pub async fn wait_cleared(&self) {
        let _ = self.lost.subscribe().wait_for(Option::is_none).await;
    }
}

/// Counts a connection from another member. The tasks that handle its requests share it.
///
/// So a leader is lost only after its last request. A heartbeat would undo the loss, and an entry
/// would make a [`LossReport`] outdated.
pub(super) struct Caller {
    context: Arc<Context>,
    id: u64,
    leader: OnceLock<Vote>,
}

impl Caller {
    pub(super) fn new(context: Arc<Context>, id: u64) -> Arc<Self> {
        *context.lost_leader.callers.lock().entry(id).or_default() += 1;
        Arc::new(Self { context, id, leader: OnceLock::new() })
    }

    /// Records that the connection has closed while this node has the vote `vote`.
    pub(super) fn close(&self, vote: Vote) {
        if vote.leader_id.node_id == self.id {
            let _ = self.leader.set(vote);
        }
    }
}

impl Drop for Caller {
    fn drop(&mut self) {
        let mut callers = self.context.lost_leader.callers.lock();
        if let Some(count @ 2..) = callers.remove(&self.id) {
            callers.insert(self.id, count - 1);
        }
        if let Some(leader) = self.leader.take() {
            self.context.lost_leader.set(leader);
        }
    }
}

/// Returns a report if `leader` has no connection to this node, and its port refuses a new one.
///
/// A closed port alone says little: the address may be outdated, or a firewall may answer.
pub(crate) async fn report(raft: &Raft, context: &Context, leader: Vote) -> Option<LossReport> {
    let id = leader.leader_id.node_id;
    let is_connected = || context.lost_leader.callers.lock().contains_key(&id);
    if is_connected() || id == context.identity.node_id() {
        return None;
    }
    let members = raft.metrics().borrow_watched().membership_config.clone();
    let address = &members.membership().get_node(&id)?.raft;
    let connect = first_answer(|| TcpStream::connect(address));
    let error = tokio::time::timeout(context.request_timeout, connect).await.ok()?.err()?;
    let vote = raft.with_raft_state(|state| *state.vote_ref()).await.ok()?;
    if error.kind() != io::ErrorKind::ConnectionRefused || vote > leader || is_connected() {
        return None;
    }
    // A member that the leader has not called since its start runs no failover.
    let takes_part =
        context.lost_leader.get() == Some(leader) && context.identity.format().has(EARLY_ELECTION);
    Some(LossReport {
        last: (context.last_log_id)().map(Into::into),
        candidacy: if takes_part { *context.candidacy.lock() } else { Candidacy::Unfit },
    })
}
