//! Frees disk space by purging the log of a stopped node.
//!
//! A server does not start on a full volume. If its own log has filled the volume, it has to free
//! the space before the start.

use std::path::Path;
use std::sync::Arc;

use openraft::storage::RaftLogStorage;

use super::config::StartError;
use crate::fatal::Fatal;
use crate::identity::Identity;
use crate::log::LogStore;
use crate::metrics::ConsensusMetrics;
use crate::state::StateStore;

/// Bytes of entries that are applied before the log is purged again. They must fit into the space
/// that a full volume still has.
const STEP: u64 = 16 << 20;

/// Applies all committed log entries of a stopped node and purges them.
///
/// Also deletes the remains of interrupted snapshots. Followers that need the purged entries will
/// get a snapshot. It fails if the volume has not even enough space to open the database.
pub async fn purge_stopped(data_dir: &Path) -> Result<(), StartError> {
    if !Identity::log_dir(data_dir).exists() {
        return Ok(());
    }
    let dir = data_dir.to_owned();
    let (mut log, store) = super::blocking(move || {
        let (fatal, metrics) = (Fatal::default(), ConsensusMetrics::default());
        let volume = Arc::new(Identity::open(&dir)?);
        let store = StateStore::open(volume.clone(), fatal.clone(), metrics.clone())
            .map_err(StartError::State)?;
        let log = LogStore::open(volume, fatal, metrics).map_err(StartError::Log)?;
        Ok((log, Arc::new(store)))
    })
    .await?;
    let purged = apply_and_purge(&mut log, &store).await;
    log.close().await;
    super::blocking(move || {
        store.close();
        Ok(())
    })
    .await?;
    purged
}

/// Purges the flushed entries, then applies and flushes the next [`STEP`], up to the end of the
/// log.
///
/// So the free space that it needs does not depend on the length of the log.
async fn apply_and_purge(log: &mut LogStore, store: &Arc<StateStore>) -> Result<(), StartError> {
    loop {
        let flushed = store.flushed().last_log_id;
        if let Some(upto) = flushed
            && log.purged() < flushed
            && flushed <= log.last()
        {
            tracing::info!(upto = upto.index, "purging the log to free space");
            log.purge(upto).await.map_err(StartError::Log)?;
        }
        let (entries, state) = (log.clone(), store.clone());
        super::blocking(move || {
            super::replay(&entries, &state, STEP)?;
            state.flush().map(drop).map_err(StartError::State)
        })
        .await?;
        if store.flushed().last_log_id == flushed {
            return Ok(());
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use metafs_namespace::Mutation;
    use metafs_namespace::command::{CreateOptions, IfExists};
    use openraft::EntryPayload;
    use openraft::storage::IOFlushed;
    use openraft::vote::RaftLeaderId;

    use super::*;
    use crate::node::common::{client, settings};
    use crate::types::{CommandBytes, Entry, LogId};

    fn open(dir: &Path) -> (LogStore, StateStore) {
        let (fatal, metrics) = (Fatal::default(), ConsensusMetrics::default());
        let volume = Arc::new(Identity::open(dir).unwrap());
        let store = StateStore::open(volume.clone(), fatal.clone(), metrics.clone()).unwrap();
        (LogStore::open(volume, fatal, metrics).unwrap(), store)
    }

    /// Such a log remains if a follower confirms entries faster than it applies them.
    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn unapplied_log_is_applied_and_purged() {
        const LAST: u64 = 3 * STEP / 60_000;
        let id = |index| LogId::new(RaftLeaderId::new(1, 1), index);
        let put = |number: u64| {
            let options = CreateOptions {
                permission: 0o644,
                unmasked: None,
                if_exists: IfExists::Overwrite,
                create_parent: true,
                replication: 1,
                block_size: 1 << 20,
            };
            let content = Bytes::from(vec![7; 60_000]);
            client(Mutation::PutFile { path: format!("/{}", number % 3), options, content })
        };
        let entry = |index: u64| {
            let command = if index == 0 { settings(1) } else { put(index) };
            let payload = EntryPayload::Normal(CommandBytes::encode(&command).unwrap());
            Entry { log_id: id(index), payload }
        };
        let entries: Vec<Entry> = (0..=LAST).map(entry).collect();

        let dir = tempfile::tempdir().unwrap();
        let (mut log, store) = open(dir.path());
        log.append(entries, IOFlushed::noop()).await.unwrap();
        log.save_committed(Some(id(LAST))).await.unwrap();
        log.close().await;
        drop((log, store));

        purge_stopped(dir.path()).await.unwrap();
        let (log, store) = open(dir.path());
        assert_eq!(store.last_applied(), Some(id(LAST)));
        assert_eq!(log.purged(), Some(id(LAST)));
        log.close().await;
    }
}
