//! Explains what a decommission waits for. No step depends on these estimates.

use metafs_admin_api::{AdminState, DatanodeStatus};

use super::removal::{Awaited, Turns, is_decommissioned};
use crate::decide::decision::{Decision, Reason};
use crate::view::datanodes::{DataNodeView, DataNodesView};

/// Limit of DataNodes that a message names.
const MAX_NAMED: usize = 6;

/// Reports the DataNodes that must leave, and still have a pod.
pub fn leaving(view: &DataNodesView) -> Option<Decision> {
    let nodes = view.nodes.iter().filter(|node| node.in_set || node.pod.is_some());
    let nodes = Vec::from_iter(nodes.filter(|node| node.must_leave()));
    let turns = Turns::new(view);
    let (begun, waiting): (Vec<_>, Vec<_>) =
        nodes.iter().partition(|node| turns.awaited_by(node).is_none());
    let message = if begun.is_empty() {
        let why = match turns.awaited_by(waiting.first().copied()?)? {
            Awaited::Disk => {
                "none has the storage type DISK, which files without a policy need".into()
            }
            Awaited::DataNode(node) => view.why_unready(node).unwrap_or_else(|| {
                let state = if node.lacks_external_address {
                    "has no external address"
                } else {
                    "is not in service"
                };
                format!("{} {state} yet", node.name)
            }),
        };
        format!("The decommission of {} waits for the DataNodes that stay: {why}.", list(&waiting))
    } else {
        format!("Decommissioning {}. {}", list(&begun), obstacle(view, &begun))
    };
    Some(Decision::wait(Reason::Scaling, message))
}

/// The end of a message about removed DataNodes whose volumes the operator does not delete.
pub fn kept_volumes(view: &DataNodesView) -> String {
    let nodes =
        Vec::from_iter(view.nodes.iter().filter(|node| !node.in_set && !node.claims.is_empty()));
    if nodes.is_empty() {
        return String::new();
    }
    format!(
        " The claims of the removed {} stay, because the leader cannot tell that no block or backup \
         needs them. If this lasts while BlocksHealthy is True, delete them with kubectl.",
        list(&nodes)
    )
}

fn list(nodes: &[&DataNodeView]) -> String {
    let names = Vec::from_iter(nodes.iter().take(MAX_NAMED).map(|node| node.name.as_str()));
    match nodes.len() - names.len() {
        0 => names.join(", "),
        more => format!("{} and {more} more", names.join(", ")),
    }
}

fn obstacle(view: &DataNodesView, nodes: &[&DataNodeView]) -> String {
    if nodes.iter().all(|node| !node.in_set) {
        return "Their pods are terminating.".into();
    }
    let Some(leader) = view.leader().filter(|_| view.trusted_blocks().is_some()) else {
        return "The leader copies no blocks at present: it waits for block reports, lacks a quorum, \
                or is read-only.".into();
    };
    if nodes.iter().all(|node| is_decommissioned(view, node)) {
        return "All blocks are copied. The volumes stay while any block is missing, orphaned or \
                waiting for the backup."
            .into();
    }
    if let Some(node) = nodes.iter().find(|node| node.registrations(leader).next().is_none()) {
        let name = &node.name;
        return format!("The leader does not know the blocks of {name}, so it must start first.");
    }
    let stays = |status: &&DatanodeStatus| {
        status.live
            && status.admin_state == AdminState::InService
            && nodes.iter().all(|node| node.host != status.host_name)
    };
    let staying = Vec::from_iter(leader.datanodes.iter().filter(stays));
    let with_room = staying.iter().filter(|own| own.remaining_bytes >= view.block_size).count();
    let (count, replication) = (staying.len(), view.replication);
    let mut known = nodes.iter().flat_map(|node| node.registrations(leader));
    let mut policies = leader.redundancy.iter().flat_map(|known| &known.policies);
    if let Some(lack) = policies.find_map(|own| own.lack_of_datanodes(count)) {
        let note = metafs_admin_api::PolicyInUse::DELETED_FILES_COUNT;
        format!("{lack} Add DataNodes, or rewrite these files with another policy. {note}")
    } else if count < replication {
        format!(
            "Too few DataNodes remain: {count} for the default replication of {replication}. If \
             files have more than {count} replicas, add DataNodes or lower their replication."
        )
    } else if let Some(message) = known.find_map(DatanodeStatus::why_it_cannot_leave) {
        message
    } else if with_room < replication {
        format!(
            "There is no room: only {with_room} of the {count} remaining DataNodes have space for \
             a block. Add DataNodes or space, or delete files."
        )
    } else {
        format!(
            "The leader is copying their blocks. This cannot end while a file has more than \
             {count} replicas. A file that is open for writing can delay it: see \
             `hdfs dfsadmin -listOpenFiles -blockingDecommission`."
        )
    }
}
