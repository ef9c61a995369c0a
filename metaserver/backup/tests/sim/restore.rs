//! Restores backups, to compare them with the history.

use std::sync::Arc;

use metafs_backup::{Plan, RestoreConfig, RestoreOutcome, Store, run_restore};
use metafs_format::Format;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::cluster::{History, State, leader_replica};
use super::config::restore_config;
use super::network::{Faults, Network};
use super::rng::SeededRng;
use super::store::{Client, Rows, Server};

/// A restored backup.
pub struct Restored {
    /// Id of the cluster that wrote the backup.
    pub cluster: String,
    pub index: u64,
    pub base_id: u128,
    pub state: State,
}

/// The id of the cluster whose backup is restored.
pub fn source_id(plan: &Plan) -> String {
    plan.cluster.rsplit_once('(').unwrap().1.trim_end_matches(')').to_owned()
}

/// Restores a copy of the rows, without faults.
pub async fn restore_rows(rows: Rows, rng: &SeededRng) -> Result<Restored, String> {
    let server = Server { rows, exists: true, on_change: None };
    let network = Network::new(rng, Faults::default());
    restore_from(Arc::new(Client { server: Arc::new(Mutex::new(server)), network }), rng).await
}

/// Takes over the backup in a store, and restores it.
pub async fn restore_from<S: Store>(store: Arc<S>, rng: &SeededRng) -> Result<Restored, String> {
    restore_into(Format::NEWEST, store, rng).await
}

/// Like [`restore_from`], into a cluster of this format version.
pub async fn restore_into<S: Store>(
    format: Format,
    store: Arc<S>,
    rng: &SeededRng,
) -> Result<Restored, String> {
    let history = Arc::new(Mutex::new(History { format, ..History::new("check", State::new()) }));
    let replica = leader_replica(&history);
    let config =
        RestoreConfig { takeover: true, ..restore_config(history.lock().cluster.clone(), rng) };
    let (status, cancel) = (watch::Sender::default(), CancellationToken::new());
    let outcome = run_restore(replica, store, config, status, cancel).await;
    let history = history.lock();
    match (outcome, &history.progress) {
        (RestoreOutcome::Finished, Some(progress)) => {
            let (cluster, state) = (source_id(&progress.plan), history.loading.clone());
            let (index, base_id) = (progress.plan.index, progress.plan.base_id);
            Ok(Restored { cluster, index, base_id, state })
        }
        (RestoreOutcome::Failed(reason), _) => Err(reason),
        (outcome, _) => panic!("{outcome:?}"),
    }
}
