//! Backs the namespace up to the store that the settings name, and restores it from there.
//!
//! The crate `metafs-backup` does the work. This module decides what this server has to do
//! ([`task`]), starts and stops it, connects it with Raft and the state machine, and reports its
//! status.

pub(crate) mod access;
pub(crate) mod alarm;
mod block_status;
pub(crate) mod complete_status;
mod doubts;
mod existing_backup;
mod living_owner;
mod metrics;
mod move_status;
mod opening;
mod replica;
mod restore;
mod settings_differences;
mod status;
mod suspect_files;
mod target_time;
mod task;
mod totals;

use std::panic::resume_unwind;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use metafs_backup::status::{RestoreStatus, UploadStatus};
use metafs_backup::{
    Backup, Cluster, Outage, Plan, Random, RestoreConfig, Retrier, StoreError, StoreErrorKind,
    UploadConfig, UploadOutcome, inspect, release, run_restore, run_upload, track_lag,
};
use metafs_backup_stores::{AnyStore, Stores};
use metafs_consensus::RaftRole;
use metafs_namespace::backup;
use metafs_namespace::settings::BackupSettings;
use tokio::task::{JoinError, JoinSet};
use tokio::time::MissedTickBehavior;
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::replica::Replica;
use crate::state::live_backup::{LiveStatus, Publisher};
use crate::state::{ServerState, now_ms};
use replica::LeaderReplica;
use restore::ReplicaSink;
use task::{Situation, Task, next_task};

pub use metrics::BackupMetrics;
pub use opening::prepare_opening;
pub use status::backup_status;
pub use suspect_files::has_suspect_files;
pub use target_time::check_target_time;

/// Interval at which the task is decided again, besides after each change of the role.
const DECISION_INTERVAL: Duration = Duration::from_millis(250);
/// Timeout for releasing the backup when the upload is switched off.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(30);
/// Timeout of [`find_stored`]. Its callers get the reason before their own timeouts end.
const FIND_TIMEOUT: Duration = Duration::from_secs(3);

/// A task that was started.
struct RunningTask {
    task: Task,
    /// Cancels the task when it is dropped.
    cancel: DropGuard,
    /// The one async task that runs it.
    handle: JoinSet<()>,
}

impl RunningTask {
    async fn stop(self) {
        let Self { task: _, cancel, mut handle } = self;
        drop(cancel);
        if let Some(Err(error)) = handle.join_next().await {
            propagate_panic(error);
        }
    }
}

/// Panics if the task did. The server must not continue without a backup.
fn propagate_panic(error: JoinError) {
    if let Ok(panic) = error.try_into_panic() {
        resume_unwind(panic);
    }
}

/// Runs until the server stops. `credentials` is the directory with the credentials.
pub async fn run(
    server: Arc<ServerState>,
    node: Arc<Replica>,
    live: Arc<LiveStatus>,
    credentials: Option<PathBuf>,
) {
    let replica = Arc::new(LeaderReplica { server, node: node.clone() });
    let mut role = node.role();
    let mut tick = tokio::time::interval(DECISION_INTERVAL);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    // A task that has ended stays here until there is another one, so that it is not repeated.
    let mut running: Option<RunningTask> = None;
    loop {
        let ended = async { running.as_mut()?.handle.join_next().await };
        tokio::select! {
            _ = tick.tick() => {}
            Some(Err(error)) = ended => propagate_panic(error),
            changed = role.changed() => if changed.is_err() { return },
        }
        let task = current_task(&node);
        if running.as_ref().is_some_and(|running| running.task == task) {
            continue;
        }
        if let Some(running) = running.take() {
            running.stop().await;
        }
        live.publisher.send_replace(Publisher::None);
        live.unapplied_target.send_replace(None);
        if task == Task::None {
            continue;
        }
        let cancel = CancellationToken::new();
        let mut handle = JoinSet::new();
        handle.spawn(run_task(
            task.clone(),
            replica.clone(),
            live.clone(),
            credentials.clone(),
            cancel.clone(),
        ));
        running = Some(RunningTask { task, cancel: cancel.drop_guard(), handle });
    }
}

fn current_task(node: &Replica) -> Task {
    let is_leader = node.raft_role() == RaftRole::Leader { confirmed: true };
    if !is_leader {
        return Task::None;
    }
    let read = node.view(|view| {
        Ok::<_, metafs_namespace::RowsError>(next_task(&Situation {
            is_leader,
            settings: view.settings().as_deref(),
            restore: view.restore_state()?.as_ref(),
            has_owned_backup: backup::read_upload_progress(view.rows())?.epoch > 0,
            admission: view.admission(),
            is_untouched: view.is_untouched()?,
        }))
    });
    match read.and_then(|read| read) {
        Ok(task) => task,
        Err(error) => {
            tracing::error!(%error, "cannot read the replicated state of the backup");
            Task::None
        }
    }
}

/// Returns the id and the name with which other clusters see this one.
fn own_cluster(node: &Replica) -> Cluster {
    let settings = node.settings();
    let name = settings
        .map(|settings| {
            settings.roles_managed_by.clone().unwrap_or_else(|| settings.nameservice.clone())
        })
        .unwrap_or_default();
    Cluster { id: node.cluster_id().unwrap_or_default(), name }
}

/// Creates the store for the backup that the settings name.
fn store(backup: &BackupSettings, credentials: Option<PathBuf>) -> Result<AnyStore, StoreError> {
    let invalid = |message| StoreError { kind: StoreErrorKind::Rejected, message };
    let stores = Stores::connect(&backup.location().map_err(invalid)?, credentials)?;
    Ok(stores.open(&backup.prefix))
}

/// Publishes the first status of a task.
fn announce(task: &Task, live: &LiveStatus, error: Option<&StoreError>) {
    let outage = error.map(|error| Outage {
        kind: error.kind,
        message: error.message.clone(),
        since_ms: now_ms(),
    });
    match task {
        Task::None | Task::Release(_) => {}
        Task::FindExistingBackup(backup) | Task::Upload(backup) => {
            live.upload.send_replace(UploadStatus { outage, ..UploadStatus::default() });
            live.uploads_to.send_replace(backup.address());
            live.publisher.send_replace(Publisher::Upload);
        }
        Task::Restore(_) => {
            live.restore.send_replace(RestoreStatus { outage, ..RestoreStatus::default() });
            live.publisher.send_replace(Publisher::Restore);
        }
    }
}

/// Looks for the complete backup, without a leader and without writing anything.
pub async fn find_stored(
    backup: &BackupSettings,
    credentials: Option<PathBuf>,
) -> anyhow::Result<Option<Backup>> {
    find_within(FIND_TIMEOUT, backup, credentials).await
}

/// Like [`find_stored`], but a store that is only slow gets up to `timeout`.
async fn find_within(
    timeout: Duration,
    backup: &BackupSettings,
    credentials: Option<PathBuf>,
) -> anyhow::Result<Option<Backup>> {
    let store = store(backup, credentials)?;
    let (publish, mut outage) = tokio::sync::watch::channel(None);
    let retrier = Retrier::new(Random::default(), move |now| drop(publish.send_replace(now)));
    let fails = async {
        tokio::time::sleep(FIND_TIMEOUT).await;
        outage.wait_for(Option::is_some).await.ok();
    };
    let contents = tokio::select! {
        contents = inspect(store.rows(), &retrier) => Some(contents),
        _ = tokio::time::timeout(timeout, fails) => None,
    };
    let Some(contents) = contents else {
        let reason = outage.borrow().clone().map(|outage| outage.message);
        anyhow::bail!(reason.unwrap_or_else(|| "the store of the backup does not answer".into()));
    };
    Ok(contents?.and_then(|contents| contents.backup))
}

async fn run_task(
    task: Task,
    replica: Arc<LeaderReplica>,
    live: Arc<LiveStatus>,
    credentials: Option<PathBuf>,
    cancel: CancellationToken,
) {
    let (Task::Release(backup)
    | Task::FindExistingBackup(backup)
    | Task::Upload(backup)
    | Task::Restore(backup)) = &task
    else {
        return;
    };
    let store = store(backup, credentials);
    announce(&task, &live, store.as_ref().err());
    let store = match store {
        Ok(store) => store,
        Err(error) => {
            tracing::error!(%error, "cannot create the client for the store of the backup");
            return;
        }
    };
    let cluster = own_cluster(&replica.node);
    let recalled = cancel.run_until_cancelled(living_owner::recall(&replica, &task)).await;
    let Some(witness) = recalled else { return };
    // It is aborted when this task ends.
    let mut remembering = JoinSet::new();
    if let Some(witness) = &witness {
        remembering.spawn(living_owner::remember(replica.clone(), witness.clone()));
    }
    match &task {
        Task::None => {}
        Task::Release(_) => {
            let release = tokio::time::timeout(RELEASE_TIMEOUT, release(store.rows(), &cluster));
            tokio::select! {
                () = cancel.cancelled() => {}
                released = release => match released {
                    Ok(()) => tracing::info!("released the backup for other clusters"),
                    Err(_) => tracing::warn!("cannot release the backup for other clusters"),
                }
            }
        }
        Task::FindExistingBackup(backup) => {
            tokio::select! {
                () = cancel.cancelled() => {}
                () = existing_backup::run(&replica, &store, backup, &live) => {}
            }
        }
        Task::Upload(backup) => {
            let hours = u64::from(backup.replaced_backup_retention_hours);
            let address = backup.address();
            let inherited = alarm::inherit(&replica.server, &replica.node, &address);
            let Some(damage) = cancel.run_until_cancelled(inherited).await else { return };
            let config = UploadConfig {
                damage,
                takeover: backup.takeover,
                witness,
                replace_backup_of: backup.replace_backup_of.clone(),
                restored_from: restore::restored_backup(&replica.node),
                retention: Duration::from_secs(hours * 3600),
                restored_to: restore::restored_target(&replica.node),
                copy_of: restore::restored_plan(&replica.node).filter(Plan::is_copy),
                history: backup.retention(),
                object_retention: backup.blocks.as_ref().and_then(|blocks| blocks.retention()),
                verify_interval: backup.verify_interval(),
                verify_requested: live.verify_requested.clone(),
                points: live.points.clone(),
                losses_accepted_ms: live.losses_accepted_ms.clone(),
                scratch: replica.server.config().data_dir.clone(),
                ..UploadConfig::new(cluster).paced(store.batch_interval())
            };
            let status = live.upload.clone();
            match run_upload(replica.clone(), store.into_rows(), config, status, cancel.clone())
                .await
            {
                UploadOutcome::Cancelled => tracing::debug!("stopped the upload"),
                UploadOutcome::Fenced(owner) => {
                    let owner = owner.cluster.name;
                    tracing::warn!(owner, "another cluster has taken over the backup");
                    cancel.run_until_cancelled(track_lag(&*replica, &live.upload)).await;
                }
            }
        }
        Task::Restore(backup) => {
            let config = RestoreConfig {
                takeover: backup.takeover,
                witness,
                only_reads: !backup.claims_ownership(),
                inherits_name: replica
                    .node
                    .settings()
                    .is_some_and(|settings| settings.inherits("nameservice")),
                // With mode AsyncUpload, the target time was applied before.
                target_time: backup.target_time.clone().filter(|_| backup.restores_to_a_time()),
                ..RestoreConfig::new(cluster)
            };
            let sink = Arc::new(ReplicaSink::new(replica));
            let status = live.restore.clone();
            let outcome = run_restore(sink, store.into_rows(), config, status, cancel).await;
            tracing::info!(?outcome, "the restore has ended");
        }
    }
}
