//! Members that were away. They need a snapshot only if the log does not reach back far enough.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use anyhow::ensure;
use metafs_admin_api::CompactRequest;
use metafs_e2e::cluster::{Cluster, Options, TIMEOUT};
use metafs_e2e::load::{Load, RequestTemplate};
use metafs_e2e::paths;
use metafs_e2e::server::{Server, ports};
use metafs_e2e::wait::eventually;

use crate::with_cluster;

/// Number of files. Their log entries are more than the log keeps on a volume without room.
const FILES: u64 = 160_000;

async fn create_files(cluster: &Cluster) -> anyhow::Result<()> {
    let addresses = cluster.addresses_leader_first().await?;
    let next = Cell::new(0);
    let servers: Vec<u32> = cluster.servers().iter().filter_map(Server::pid).collect();
    let load = Load {
        template: RequestTemplate::new(
            metafs_e2e::cluster::SUPERUSER,
            "PUT",
            "op=CREATE&data=true",
            addresses[0],
        ),
        addresses,
        connections: 256,
        pipeline: 1,
        paths: Rc::new(move |_, _, out| {
            let number = next.replace(next.get() + 1);
            paths::file(number, out);
            number < FILES
        }),
        servers: &servers,
    };
    load.run_to_end().await?;
    Ok(())
}

/// Waits until a server has counted a snapshot. Its status shows the content earlier.
async fn wait_for_snapshot(server: &Server) -> anyhow::Result<()> {
    eventually("a received snapshot", TIMEOUT, async || {
        let received = server.metric("metafs_raft_snapshots_received_total").await?;
        ensure!(received >= 1.0, "the server has received no snapshot");
        Ok(Some(()))
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_that_restarts_under_load_needs_no_snapshot() {
    with_cluster(Options::default(), Duration::from_secs(300), async |cluster| {
        let follower = cluster.follower().await?;
        cluster.server_mut(follower).kill().await?;
        create_files(cluster).await?;
        cluster.server_mut(follower).start()?;
        cluster.server_mut(follower).wait_for_admin_api(TIMEOUT).await?;
        cluster.wait_until_ready().await?;
        let status = cluster.wait_until_converged().await?;
        ensure!(status.namespace.files == FILES, "{:?}", status.namespace);
        for server in cluster.servers() {
            for name in ["metafs_raft_purged_index", "metafs_raft_snapshots_received_total"] {
                let value = server.metric(name).await?;
                ensure!(value == 0.0, "{name} of {} is {value}", server.name());
            }
        }
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_that_is_far_behind_and_a_new_member_get_a_snapshot() {
    with_cluster(Options::default(), Duration::from_secs(300), async |cluster| {
        let mut client = cluster.client();
        client.create("/before", b"kept", false).await?;
        let follower = cluster.follower().await?;
        cluster.server_mut(follower).kill().await?;
        create_files(cluster).await?;
        for server in cluster.servers().iter().filter(|server| server.is_running()) {
            eventually("the log to be purged", TIMEOUT, async || {
                server.admin().compact(&CompactRequest { keep_entries: 100_000 }).await?;
                Ok((server.metric("metafs_raft_purged_index").await? > 1000.0).then_some(()))
            })
            .await?;
        }

        cluster.server_mut(follower).start()?;
        cluster.server_mut(follower).wait_for_admin_api(TIMEOUT).await?;
        for number in 0..200 {
            client.create(&format!("/meanwhile/{number}"), b"served", true).await?;
        }
        cluster.wait_until_ready().await?;
        let status = cluster.wait_until_converged().await?;
        ensure!(status.namespace.files == FILES + 201, "{:?}", status.namespace);
        wait_for_snapshot(cluster.server(follower)).await?;

        // A new member with an empty volume.
        let old = cluster.server(follower).status().await?.node_id;
        cluster.server_mut(follower).kill().await?;
        cluster.server_mut(follower).wipe()?;
        cluster.server_mut(follower).start()?;
        cluster.server_mut(follower).wait_for_admin_api(TIMEOUT).await?;
        cluster.metactl_ok(["members", "remove", &old.to_string()]).await?;
        let address = cluster.server(follower).address(ports::ADMIN).to_string();
        let adding = cluster.metactl_ok(["members", "add", &address]);
        let writing = async {
            for number in 0..200 {
                client.create(&format!("/joining/{number}"), b"served", true).await?;
            }
            anyhow::Ok(())
        };
        let (added, written) = tokio::join!(adding, writing);
        added?;
        written?;
        cluster.wait_until_ready().await?;
        let status = cluster.wait_until_converged().await?;
        ensure!(status.namespace.files == FILES + 401, "{:?}", status.namespace);
        wait_for_snapshot(cluster.server(follower)).await?;

        // The content of a snapshot is durable.
        cluster.server_mut(follower).kill().await?;
        cluster.server_mut(follower).start()?;
        cluster.server_mut(follower).wait_for_admin_api(TIMEOUT).await?;
        cluster.wait_until_ready().await?;
        cluster.wait_until_converged().await?;
        Ok(())
    })
    .await;
}
