//! A cluster whose S3 server is killed, frozen and full while a client writes.

use std::cell::Cell;
use std::io::{ErrorKind, Read as _};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use metafs_admin_api::{Problem, RecoveryState};
use metafs_e2e::cluster::{Cluster, Options, with_cluster};
use metafs_e2e::minio::{Minio, form_with_backup};
use metafs_e2e::tablestore::{KEY_ID, KEY_SECRET, write_files};
use metafs_e2e::wait::eventually;
use metafs_e2e::{cleanup, daemon};
use metafs_namespace::settings::{BackupMode, BackupSettings};
use rustix::process::Signal;
use tokio::process::Command;

const BACKUP_TIMEOUT: Duration = Duration::from_secs(90);
const DISK_SIZE: u64 = 64 << 20;
/// Time between two writes of the client, and between two looks at the status.
const PACE: Duration = Duration::from_millis(50);

/// Waits until the backup is behind and reports the problem.
async fn wait_for_outage(cluster: &Cluster, problem: Option<Problem>) -> anyhow::Result<()> {
    let mut pace = tokio::time::interval(PACE);
    eventually(&format!("the problem {problem:?}"), BACKUP_TIMEOUT, async || {
        pace.tick().await;
        let upload = cluster.backup_status().await?.upload.context("there is no upload")?;
        let reported = upload.problem.as_ref().map(|report| report.kind);
        ensure!(!upload.synced && (problem.is_none() || reported == problem), "{upload:?}");
        Ok(Some(()))
    })
    .await
}

async fn kill_freeze_and_fill(
    cluster: &Cluster,
    minio: &mut Minio,
    disk: &Path,
) -> anyhow::Result<()> {
    minio.kill().await?;
    wait_for_outage(cluster, Some(Problem::Unreachable)).await?;
    minio.start_process().await?;
    cluster.wait_for_backup(BACKUP_TIMEOUT).await?;

    // The long form waits until requests time out. They then take effect late.
    minio.signal(Signal::STOP)?;
    wait_for_outage(cluster, std::env::var_os("METAFS_FULL").map(|_| Problem::Unreachable)).await?;
    minio.signal(Signal::CONT)?;
    cluster.wait_for_backup(BACKUP_TIMEOUT).await?;

    let filler = disk.join("filler");
    let filled = std::io::copy(
        &mut std::io::repeat(1).take(DISK_SIZE),
        &mut std::fs::File::create(&filler)?,
    );
    ensure!(filled.is_err_and(|error| error.kind() == ErrorKind::StorageFull));
    wait_for_outage(cluster, Some(Problem::QuotaExceeded)).await?;
    std::fs::remove_file(filler)?;
    cluster.wait_for_backup(BACKUP_TIMEOUT).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root, and installs MinIO"]
async fn a_store_that_is_killed_frozen_and_full_only_delays_the_backup() -> anyhow::Result<()> {
    let disk = tempfile::tempdir()?.keep();
    cleanup::at_exit(&format!("umount -l '{0}'; rmdir '{0}'", disk.display()))?;
    let size = format!("size={DISK_SIZE}");
    daemon::run(Command::new("mount").args(["-t", "tmpfs", "-o", &size, "tmpfs"]).arg(&disk))
        .await?;
    let mut minio = Minio::start_with(Some(&disk.join("data")), false).await?;
    with_cluster(Options::stable_leader(), BACKUP_TIMEOUT * 4, async |cluster| {
        let mut client = cluster.client();
        write_files(&mut client, "/before", 20).await?;
        cluster.put_credentials(KEY_ID, KEY_SECRET)?;
        let backup = minio.settings(BackupMode::AsyncUpload, "team/hdfs");
        cluster.put_backup(2, backup.clone()).await?;
        cluster.wait_for_backup(BACKUP_TIMEOUT).await?;

        let has_ended = Cell::new(false);
        let load = async {
            let mut pace = tokio::time::interval(PACE);
            for number in (0..u32::MAX).take_while(|_| !has_ended.get()) {
                pace.tick().await;
                write_files(&mut client, &format!("/load/{number}"), 1).await?;
            }
            anyhow::Ok(())
        };
        let faults = async {
            kill_freeze_and_fill(cluster, &mut minio, &disk).await.map(|()| has_ended.set(true))
        };
        tokio::try_join!(load, faults)?;

        // The next leader seals the journal and continues it.
        let before = cluster.wait_until_converged().await?.namespace;
        let leader = cluster.leader().await?;
        cluster.server_mut(leader).kill().await?;
        cluster.wait_for_backup(BACKUP_TIMEOUT).await?;
        for server in cluster.servers_mut().iter_mut().filter(|server| server.is_running()) {
            server.kill().await?;
        }

        let restore = BackupSettings { mode: BackupMode::Recovery, takeover: true, ..backup };
        let restored =
            form_with_backup(restore, Options { servers: 1, ..Options::default() }).await?;
        restored.wait_for_restore(RecoveryState::Finished, BACKUP_TIMEOUT).await?;
        let after = restored.wait_until_converged().await?.namespace;
        ensure!(before.checksum == after.checksum, "{before:?} became {after:?}");
        ensure!(restored.client().open("/load/20/0").await? == b"/load/20 0");
        Ok(())
    })
    .await;
    Ok(())
}
