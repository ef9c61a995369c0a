//! What the measurements of the backup share: clusters with a store, and waits for them.

use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use metafs_admin_api::{Role, Status, UploadPhase};
use metafs_e2e::cluster::{Cluster, Options};
use metafs_e2e::tablestore::{KEY_ID, KEY_SECRET};
use metafs_e2e::wait::eventually;
use metafs_namespace::Settings;
use metafs_namespace::settings::{BackupMode, BackupSettings, Hours, UndeleteSettings};
use tempfile::TempDir;

use super::store::Store;
use crate::idle;
use crate::webhdfs::args::StoreKind;
use crate::webhdfs::rows;

/// Interval of the checks during a measurement.
pub const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Timeout for the backup of recent writes.
pub const BACKUP_TIMEOUT: Duration = Duration::from_secs(120);

/// Maximum time to wait until a cluster is idle. After it, the measurement starts all the same.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// A store, and the options for clusters that use it.
pub struct Setup<'a> {
    pub options: &'a Options,
    // Dropped before the directory, which it uses.
    pub store: Store,
    _dir: TempDir,
}

impl<'a> Setup<'a> {
    pub async fn new(options: &'a Options, kind: StoreKind) -> anyhow::Result<Self> {
        let dir = match &options.base_dir {
            Some(base) => TempDir::with_prefix_in("metafs-bench-", base)?,
            None => TempDir::with_prefix("metafs-bench-")?,
        };
        let store = Store::start(kind, dir.path()).await?;
        Ok(Self { options, store, _dir: dir })
    }

    /// The settings of a cluster. With a backup, it also has undelete and the backup's history.
    pub fn settings(&self, mode: Option<BackupMode>) -> Settings {
        let retention_hours = Hours::whole(24);
        let backup = mode.map(|mode| BackupSettings {
            takeover: mode == BackupMode::Recovery,
            retention_hours: Some(retention_hours),
            // The verification is measured by itself.
            verify_interval_hours: Some(Hours::whole(0)),
            ..self.store.settings(mode)
        });
        let undelete = mode.map(|_| UndeleteSettings { retention_hours });
        Settings { backup, undelete, ..self.options.settings.clone() }
    }

    /// Starts servers with an access key. Does not form a cluster of them.
    pub async fn start(&self, mode: Option<BackupMode>) -> anyhow::Result<Cluster> {
        let settings = self.settings(mode);
        let cluster = Cluster::start(Options { settings, ..self.options.clone() })
            .await
            .context("the servers do not start")?;
        cluster.put_credentials(KEY_ID, KEY_SECRET)?;
        Ok(cluster)
    }

    /// Forms a cluster. Waits until it is ready, and until its backup is complete.
    pub async fn form(&self, mode: Option<BackupMode>) -> anyhow::Result<Cluster> {
        let cluster = self.start(mode).await?;
        cluster.form(&[0, 1, 2]).await?;
        cluster.wait_until_ready().await?;
        crate::user::give_root(&cluster).await?;
        if mode == Some(BackupMode::AsyncUpload) {
            wait_for_backup(&cluster).await?;
        }
        Ok(cluster)
    }
}

/// Stops clusters after a measurement. If it failed, prints and keeps their logs.
pub async fn stop<T>(clusters: Vec<Cluster>, result: anyhow::Result<T>) -> anyhow::Result<T> {
    for mut cluster in clusters {
        if result.is_err() {
            cluster.show_logs();
        }
        for server in cluster.servers_mut().iter_mut().filter(|server| server.is_running()) {
            if let Err(error) = server.kill().await
                && result.is_ok()
            {
                return Err(error);
            }
        }
    }
    result
}

/// The last known leader. Only looks for another one if this one is not active any more.
pub struct LeaderCache<'a> {
    pub cluster: &'a Cluster,
    pub index: usize,
}

impl<'a> LeaderCache<'a> {
    pub async fn new(cluster: &'a Cluster) -> anyhow::Result<Self> {
        Ok(Self { cluster, index: cluster.leader().await? })
    }

    pub async fn status(&mut self) -> anyhow::Result<Status> {
        if let Ok(status) = self.cluster.server(self.index).status().await
            && status.role == Role::Active
        {
            return Ok(status);
        }
        self.index = self.cluster.leader().await?;
        self.cluster.server(self.index).status().await
    }
}

/// Returns `Some` if the backup contains everything up to a log index. The error has the progress.
pub fn check_backup(status: &Status, log_index: u64) -> anyhow::Result<Option<()>> {
    let upload = status.backup.as_ref().and_then(|backup| backup.upload.as_ref());
    let upload = upload.context("there is no upload")?;
    let is_complete = upload.phase == UploadPhase::Tailing && upload.synced;
    if is_complete && upload.checkpoint_index >= log_index {
        return Ok(Some(()));
    }
    bail!("not backed up to log index {log_index}: {upload:?}")
}

/// Waits until the backup contains everything that was committed before. Returns how long it took.
pub async fn wait_for_backup(cluster: &Cluster) -> anyhow::Result<Duration> {
    let start = Instant::now();
    let mut leader = LeaderCache::new(cluster).await?;
    let committed = leader.status().await?.committed_index;
    eventually("the backup of all writes", BACKUP_TIMEOUT, async || {
        check_backup(&leader.status().await?, committed)
    })
    .await?;
    Ok(start.elapsed())
}

/// Waits until a cluster is idle, so that the next measurement does not include its compactions.
pub async fn wait_until_idle(cluster: &Cluster) -> anyhow::Result<()> {
    idle::wait(&rows::pids(cluster), IDLE_TIMEOUT).await
}

/// Runs `work`, and calls `poll` every [`POLL_INTERVAL`] meanwhile. An error of `poll` ends both.
pub async fn while_polling<T>(
    work: impl Future<Output = anyhow::Result<T>>,
    mut poll: impl AsyncFnMut() -> anyhow::Result<()>,
) -> anyhow::Result<T> {
    let polling = async {
        loop {
            if let Err(error) = poll().await {
                return error;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    tokio::select! {
        result = work => result,
        error = polling => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn polling_ends_with_the_work_and_its_error_ends_the_work() {
        let mut polls = 0;
        let work = async {
            tokio::time::sleep(Duration::from_millis(20)).await;
            Ok(5)
        };
        let result = while_polling(work, async || {
            polls += 1;
            Ok(())
        });
        assert_eq!(result.await.expect("no poll failed"), 5);
        assert_eq!(polls, 1);
        let endless = std::future::pending::<anyhow::Result<()>>();
        assert!(while_polling(endless, async || bail!("gone")).await.is_err());
    }
}
