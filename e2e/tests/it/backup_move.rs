//! `metactl backup move` takes a backup to another store, and deletes only what nothing needs.

use std::path::Path;
use std::process::Stdio;

use anyhow::{Context as _, ensure};
use metafs_admin_api::{BackupStatus, Format};
use metafs_e2e::cluster::{Cluster, Options, TIMEOUT, with_cluster, with_stopped_cluster};
use metafs_e2e::minio::{BUCKET, Minio};
use metafs_e2e::sample::answers;
use metafs_e2e::sample::stages::{self, Stage, questions};
use metafs_e2e::wait::eventually;
use metafs_namespace::settings::{
    BackupMode, BackupSettings, DirectoryLocation, ExistingBackup, Hours, Location,
};
use rustix::process::Signal;
use tokio::process::Child;

use crate::claims::{ERA, GARBAGE, NEEDED};
use crate::samples::{one_server, sample};

const DELETE: [&str; 3] = ["backup", "move", "--delete-former"];

async fn backup_of(cluster: &Cluster) -> anyhow::Result<BackupSettings> {
    cluster.server(cluster.leader().await?).admin().settings().await?.backup.context("no backup")
}

async fn set(cluster: &Cluster, backup: BackupSettings) -> anyhow::Result<()> {
    let leader = cluster.server(cluster.leader().await?).admin();
    let mut settings = leader.settings().await?;
    (settings.generation, settings.backup) = (settings.generation + 1, Some(backup));
    leader.put_settings(&settings).await?;
    Ok(())
}

pub async fn give_up_history(cluster: &Cluster) -> anyhow::Result<()> {
    let (mut backup, none) = (backup_of(cluster).await?, Some(Hours::whole(0)));
    (backup.retention_hours, backup.replaced_backup_retention_hours) = (none, 0);
    backup.blocks.iter_mut().for_each(|blocks| blocks.retention_hours = none);
    set(cluster, backup).await
}

fn in_directory(path: &Path, prefix: &str) -> BackupSettings {
    let store = Location::Directory(DirectoryLocation { path: path.display().to_string() });
    BackupSettings::new(BackupMode::AsyncUpload, store, prefix.into())
}

fn files(path: &Path) -> usize {
    std::fs::read_dir(path).map_or(usize::from(path.exists()), |all| {
        all.flatten().map(|entry| files(&entry.path())).sum()
    })
}

fn spawn(cluster: &Cluster, args: [&str; 3]) -> anyhow::Result<Child> {
    let mut command = cluster.metactl_command()?;
    Ok(command.args(args).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?)
}

async fn succeeds_with(metactl: Child, text: &str) -> anyhow::Result<()> {
    let output = metactl.wait_with_output().await?;
    let has_text = String::from_utf8_lossy(&output.stdout).contains(text);
    ensure!(output.status.success() && has_text, "{output:?}");
    Ok(())
}

fn is_copied(status: BackupStatus) -> Option<bool> {
    Some(status.blocks?.backup_move?.copied)
}

async fn await_status(
    cluster: &Cluster,
    what: &str,
    holds: fn(BackupStatus) -> bool,
) -> anyhow::Result<()> {
    eventually(what, TIMEOUT, async || Ok(holds(cluster.backup_status().await?).then_some(())))
        .await
}

async fn kill_and_restart_leader(cluster: &mut Cluster) -> anyhow::Result<()> {
    let leader = cluster.leader().await?;
    cluster.server_mut(leader).kill().await?;
    cluster.server_mut(leader).start()?;
    cluster.wait_until_ready().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_move_needs_the_new_key_on_all_servers_and_keeps_the_history_across_a_failover() {
    with_cluster(Options { servers: 3, ..Options::default() }, TIMEOUT * 6, async |cluster| {
        let (old, new) = tokio::try_join!(Minio::start(), Minio::start())?;
        let name = new.location().credentials_name().context("no name")?;
        let dirs = [0, 1, 2].map(|server| cluster.server(server).credentials_dir());
        for dir in &dirs {
            std::fs::create_dir_all(dir)?;
            old.write_limited_credentials(dir, &["s3:*"]).await?;
        }
        let mut first = old.settings(BackupMode::AsyncUpload, "demo");
        first.retention_hours = Some(Hours::whole(1));
        set(cluster, first.clone()).await?;
        cluster.client().create("/file", b"content", true).await?;
        cluster.wait_for_backup(TIMEOUT).await?;

        let [from, to] =
            [&old, &new].map(|store| format!("s3://{BUCKET}/demo?endpoint={}", store.endpoint()));
        for dir in &dirs {
            cluster.metactl_fails(["backup", "move", &to], "nothing has changed").await?;
            ensure!(backup_of(cluster).await? == first);
            for file in ["accessKeyId", "accessKeySecret"] {
                std::fs::copy(new.credentials().join(file), dir.join(format!("{name}.{file}")))?;
            }
        }
        // The frozen target keeps each command from ending under its first leader.
        let moving = spawn(cluster, ["backup", "move", &to])?;
        await_status(cluster, "the move", |own| is_copied(own).is_some()).await?;
        new.signal(Signal::STOP)?;
        kill_and_restart_leader(cluster).await?;
        await_status(cluster, "an unfinished move", |own| is_copied(own) == Some(false)).await?;
        new.signal(Signal::CONT)?;
        succeeds_with(moving, "is verified").await?;

        new.signal(Signal::STOP)?;
        let verifying = spawn(cluster, ["backup", "verify", "--on-leader"])?;
        let runs =
            |own: BackupStatus| own.verification.and_then(|own| own.running_percent).is_some();
        await_status(cluster, "the verification", runs).await?;
        kill_and_restart_leader(cluster).await?;
        new.signal(Signal::CONT)?;
        succeeds_with(verifying, "is intact").await?;
        let shown = cluster.metactl_ok(["backup", "move", &to]).await?;
        ensure!(shown.contains("is verified") && shown.contains(&from), "{shown}");
        cluster.wait_for_backup(TIMEOUT).await?;
        cluster.metactl_fails(DELETE, "the history from before the move").await?;
        let status = cluster.server(cluster.leader().await?).admin().status().await?;
        let left = status.backup.and_then(|own| own.blocks?.backup_move?.namespace_bytes);
        ensure!(left > Some(0), "the former backup counts as {left:?} bytes");

        let keys = dirs[0].display().to_string();
        cluster.metactl_ok(["backup", "verify", &from, "--credentials", &keys]).await?;
        let shown = cluster.metactl_ok(["backup", "list", &from, "--credentials", &keys]).await?;
        ensure!(shown.contains(&format!("moved to {to}")), "{shown}");
        give_up_history(cluster).await?;
        ensure!(cluster.metactl_ok(DELETE).await?.contains("Deleted the backup"));
        ensure!(cluster.metactl_ok(DELETE).await?.contains("No move"));
        cluster
            .metactl_fails(
                ["backup", "delete", "any", "--store", &from, "--credentials", &keys],
                "there is no backup",
            )
            .await?;
        cluster.metactl_ok(["backup", "verify", &to, "--credentials", &keys]).await.map(drop)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_move_deletes_neither_another_address_of_its_store_nor_the_backup_of_another_cluster() {
    let single = || Options { servers: 1, ..Options::default() };
    with_cluster(single(), TIMEOUT * 6, async |cluster| {
        let dir = tempfile::tempdir()?;
        let url = |path: &str| dir.path().join(path).display().to_string();
        std::os::unix::fs::symlink(dir.path(), url("alias"))?;
        set(cluster, in_directory(dir.path(), "demo")).await?;
        cluster.client().create("/file", b"content", true).await?;
        cluster.wait_for_backup(TIMEOUT).await?;
        cluster.metactl_ok(["backup", "move", &url("alias/demo")]).await?;
        ensure!(cluster.metactl_ok(DELETE).await?.contains("that is the present store"));

        cluster.metactl_ok(["backup", "move", &url("next")]).await?;
        let other = Cluster::start(single()).await?;
        other.metactl_ok(["restore", &url("demo")]).await?;
        other.metactl_ok(["restore", "open", "--takeover"]).await?;
        cluster.metactl_fails(["backup", "move", &url("demo")], "another cluster").await?;
        ensure!(cluster.metactl_ok(DELETE).await?.contains("belongs to another cluster"));
        other.metactl_ok(["backup", "verify", &url("demo")]).await.map(drop)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_cluster_with_the_former_address_stays_closed_until_it_gets_the_new_one() {
    let single = || Options { servers: 1, ..Options::default() };
    with_cluster(single(), TIMEOUT * 8, async |cluster| {
        let dir = tempfile::tempdir()?;
        let url = |prefix: &str| format!("file://{}/{prefix}", dir.path().display());
        set(cluster, in_directory(dir.path(), "first")).await?;
        cluster.wait_for_backup(TIMEOUT).await?;
        for prefix in ["second", "first", "third"] {
            cluster.metactl_ok(["backup", "move", &url(prefix)]).await?;
        }
        cluster.client().create("/file", b"content", true).await?;
        cluster.wait_for_backup(TIMEOUT).await?;
        let moved = format!("moved to {}", url("third"));
        for prefix in ["first", "second"] {
            let shown = cluster.metactl_ok(["backup", "list", &url(prefix)]).await?;
            ensure!(shown.contains(&moved), "{shown}");
        }
        let drill = Cluster::start(single()).await?;
        ensure!(drill.metactl_ok(["restore", &url("first")]).await?.contains(&moved));

        let restoring = |prefix| BackupSettings {
            existing_backup: ExistingBackup::Restore,
            takeover: true,
            ..in_directory(dir.path(), prefix)
        };
        give_up_history(cluster).await?;
        ensure!(cluster.metactl_ok(DELETE).await?.contains("Only the new address stays"));
        cluster.metactl_fails(["backup", "verify", &url("first")], &moved).await?;
        let mut options = single();
        options.settings.backup = Some(restoring("first"));
        let new = Cluster::start(options).await?;
        new.form(&[0]).await?;
        eventually("the new address", TIMEOUT, async || {
            let status = new.server(0).status().await?.backup.context("no backup")?;
            let problem = status.upload.and_then(|upload| upload.problem);
            Ok(problem.filter(|problem| status.closed && problem.message.contains(&moved)))
        })
        .await?;
        let leader = new.server(0).admin();
        let mut settings = leader.settings().await?;
        (settings.generation, settings.backup) =
            (settings.generation + 1, Some(restoring("third")));
        // As the operator does.
        leader.put_settings_with_move(&settings).await?;
        new.wait_for_backup(TIMEOUT).await?;
        ensure!(new.server(0).status().await?.namespace.files == 1);
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn cold_files_move_without_datanodes_and_their_former_objects_stay_while_they_are_needed() {
    let sample = sample(5);
    with_stopped_cluster(one_server(Format::NEWEST), TIMEOUT * 10, async |cluster| {
        stages::continue_backup(cluster, &sample, true).await?;
        cluster.wait_for_backup(TIMEOUT).await?;
        let former = cluster.server(0).dir().join("copy").join(backup_of(cluster).await?.prefix);
        let dir = tempfile::tempdir()?;
        let next = dir.path().join("next").display().to_string();
        let moving = spawn(cluster, ["backup", "move", &next])?;
        let has_begun = |own: BackupStatus| {
            own.blocks.iter().any(|own| own.borrowed_blocks > 0) || is_copied(own) == Some(true)
        };
        await_status(cluster, "the copy of the blocks", has_begun).await?;
        kill_and_restart_leader(cluster).await?;
        succeeds_with(moving, "is verified").await?;
        let before = files(&former);
        cluster.metactl_fails(DELETE, "the history still needs").await?;
        ensure!(before > 6 && files(&former) == before);
        // The kill leaves such a file if the leader is writing the note.
        std::fs::write(former.join("borrowed#00000000000000000007"), &next)?;
        give_up_history(cluster).await?;
        cluster.metactl_ok(DELETE).await?;
        ensure!(files(&former) == files(&former.join("meta")), "more than the new address is left");
        let paths = questions::paths(cluster, &sample, Stage::Tiered).await?;
        answers::ensure_same(&sample.record_of(Stage::Tiered)?.paths, &paths)
    })
    .await;
}

#[tokio::test]
async fn the_former_objects_stay_if_another_backup_has_taken_their_bucket_for_a_copy() {
    with_stopped_cluster(one_server(Format::NEWEST), TIMEOUT * 10, async |cluster| {
        stages::continue_backup(cluster, &sample(5), true).await?;
        cluster.wait_for_backup(TIMEOUT).await?;
        let former = cluster.server(0).dir().join("copy").join(backup_of(cluster).await?.prefix);
        let era = former.join("blocks").join(ERA);
        std::fs::write(era.join("unproven-copy"), "")?;
        let dir = tempfile::tempdir()?;
        let next = dir.path().join("next").display().to_string();
        succeeds_with(spawn(cluster, ["backup", "move", &next])?, "is verified").await?;
        give_up_history(cluster).await?;
        succeeds_with(spawn(cluster, DELETE)?, "Not all blocks are deleted").await?;
        ensure!(era.join(NEEDED).exists() && era.join(GARBAGE).exists());
        Ok(())
    })
    .await;
}
