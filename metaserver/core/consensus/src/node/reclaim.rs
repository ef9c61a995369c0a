//! Frees disk space by purging the log of a stopped node.
//!
//! A server does not start on a full volume. If its own log has filled the volume, it has to free
//! the space before the start.

use std::sync::Arc;

use openraft::storage::RaftLogStorage;

use super::config::StartError;
use crate::log::LogStore;
use crate::machine::StateMachine;
use crate::machine::tracked::TrackedMachine;
use crate::volume::Volume;

/// Bytes of entries that are applied before the log is purged again. They must fit into the space
/// that a full volume still has.
const STEP: u64 = 16 << 20;

/// Applies all committed log entries of a stopped node and purges them.
///
/// Followers that need the purged entries will get a snapshot.
pub async fn purge_stopped(volume: Volume, state: Arc<dyn StateMachine>) -> Result<(), StartError> {
    let machine = Arc::new(TrackedMachine::new(state));
    let flushed = machine.flushed().last_log_id;
    let open = move || LogStore::open_after(volume, flushed).map_err(StartError::Log);
    let mut log = super::blocking(open).await?;
    let purged = apply_and_purge(&mut log, &machine).await;
    log.close().await;
    super::blocking(move || {
        machine.state().close();
        Ok(())
    })
    .await?;
    purged
}

/// Purges the flushed entries, then applies and flushes the next [`STEP`], up to the end of the
/// log.
///
/// So the free space that it needs does not depend on the length of the log.
async fn apply_and_purge(
    log: &mut LogStore,
    machine: &Arc<TrackedMachine>,
) -> Result<(), StartError> {
    loop {
        let flushed = machine.flushed().last_log_id;
        if let Some(upto) = flushed
            && log.purged() < flushed
            && flushed <= log.last()
        {
            tracing::info!(upto = upto.index, "purging the log to free space");
            log.purge(upto).await.map_err(StartError::Log)?;
        }
        let (entries, state) = (log.clone(), machine.clone());
        super::blocking(move || {
            super::replay(&entries, &state, STEP)?;
            state.flush().map(drop).map_err(StartError::State)
        })
        .await?;
        if machine.flushed().last_log_id == flushed {
            return Ok(());
        }
    }
}

#[cfg(test)]
mod tests {
    use openraft::EntryPayload;
    use openraft::storage::IOFlushed;
    use openraft::vote::RaftLeaderId;

    use super::*;
    use crate::testing::words::Words;
    use crate::types::{CommandBytes, Entry, LogId};

    /// Such a log remains if a follower confirms entries faster than it applies them.
    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn unapplied_log_is_applied_and_purged() {
        const LAST: u64 = 3 * STEP / 60_000;
        let id = |index| LogId::new(RaftLeaderId::new(1, 1), index);
        let entry = |index: u64| {
            let payload = EntryPayload::Normal(CommandBytes(vec![7; 60_000].into()));
            Entry { log_id: id(index), payload }
        };
        let entries: Vec<Entry> = (0..=LAST).map(entry).collect();

        let dir = tempfile::tempdir().unwrap();
        let volume = Volume::open(dir.path()).unwrap();
        let mut log = LogStore::open(volume.clone()).unwrap();
        log.append(entries, IOFlushed::noop()).await.unwrap();
        log.save_committed(Some(id(LAST))).await.unwrap();
        log.close().await;

        purge_stopped(volume.clone(), Words::open(&volume)).await.unwrap();
        let (machine, log) = (Words::open(&volume), LogStore::open(volume).unwrap());
        assert_eq!(machine.last_applied(), Some(id(LAST)));
        assert_eq!(log.purged(), Some(id(LAST)));
        log.close().await;
    }
}
