//! Restores backups, to compare them with the history.

use std::sync::Arc;

use metafs_backup::status::RestoreStatus;
use metafs_backup::{Plan, RestoreConfig, RestoreOutcome, Store, run_restore};
use metafs_format::Format;
use metafs_types::moment;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::cluster::{History, SharedHistory, State, leader_replica};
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
    pub time_ms: i64,
    /// The latest time that the backup has heard of.
    pub reported_ms: i64,
}

/// The id of the cluster whose backup is restored.
pub fn source_id(plan: &Plan) -> String {
    plan.cluster.rsplit_once('(').unwrap().1.trim_end_matches(')').to_owned()
}

/// A separate store without faults.
pub fn copy_of(rows: Rows, rng: &SeededRng) -> Arc<Client> {
    let server = Arc::new(Mutex::new(Server { rows, exists: true, ..Server::default() }));
    Arc::new(Client { server, network: Network::new(rng, Faults::default()) })
}

/// Restores a copy of the rows, without faults.
pub async fn restore_rows(rows: Rows, rng: &SeededRng) -> Result<Restored, String> {
    restore_from(copy_of(rows, rng), rng).await
}

/// Restores the state at a time.
pub async fn restore_to(
    time_ms: i64,
    store: Arc<dyn Store>,
    rng: &SeededRng,
) -> Result<Restored, String> {
    let history = History { format: Format::NEWEST, ..History::new("check", State::new()) };
    let target_time = Some(moment::show(time_ms));
    let config = RestoreConfig { target_time, ..restore_config(history.cluster.clone(), rng) };
    restore_with(&Arc::new(Mutex::new(history)), store, config).await
}

/// Takes over the backup in a store, and restores it.
pub async fn restore_from(store: Arc<dyn Store>, rng: &SeededRng) -> Result<Restored, String> {
    restore_into(Format::NEWEST, store, rng).await
}

/// Like [`restore_from`], into a cluster of this format version.
pub async fn restore_into(
    format: Format,
    store: Arc<dyn Store>,
    rng: &SeededRng,
) -> Result<Restored, String> {
    let history = Arc::new(Mutex::new(History { format, ..History::new("check", State::new()) }));
    let config =
        RestoreConfig { takeover: true, ..restore_config(history.lock().cluster.clone(), rng) };
    restore_with(&history, store, config).await
}

/// Restores into a cluster. An error is the reason of the failure, or why the target is refused.
pub async fn restore_with(
    history: &SharedHistory,
    store: Arc<dyn Store>,
    config: RestoreConfig,
) -> Result<Restored, String> {
    let (sender, mut status) = watch::channel(RestoreStatus::default());
    let restore =
        run_restore(leader_replica(history), store, config, sender, CancellationToken::new());
    let outcome = tokio::select! {
        biased;
        outcome = restore => outcome,
        Ok(status) = status.wait_for(|status| status.refused_target.is_some()) => {
            return Err(status.refused_target.clone().unwrap());
        }
    };
    let history = history.lock();
    match (outcome, &history.progress) {
        (RestoreOutcome::Finished, Some(progress)) => {
            let (cluster, state) = (source_id(&progress.plan), history.loading.clone());
            let Plan { index, base_id, time_ms, reported_ms, .. } = progress.plan;
            let reported_ms = reported_ms.max(time_ms);
            Ok(Restored { cluster, index, base_id, state, time_ms, reported_ms })
        }
        (RestoreOutcome::Failed(reason), _) => Err(reason),
        (outcome, _) => panic!("{outcome:?}"),
    }
}
