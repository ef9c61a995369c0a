//! Raises and checks the format version of a cluster.

use anyhow::{Context as _, ensure};
use metafs_admin_api::{ErrorCode, Format};

use crate::cluster::{Cluster, TIMEOUT};
use crate::volume;
use crate::wait::eventually;

/// Raises the format to the newest one, and waits for all running servers.
pub async fn raise(cluster: &Cluster) -> anyhow::Result<()> {
    cluster.server(cluster.leader().await?).admin().raise_format(Format::NEWEST).await?;
    wait_for(cluster, Format::NEWEST).await
}

/// Waits until each running server reports this format. By then its volume must have it too.
pub async fn wait_for(cluster: &Cluster, format: Format) -> anyhow::Result<()> {
    for server in cluster.servers().iter().filter(|server| server.is_running()) {
        let name = server.name();
        eventually(&format!("format {} on {name}", format.0), TIMEOUT, async || {
            Ok((server.status().await?.format_version == format).then_some(()))
        })
        .await?;
        let marked = volume::format(server)?;
        ensure!(marked == format.0, "{name} has format {}, but its volume {marked}", format.0);
    }
    Ok(())
}

/// Checks that the leader keeps its format, and names this member as the cause.
pub async fn ensure_raise_is_refused(cluster: &Cluster, member: usize) -> anyhow::Result<()> {
    let leader = cluster.server(cluster.leader().await?);
    let before = leader.status().await?.format_version;
    let name = cluster.server(member).name();
    let result = leader.admin().raise_format(Format::NEWEST).await;
    let error =
        result.err().with_context(|| format!("the format was raised in spite of {name}"))?;
    let error = error.api_error().with_context(|| error.to_string())?;
    ensure!(error.code == ErrorCode::Conflict && error.message.contains(&name), "{error:?}");
    wait_for(cluster, before).await
}
