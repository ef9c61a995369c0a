//! Holds a step of the servers while one of them lacks block reports. As the leader, that server
//! could not tell clients where the blocks are.

use std::collections::HashSet;

use metafs_admin_api::missing_reports::{ExpectedReports, is_alive, is_older_release};

use crate::decide::{Decision, Step};
use crate::names::Group;
use crate::view::datanodes::{DataNodesView, REPORT_TIMEOUT_SECONDS};
use crate::view::{MemberView, View};

/// Returns why the step of `decision` must wait, in whole sentences.
pub fn why_held(view: &View, datanodes: &DataNodesView, decision: &Decision) -> Option<String> {
    let interrupted = match decision.step.as_ref()? {
        Step::SetVoters { leaving, .. } if leaving.is_empty() => {
            return why_uninformed(view, datanodes, has_just_started);
        }
        _ if !decision.interrupts_healthy_server(view) || is_reverted(view) => return None,
        Step::Restart { pod, .. } => view.member(pod)?,
        _ => view.leader()?.member,
    };
    why_uninformed(view, datanodes, |member| is_awaited(view, member, interrupted))
}

/// Whether a server has just started, and lacks reports.
pub fn is_new_and_uninformed(view: &View, member: &MemberView) -> bool {
    let is_it = |other: &MemberView| other.name == member.name;
    has_just_started(member)
        && view.datanodes.as_ref().is_some_and(|own| why_uninformed(view, own, is_it).is_some())
}

fn has_just_started(member: &MemberView) -> bool {
    member.server.as_ref().is_some_and(|server| server.uptime_seconds < REPORT_TIMEOUT_SECONDS)
}

/// Whether the servers of a StatefulSet are returning to their former template.
///
/// Servers that the reverted rollout had not reached show that too: they have the present template
/// again, and have run for the longest.
fn is_reverted(view: &View) -> bool {
    [Group::Voters, Group::ReadReplicas].into_iter().any(|group| {
        let longest_uptime = |outdated: bool| {
            view.members
                .iter()
                .filter(|member| member.group == group)
                .filter(|member| member.pod.as_ref().is_some_and(|pod| pod.outdated == outdated))
                .filter_map(|member| member.server.as_ref().map(|server| server.uptime_seconds))
                .max()
        };
        longest_uptime(true).is_some_and(|old| {
            view.rolled_back.contains(&group) || longest_uptime(false) > Some(old)
        })
    })
}

/// Whether the rollout has restarted `member`, and not to an older release.
///
/// A server that has run for longer than `interrupted` is taken to be outside the rollout.
fn is_awaited(view: &View, member: &MemberView, interrupted: &MemberView) -> bool {
    let (Some(server), Some(next)) = (&member.server, &interrupted.server) else { return false };
    member.pod.as_ref().is_some_and(|pod| !pod.outdated)
        && server.uptime_seconds <= next.uptime_seconds
        && !view.servers().any(|other| is_older_release(&server.version, &other.version))
}

/// Describes the first of the chosen servers that lacks reports.
fn why_uninformed(
    view: &View,
    datanodes: &DataNodesView,
    is_chosen: impl Fn(&MemberView) -> bool,
) -> Option<String> {
    // DataNodes cannot report to a server that authenticates in another way.
    if !view.security.other_authentication.is_empty() {
        return None;
    }
    let mut chosen =
        datanodes.servers.iter().filter(|(name, _)| view.member(name).is_some_and(&is_chosen));
    let Some(leader) = datanodes.leader() else {
        return chosen.next().map(|_| "The leader has not listed its DataNodes.".to_owned());
    };
    let expected = ExpectedReports::new(leader, datanodes.servers.values());
    chosen.find_map(|(name, server)| {
        let mut missing = expected.missing_at(server);
        if datanodes.settled_servers.contains(name) {
            // A DataNode may need its new template to connect, and gets that after the servers.
            let mut cut_off: HashSet<&String> =
                super::outdated(datanodes).map(|(node, _)| &node.host).collect();
            for connected in server.datanodes.iter().filter(|own| is_alive(own)) {
                cut_off.remove(&connected.host_name);
            }
            missing.retain(|own| !cut_off.contains(&own.host_name));
        }
        expected.describe(name, &missing)
    })
}
