//! A server on a small volume. The tests mount the volume, which needs root.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use futures::future::try_join_all;
use metafs_e2e::cluster::{Options, SUPERUSER, TIMEOUT, with_cluster};
use metafs_e2e::rpc::{CLIENT_PROTOCOL, Connection, Session, create_request};
use metafs_rpc::proto::hdfs::{
    AllowSnapshotRequestProto, CreateRequestProto, CreateSnapshotRequestProto,
    DeleteSnapshotRequestProto,
};
use tempfile::TempDir;

/// A file system in memory. It is unmounted when it is dropped.
struct Volume(TempDir);

impl Volume {
    fn mount(mib: u64) -> anyhow::Result<Self> {
        let dir = TempDir::with_prefix("metafs-volume-")?;
        let size = format!("size={mib}m");
        let status = Command::new("mount")
            .args(["-t", "tmpfs", "-o", &size, "tmpfs"])
            .arg(dir.path())
            .status()?;
        ensure!(status.success(), "cannot mount a file system: this test needs root");
        Ok(Self(dir))
    }

    /// The free space in bytes.
    fn free(&self) -> anyhow::Result<u64> {
        let volume = rustix::fs::statvfs(self.path())?;
        Ok(volume.f_bavail * volume.f_frsize)
    }

    fn path(&self) -> &Path {
        self.0.path()
    }
}

impl Drop for Volume {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("--lazy").arg(self.path()).status();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root"]
async fn a_server_whose_log_fills_the_volume_purges_it_and_serves_again() {
    let volume = Volume::mount(600).expect("a volume");
    let base_dir = Some(volume.path().to_owned());
    let options = Options { servers: 1, base_dir, ..Options::default() };
    with_cluster(options, Duration::from_secs(180), async |cluster| {
        let mut client = cluster.client();
        for number in 0..2500 {
            client.create(&format!("/{}", number % 3), &[7; 60_000], true).await?;
        }
        cluster.server_mut(0).terminate(TIMEOUT).await?;

        // Leaves less free than the reserve that a server keeps.
        let size = volume.free()?.checked_sub(45 << 20).context("the volume is already full")?;
        std::fs::write(volume.path().join("ballast"), vec![0; usize::try_from(size)?])?;

        cluster.server_mut(0).start()?;
        cluster.server_mut(0).wait_for_admin_api(TIMEOUT).await?;
        cluster.wait_until_ready().await?;
        let log = std::fs::read_to_string(cluster.server(0).log_file())?;
        ensure!(log.contains("purging the log to free space"), "the log was not purged");
        let mut client = cluster.client();
        ensure!(client.status("/2").await?.length == 60_000);
        client.create("/more", b"content", false).await?;
        Ok(())
    })
    .await;
}

const BURST: u32 = 100;

/// Makes [`BURST`] calls at once. Even a full retry cache admits 100 calls a second, and a client
/// that awaits each reply may be slower than that.
async fn create_files_at_once(server: SocketAddr, directory: &str) -> anyhow::Result<()> {
    let mut clients = Vec::new();
    for number in 0..BURST {
        let session = Session::new(SUPERUSER);
        let connection = Connection::open(&session, server).await?;
        let src = format!("{directory}/{number}");
        clients.push((session, connection, CreateRequestProto { src, ..create_request("burst") }));
    }
    try_join_all(clients.iter_mut().map(async |(session, connection, request)| {
        anyhow::Ok(connection.call::<()>(session, "create", request).await??)
    }))
    .await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root"]
async fn writes_wait_for_room_in_the_retry_cache_and_no_reply_is_dropped() {
    let volume = Volume::mount(256).expect("a volume");
    let base_dir = Some(volume.path().to_owned());
    let options = Options { servers: 1, base_dir, ..Options::default() };
    with_cluster(options, Duration::from_secs(300), async |cluster| {
        // The reply to the creation of a snapshot has its path, so few calls fill the cache.
        let snapshot_root = format!("/{}", "d".repeat(250)).repeat(30);
        cluster.client().mkdirs(&snapshot_root).await?;
        let mut session = Session::new(SUPERUSER);
        let mut connection = Connection::open(&session, cluster.server(0).rpc_address()).await?;
        let allow = AllowSnapshotRequestProto { snapshot_root: snapshot_root.clone() };
        connection.call::<()>(&mut session, "allowSnapshot", &allow).await??;
        let create = CreateSnapshotRequestProto {
            snapshot_root: snapshot_root.clone(),
            snapshot_name: Some("s".into()),
        };
        let delete = DeleteSnapshotRequestProto { snapshot_root, snapshot_name: "s".into() };
        let first_deletion = session.new_call_id() + 2;

        // Writes wait once the cache is half full: at 16 MiB, or after about 2,200 rounds.
        let mut expected_replies = 0;
        for (rounds, must_wait) in [(2000, false), (300, true)] {
            for _ in 0..rounds {
                connection.call::<()>(&mut session, "createSnapshot", &create).await??;
                connection.call::<()>(&mut session, "deleteSnapshot", &delete).await??;
            }
            create_files_at_once(cluster.server(0).rpc_address(), &format!("/{rounds}")).await?;
            expected_replies += 2 * rounds + BURST;
            let log = std::fs::read_to_string(cluster.server(0).log_file())?;
            let has_waited = log.contains("wait for room in the retry cache");
            ensure!(
                has_waited == must_wait,
                "waited: {has_waited}, with {expected_replies} replies"
            );
        }

        // There is no snapshot, so only the cached reply lets the first deletion succeed again.
        cluster.server_mut(0).kill().await?;
        cluster.server_mut(0).start()?;
        cluster.wait_until_ready().await?;
        let mut connection = Connection::open(&session, cluster.server(0).rpc_address()).await?;
        let method = "deleteSnapshot";
        connection
            .call_with_id::<()>(&mut session, first_deletion, 1, CLIENT_PROTOCOL, method, &delete)
            .await??;
        let replies = cluster.server(0).metric("metafs_retry_cache_replies").await?;
        ensure!(replies == f64::from(expected_replies), "{replies} of {expected_replies} replies");
        Ok(())
    })
    .await;
}
