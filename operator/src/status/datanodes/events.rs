//! Events about DataNodes and blocks, from the differences of two statuses.

use metafs_admin_api::AdminState;
use metafs_crds::{DataNodeStatus, MetadataClusterStatus, condition};

use crate::decide::Reason;
use crate::events::ClusterEvent;
use crate::status::datanodes::{CORRUPT, DISK_FAILED, MISSING, is_dead};

/// Returns the events for a change of the status.
pub fn changes(
    previous: Option<&MetadataClusterStatus>,
    current: &MetadataClusterStatus,
) -> Vec<ClusterEvent> {
    let mut events = Vec::new();
    let changed = |test: fn(&DataNodeStatus, &DataNodeStatus) -> bool| {
        let before = &previous?.data_nodes.as_ref()?.nodes;
        let nodes = current.data_nodes.as_ref()?.nodes.iter().filter(|new| {
            // Several DataNodes can run on one host, and a pod changes its address.
            let same_name = before.iter().filter(|old| old.name == new.name);
            same_name.max_by_key(|old| old.address == new.address).is_some_and(|old| test(old, new))
        });
        let names: Vec<&str> = nodes.map(|node| node.name.as_str()).collect();
        (!names.is_empty()).then(|| names.join(", "))
    };
    if let Some(names) = changed(|old, new| old.live && is_dead(new)) {
        let message = format!("No heartbeats from {names}. The leader is replacing the replicas.");
        events.push(ClusterEvent::warning("DataNodeDead", "Observe", message));
    }
    if let Some(names) = changed(|old, new| is_dead(old) && new.live) {
        let message = format!("The leader is receiving heartbeats from {names} again.");
        events.push(ClusterEvent::normal("DataNodeBack", "Observe", message));
    }
    if let Some(names) = changed(|old, new| !is_leaving(old) && is_leaving(new)) {
        let message = format!("The blocks of {names} are being copied to other DataNodes.");
        events.push(ClusterEvent::normal("Decommissioning", "Observe", message));
    }
    if let Some(names) = changed(|old, new| is_leaving(old) && !is_leaving(new)) {
        let message = format!("The leader is no longer decommissioning {names}.");
        events.push(ClusterEvent::normal("Recommissioned", "Observe", message));
    }
    events.extend(super::balancer::event(previous, current));
    let known: Vec<&str> = previous.into_iter().flat_map(warnings).map(|old| old.reason).collect();
    events.extend(warnings(current).filter(|new| !known.contains(&new.reason)));
    events
}

fn is_leaving(node: &DataNodeStatus) -> bool {
    matches!(node.state, AdminState::Decommissioning | AdminState::Decommissioned)
}

/// A warning for each condition about blocks that needs attention.
fn warnings(status: &MetadataClusterStatus) -> impl Iterator<Item = ClusterEvent> {
    let types = [
        condition::DELETING_AHEAD_OF_BACKUP,
        condition::ORPHANED_BLOCKS,
        condition::BLOCKS_FROM_FUTURE,
    ];
    status.conditions.iter().filter_map(move |found| {
        let by_type = types.into_iter().find(|name| found.type_ == *name && found.status == "True");
        let by_reason = [MISSING, CORRUPT, DISK_FAILED]
            .into_iter()
            .chain((found.type_ == condition::STORAGE_READY).then(|| Reason::ClaimDeleted.as_str()))
            .find(|reason| found.reason == *reason);
        Some(ClusterEvent::warning(by_type.or(by_reason)?, "Observe", &found.message))
    })
}
