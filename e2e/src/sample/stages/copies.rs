//! Restores the backup with COLD files into a cluster of the newest format, which continues it.

use std::path::Path;

use anyhow::{Context as _, ensure};
use metafs_admin_api::{Format, RecoveryState};
use metafs_namespace::Settings;
use metafs_types::BlockBackupStatus;
use serde_json::{Value, json};

use super::media::{self, OBJECTS};
use super::{Medium, Stage};
use crate::archive;
use crate::cluster::{Cluster, TIMEOUT};
use crate::sample::Sample;
use crate::server::merge;
use crate::wait::eventually;

/// With `is_copy`, the store has another address, and the former one is gone. Returns the status
/// once the blocks are synced.
pub async fn continue_backup(
    cluster: &mut Cluster,
    sample: &Sample,
    is_copy: bool,
) -> anyhow::Result<BlockBackupStatus> {
    let change = |dir: &Path, backup: &mut Value| {
        if is_copy {
            std::fs::rename(dir.join(OBJECTS), dir.join("copy"))?;
            backup["directory"]["path"] = "/proc/self/cwd/copy".into();
        }
        Ok(())
    };
    continue_changed_backup(cluster, sample, change).await
}

/// Before the restore, `change` gets the directory with the store, and the settings of the backup.
pub async fn continue_changed_backup(
    cluster: &mut Cluster,
    sample: &Sample,
    change: impl FnOnce(&Path, &mut Value) -> anyhow::Result<()>,
) -> anyhow::Result<BlockBackupStatus> {
    let dir = cluster.server(0).dir().to_owned();
    archive::unpack(&Medium::Backup.archive(&sample.stage(Stage::Tiered)), &dir)?;
    cluster.server_mut(0).wipe()?;
    let mut backup = media::backup(Stage::Tiered);
    merge(&mut backup, json!({"mode": "Recovery", "onRecovered": "AsyncUpload", "takeover": true}));
    change(&dir, &mut backup)?;
    let inherit = Vec::from_iter(Settings::backed_up_names());
    let newest = Sample { dir: sample.dir.clone(), format: Format::NEWEST };
    media::form(cluster, &newest, json!({"backup": backup, "inherit": inherit})).await?;
    cluster.wait_for_restore(RecoveryState::Finished, TIMEOUT * 2).await?;
    cluster.wait_until_ready().await?;
    let cluster = &*cluster;
    eventually("synced blocks", TIMEOUT * 2, async || {
        let blocks = cluster.backup_status().await?.blocks.context("there is no block backup")?;
        ensure!(blocks.synced && blocks.waiting_blocks == 0, "{blocks:?}");
        Ok(Some(blocks))
    })
    .await
}
