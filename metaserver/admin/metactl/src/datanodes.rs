//! `metactl datanodes`: shows DataNodes and blocks, assigns racks, and decommissions DataNodes.

use std::fmt::Write as _;

use clap::{Args, Subcommand};
use metafs_admin_api::{
    AdminState, BlocksStatus, Client, ClusterClient, DatanodeStatus, DatanodesStatus, Orphans,
};
use metafs_namespace::settings::{DatanodeSettings, HostSettings, Service};
use metafs_types::human;
use metafs_types::missing_reports::is_alive;

use crate::output::Output;
use crate::render::table;
use crate::reports;

#[derive(Subcommand, Debug)]
pub(super) enum Command {
    /// Shows the DataNodes, and how many blocks have a problem.
    List,
    /// Checks that each server has received the block reports of all live DataNodes.
    ///
    /// Fails and names the DataNodes while reports are missing, except at a server of an older
    /// release. In a rolling restart, repeat it until it succeeds before you stop the next server.
    Reports,
    /// Copies all replicas of DataNodes to others, so that they can be removed.
    Decommission(Hosts),
    /// Prepares DataNodes for a short stop, during which their replicas are not copied elsewhere.
    Maintenance(Hosts),
    /// Puts DataNodes back into service.
    Recommission(Hosts),
    /// Assigns DataNodes to a rack.
    Rack {
        /// A path such as /rack-1.
        rack: String,
        #[command(flatten)]
        hosts: Hosts,
    },
    /// Sets how long a DataNode may send no heartbeat before it counts as dead.
    DeadAfter {
        /// The time, in seconds.
        seconds: u32,
    },
    /// Closes an open file without its missing last block, so that the other blocks can be read.
    ///
    /// The file loses the bytes of that block. This cannot be undone. If the block backup has the
    /// beginning of the block, the file keeps that beginning. Replicas that return later are then
    /// deleted, and do not become orphans. `metactl losses` replaces this command.
    GiveUpBlock {
        /// The path of the file, as `hdfs fsck` shows it.
        path: String,
    },
    /// Lists the blocks that belong to no file since a restore, as they are newer than the backup.
    Orphans {
        /// Delete them. This cannot be undone.
        #[arg(long)]
        delete: bool,
    },
}

#[derive(Args, Debug)]
pub(super) struct Hosts {
    /// Host names or IP addresses, with or without the data port.
    #[arg(required = true)]
    hosts: Vec<String>,
}

/// Runs a command at the leader, and returns its output.
pub(super) async fn run(
    cluster: &ClusterClient,
    command: Command,
    output: Output,
) -> anyhow::Result<String> {
    let leader = &cluster.elected_leader().await?.1;
    let mut status = leader.datanodes().await?;
    let mut set_service =
        |hosts, service| change(&mut status, hosts, |entry| entry.service = service);
    let returning = match &command {
        Command::Recommission(own) => own.hosts.clone(),
        _ => Vec::new(),
    };
    let mut warnings = match command {
        Command::List => return output.show(&status, list(&status)),
        Command::Reports => return output.confirm(reports::check(cluster, &status).await?),
        Command::Orphans { delete } => return orphans(leader, delete, output).await,
        Command::GiveUpBlock { path } => {
            let result = leader.give_up_block(path).await?;
            let text = format!(
                "The file is closed with {} bytes. It has lost at least {} bytes of {}.\n",
                result.kept_bytes, result.lost_bytes, result.block
            );
            return output.show(&result, text);
        }
        Command::Decommission(hosts) => set_service(hosts, Service::Decommission),
        Command::Maintenance(hosts) => set_service(hosts, Service::Maintenance),
        Command::Recommission(hosts) => set_service(hosts, Service::InService),
        Command::Rack { rack, hosts } => {
            change(&mut status, hosts, |entry| entry.rack = Some(rack.clone()))
        }
        Command::DeadAfter { seconds } => {
            let settings = DatanodeSettings { dead_after_seconds: seconds, ..status.settings };
            leader.put_datanode_settings(&settings).await?;
            return output
                .confirm(format!("A DataNode is dead after {seconds} s without a heartbeat.\n"));
        }
    };
    leader.put_datanode_settings(&status.settings).await?;
    let status = leader.datanodes().await?;
    for own in status.datanodes.iter().filter(|own| own.admin_state != AdminState::InService) {
        if let Some(host) = returning.iter().find(|host| has_name(own, host)) {
            let _ = writeln!(
                warnings,
                "{host} stays out of service: a host file or an entry for another of its names says so."
            );
        }
    }
    if output == Output::Json {
        eprint!("{warnings}");
    }
    output.show(&status, datanode_table(&status.datanodes) + &warnings)
}

/// Changes the settings of hosts. Returns a warning for each one that may be mistyped.
fn change(status: &mut DatanodesStatus, hosts: Hosts, edit: impl Fn(&mut HostSettings)) -> String {
    let mut warnings = String::new();
    for host in hosts.hosts {
        if !status.datanodes.iter().any(|datanode| has_name(datanode, &host)) {
            let _ = writeln!(
                warnings,
                "No DataNode has registered as {host}. The change applies when one does."
            );
        }
        edit(status.settings.hosts.entry(host).or_default());
    }
    status.settings.hosts.retain(|_, entry| *entry != HostSettings::default());
    warnings
}

fn has_name(datanode: &DatanodeStatus, name: &str) -> bool {
    let DatanodeStatus { host_name, address, .. } = datanode;
    let (ip, port) = address.rsplit_once(':').unwrap_or_default();
    [ip.trim_matches(['[', ']']), address, host_name, &format!("{host_name}:{port}")]
        .contains(&name)
}

async fn orphans(leader: &Client, delete: bool, output: Output) -> anyhow::Result<String> {
    let orphans = leader.orphans().await?;
    let Orphans { count, blocks } = orphans.clone();
    if delete {
        leader.delete_orphans().await?;
        return output.confirm(format!("The DataNodes will delete {count} orphaned blocks.\n"));
    }
    if count == 0 {
        return output.show(&orphans, "There are no orphaned blocks.\n".to_owned());
    }
    let rows: Vec<_> = blocks.into_iter().map(|b| vec![b.name, b.datanodes.join(",")]).collect();
    let listed = table(&["BLOCK", "DATANODES"], &rows);
    output
        .show(&orphans, format!("{listed}\nThese are {} of {count} orphaned blocks.\n", rows.len()))
}

fn liveness(datanode: &DatanodeStatus) -> &'static str {
    if is_alive(datanode) {
        "live"
    } else if datanode.live {
        "stale"
    } else {
        "dead"
    }
}

fn datanode_table(datanodes: &[DatanodeStatus]) -> String {
    let row = |datanode: &DatanodeStatus| {
        vec![
            datanode.host_name.escape_default().to_string(),
            datanode.address.clone(),
            datanode.rack.clone(),
            liveness(datanode).to_owned(),
            format!("{:?}", datanode.admin_state),
            datanode.replicas.to_string(),
            human::size(datanode.used_bytes),
            human::size(datanode.remaining_bytes),
            datanode.failed_volumes.to_string(),
        ]
    };
    let header =
        ["HOST", "ADDRESS", "RACK", "STATE", "SERVICE", "REPLICAS", "USED", "FREE", "FAILED-DISKS"];
    table(&header, &datanodes.iter().map(row).collect::<Vec<_>>())
}

fn list(status: &DatanodesStatus) -> String {
    let mut datanodes = datanode_table(&status.datanodes);
    let policies = status.redundancy.iter().flat_map(|known| &known.policies);
    let mut shortages = Vec::from_iter(policies.filter_map(|own| own.shortage(&status.datanodes)));
    if !shortages.is_empty() {
        shortages.push(metafs_types::PolicyInUse::DELETED_FILES_COUNT.to_owned());
    }
    let held = status.datanodes.iter().filter_map(DatanodeStatus::why_it_cannot_leave);
    let unregistered = (status.settings.in_maintenance())
        .filter(|host| !status.datanodes.iter().any(|own| has_name(own, host)))
        .map(|host| format!("{host} is in maintenance, and has not registered with this leader."));
    let awaited = (status.awaited.iter()).map(|name| {
        format!("{name} is awaited: it has not reported since the start of this server.")
    });
    for reason in held.chain(unregistered).chain(awaited).chain(shortages) {
        datanodes += &format!("\n{}\n", reason.escape_default());
    }
    let blocks = match status.blocks {
        None if status.datanodes.is_empty() && status.awaited.is_empty() => {
            return "No DataNode has registered.\n".to_owned();
        }
        None => return format!("{datanodes}\nThe leader has not checked all blocks yet.\n"),
        Some(blocks) => blocks,
    };
    let BlocksStatus {
        under_replicated,
        missing,
        corrupt,
        pending_copies,
        pending_deletions,
        waiting_for_backup,
        deleting_ahead_of_backup,
        orphaned,
        from_future,
        paused,
    } = blocks;
    let mut out = format!(
        "{datanodes}\n\
         Blocks   {under_replicated} under-replicated, {missing} missing, {corrupt} with a corrupt \
         replica, {orphaned} orphaned\n\
         Pending  {pending_copies} copies, {pending_deletions} deletions, {waiting_for_backup} \
         removed blocks that wait for the backup\n"
    );
    if from_future > 0 {
        let _ =
            writeln!(out, "Safe mode is on: {from_future} blocks are newer than the namespace.");
    } else if paused {
        out.push_str("Copying is paused: the cluster is read-only, or waits for reports.\n");
    }
    if deleting_ahead_of_backup {
        out.push_str("Space is short, so blocks were deleted that the backup still needs.\n");
    }
    out
}

#[cfg(test)]
mod tests {
    use metafs_types::missing_reports::STALE_MS;

    use super::*;

    #[test]
    fn a_silent_datanode_is_listed_as_stale_until_it_is_dead() {
        for (live, last_contact_ms, expected) in
            [(true, STALE_MS - 1, " live "), (true, STALE_MS, " stale "), (false, 0, " dead ")]
        {
            let datanode = DatanodeStatus { live, last_contact_ms, ..Default::default() };
            let listed = datanode_table(&[datanode]);
            assert!(listed.contains(expected), "{listed}");
        }
    }

    #[test]
    fn unknown_hosts_get_a_warning_and_default_entries_disappear() {
        let datanode = DatanodeStatus {
            host_name: "a".into(),
            address: "[::1]:9866".into(),
            ..Default::default()
        };
        let mut status = DatanodesStatus { datanodes: vec![datanode], ..Default::default() };
        let hosts = || Hosts { hosts: ["a", "a:9866", "::1", "b"].map(String::from).into() };
        let warnings = change(&mut status, hosts(), |entry| entry.service = Service::Maintenance);
        assert_eq!(
            warnings,
            "No DataNode has registered as b. The change applies when one does.\n"
        );
        assert_eq!(status.settings.hosts.len(), 4);
        let listed = list(&status);
        assert_eq!(
            Vec::from_iter(listed.lines().filter(|line| line.contains("in maintenance"))),
            ["b is in maintenance, and has not registered with this leader."]
        );
        change(&mut status, hosts(), |entry| entry.service = Service::InService);
        assert!(status.settings.hosts.is_empty());
    }
}
