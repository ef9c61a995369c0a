//! Power losses and failing disks, with simulated disks.
//!
//! Acknowledged writes must survive. A server must stop before it acknowledges what a failed or
//! full disk did not store.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use metafs_e2e::cluster::{Cluster, Options, TIMEOUT, with_cluster};
use metafs_e2e::soak::{self, Campaign};
use metafs_e2e::wait::eventually;

/// Maximum time until a server notices that its disk has failed, and ends.
const EXIT_TIMEOUT: Duration = Duration::from_secs(20);

fn with_disks(servers: usize) -> Options {
    Options { servers, simulated_disks: true, ..Options::default() }
}

/// Cuts the power of all servers, and starts them again.
async fn lose_power(cluster: &mut Cluster) -> anyhow::Result<()> {
    futures::future::try_join_all(cluster.servers_mut().iter_mut().map(|server| server.kill()))
        .await?;
    for server in cluster.servers_mut() {
        server.lose_power(None)?;
        server.start()?;
    }
    for server in cluster.servers_mut() {
        server.wait_for_admin_api(TIMEOUT).await?;
    }
    cluster.wait_until_ready().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root and /dev/fuse"]
async fn acknowledged_writes_survive_power_losses() {
    soak::run_in_test(Campaign::Power).await;
}

/// Shows that the simulated disk drops data. Otherwise, the other tests would prove nothing.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root and /dev/fuse"]
async fn a_power_loss_after_ignored_syncs_loses_acknowledged_writes() {
    with_cluster(with_disks(1), TIMEOUT * 3, async |cluster| {
        cluster.client().create("/kept", b"synced", false).await?;
        lose_power(cluster).await?;
        ensure!(cluster.client().open("/kept").await? == b"synced");
        cluster.server(0).disk()?.ignore_syncs();
        cluster.client().create("/lost", b"acknowledged", false).await?;
        lose_power(cluster).await?;
        ensure!(cluster.client().open("/kept").await? == b"synced");
        let lost = cluster.client().open("/lost").await;
        ensure!(format!("{lost:?}").contains("FileNotFoundException"), "{lost:?}");
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root and /dev/fuse"]
async fn a_failed_sync_stops_the_server_and_no_write_is_lost() {
    with_cluster(with_disks(3), TIMEOUT * 6, async |cluster| {
        let mut client = cluster.client();
        for number in 0..3 {
            let leader = cluster.leader().await?;
            cluster.server(leader).disk()?.fail_syncs(1);
            // The leader may end before it answers. The write can be repeated safely.
            let path = format!("/file-{number}");
            eventually("the write", TIMEOUT, async || {
                Ok(client.create(&path, b"content", true).await.map(Some)?)
            })
            .await?;
            let status = cluster.server_mut(leader).wait_for_exit(EXIT_TIMEOUT).await?;
            ensure!(status.code() == Some(1), "the server ended with {status}");
            // It must not treat data as stored that is only in the page cache.
            cluster.server_mut(leader).start()?;
            cluster.server_mut(leader).wait_for_admin_api(TIMEOUT).await?;
            cluster.wait_until_ready().await?;
        }
        lose_power(cluster).await?;
        for number in 0..3 {
            ensure!(client.open(&format!("/file-{number}")).await? == b"content", "{number}");
        }
        cluster.wait_until_converged().await?;
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root and /dev/fuse"]
async fn servers_with_full_disks_stop_and_serve_again_when_there_is_space() {
    with_cluster(with_disks(3), TIMEOUT * 6, async |cluster| {
        let mut client = cluster.client();
        client.create("/before", b"content", false).await?;
        for server in cluster.servers() {
            server.disk()?.leave_free(Some(1 << 20));
        }
        // Kubernetes would start them again. Then they report why they are not ready.
        for server in cluster.servers_mut() {
            let exit = server.wait_for_exit(EXIT_TIMEOUT).await;
            exit.context("a server continues with a full disk")?;
            server.start()?;
            let what = format!("{} to report that its disk is full", server.name());
            eventually(&what, TIMEOUT, async || {
                let (status, reason) = server.health("/readyz").await?;
                ensure!(status != 200 && reason.contains("disk full"), "{status}: {reason}");
                Ok(Some(()))
            })
            .await?;
        }
        for server in cluster.servers() {
            server.disk()?.leave_free(None);
        }
        cluster.wait_until_ready().await?;
        ensure!(client.open("/before").await? == b"content");
        client.create("/after", b"content", false).await?;
        cluster.wait_until_converged().await?;
        Ok(())
    })
    .await;
}
