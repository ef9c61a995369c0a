//! A volume with deletions that no DataNode has confirmed, and with a damaged replica. Exports and
//! backups contain neither.

use std::path::PathBuf;

use anyhow::Context as _;
use futures::future::try_join_all;
use metafs_namespace::blocks::Block;
use metafs_rpc::proto::hdfs::datanode::HeartbeatResponseProto;
use metafs_rpc::proto::hdfs::datanode::block_command_proto::Action;
use metafs_rpc::proto::hdfs::datanode::datanode_command_proto::Type;

use super::{Medium, Stage, media, moves};
use crate::archive;
use crate::cluster::{Cluster, TIMEOUT};
use crate::sample::Sample;
use crate::simulated_datanode::{Reporter, encode_report};
use crate::wait::eventually;

/// More than the default replication.
const DATANODES: u32 = 4;

fn volume(sample: &Sample) -> PathBuf {
    sample.dir.join("surplus/volume.tar.gz")
}

async fn register(cluster: &Cluster) -> anyhow::Result<Vec<Reporter>> {
    let server = cluster.server(0).rpc_address();
    try_join_all((0..DATANODES).map(|number| Reporter::register(number, server))).await
}

fn deletes(answer: &HeartbeatResponseProto) -> bool {
    answer.cmds.iter().flat_map(|own| &own.blk_cmd).any(|own| own.action() == Action::Invalidate)
}

/// Reports one block of [`Stage::TakenOver`].
async fn report_one(datanode: &mut Reporter, sample: &Sample) -> anyhow::Result<Block> {
    let blocks = moves::blocks(&sample.stage(Stage::TakenOver))?;
    let block = *blocks.first().context("the sample has no block")?;
    datanode.full_report(0, encode_report(std::iter::once(block))).await?;
    Ok(block)
}

async fn await_corrupt(cluster: &Cluster, count: u64) -> anyhow::Result<()> {
    eventually("the count of corrupt blocks", TIMEOUT, async || {
        let blocks = cluster.server(0).admin().datanodes().await?.blocks;
        Ok(blocks.filter(|own| own.corrupt == count).map(drop))
    })
    .await
}

/// Adds a DataNode with a damaged replica, and waits for the log entry that records it.
async fn damage_replica(cluster: &Cluster, sample: &Sample) -> anyhow::Result<()> {
    let server = cluster.server(0);
    let mut datanode = Reporter::register(DATANODES, server.rpc_address()).await?;
    let block = report_one(&mut datanode, sample).await?;
    await_corrupt(cluster, 0).await?;
    let before = server.status().await?.applied_index;
    datanode.report_bad_block(block).await?;
    eventually("the record of the damage", TIMEOUT, async || {
        Ok((server.status().await?.applied_index > before).then_some(()))
    })
    .await
}

/// Gives each DataNode all blocks of [`Stage::TakenOver`], until one is told to delete some.
pub(super) async fn write(cluster: &mut Cluster, sample: &Sample) -> anyhow::Result<()> {
    media::open(cluster, sample, Stage::TakenOver, Medium::Flushed).await?;
    damage_replica(cluster, sample).await?;
    let report = moves::all_blocks(&sample.stage(Stage::TakenOver))?;
    let mut datanodes = register(cluster).await?;
    eventually("the deletion of a surplus", TIMEOUT, async || {
        for datanode in &mut datanodes {
            let answer = datanode.heartbeat(true).await?;
            if deletes(&answer) {
                return Ok(Some(()));
            }
            datanode.leased_report(0, report.clone(), answer.full_block_report_lease_id).await?;
        }
        Ok(None)
    })
    .await?;
    cluster.server_mut(0).terminate(TIMEOUT).await?;
    std::fs::create_dir(volume(sample).with_file_name(""))?;
    archive::pack_entries(cluster.server(0).dir(), &["data"], &volume(sample))
}

/// Starts a server with that volume, and waits until it asks a DataNode for another report. The
/// DataNodes are empty, so only a recorded deletion is a reason for that.
pub async fn recall_deletions(cluster: &mut Cluster, sample: &Sample) -> anyhow::Result<()> {
    archive::unpack(&volume(sample), cluster.server(0).dir())?;
    media::start(cluster).await?;
    cluster.leader().await?;
    let mut datanodes = register(cluster).await?;
    for datanode in &mut datanodes {
        datanode.full_report(0, encode_report(std::iter::empty())).await?;
    }
    eventually("a request for a report", TIMEOUT, async || {
        let answers = try_join_all(datanodes.iter_mut().map(|own| own.heartbeat(false))).await?;
        let mut commands = answers.iter().flat_map(|own| &own.cmds);
        Ok(commands.any(|own| own.cmd_type() == Type::RegisterCommand).then_some(()))
    })
    .await
}

/// Call it after [`recall_deletions`]. Waits until a report of the damaged replica counts as such.
pub async fn recall_damaged_replica(cluster: &Cluster, sample: &Sample) -> anyhow::Result<()> {
    let mut datanode = Reporter::register(DATANODES, cluster.server(0).rpc_address()).await?;
    report_one(&mut datanode, sample).await?;
    await_corrupt(cluster, 1).await
}
