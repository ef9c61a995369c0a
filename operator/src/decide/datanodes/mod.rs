//! Decides what to do next with the DataNodes. Pure.
//!
//! The operator never calls a DataNode. It asks the servers what the DataNodes have reported, and
//! declares racks and decommissioning in their settings (`docs/adr/0027-datanode-pods.md`).
//!
//! 1. The servers come first. No step changes DataNodes until all servers are as declared.
//! 2. The settings declare the rack of each pod, and decommission the surplus pods.
//! 3. A pod that serves no block and has an older template is restarted at once, also while a
//!    server is not ready.
//! 4. The StatefulSet shrinks when no block needs its last pods. Then their volumes are deleted.
//! 5. Any other pod is restarted only while all the rest have reported to each server that uses it.
//! 6. A rollout of the servers waits until they have the reports of the DataNodes again.
//! 7. A lost DataNode is moved or replaced, also while a server is not ready (`replacement`).
//! 8. A restart waits until the blocks have their replicas, unless the DataNode is down and keeps
//!    its disks (`needs`).

pub mod deletion;
pub mod evictions;
pub mod needs;
mod replacement;
#[cfg(test)]
pub(crate) mod tests;
pub mod trial;

use std::collections::BTreeSet;

use metafs_admin_api::{AdminState, DatanodesStatus};
use metafs_namespace::settings::{DatanodeSettings, HostSettings, Service};

use self::needs::{Cause, Hold, check_deleted_claims, check_restart};
use super::decision::{Decision, Reason};
use super::step::{DataNodeStep, Housekeeping, Step};
use crate::view::datanodes::{
    DataNodeView, DataNodesView, REPORT_TIMEOUT_SECONDS, Rack, is_reporting,
};
use crate::view::{PodView, STARTING, View};

/// Combines the decision about the servers with that about the DataNodes.
pub fn combine(view: &View, datanodes: &DataNodesView, mut servers: Decision) -> Decision {
    servers.housekeeping.extend(housekeeping(datanodes));
    let backup = view.latest_status().and_then(|status| status.backup.as_ref());
    // DataNodes cannot register with a closed cluster, and its conditions explain why.
    if backup.is_some_and(|backup| backup.closed) {
        return servers;
    }
    let decision = if servers.reason == Reason::Ready {
        Some(next(datanodes)).filter(|decision| decision.reason != Reason::Ready)
    } else if may_change_leader(view, &servers) {
        uninformed_server(view, datanodes).map(|name| {
            let message = format!("Waiting until the DataNodes have reported to {name}.");
            Decision::wait(servers.reason, message)
        })
    } else if servers.step.is_none() {
        replacement::next(datanodes).or_else(|| restart_broken(datanodes))
    } else {
        None
    };
    match decision {
        Some(decision) => Decision { housekeeping: servers.housekeeping, ..decision },
        None => servers,
    }
}

/// Whether a step can wait, and may lead to a leader that has just started.
fn may_change_leader(view: &View, decision: &Decision) -> bool {
    match &decision.step {
        Some(Step::SetVoters { leaving, .. }) => leaving.is_empty(),
        _ => decision.interrupts_healthy_server(view),
    }
}

/// Returns a server that has just started, and lacks a report that the leader has.
pub fn uninformed_server<'a>(view: &View, datanodes: &'a DataNodesView) -> Option<&'a String> {
    // DataNodes cannot report to a server that authenticates in another way.
    if !view.security.other_authentication.is_empty() {
        return None;
    }
    let reporting = |server: &'a DatanodesStatus| -> BTreeSet<&String> {
        let reporting = server.datanodes.iter().filter(|status| is_reporting(status));
        reporting.map(|status| &status.uuid).collect()
    };
    let expected = reporting(datanodes.leader()?);
    datanodes.servers.iter().find_map(|(name, server)| {
        let is_new = view.member(name)?.server.as_ref()?.uptime_seconds < REPORT_TIMEOUT_SECONDS;
        (is_new && !expected.is_subset(&reporting(server))).then_some(name)
    })
}

fn housekeeping(view: &DataNodesView) -> impl Iterator<Item = Housekeeping> {
    let annotations = view.nodes.iter().filter_map(|node| {
        let pod = node.pod.as_ref().filter(|pod| !pod.terminating)?;
        let servers = view.servers_annotation.clone();
        (node.servers_annotation.as_ref() != Some(&servers)).then(|| {
            Housekeeping::AnnotateServers { pod: node.name.clone(), uid: pod.uid.clone(), servers }
        })
    });
    new_settings(view).map(Housekeeping::PutDataNodeSettings).into_iter().chain(annotations)
}

/// Returns the settings that the leader should have, if it has others.
///
/// Entries of DataNodes that run elsewhere stay. So do those of removed pods: the servers count
/// them as live for a while, and must not count their replicas again.
fn new_settings(view: &DataNodesView) -> Option<DatanodeSettings> {
    let leader = view.leader().filter(|_| view.authoritative)?;
    let mut settings = leader.settings.clone();
    settings.dead_after_seconds = view.dead_after_seconds?;
    for node in &view.nodes {
        let HostSettings { rack, service } = settings.hosts.entry(node.host.clone()).or_default();
        match &node.rack {
            Rack::Unknown => {}
            Rack::Default => *rack = None,
            Rack::Path(path) => *rack = Some(path.clone()),
        }
        let has_live_predecessor =
            node.registrations(leader).any(|status| status.live && !node.is_present(status));
        if node.ordinal >= view.wanted {
            *service = Service::Decommission;
        } else if *service == Service::Decommission && !has_live_predecessor {
            *service = Service::InService;
        }
    }
    (settings != leader.settings).then_some(settings)
}

/// Returns the next step, or the state of the DataNodes.
pub fn next(view: &DataNodesView) -> Decision {
    if !view.template_observed {
        return Decision::wait(Reason::Starting, "Waiting for the StatefulSet of the DataNodes.");
    }
    replacement::next(view)
        .or_else(|| restart_broken(view))
        .or_else(|| shrink(view))
        .or_else(|| delete_volumes(view))
        .or_else(|| replacement::waiting(view))
        .or_else(|| held_while_down(view))
        .or_else(|| stuck(view))
        .or_else(|| roll(view))
        .or_else(|| leaving(view))
        .or_else(|| unready(view))
        .or_else(|| settings_pending(view))
        .unwrap_or_else(|| Decision::wait(Reason::Ready, "All DataNodes are ready."))
}

/// The pods with an older template, from the highest ordinal down.
fn outdated(view: &DataNodesView) -> impl Iterator<Item = (&DataNodeView, &PodView)> {
    let pods = view.nodes_in_set().rev().filter_map(|node| Some((node, node.pod.as_ref()?)));
    pods.filter(|(_, pod)| pod.outdated && !pod.terminating)
}

fn restart(node: &DataNodeView, pod: &PodView, why: &str) -> Decision {
    let step = DataNodeStep::Restart { pod: node.name.clone(), uid: pod.uid.clone() };
    let message = format!("Restarting {}: {why}.", node.name);
    Decision::take(Step::DataNodes(step), Reason::Rolling, message)
}

fn restart_broken(view: &DataNodesView) -> Option<Decision> {
    let (node, pod) = outdated(view).find(|(node, pod)| {
        let is_silent = pod.unready_for >= STARTING
            && view.leader().is_some_and(|leader| !node.reports_to(leader));
        !pod.ready
            && (!pod.running || pod.start_error.is_some() || is_silent)
            && check_deleted_claims(view, node).is_ok()
    })?;
    Some(restart(node, pod, "it does not work, and has an older template"))
}

fn roll(view: &DataNodesView) -> Option<Decision> {
    let count = Some(outdated(view).count()).filter(|count| *count > 0)?;
    let progress = format!("{count} of {} DataNodes have an older template", view.pods);
    let (unready, reasons): (Vec<&DataNodeView>, Vec<String>) = view
        .nodes_in_set()
        .filter(|node| !fails_only_its_probe(view, node))
        .filter_map(|node| Some((node, view.why_unready(node)?)))
        .unzip();
    let in_turn = outdated(view).filter(|(node, _)| {
        unready.iter().all(|other| other.ordinal == node.ordinal || shares_gaps(view, node, other))
    });
    let mut first_held = None;
    for (node, pod) in in_turn {
        match check_restart(view, node) {
            Ok(()) => return Some(restart(node, pod, &progress)),
            Err(hold) => first_held = first_held.or_else(|| Some(held(node, &hold))),
        }
    }
    let waiting = || Decision::wait(Reason::Rolling, format!("Waiting: {}", reasons.join("; ")));
    let decision = first_held.unwrap_or_else(waiting);
    Some(Decision { message: format!("{progress}. {}", decision.message), ..decision })
}

/// Reports a restart that must wait for the sake of the blocks.
fn held(node: &DataNodeView, hold: &Hold) -> Decision {
    let name = &node.name;
    let reason =
        if hold.cause == Cause::NeededReplicas { Reason::ClaimDeleted } else { Reason::Rolling };
    let loss = if node.deleted_claims.is_empty() { "" } else { ", whose claim is deleted," };
    Decision::wait(
        reason,
        format!("The restart of {name}{loss} waits. {}", hold.with_override(name)),
    )
}

/// Reports a DataNode that is down, and would get its new template if it could keep its disks.
fn held_while_down(view: &DataNodesView) -> Option<Decision> {
    let mut down = outdated(view).filter(|(node, _)| !needs::is_up(view, node));
    down.find_map(|(node, _)| Some(held(node, &check_deleted_claims(view, node).err()?)))
}

/// Whether `other` runs, and lacks reports only at servers that do not use `node` either.
///
/// A restart of `node` then takes no replica from these servers, and the rest still have `other`.
/// Without this exception, two such DataNodes would wait for each other for ever.
fn shares_gaps(view: &DataNodesView, node: &DataNodeView, other: &DataNodeView) -> bool {
    let has_started = |pod: &PodView| pod.ready && !pod.terminating && pod.ready_for >= STARTING;
    let mut gaps = view.servers.iter().filter(|(_, known)| !other.reports_to(known));
    view.leader.is_some()
        && other.pod.as_ref().is_some_and(has_started)
        && gaps.all(|(server, known)| {
            // A server still sends readers to a stale DataNode.
            let is_used = node.registrations(known).any(|status| status.live && status.reported);
            view.settled_servers.contains(server) && !is_used
        })
}

/// Whether a DataNode serves although its older template keeps its pod from becoming ready. If the
/// rollout waited for such pods, the new template could never repair them.
fn fails_only_its_probe(view: &DataNodesView, node: &DataNodeView) -> bool {
    let fails = |pod: &PodView| pod.outdated && !pod.terminating && pod.unready_for >= STARTING;
    node.pod.as_ref().is_some_and(fails)
        && view.servers.values().all(|known| node.reports_to(known))
}

/// Whether the leader's settings decommission a DataNode, so that it gets no new blocks.
fn is_excluded(view: &DataNodesView, node: &DataNodeView) -> bool {
    let entry = view.leader().and_then(|leader| leader.settings.hosts.get(&node.host));
    entry.is_some_and(|entry| entry.service == Service::Decommission)
}

fn is_decommissioned(view: &DataNodesView, node: &DataNodeView) -> bool {
    view.leader().is_some_and(|leader| {
        let mut known = node.registrations(leader).peekable();
        known.peek().is_some()
            && known.all(|status| {
                status.admin_state == AdminState::Decommissioned
                    && (status.reported || !status.live)
            })
    })
}

/// Whether no block needs a DataNode. The leader cannot decommission one that never registered with
/// it. Such a DataNode can stop if all blocks have their replicas elsewhere. If its pod does
/// not start, it cannot help with copies, so one replica is enough.
fn can_stop(view: &DataNodesView, node: &DataNodeView) -> bool {
    let is_unknown = view.leader().is_some_and(|leader| node.registrations(leader).count() == 0);
    let cannot_start = node
        .pod
        .as_ref()
        .is_some_and(|pod| pod.start_error.is_some() && pod.unready_for >= STARTING);
    // The leader counts no blocks before the first DataNode has connected.
    let is_unused = view.authoritative
        && view.blocks().is_none()
        && view.leader().is_some_and(|leader| leader.datanodes.is_empty());
    let is_unneeded = view.trusted_blocks().is_some_and(|blocks| {
        is_decommissioned(view, node)
            || (is_unknown && blocks.missing == 0 && (cannot_start || blocks.under_replicated == 0))
    });
    is_excluded(view, node) && (node.unbound || is_unneeded || (cannot_start && is_unused))
}

fn shrink(view: &DataNodesView) -> Option<Decision> {
    let surplus = view.nodes_in_set().rev().filter(|node| node.ordinal >= view.wanted);
    let to = surplus.take_while(|node| can_stop(view, node)).last()?.ordinal;
    let message = format!("Reducing the number of DataNodes to {to}.");
    Some(Decision::take(Step::DataNodes(DataNodeStep::Shrink { to }), Reason::Scaling, message))
}

/// Deletes the volumes of a removed pod. They stay if they may have the last replica of anything.
fn delete_volumes(view: &DataNodesView) -> Option<Decision> {
    let all_safe = view.trusted_blocks().is_some_and(|blocks| {
        blocks.missing == 0 && blocks.orphaned == 0 && blocks.waiting_for_backup == 0
    });
    let node = view.nodes.iter().find(|node| {
        let is_removed = node.ordinal >= view.pods && node.pod.is_none() && !node.claims.is_empty();
        is_removed && (node.unbound || (all_safe && is_decommissioned(view, node)))
    })?;
    let step = DataNodeStep::DeleteVolumes { pod: node.name.clone(), uids: node.claims.clone() };
    let message = format!("Deleting the volumes of {}.", node.name);
    Some(Decision::take(Step::DataNodes(step), Reason::Scaling, message))
}

fn stuck(view: &DataNodesView) -> Option<Decision> {
    let stuck = view
        .wanted_nodes()
        .filter(|node| node.pod.as_ref().is_some_and(|pod| pod.start_error.is_some()));
    let reasons: Vec<String> = stuck.filter_map(|node| view.why_unready(node)).collect();
    (!reasons.is_empty()).then(|| Decision::wait(Reason::PodStuck, reasons.join("; ")))
}

fn leaving(view: &DataNodesView) -> Option<Decision> {
    let names: Vec<&str> = view
        .nodes
        .iter()
        .filter(|node| node.ordinal >= view.wanted)
        .filter(|node| node.ordinal < view.pods || node.pod.is_some())
        .map(|node| node.name.as_str())
        .collect();
    let message = format!(
        "Decommissioning {}. This ends only if enough DataNodes with free space remain for the \
         replicas of each file.",
        names.join(", ")
    );
    (!names.is_empty()).then(|| Decision::wait(Reason::Scaling, message))
}

fn unready(view: &DataNodesView) -> Option<Decision> {
    let (nodes, reasons): (Vec<&DataNodeView>, Vec<String>) =
        view.wanted_nodes().filter_map(|node| Some((node, view.why_unready(node)?))).unzip();
    let mut pods = nodes.iter().filter_map(|node| node.pod.as_ref());
    let all_starting = pods.all(|pod| pod.unready_for.max(pod.ready_for) < STARTING);
    let reason = if all_starting { Reason::Starting } else { Reason::Degraded };
    (!nodes.is_empty()).then(|| Decision::wait(reason, reasons.join("; ")))
}

fn settings_pending(view: &DataNodesView) -> Option<Decision> {
    let message = match view.wanted_nodes().find(|node| is_excluded(view, node)) {
        Some(node) => format!("Waiting until {} is in service again.", node.name),
        None => new_settings(view).map(|_| "Applying the settings of the DataNodes.".to_owned())?,
    };
    view.authoritative.then(|| Decision::wait(Reason::Scaling, message))
}
