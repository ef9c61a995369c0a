//! A drill, an omitted setting, a repeated request and a wrong clock destroy nothing.

use std::path::Path;

use anyhow::{Context as _, ensure};
use metafs_admin_api::{Format, UploadPhase, moment};
use metafs_e2e::cluster::{Cluster, Options, TIMEOUT, with_cluster};
use metafs_e2e::wait::eventually;
use serde_json::{Value, json};

const DAY_MS: i64 = 86_400_000;

fn single() -> Options {
    Options { servers: 1, ..Options::default() }
}

fn backup(dir: &Path, mode: &str) -> Value {
    json!({ "mode": mode, "prefix": "demo", "directory": { "path": dir } })
}

/// Runs `metactl` with a file of settings as its last argument.
async fn with_file(cluster: &Cluster, command: &[&str], settings: Value) -> anyhow::Result<()> {
    let file = cluster.server(0).dir().join("settings.yaml");
    std::fs::write(&file, settings.to_string())?;
    cluster.metactl_ok([command, &[&file.to_string_lossy()]].concat()).await.map(drop)
}

async fn set(cluster: &Cluster, settings: Value) -> anyhow::Result<()> {
    with_file(cluster, &["settings", "--set"], settings).await
}

/// Restores into a new cluster. Returns it, and what `metactl recovery` shows.
async fn restore(format: Format, settings: Value) -> anyhow::Result<(Cluster, String)> {
    let cluster = Cluster::start(single()).await?;
    let (address, format) = (cluster.server(0).status().await?.own.admin, format.to_string());
    with_file(&cluster, &["init", &address, "--format", &format, "--settings"], settings).await?;
    let shown = cluster.metactl_ok(["recovery", "--watch"]).await?;
    Ok((cluster, shown))
}

async fn back_up(cluster: &Cluster, path: &str) -> anyhow::Result<()> {
    cluster.client().create(path, b"content", true).await?;
    cluster.wait_for_backup(TIMEOUT).await.map(drop)
}

async fn wait_until_fenced(cluster: &Cluster) -> anyhow::Result<()> {
    cluster.client().mkdirs("/too-late").await?;
    eventually("the owner to be fenced", TIMEOUT, async || {
        let upload = cluster.backup_status().await?.upload;
        Ok(upload.filter(|upload| upload.phase == UploadPhase::Fenced).map(drop))
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_only_reads_until_it_uploads_and_then_has_all_files_and_settings() {
    with_cluster(single(), TIMEOUT * 6, async |owner| {
        let dir = tempfile::tempdir()?;
        let mode = |mode| json!({ "backup": backup(dir.path(), mode) });
        set(owner, mode("AsyncUpload")).await?;
        back_up(owner, "/first").await?;
        set(owner, json!({ "supergroup": "admins", "trashIntervalMinutes": 60 })).await?;
        owner.wait_for_backup(TIMEOUT).await?;

        let stated = json!({ "backup": backup(dir.path(), "Recovery"), "trashIntervalMinutes": 0 });
        let (restored, shown) = restore(Format::NEWEST, stated).await?;
        ensure!(
            shown.contains("trashIntervalMinutes differs: 0 here, 60 in the backup"),
            "{shown}"
        );
        let (outdated, shown) = restore(Format::NEWEST, mode("Recovery")).await?;
        ensure!(shown.contains("Settings: as in the backup"), "{shown}");
        let (status, drill) = (owner.server(0).status().await?, outdated.server(0).status().await?);
        ensure!(!status.integrity.halted && drill.cluster_id != status.cluster_id);
        ensure!(drill.members.keys().all(|id| !status.members.contains_key(id)));
        set(owner, json!({ "maxDirectoryItems": 77, "supergroup": "newer" })).await?;
        set(&restored, json!({ "supergroup": "admins" })).await?;
        back_up(owner, "/meanwhile").await?;

        for path in ["/own", "/after-the-same-request"] {
            set(&restored, mode("AsyncUpload")).await?;
            ensure!(restored.client().open("/meanwhile").await? == b"content");
            back_up(&restored, path).await?;
        }
        wait_until_fenced(owner).await?;
        let settings = restored.server(0).admin().settings().await?;
        ensure!(settings.supergroup == "admins" && settings.trash_interval_minutes == 0);
        ensure!(settings.max_directory_items == 77);

        let refused = set(&outdated, mode("AsyncUpload")).await;
        ensure!(format!("{refused:?}").contains("that this cluster lacks"), "{refused:?}");
        set(&outdated, mode("Disabled")).await?;
        outdated.client().mkdirs("/in-the-copy").await?;
        back_up(&restored, "/last").await
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn at_format_4_only_a_restore_that_lacks_nothing_takes_the_backup_over() {
    with_cluster(Options { format: Some(Format::V4), ..single() }, TIMEOUT * 6, async |owner| {
        let dir = tempfile::tempdir()?;
        let mode = |mode| json!({ "backup": backup(dir.path(), mode) });
        set(owner, mode("AsyncUpload")).await?;
        back_up(owner, "/first").await?;
        let (outdated, shown) = restore(Format::V4, mode("Recovery")).await?;
        ensure!(shown.contains("the backup contains none"), "{shown}");
        back_up(owner, "/meanwhile").await?;
        let refused = set(&outdated, mode("AsyncUpload")).await;
        ensure!(format!("{refused:?}").contains("that this cluster lacks"), "{refused:?}");

        let (restored, _) = restore(Format::V4, mode("Recovery")).await?;
        set(&restored, mode("AsyncUpload")).await?;
        owner.client().mkdirs("/right-after-the-step").await?;
        back_up(&restored, "/own").await?;
        wait_until_fenced(owner).await
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_that_gets_the_mode_recovery_again_keeps_its_own_files() {
    with_cluster(single(), TIMEOUT * 6, async |owner| {
        let dir = tempfile::tempdir()?;
        let mode = |mode| json!({ "backup": backup(dir.path(), mode) });
        set(owner, mode("AsyncUpload")).await?;
        back_up(owner, "/first").await?;
        let (copy, _) = restore(Format::NEWEST, mode("Recovery")).await?;
        set(&copy, mode("Disabled")).await?;
        copy.client().create("/own", b"content", true).await?;
        back_up(owner, "/meanwhile").await?;
        set(&copy, mode("Recovery")).await?;
        set(&copy, mode("AsyncUpload")).await?;
        ensure!(copy.client().open("/own").await? == b"content");
        back_up(owner, "/last").await
    })
    .await;
}

async fn restart(cluster: &mut Cluster, offset_ms: i64) -> anyhow::Result<()> {
    cluster.kill_all().await?;
    cluster.server(0).set_clock_offset(offset_ms)?;
    cluster.server_mut(0).start()?;
    cluster.wait_until_ready().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_start_with_a_clock_that_is_ahead_expires_nothing_and_misleads_no_restore() {
    with_cluster(single(), TIMEOUT * 6, async |cluster| {
        let dir = tempfile::tempdir()?;
        let settings = json!({
            "backup": backup(dir.path(), "AsyncUpload"),
            "undelete": { "retentionHours": 72 },
            "trashIntervalMinutes": 3 * 24 * 60,
            "trashCheckpointIntervalMinutes": 1,
        });
        set(cluster, settings).await?;
        back_up(cluster, "/deleted").await?;
        let upload = cluster.backup_status().await?.upload.context("there is no upload")?;
        let digits = moment::show(upload.checkpoint_time_ms).replace(['-', 'T', ':'], "");
        let in_trash = format!("/user/ann/.Trash/{}/f", &digits[2..14]);
        cluster.client().delete("/deleted").await?;
        back_up(cluster, &in_trash).await?;

        restart(cluster, 4 * DAY_MS).await?;
        back_up(cluster, "/user/ann/.Trash/Current/f").await?;
        restart(cluster, 0).await?;
        back_up(cluster, "/later").await?;
        let mut to_a_time = backup(dir.path(), "Recovery");
        to_a_time["targetTime"] = "now".into();
        let refused = restore(Format::NEWEST, json!({ "backup": to_a_time })).await.err();
        ensure!(format!("{refused:?}").contains("wrong clock"), "{refused:?}");

        let mut passed_ms = 0;
        for _round in 0..2 {
            cluster.client().mkdirs("/user/ann/.Trash/Current").await?;
            eventually("a round of the trash", TIMEOUT, async || {
                passed_ms += 10_000;
                cluster.server(0).advance_clocks(passed_ms)?;
                let entries = cluster.client().list("/user/ann/.Trash").await?;
                Ok(entries.iter().all(|entry| entry.name != "Current").then_some(()))
            })
            .await?;
        }
        ensure!(cluster.client().open(&in_trash).await? == b"content");
        cluster.metactl_ok(["undelete", "restore", "/deleted"]).await.map(drop)
    })
    .await;
}
