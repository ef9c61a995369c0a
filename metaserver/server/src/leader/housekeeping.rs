//! The leader's periodic work: removes deleted trees, at once or after their retention, and closes
//! files whose writers cannot.
//!
//! [`next_task`] decides and is pure. [`run`] carries the tasks out while this server leads. On
//! every member, it also synchronises the clock with the cluster time.

use std::sync::Arc;
use std::time::{Duration, Instant};

use metafs_consensus::RaftRole;
use metafs_namespace::{Op, Reply, RowsError};

use crate::clock::Leadership;
use crate::replica::Replica;
use crate::state::ServerState;

/// Maximum number of inodes that one command removes. A client's command never waits long for it.
const REAP_BATCH: u32 = 512;
/// Maximum number of files that one command closes.
const LEASE_BATCH: u32 = 256;
/// Pause when there is nothing to do.
const IDLE_PAUSE: Duration = Duration::from_secs(1);

/// The input of [`next_task`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Observed {
    /// This server is the confirmed leader.
    is_leader: bool,
    /// The namespace must not change.
    is_read_only: bool,
    /// Deleted trees are not removed yet.
    reap_pending: bool,
    /// A lease has passed the hard limit.
    leases_expired: bool,
    /// A kept tree has passed its retention.
    kept_expired: bool,
    /// The namespace may be older than the DataNodes, so its kept trees may have been undeleted.
    may_be_behind: bool,
}

/// Returns the next command to propose. Leases come first, as clients may wait for them.
fn next_task(observed: Observed) -> Option<Op> {
    let Observed {
        is_leader,
        is_read_only,
        reap_pending,
        leases_expired,
        kept_expired,
        may_be_behind,
    } = observed;
    if !is_leader || is_read_only {
        None
    } else if leases_expired {
        Some(Op::ExpireLeases { max_files: LEASE_BATCH })
    } else if reap_pending {
        Some(Op::Reap { max_inodes: REAP_BATCH })
    } else if kept_expired && !may_be_behind {
        Some(Op::ExpireKept)
    } else {
        None
    }
}

/// Synchronises the clock with the cluster time.
///
/// The leader does this even without commands. So a new leader renews all leases at once, and its
/// followers learn the time.
async fn synchronise_clock(server: &ServerState, node: &Replica) -> Result<(), RowsError> {
    let replicated_ms = node.view(|view| view.time_ms())?;
    let role = node.raft_role();
    let leadership = match role {
        RaftRole::Leader { confirmed: true } => Leadership::Leading,
        RaftRole::Leader { confirmed: false } => Leadership::Isolated,
        RaftRole::Pristine | RaftRole::Learner | RaftRole::Follower | RaftRole::Candidate => {
            Leadership::Following { leader_ms: node.leader_time() }
        }
    };
    let time_ms = server.clock().observe(replicated_ms, leadership);
    match (leadership, time_ms) {
        (Leadership::Leading, _) => match server.stamp(node).await {
            Ok(time_ms) => node.set_leader_time(time_ms),
            Err(error) => tracing::debug!(%error, "cannot renew the leases yet"),
        },
        // When heartbeats get through again, the first ones must have the current time.
        (Leadership::Isolated, Some(time_ms)) => node.set_leader_time(time_ms),
        (Leadership::Isolated | Leadership::Following { .. }, _) => {}
    }
    Ok(())
}

fn observe(server: &ServerState, node: &Replica) -> Result<Observed, RowsError> {
    let is_leader = matches!(node.raft_role(), RaftRole::Leader { confirmed: true });
    if !is_leader {
        return Ok(Observed::default());
    }
    let awaits_reports = server.datanodes().awaits_reports(Instant::now());
    let is_behind = server.datanodes().is_namespace_behind();
    node.view(|view| {
        let now_ms = server.clock().time(view.time_ms());
        Ok(Observed {
            is_leader,
            is_read_only: view.is_read_only()?,
            reap_pending: view.pending_reap(),
            leases_expired: view.leases_expired(now_ms)?,
            kept_expired: view.next_kept_expiry_ms()?.is_some_and(|due_ms| due_ms <= now_ms),
            may_be_behind: is_behind || (awaits_reports && view.block_pool()?.is_some()),
        })
    })?
}

/// Looks at the next open files after `cursor`, and closes those in kept trees.
///
/// Their leases need not expire: a writer renews its lease as long as it has any other open file.
async fn close_kept_files(
    server: &ServerState,
    node: &Replica,
    cursor: &mut Vec<u8>,
) -> Result<(), RowsError> {
    if !matches!(node.raft_role(), RaftRole::Leader { confirmed: true })
        || node.view(|view| view.is_read_only())??
    {
        return Ok(());
    }
    let files = node.view(|view| view.open_kept_files(cursor, LEASE_BATCH as usize))??;
    if !files.is_empty()
        && let Err(error) = server.propose(Op::CloseKept { files }).await
    {
        tracing::debug!(%error, "closing deleted files postponed");
    }
    Ok(())
}

/// Runs until the server stops.
pub async fn run(server: Arc<ServerState>, node: Arc<Replica>) {
    let mut pause = tokio::time::interval(IDLE_PAUSE);
    pause.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let mut open_files = Vec::new();
    loop {
        pause.tick().await;
        loop {
            if let Err(error) = synchronise_clock(&server, &node).await {
                tracing::error!(%error, "cannot read the cluster time");
            }
            let task = match observe(&server, &node) {
                Ok(observed) => next_task(observed),
                Err(error) => {
                    tracing::error!(%error, "housekeeping cannot read the namespace");
                    None
                }
            };
            let Some(op) = task else { break };
            let is_expiry = op == Op::ExpireKept;
            match server.propose(op).await {
                Ok(applied) => match applied.reply {
                    Ok(Reply::Progress { done, more }) => {
                        tracing::debug!(done, more, "housekeeping task done");
                        if is_expiry && !more {
                            // Otherwise a steady stream of deletions would expire one by one.
                            break;
                        }
                        // Lets commands of clients go between the tasks.
                        tokio::task::yield_now().await;
                    }
                    Ok(_) => break,
                    Err(error) => {
                        tracing::warn!(%error, "housekeeping task failed");
                        break;
                    }
                },
                Err(error) => {
                    tracing::debug!(%error, "housekeeping task postponed");
                    break;
                }
            }
        }
        if let Err(error) = close_kept_files(&server, &node, &mut open_files).await {
            tracing::error!(%error, "housekeeping cannot read the open files");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_leader_has_tasks_and_leases_come_first() {
        let all = Observed {
            is_leader: true,
            is_read_only: false,
            reap_pending: true,
            leases_expired: true,
            kept_expired: true,
            may_be_behind: false,
        };
        assert_eq!(next_task(Observed { is_leader: false, ..all }), None);
        assert!(matches!(next_task(all), Some(Op::ExpireLeases { .. })));
        let no_leases = Observed { leases_expired: false, ..all };
        assert!(matches!(next_task(no_leases), Some(Op::Reap { .. })));
        let only_kept = Observed { reap_pending: false, ..no_leases };
        assert_eq!(next_task(only_kept), Some(Op::ExpireKept));
        assert_eq!(next_task(Observed { kept_expired: false, ..only_kept }), None);
        assert_eq!(next_task(Observed { may_be_behind: true, ..only_kept }), None);
        assert_eq!(next_task(Observed { is_read_only: true, ..all }), None);
    }
}
