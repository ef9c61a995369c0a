//! Runs `metactl move-in take-over` and `finalize`.

use anyhow::{bail, ensure};
use clap::Args;
use futures::future::try_join_all;
use indicatif::HumanBytes;
use metafs_admin_api::{MoveInStatus, MovePhase, TakeOverRequest};
use metafs_hadoop_client::rpc::Listener;
use metafs_hdfs_storage::directory::NameDirectory;
use metafs_hdfs_storage::seal::is_sealed;

use super::follow::HdfsOptions;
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
    /// Accepts an obstacle by the name that the status gives, or one DataNode by its HOST:PORT.
    /// It can be repeated.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    accept: Vec<String>,
    #[command(flatten)]
    hdfs: HdfsOptions,
}

pub async fn run(
    cluster: &ClusterClient,
    options: Options,
    output: Output,
) -> anyhow::Result<String> {
    let Options { missing_in_hdfs, orphan_newer_blocks, accept, hdfs } = options;
    let accept = accept.into_iter().collect();
    let (_, leader) = cluster.wait_for_leader().await?;
    let status = leader.move_in().await?;
    // The leader names the NameNodes that have no seal.
    let seals = &status.name_nodes;
    if status.phase == MovePhase::Following && !seals.is_empty() && seals.values().all(|it| *it) {
        check_none_runs(&status).await?;
        if let Some(directory) = unsealed_directory(&hdfs, &status) {
            bail!(
                "cannot take over: {} has no seal any more. Seal every NameNode again",
                directory.root().display()
            );
        }
        let end = hdfs.report_end(cluster, status.journal.as_deref()).await;
        check_journal(end, status.txid + status.lag, status.journal.is_some())?;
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
            !Listener::at(address).await.may_be_hadoop(),
            "cannot take over: the NameNode {} counts as sealed, but {} answers. Stop it, and seal \
             every NameNode again",
            visible(name),
            visible(address)
        );
        Ok(())
    });
    try_join_all(probes).await.map(drop)
}

/// Unless the journal `is_needed`, each seal rests on a directory that contains all edits of its
/// NameNode.
fn check_journal(end: anyhow::Result<u64>, known_txid: u64, is_needed: bool) -> anyhow::Result<()> {
    match end {
        Ok(end) => ensure!(
            end <= known_txid,
            "cannot take over: the JournalNodes have edits up to {end}, so a NameNode has run \
             after its seal. Seal every NameNode again"
        ),
        Err(error) if is_needed => bail!(
            "cannot take over: the JournalNodes must confirm the last edit. Keep them running, and \
             run this command on the host and with the --conf and credentials of `seal`: {error:#}"
        ),
        Err(error) => eprintln!("Relying on the sealed directories, as `seal` did: {error:#}"),
    }
    Ok(())
}

/// Finds a NameNode of this host that could start. Other hosts have no such directories.
fn unsealed_directory(hdfs: &HdfsOptions, status: &MoveInStatus) -> Option<NameDirectory> {
    let (configuration, nameservice) = hdfs.nameservice().ok()?;
    let all = nameservice.namenodes.iter();
    all.filter(|own| status.name_nodes.contains_key(own.name())).find_map(|namenode| {
        let paths = configuration.directories(&nameservice, namenode).ok()?.name;
        let mut own = Vec::from_iter(paths.iter().flat_map(|path| NameDirectory::open(path)));
        own.retain(|directory| directory.version.pool_id == status.block_pool);
        if own.iter().any(is_sealed) { None } else { own.pop() }
    })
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_edit_in_the_journal_that_no_seal_has_seen_prevents_the_takeover() {
        check_journal(Ok(9), 9, true).unwrap();
        assert!(
            check_journal(Ok(10), 9, false).unwrap_err().to_string().contains("after its seal")
        );
    }
}
