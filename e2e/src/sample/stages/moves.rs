//! Writes the stages of a move from HDFS and back, with the stored edits of a real NameNode.

use anyhow::ensure;
use metafs_admin_api::{SealRequest, TakeOverRequest};
use metafs_namespace::blocks::{Block, FileBlock};
use metafs_namespace::features::HDFS_DATANODES;
use metafs_namespace::keys::{self, table};
use metafs_namespace::move_in::hdfs_datanodes::HdfsDataNode;
use metafs_namespace::settings::Service;
use metafs_rpc::proto::hdfs::datanode::StorageBlockReportProto;
use serde_json::json;

use super::{Stage, media};
use crate::cluster::{Cluster, TIMEOUT};
use crate::sample::Sample;
use crate::server::Server;
use crate::simulated_datanode::{Reporter, encode_report};
use crate::wait::eventually;

/// The directory of a NameNode. Like the default of `--samples`, it is relative to the checkout.
pub fn hdfs_sample(name: &str) -> String {
    format!("e2e/samples/hdfs/{name}")
}

pub(super) async fn write(cluster: &mut Cluster, sample: &Sample) -> anyhow::Result<()> {
    let settings = json!({"moveIn": true, "backup": media::backup(Stage::Following)});
    media::form(cluster, sample, settings).await?;
    cluster.wait_until_ready().await?;
    cluster.wait_for_backup(TIMEOUT).await?;
    let hdfs = hdfs_sample("whole");
    cluster.metactl_ok(["move-in", "import", &hdfs, "--image", "0"]).await?;
    cluster.metactl_ok(["move-in", "follow", &hdfs, "--once"]).await?;
    list_dead_datanode(cluster.server(0)).await?;
    seal(cluster.server(0)).await?;
    media::store(cluster, sample, Stage::Following).await?;

    let files = sample.stage(Stage::Following);
    take_over_with_replicas(cluster.server(0), &files).await?;
    ensure!(cluster.client().delete("/whole/newer").await?, "no file of HDFS was deleted");
    cluster.client().mkdirs("/after-the-takeover").await?;
    media::store(cluster, sample, Stage::TakenOver).await?;

    let files = sample.stage(Stage::TakenOver);
    let image = cluster.server(0).dir().join("name").display().to_string();
    report_replicas(cluster.server(0), &files).await?;
    cluster.metactl_ok(["move-in", "finalize", "--yes"]).await?;
    cluster.metactl_ok(["move-out", "prepare"]).await?;
    cluster.metactl_ok(["move-out", "write", &image, "--hadoop", "3.5", "--yes"]).await?;
    media::store(cluster, sample, Stage::Stopped).await?;

    report_replicas(cluster.server(0), &files).await?;
    cluster.metactl_ok(["move-out", "hand-over", &image]).await?;
    media::store(cluster, sample, Stage::HandedOver).await
}

/// Encodes a replica of each block of the export.
pub(super) fn all_blocks(files: &Sample) -> anyhow::Result<StorageBlockReportProto> {
    Ok(encode_report(blocks(files)?.into_iter()))
}

pub(super) fn blocks(files: &Sample) -> anyhow::Result<Vec<Block>> {
    let rows = files.exported_rows()?.into_iter().filter(|(key, _)| key[0] == table::BLOCK);
    rows.map(|(key, value)| Ok(keys::decode::<FileBlock>(&key, &value)?.block)).collect()
}

/// Registers a simulated DataNode that has all blocks of the export.
pub(super) async fn report_replicas(server: &Server, files: &Sample) -> anyhow::Result<Reporter> {
    let mut datanode = Reporter::register(0, server.rpc_address()).await?;
    datanode.full_report(0, all_blocks(files)?).await?;
    Ok(datanode)
}

async fn list_dead_datanode(server: &Server) -> anyhow::Result<()> {
    let dead = HdfsDataNode {
        name: "datanode.invalid:9866".into(),
        address: "192.0.2.1:9866".into(),
        uuid: Some("dead".into()),
        rack: Some("/rack-1".into()),
        service: Service::InService,
        is_needed: false,
    };
    if server.status().await?.format_version.has(HDFS_DATANODES) {
        server.admin().put_hdfs_datanodes(&[dead]).await?;
    }
    Ok(())
}

async fn seal(server: &Server) -> anyhow::Result<()> {
    let request = SealRequest {
        name_node: "nn1".into(),
        txid: Some(server.admin().move_in().await?.txid),
        configured: [("nn1".into(), "127.0.0.1:1".into())].into(),
        ..SealRequest::default()
    };
    server.admin().seal(&request).await?;
    Ok(())
}

/// The takeover waits for a heartbeat of the simulated DataNode.
pub(super) async fn take_over_with_replicas(server: &Server, files: &Sample) -> anyhow::Result<()> {
    report_replicas(server, files).await?.live_during(take_over(server)).await
}

/// Records the seal first, because an import or a restore forgets it.
pub async fn take_over(server: &Server) -> anyhow::Result<()> {
    seal(server).await?;
    // No NameNode lists the simulated DataNode, which has one replica of each block.
    let accept = eventually("the end of all obstacles", TIMEOUT * 2, async || {
        let status = server.admin().move_in().await?;
        ensure!(status.obstacles.len() == status.acceptable.len(), "{:?}", status.obstacles);
        Ok(Some(status.acceptable))
    })
    .await?;
    let accept = accept.into_iter().collect();
    server.admin().take_over(&TakeOverRequest { accept, ..TakeOverRequest::default() }).await?;
    Ok(())
}
