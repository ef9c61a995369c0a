//! Runs `metactl move-in take-over` and `finalize`.

use anyhow::ensure;
use clap::Args;
use futures::future::try_join_all;
use indicatif::HumanBytes;
use metafs_admin_api::{MoveInStatus, MovePhase, TakeOverRequest};

use super::seal;
use crate::cluster_client::ClusterClient;
use crate::output::Output;
use crate::render::{counted, visible};

#[derive(Args, Debug)]
pub struct Options {
    /// Number of blocks that may be missing, because `hdfs fsck /` has reported them as missing
    /// too.
    #[arg(long, value_name = "BLOCKS", default_value_t = 0)]
    missing_in_hdfs: u64,
    /// Takes over although DataNodes have blocks that are newer than the last edit. These become
    /// orphans. Only for a cluster that was restored from before its own takeover.
    #[arg(long)]
    orphan_newer_blocks: bool,
    /// Accepts an obstacle about DataNodes: the HOST:PORT of one DataNode, or the name that the
    /// status gives for all of them. It can be repeated.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    accept: Vec<String>,
}

pub async fn run(
    cluster: &ClusterClient,
    options: Options,
    output: Output,
) -> anyhow::Result<String> {
    let Options { missing_in_hdfs, orphan_newer_blocks, accept } = options;
    let accept = accept.into_iter().collect();
    let (_, leader) = cluster.wait_for_leader().await?;
    let status = leader.move_in().await?;
    // The leader names the NameNodes that have no seal.
    if status.phase == MovePhase::Following && status.name_nodes.values().all(|sealed| *sealed) {
        check_none_runs(&status).await?;
    }
    leader.take_over(&TakeOverRequest { missing_in_hdfs, orphan_newer_blocks, accept }).await?;
    output.confirm(
        "The cluster has taken over from HDFS. Remove the NameNodes from the configuration of all \
         DataNodes and clients.\n"
            .to_owned(),
    )
}

/// A seal may have been taken off while the cluster did not answer.
async fn check_none_runs(status: &MoveInStatus) -> anyhow::Result<()> {
    let probes = status.name_node_addresses.iter().map(|(name, address)| async move {
        ensure!(
            !seal::answers(address).await,
            "cannot take over: the NameNode {} counts as sealed, but {} answers. Stop it, and seal \
             every NameNode again",
            visible(name),
            visible(address)
        );
        Ok(())
    });
    try_join_all(probes).await.map(drop)
}

/// Without `is_confirmed`, only says what would be deleted.
pub async fn finalize(
    cluster: &ClusterClient,
    is_confirmed: bool,
    output: Output,
) -> anyhow::Result<String> {
    let (_, leader) = cluster.wait_for_leader().await?;
    let status = leader.move_in().await?;
    ensure!(
        is_confirmed || status.phase != MovePhase::TakenOver,
        "this deletes {} of HDFS that no file has, with {}, and cannot be undone. Check the files \
         first, and then pass --yes",
        counted(status.held_blocks, "block"),
        HumanBytes(status.held_bytes)
    );
    leader.finalize_move().await?;
    output.confirm("The move is finalized. Blocks of HDFS are now like all others.\n".to_owned())
}
