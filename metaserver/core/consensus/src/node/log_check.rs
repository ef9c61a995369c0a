//! Looks for damage in the log before Raft starts.

use std::io;
use std::sync::Arc;

use openraft::storage::{RaftLogReader, RaftLogStorage};

use super::config::StartError;
use crate::log::LogStore;
use crate::machine::tracked::TrackedMachine;
use crate::types::{LogId, Vote};

/// Rejects a log that has lost a vote. A member saves a leader's vote before it takes its entries.
pub fn check_vote(vote: Option<Vote>, applied: Option<LogId>) -> Result<(), StartError> {
    let voted = vote.map_or(0, |vote| vote.leader_id.term);
    let applied = applied.map_or(0, |id| id.leader_id.term);
    if voted < applied { Err(StartError::LostVote { voted, applied }) } else { Ok(()) }
}

/// Purges the applied entries if Raft could not start because one of them is damaged.
pub async fn purge_unreadable(
    mut log: LogStore,
    machine: Arc<TrackedMachine>,
) -> Result<(), StartError> {
    // Openraft itself purges a log that is behind the state machine.
    let Some(applied) = machine.last_applied().filter(|id| Some(*id) <= log.last()) else {
        return Ok(());
    };
    let Err(error) = find_leader_changes(&mut log).await else { return Ok(()) };
    if log.unreadable().is_none_or(|index| index > applied.index) {
        return Err(StartError::Log(error));
    }
    tracing::warn!(upto = applied.index, "purging damaged log entries that are applied");
    let flushed = tokio::task::spawn_blocking(move || machine.flush()).await;
    flushed.map_err(io::Error::other).flatten().map_err(StartError::State)?;
    log.purge(applied).await.map_err(StartError::Log)
}

/// Reads those applied entries that openraft reads at its start.
async fn find_leader_changes(log: &mut LogStore) -> io::Result<()> {
    let start = log.purged().map_or(0, |id| id.index + 1);
    match (log.try_get_log_entries(start..=start).await?.first(), log.last()) {
        (Some(first), Some(last)) => log.get_key_log_ids(first.log_id..=last).await.map(drop),
        _ => Ok(()),
    }
}
