//! Runs a task of the leader in steps, and tells it whether this server leads.

use std::sync::Arc;
use std::time::Duration;

use metafs_consensus::ProposeError;
use metafs_namespace::{Restrictions, RowsError};

use crate::replica::Replica;
use crate::state::ServerState;
use crate::state::block_ids::leader_term;

/// The usual pause when there is nothing to do.
pub(super) const IDLE_PAUSE: Duration = Duration::from_secs(1);

/// The result of a step: the pause until the next one. A change of the role ends the pause.
pub(super) type Step = anyhow::Result<Duration>;

/// A task of the leader. It is created again when a leadership begins or ends, so it remembers
/// nothing from another term.
pub(super) trait Duty: Send + 'static {
    /// For the log.
    const NAME: &'static str;
    const ERROR_PAUSE: Duration = IDLE_PAUSE;
    /// Whether the leader does it while the cluster follows an HDFS, and after it has stopped for
    /// the way back. Otherwise it rests then, as on the other members.
    const RUNS_BEFORE_TAKEOVER: bool = false;

    /// Takes a step while this server is the confirmed leader.
    fn lead(&mut self, member: &Member, term: Term) -> impl Future<Output = Step> + Send;

    /// Takes a step at all other times.
    fn follow(&mut self, _member: &Member) -> impl Future<Output = Step> + Send {
        std::future::ready(Ok(IDLE_PAUSE))
    }
}

/// The leadership of this server.
#[derive(Clone, Copy, Debug)]
pub(super) struct Term {
    /// Raft's term.
    pub number: u64,
    /// The role has changed since the last step, if only for a moment.
    pub is_regained: bool,
}

/// The server for which a task works.
#[derive(Clone)]
pub(super) struct Member {
    pub server: Arc<ServerState>,
    pub node: Arc<Replica>,
}

impl Member {
    /// Reads what decides whether a task may act now.
    pub fn restrictions(&self) -> Result<Restrictions, RowsError> {
        self.node.restrictions(self.server.datanodes())
    }
}

/// Runs until the node stops.
pub(super) async fn run<D: Duty>(member: Member, new: impl Fn() -> D) {
    let mut role = member.node.role();
    let (mut duty, mut last_term, mut is_regained, mut last_error) = (new(), None, false, None);
    loop {
        let rests = !D::RUNS_BEFORE_TAKEOVER && !member.node.passive().is_empty();
        let term = leader_term(&member.node).filter(|_| !rests);
        if std::mem::replace(&mut last_term, term) != term {
            duty = new();
        }
        let step = match term {
            Some(number) => duty.lead(&member, Term { number, is_regained }).await,
            None => duty.follow(&member).await,
        };
        report(D::NAME, &step, &mut last_error);
        let pause = step.unwrap_or(D::ERROR_PAUSE);
        is_regained = match tokio::time::timeout(pause, role.changed()).await {
            Ok(Ok(())) => true,
            Ok(Err(_)) => return,
            Err(_) => false,
        };
    }
}

/// Logs an error once. That a command gets lost is usual at the end of a leadership.
fn report(task: &str, step: &Step, last_error: &mut Option<String>) {
    let before = std::mem::replace(last_error, step.as_ref().err().map(ToString::to_string));
    match step {
        Err(error) if error.is::<ProposeError>() || before == *last_error => {
            tracing::debug!(task, %error, "a task is postponed");
        }
        Err(error) => tracing::warn!(task, %error, "a task is postponed"),
        Ok(_) => {}
    }
}
