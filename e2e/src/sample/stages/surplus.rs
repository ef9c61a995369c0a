//! A volume with deletions that no DataNode has confirmed. Exports and backups do not contain them.

use std::path::PathBuf;

use futures::future::try_join_all;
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

/// Gives each DataNode all blocks of [`Stage::TakenOver`], until one is told to delete some.
pub(super) async fn write(cluster: &mut Cluster, sample: &Sample) -> anyhow::Result<()> {
    media::open(cluster, sample, Stage::TakenOver, Medium::Flushed).await?;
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
