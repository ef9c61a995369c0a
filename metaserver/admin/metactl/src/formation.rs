//! Forms and changes clusters without Kubernetes: `metactl init`, `members add` and `settings`. On
//! Kubernetes, the operator does all this.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, bail};
use futures::future::try_join_all;
use metafs_admin_api::{
    Client, ClientError, ErrorCode, Format, InitRequest, NodeId, Phase, Status, VotersRequest,
};
use metafs_backup::copy::STILL_CHECKING;
use metafs_namespace::Settings;
use metafs_namespace::features::INHERITED_BLOCKS;

use crate::backup_status::await_resumed_restore;
use crate::cluster_client::ClusterClient;
use crate::output::Output;
use crate::progress::Progress;
use crate::settings_file::merge;

/// Interval at which [`promote`] checks the progress of a learner.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(500);
/// Number of these checks without progress after which [`promote`] fails.
const MAX_CHECKS_WITHOUT_PROGRESS: u32 = 240;
/// A learner has caught up if it is at most this many log entries behind. A busy leader sends it
/// several hundred at a time.
const MAX_LAG: u64 = 1000;

/// Adds the default port of the admin API if the address has no port.
pub fn admin_address(text: &str) -> String {
    if text.parse::<std::net::Ipv6Addr>().is_ok() {
        return format!("[{text}]:8031");
    }
    let has_port = text.rsplit_once(':').is_some_and(|(host, port)| {
        port.parse::<u16>().is_ok() && (!host.contains(':') || host.ends_with(']'))
    });
    if has_port { text.to_owned() } else { format!("{text}:8031") }
}

/// Runs `metactl init`.
pub async fn init(
    cluster: &ClusterClient,
    members: &[String],
    settings: Option<&Path>,
    format: Option<Format>,
) -> anyhow::Result<String> {
    let mut first_settings = Settings { generation: 1, ..Settings::default() };
    if let Some(path) = settings {
        first_settings.inherit = Settings::backed_up_names().map(Into::into).collect();
        first_settings = merge(&first_settings, path, false)?;
    }
    if let Some(id) = formed_cluster(&statuses(cluster, members).await?, format) {
        let mut text = format!("cluster {id} of {} is formed already\n", members.join(", "));
        if settings.is_some() {
            text += "it keeps its settings; `metactl settings --set FILE` changes them\n";
        }
        return Ok(text);
    }
    let cluster_id = form(cluster, members, first_settings, format).await?;
    Ok(format!("formed cluster {cluster_id} of {}\n", members.join(", ")))
}

async fn statuses(cluster: &ClusterClient, members: &[String]) -> anyhow::Result<Vec<Status>> {
    try_join_all(members.iter().map(|member| async move {
        anyhow::Ok(cluster.server(&admin_address(member))?.status().await?)
    }))
    .await
}

/// The id of the cluster that exactly these servers have formed, with `format` if that is given.
fn formed_cluster(servers: &[Status], format: Option<Format>) -> Option<&str> {
    let formed = servers.iter().find(|status| status.settings_generation.is_some())?;
    let is_same = formed.members.len() == servers.len()
        && formed.members.keys().all(|id| servers.iter().any(|status| status.node_id == *id))
        && servers.iter().all(|status| status.cluster_id == formed.cluster_id)
        && format.is_none_or(|format| format == formed.format_version);
    formed.cluster_id.as_deref().filter(|_| is_same)
}

/// Forms a cluster of servers that were never used. Returns its id.
///
/// It can be called again if an earlier call was interrupted.
pub async fn form(
    cluster: &ClusterClient,
    members: &[String],
    mut settings: Settings,
    format: Option<Format>,
) -> anyhow::Result<String> {
    let statuses = statuses(cluster, members).await?;
    // A server without settings is from an interrupted call. It rejects another cluster id.
    let is_used =
        |status: &&Status| status.phase != Phase::Pristine && status.settings_generation.is_some();
    if let Some(used) = statuses.iter().find(is_used) {
        bail!(
            "{} belongs to cluster {}: a new cluster needs servers with empty data directories",
            used.own.name,
            used.cluster_id.as_deref().unwrap_or("(unknown)"),
        );
    }
    let receiver = statuses.first().context("pass at least one server")?;
    let format = first_format(&statuses, format)?;
    settings.limit_inherit_to(format.unwrap_or(Format::V3));
    let request = InitRequest {
        format,
        cluster_id: cluster_id(statuses.iter().filter_map(|status| status.cluster_id.as_ref()))?,
        members: statuses
            .iter()
            .map(|status| (status.node_id, status.own.clone()))
            .collect::<BTreeMap<_, _>>(),
        settings,
    };
    if request.members.len() != members.len() {
        bail!("two of the addresses belong to the same server");
    }
    match cluster.server(&receiver.own.admin)?.init(&request).await {
        Err(error) if error.api_error().is_some_and(|error| error.code == ErrorCode::NotLeader) => {
            // Another member won the first election. It must finish the formation.
            cluster.wait_for_leader().await?.1.init(&request).await?;
        }
        outcome => {
            outcome?;
        }
    }
    Ok(request.cluster_id)
}

/// Chooses the format version of a new cluster; `None` if a server would not know the field.
fn first_format(servers: &[Status], wanted: Option<Format>) -> anyhow::Result<Option<Format>> {
    let common = servers.iter().map(|status| status.supported_formats.newest).min();
    let format = wanted.or(common).unwrap_or_default();
    if let Some(status) = servers.iter().find(|status| !status.supported_formats.contains(format)) {
        let (name, supported) = (&status.own.name, status.supported_formats);
        bail!("{name} does not support format version {format}, only {supported}");
    }
    Ok((common > Some(Format::V3)).then_some(format))
}

/// Returns the id of an interrupted formation, which servers may have recorded, or a new one.
fn cluster_id<'a>(recorded: impl Iterator<Item = &'a String>) -> anyhow::Result<String> {
    match recorded.collect::<BTreeSet<_>>().into_iter().collect::<Vec<_>>()[..] {
        [] => Ok(uuid::Uuid::new_v4().to_string()),
        [id] => Ok(id.clone()),
        [one, other, ..] => bail!(
            "the servers belong to different clusters ({one}, {other}): empty the data directories \
             of those that do not belong here"
        ),
    }
}

/// Makes a learner a voter once it has caught up. Fails after two minutes without progress.
pub(crate) async fn promote(
    cluster: &ClusterClient,
    node: NodeId,
    shown: &Progress,
) -> anyhow::Result<()> {
    let mut highest = (0, None);
    let mut checks_without_progress = 0;
    while checks_without_progress < MAX_CHECKS_WITHOUT_PROGRESS {
        let (status, client) = cluster.wait_for_leader().await?;
        let learner = status.members.get(&node);
        let matched = learner.and_then(|progress| progress.matched_index).unwrap_or(0);
        let snapshot = learner.and_then(|progress| progress.snapshot_percent);
        shown.set(match snapshot {
            Some(percent) => format!("the new member has {percent}% of a snapshot"),
            None => format!("the new member has {matched} of {} entries", status.last_log_index),
        });
        if matched > 0 && matched + MAX_LAG >= status.last_log_index {
            let voters = status
                .members
                .iter()
                .filter(|(id, progress)| progress.voter || **id == node)
                .map(|(id, _)| *id)
                .collect();
            let request =
                VotersRequest { voters, expected_membership_index: Some(status.membership_index) };
            client.set_voters(&request).await?;
            return Ok(());
        }
        let reached = (matched, snapshot);
        checks_without_progress = if reached > highest { 0 } else { checks_without_progress + 1 };
        highest = highest.max(reached);
        tokio::time::sleep(PROGRESS_INTERVAL).await;
    }
    bail!("the new member has not caught up and remains a learner; see `metactl members`")
}

/// The settings that a change starts from. What follows a restored backup keeps doing so.
pub(crate) async fn settings_to_change(
    leader: &Status,
    client: &Client,
) -> Result<Settings, ClientError> {
    match leader.format_version.has(INHERITED_BLOCKS) {
        true => client.settings_with_unstated().await,
        false => client.settings_with_inherited().await,
    }
}

/// Runs `metactl settings`.
pub(crate) async fn settings(
    cluster: &ClusterClient,
    set: Option<&Path>,
    output: Output,
) -> anyhow::Result<String> {
    let (before, client) = cluster.wait_for_leader().await?;
    let Some(path) = set else {
        let current = Settings { authenticates: None, ..client.settings_with_notes().await? };
        return output.show(&current, serde_yaml::to_string(&current)?);
    };
    let current = settings_to_change(&before, &client).await?;
    let is_restored = before.backup.as_ref().is_some_and(|backup| backup.recovery.is_some());
    let mut changed = merge(&current, path, is_restored)?;
    changed.limit_inherit_to(before.format_version);
    changed.generation = current.generation + 1;
    while let Err(error) = client.put_settings(&changed).await {
        if !error.to_string().contains(STILL_CHECKING) {
            return Err(error.into());
        }
        eprintln!("the leader is checking the later changes in the backup");
    }
    let is_left_out = changed.backup().is_some_and(|backup| backup.blocks.is_none());
    if is_left_out && current.backup().is_some_and(|backup| backup.includes_blocks()) {
        let applied = client.settings().await;
        if applied.is_ok_and(|applied| applied.blocks().is_none()) {
            eprintln!(
                "warning: the block backup is off now, because the file has no backup.blocks"
            );
        }
    }
    await_resumed_restore(cluster, &before).await?;
    output.confirm(format!("applied settings of generation {}\n", changed.generation))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_without_a_port_gets_that_of_the_admin_api() {
        assert_eq!(admin_address("127.0.0.1"), "127.0.0.1:8031");
        assert_eq!(admin_address("host:99"), "host:99");
        assert_eq!(admin_address("[::1]"), "[::1]:8031");
        assert_eq!(admin_address("fd00::7"), "[fd00::7]:8031");
        assert_eq!(admin_address("[::1]:99"), "[::1]:99");
    }

    #[test]
    fn an_interrupted_formation_continues_with_its_cluster_id() {
        let [one, two] = ["one", "two"].map(str::to_owned);
        assert_eq!(cluster_id([&one, &one].into_iter()).expect("one id"), one);
        assert_ne!(
            cluster_id([].into_iter()).expect("new"),
            cluster_id([].into_iter()).expect("new")
        );
        assert!(cluster_id([&one, &two].into_iter()).is_err());
    }
}
