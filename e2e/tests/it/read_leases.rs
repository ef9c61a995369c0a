//! A leader that was frozen with a valid read lease gives no outdated answers.

use std::time::Duration;

use anyhow::ensure;
use metafs_admin_api::TransferRequest;
use metafs_e2e::cluster::{Cluster, Options, SUPERUSER, TIMEOUT, with_cluster};
use metafs_e2e::http::Connection;
use metafs_e2e::wait::eventually;
use metafs_e2e::webhdfs::{Client, request};
use tokio::time::{Instant, sleep_until};

const FROZEN_FOR: Duration = Duration::from_secs(5);

/// Freezes the leader right after a read, and sends it reads of what the next leader has written.
async fn freeze_leader(cluster: &mut Cluster, during_transfer: bool) -> anyhow::Result<()> {
    let leader = cluster.leader().await?;
    let (address, admin) = {
        let server = cluster.server(leader);
        (server.webhdfs_address(), server.admin().clone())
    };
    let read = request("GET", "metafs", "/new", "op=GETFILESTATUS", SUPERUSER, b"");
    let mut connections = Vec::new();
    for _ in 0..16 {
        let mut connection = Connection::open(address, TIMEOUT).await?;
        connection.call(&read).await?;
        connections.push(connection);
    }
    if during_transfer {
        let transfer = TransferRequest { to: None };
        tokio::select! {
            // The followers' promises delay the end of the transfer.
            _ = admin.transfer_leader(&transfer) => {}
            () = tokio::time::sleep(Duration::from_millis(5)) => {}
        }
    }
    cluster.server_mut(leader).freeze()?;
    let thaw_at = Instant::now() + FROZEN_FOR;

    let mut others = cluster.webhdfs_addresses();
    others.retain(|other| *other != address);
    Client::new(others, SUPERUSER).mkdirs("/new").await?;
    for connection in &mut connections {
        connection.send(&read).await?;
    }
    sleep_until(thaw_at).await;
    cluster.server_mut(leader).thaw()?;
    for connection in &mut connections {
        let response = connection.receive().await?;
        ensure!(response.status != 404, "an outdated answer: {}", response.text());
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_frozen_leader_gives_no_outdated_answer() {
    with_cluster(Options::default(), TIMEOUT * 2, async |c| freeze_leader(c, false).await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_is_frozen_during_a_transfer_gives_no_outdated_answer() {
    with_cluster(Options::default(), TIMEOUT * 2, async |c| freeze_leader(c, true).await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn successive_reads_share_a_confirmation() {
    with_cluster(Options::default(), TIMEOUT * 2, async |cluster| {
        eventually("fewer confirmations than reads", TIMEOUT, async || {
            let leader = cluster.server(cluster.leader().await?);
            let confirmations = async || leader.metric("metafs_raft_read_barriers_total").await;
            let mut client = Client::of(leader.webhdfs_address(), SUPERUSER);
            let before = confirmations().await?;
            for _ in 0..100 {
                client.status("/").await?;
            }
            Ok((confirmations().await? - before < 50.0).then_some(()))
        })
        .await
    })
    .await;
}
