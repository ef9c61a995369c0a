//! Measures how long it takes to bring a large tree back.

use std::time::Instant;

use anyhow::ensure;
use metafs_e2e::cluster::Cluster;

use crate::webhdfs::report::{Goal, Row};

const TREE: &str = "/tree";

/// Moves the whole namespace into one directory, deletes that, and undeletes it.
pub(super) async fn measure(cluster: &Cluster) -> anyhow::Result<Row> {
    let mut client = cluster.client();
    let entries = client.list("/").await?;
    client.mkdirs(TREE).await?;
    for entry in entries {
        let name = entry.name;
        client.rename(&format!("/{name}"), &format!("{TREE}/{name}")).await?;
    }
    let before = client.count(TREE).await?;
    ensure!(client.delete(TREE).await?, "the tree was not deleted");
    let start = Instant::now();
    cluster.metactl_ok(["undelete", "restore", TREE]).await?;
    let after = client.count(TREE).await?;
    let ms = start.elapsed().as_secs_f64() * 1e3;
    ensure!(after == before, "the tree had {before:?} directories and files, and has {after:?}");
    let row = Row::new(format!("undelete of {} files", after.1), ms, "ms", Some(Goal::Below(1e3)));
    Ok(row.with_note("from the start of metactl until a client has counted them"))
}
