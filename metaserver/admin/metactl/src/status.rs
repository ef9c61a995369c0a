//! `metactl status`: shows the servers and the problems of the cluster.

use crate::cluster_client::ClusterClient;
use crate::output::{Output, pretty};
use crate::{backup_status, block_backup_status, health, render};

pub async fn show(cluster: &ClusterClient, detail: bool, output: Output) -> anyhow::Result<String> {
    let servers = cluster.all_servers().await?;
    let facts = health::facts(cluster, &servers).await;
    let verdict = metafs_types::verdict::assess(&facts);
    let problems = health::problems(&verdict);
    Ok(match output {
        Output::Table if detail => {
            backup_status::detail(&servers) + &block_backup_status::detail(&facts) + &problems
        }
        Output::Table => render::status(&servers, &facts, &problems),
        Output::Json => {
            let mut all = render::status_json(&servers);
            all["health"] = serde_json::to_value(verdict)?;
            pretty(&all)?
        }
    })
}
