//! Runs `metactl move-in datanodes`, and keeps the cluster's list of the DataNodes of HDFS current.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use anyhow::{Context as _, bail};
use clap::Args;
use metafs_admin_api::{Client, ClusterClient, UnsealRequest};
use metafs_hadoop_client::rpc::Listener;
use metafs_move_in::check::DataNodes;
use metafs_namespace::features::HDFS_DATANODES;
use metafs_namespace::move_in::hdfs_datanodes::HdfsDataNode;

use super::hdfs_options::HdfsOptions;
use super::namenodes::{MAX_ANSWER, NameNodes};
use crate::render::{counted, visible};

/// How often a follower asks the NameNodes, and how long they may take.
const INTERVAL: Duration = Duration::from_secs(10);
/// The cluster takes a list for as new as its arrival, so an older one is not sent.
const MAX_AGE: Duration = Duration::from_secs(5 * 60);

#[derive(Args, Debug)]
pub struct Options {
    /// A saved answer of the active NameNode's /jmx, or - for the standard input. Without it, the
    /// command asks the NameNodes of --conf.
    file: Option<PathBuf>,
    /// When the NameNode gave that answer, in seconds since 1970. The default is the file's
    /// modification time. A list that is older than five minutes is skipped.
    #[arg(long, value_name = "SECONDS", requires = "file")]
    listed_at: Option<u64>,
    #[command(flatten)]
    hdfs: HdfsOptions,
}

pub async fn run(cluster: &ClusterClient, options: Options) -> anyhow::Result<String> {
    let Options { file, listed_at, hdfs } = options;
    let (status, leader) = cluster.wait_for_leader().await?;
    // `datanodes.sh` ends with this command, and must still work on a cluster of format 5.
    if file.is_some() && !status.format_version.has(HDFS_DATANODES) {
        return Ok(format!(
            "The cluster keeps no list of DataNodes, because that needs format version {}.\n",
            HDFS_DATANODES.format
        ));
    }
    let count = match file {
        Some(file) => {
            let nodes = read(&file).with_context(|| format!("cannot read {}", file.display()))?;
            if age(&file, listed_at)? > MAX_AGE {
                return Ok(
                    "Skipped the list of DataNodes, because it is too old. An edit follower \
                     sends the present one.\n"
                        .into(),
                );
            }
            leader.put_hdfs_datanodes(&nodes).await?;
            nodes.len()
        }
        None => refresh(&leader, &hdfs.namenodes()?, INTERVAL).await?,
    };
    Ok(format!("HDFS has {}.\n", counted(count as u64, "DataNode")))
}

fn age(file: &Path, listed_at: Option<u64>) -> anyhow::Result<Duration> {
    Ok(match listed_at {
        Some(seconds) => UNIX_EPOCH.elapsed()?.saturating_sub(Duration::from_secs(seconds)),
        None if file == Path::new("-") => Duration::ZERO,
        None => file.metadata()?.modified()?.elapsed().unwrap_or_default(),
    })
}

/// Reads an answer of `/jmx`, or the list in `datanodes.sh`.
fn read(file: &Path) -> anyhow::Result<Vec<HdfsDataNode>> {
    let text = match file == Path::new("-") {
        true => io::read_to_string(io::stdin().take(MAX_ANSWER))?,
        false => io::read_to_string(File::open(file)?.take(MAX_ANSWER))?,
    };
    Ok(match text.starts_with('[') {
        true => serde_json::from_str(&text)?,
        false => DataNodes::parse(&text).map_err(anyhow::Error::msg)?.list(),
    })
}

/// Sends the DataNodes of the active NameNode, and returns their number. The cluster also forgets
/// the seal of each NameNode that answers.
pub(super) async fn refresh(
    leader: &Client,
    namenodes: &NameNodes,
    timeout: Duration,
) -> anyhow::Result<usize> {
    // In this order, each answer is newer than the seals.
    let status = leader.move_in().await?;
    let answers = namenodes.ask(&status.block_pool, timeout).await;
    let (mut listed, mut problems) = (None, Vec::new());
    for (name, answer) in answers {
        if answer.is_ok()
            && status.name_nodes.get(name) == Some(&true)
            && let Some(address) = status.name_node_addresses.get(name)
            && Listener::at(address).await != Listener::Metafs
        {
            eprintln!("Warning: the NameNode {name} counted as sealed, but it runs");
            leader.unseal(&UnsealRequest { name_node: name.into(), without_reports: true }).await?;
        }
        match answer {
            Ok(Some(nodes)) => listed = Some(nodes),
            Ok(None) => problems.push(format!("{name} is a standby or in safe mode")),
            Err(error) => problems.push(format!("{name}: {error:#}")),
        }
    }
    let Some(nodes) = listed else { bail!("{}", visible(&problems.join("; "))) };
    leader.put_hdfs_datanodes(&nodes).await?;
    Ok(nodes.len())
}

pub(super) fn warn(error: &anyhow::Error) {
    eprintln!("Warning: the list of the DataNodes of HDFS was not refreshed: {error:#}");
}

/// Refreshes the list for as long as it is polled. Of successive failures, it prints the first.
pub(super) async fn watch(mut cluster: ClusterClient, namenodes: anyhow::Result<NameNodes>) -> ! {
    let Ok(namenodes) = namenodes.inspect_err(warn) else { std::future::pending::<!>().await };
    let mut has_failed = false;
    loop {
        let refreshed = async {
            let (status, leader) = cluster.leader().await?;
            cluster.add_members(&status);
            refresh(&leader, &namenodes, INTERVAL).await
        };
        let error = refreshed.await.err();
        error.iter().filter(|_| !has_failed).for_each(warn);
        has_failed = error.is_some();
        tokio::time::sleep(INTERVAL).await;
    }
}
