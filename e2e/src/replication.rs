//! Decides which server leads, and which one gets a snapshot.

use anyhow::ensure;
use metafs_admin_api::{CompactRequest, TransferRequest};

use crate::cluster::{Cluster, TIMEOUT};
use crate::server::Server;
use crate::wait::eventually;

/// Transfers the leadership to a server, unless it has it.
pub async fn make_leader(cluster: &Cluster, index: usize) -> anyhow::Result<()> {
    eventually(&format!("server {index} to lead"), TIMEOUT, async || {
        let leader = cluster.leader().await?;
        if leader != index {
            let to = Some(cluster.server(index).status().await?.node_id);
            cluster.server(leader).admin().transfer_leader(&TransferRequest { to }).await?;
        }
        Ok((leader == index).then_some(()))
    })
    .await
}

/// Writes an entry, and purges it from the logs of all running servers. So any other server needs a
/// snapshot.
pub async fn purge_logs(cluster: &Cluster) -> anyhow::Result<()> {
    let last = cluster.server(cluster.leader().await?).status().await?.last_log_index;
    cluster.client().create("/purged", b"", true).await?;
    for server in cluster.servers().iter().filter(|server| server.is_running()) {
        eventually(&format!("a purge of the log of {}", server.name()), TIMEOUT, async || {
            server.admin().compact(&CompactRequest { keep_entries: 0 }).await?;
            Ok((server.metric("metafs_raft_purged_index").await? > last as f64).then_some(()))
        })
        .await?;
    }
    Ok(())
}

/// Waits until the server's process has installed a snapshot, and is ready.
pub async fn wait_for_snapshot(server: &Server) -> anyhow::Result<()> {
    eventually(&format!("a snapshot on {}", server.name()), TIMEOUT, async || {
        Ok((server.metric("metafs_raft_snapshots_received_total").await? > 0.0).then_some(()))
    })
    .await?;
    server.wait_until_ready(TIMEOUT).await
}

/// Lets one server lead, and send a snapshot to another one.
pub async fn send_snapshot(cluster: &mut Cluster, from: usize, to: usize) -> anyhow::Result<()> {
    const SENT: &str = "metafs_raft_snapshots_sent_total";
    make_leader(cluster, from).await?;
    cluster.server_mut(to).kill().await?;
    purge_logs(cluster).await?;
    let before = cluster.server(from).metric(SENT).await?;
    cluster.server_mut(to).start()?;
    wait_for_snapshot(cluster.server(to)).await?;
    eventually("the sender to count its snapshot", TIMEOUT, async || {
        ensure!(cluster.server(from).metric(SENT).await? > before, "server {from} has sent none");
        Ok(Some(()))
    })
    .await
}
