//! Adds and removes members of the Raft group, in this order:
//!
//! 1. While a change of the voters is running, nothing happens.
//! 2. Learners that are not needed are removed.
//! 3. Each declared server with a new volume becomes a learner. Read replicas stay learners, and
//!    the steps for voters ignore them. The pods of removed read replicas are deleted.
//! 4. A learner that replaces a lost volume gets the vote of that volume when it has caught up. The
//!    number of voters stays the same.
//! 5. When the learners for ALL missing votes have caught up, they get their votes in one change.
//!    So the number of voters stays odd, unless the survivor of a lost majority is surplus. The
//!    stand-in of a voter that has moved loses its vote in the same change.
//! 6. Surplus voters are removed in one change, when all others answer and have caught up. A
//!    surplus leader transfers leadership first.
//! 7. Then the surplus pods are deleted.
//!
//! openraft changes the voters by joint consensus, unless each old majority overlaps each new one.
//! So no change loses a committed entry.

use std::collections::BTreeSet;

use metafs_admin_api::{NodeId, Phase, Role};

use super::decision::{Decision, Reason};
use super::spread::voters::step_down;
use super::step::Step;
use crate::names::Group;
use crate::view::{Leader, MemberView};

/// Returns the next change of the membership.
pub fn next(leader: Leader<'_>) -> Option<Decision> {
    if leader.status.membership_joint {
        return Some(Decision::wait(Reason::Scaling, "A membership change is in progress."));
    }
    remove_learner(leader)
        .or_else(|| add_learner(leader))
        .or_else(|| remove_read_replica_pods(leader))
        .or_else(|| replace_voter(leader))
        .or_else(|| add_voters(leader))
        .or_else(|| remove_voters(leader))
}

fn remove_learner(leader: Leader<'_>) -> Option<Decision> {
    let (node, progress) = leader.status.members.iter().find(|(node, progress)| {
        let name = &progress.member.name;
        // The leader may have added the successor of a damaged server since that one answered.
        let intact = leader.view.member(name).filter(|member| member.damage().is_none());
        let has_other_volume = intact.and_then(MemberView::node_id).is_some_and(|id| id != **node);
        let is_needed =
            leader.view.is_wanted(name) || leader.view.scheduling.spread.stand_in() == Some(name);
        !progress.voter && (!is_needed || has_other_volume)
    })?;
    let name = progress.member.name.clone();
    let message = format!("Removing learner {name} (node {node}), which is not needed any more.");
    Some(Decision::take(Step::RemoveLearner { node: *node, name }, Reason::Scaling, message))
}

/// Deletes the pods of removed read replicas. Their learners are removed before.
fn remove_read_replica_pods(leader: Leader<'_>) -> Option<Decision> {
    let view = leader.view;
    let has_stand_in =
        view.scheduling.spread.stand_in().is_some() || leader.voting_stand_in().is_some();
    (view.read_replica_pods > view.read_replicas_wanted && !has_stand_in).then(|| {
        Decision::take(
            Step::Shrink { group: Group::ReadReplicas, to: view.read_replicas_wanted },
            Reason::Scaling,
            "Removing the pods of read replicas that have left the cluster.",
        )
    })
}

fn add_learner(leader: Leader<'_>) -> Option<Decision> {
    let (member, server) = leader
        .view
        .all_wanted()
        .filter_map(|member| Some((member, member.server.as_ref()?)))
        .find(|(member, server)| {
            server.phase == Phase::Pristine
                && !member.terminating()
                && !leader.status.members.contains_key(&server.node_id)
        })?;
    let name = &member.name;
    let replaces = leader.voter_named(name);
    let (reason, message) = match replaces {
        Some(old) => (
            Reason::Replacing,
            format!("{name} has an empty volume in place of node {old}. Adding it again."),
        ),
        None => (Reason::Scaling, format!("Adding {name}.")),
    };
    let step = Step::AddLearner { node: server.node_id, member: server.own.clone(), replaces };
    Some(Decision::take(step, reason, message))
}

/// Gives a learner the vote of the lost volume that it replaces.
fn replace_voter(leader: Leader<'_>) -> Option<Decision> {
    let mut waiting = None;
    for member in leader.view.wanted_voters() {
        let name = &member.name;
        let Some(new) = member.node_id().filter(|node| leader.status.members.contains_key(node))
        else {
            continue;
        };
        let Some(old) = leader.voter_named(name).filter(|old| *old != new) else { continue };
        if member.alive(new) && leader.caught_up(new) {
            let mut voters = leader.voter_ids();
            voters.remove(&old);
            voters.insert(new);
            let step = set_voters(leader, voters, vec![name.clone()], vec![name.clone()]);
            let message = format!("{name} has caught up, and gets the vote of node {old}.");
            return Some(Decision::take(step, Reason::Replacing, message));
        }
        let message = format!("{name} is receiving the data from the others.");
        waiting = Some(Decision::wait(Reason::Replacing, message));
    }
    waiting
}

fn add_voters(leader: Leader<'_>) -> Option<Decision> {
    let missing: Vec<&MemberView> = leader
        .view
        .wanted_voters()
        .filter(|member| leader.voter_named(&member.name).is_none())
        .collect();
    if missing.is_empty() {
        return None;
    }
    let caught_up: Vec<(NodeId, &MemberView)> = missing
        .iter()
        .filter_map(|member| Some((member.node_id()?, *member)))
        .filter(|(node, member)| member.alive(*node) && leader.caught_up(*node))
        .collect();
    if caught_up.len() < missing.len() {
        let cannot_start = |member: &&MemberView| {
            member.node_gone_for.is_some()
                || member.volume.as_ref().is_some_and(|volume| volume.node_gone_for.is_some())
                || member.pod.as_ref().is_some_and(|pod| pod.start_error.is_some())
        };
        if missing.iter().any(cannot_start) {
            // A later decision reports the cause, or restarts the pod with a newer template.
            return None;
        }
        let names: Vec<&str> = missing.iter().map(|member| member.name.as_str()).collect();
        let message = format!("Waiting for {} to catch up.", names.join(", "));
        return Some(Decision::wait(Reason::Scaling, message));
    }
    let mut voters = leader.voter_ids();
    voters.extend(caught_up.iter().map(|(node, _)| *node));
    let joining: Vec<String> = caught_up.iter().map(|(_, member)| member.name.clone()).collect();
    let mut leaving = Vec::new();
    // A read replica that votes alone is the survivor of a lost majority.
    if let Some((stand_in, name)) = leader.voting_stand_in().filter(|_| leader.voters().count() > 1)
    {
        if !caught_up.iter().all(|(node, _)| leader.has_all_writes(*node)) {
            let message = format!("Waiting for {} to catch up.", joining.join(", "));
            return Some(Decision::wait(Reason::Scaling, message));
        }
        if let Some(transfer) = step_down(leader, stand_in) {
            return Some(transfer);
        }
        voters.remove(&stand_in);
        leaving.push(name.to_owned());
    }
    let message =
        format!("{} caught up. The cluster gets {} voters.", joining.join(", "), voters.len());
    Some(Decision::take(set_voters(leader, voters, joining, leaving), Reason::Scaling, message))
}

fn remove_voters(leader: Leader<'_>) -> Option<Decision> {
    let view = leader.view;
    let surplus: Vec<(NodeId, String)> = leader
        .voters()
        .filter(|(_, progress)| !view.is_wanted_voter(&progress.member.name))
        .map(|(node, progress)| (node, progress.member.name.clone()))
        .collect();
    if surplus.is_empty() {
        return (view.voter_pods > view.voters_wanted).then(|| {
            Decision::take(
                Step::Shrink { group: Group::Voters, to: view.voters_wanted },
                Reason::Scaling,
                "Removing the pods of servers that have left the cluster.",
            )
        });
    }
    let staying: BTreeSet<NodeId> = leader
        .voters()
        .filter(|(_, progress)| view.is_wanted_voter(&progress.member.name))
        .map(|(node, _)| node)
        .collect();
    let is_fit = |node: &NodeId| leader.is_alive(*node) && leader.caught_up(*node);
    let awaits_moved_voter =
        leader.voting_stand_in().is_some() && staying.len() < view.wanted_voters().count();
    if !staying.iter().all(is_fit) || awaits_moved_voter {
        // The missing server must return or be replaced first. A later decision reports this.
        return None;
    }
    let leaving: Vec<String> = surplus.iter().map(|(_, name)| name.clone()).collect();
    if surplus.iter().any(|(node, _)| *node == leader.status.node_id) {
        let (to, name) = successor(leader, &staying)?;
        let message = format!(
            "The leader {} will be removed. Transferring leadership to {name}.",
            leader.member.name
        );
        return Some(Decision::take(Step::TransferLeader { to, name }, Reason::Scaling, message));
    }
    let message = format!("Removing {} from the cluster.", leaving.join(", "));
    Some(Decision::take(set_voters(leader, staying, Vec::new(), leaving), Reason::Scaling, message))
}

/// Returns the best candidate for the leadership: a standby before an observer, then the member
/// that has most of the log.
pub fn successor(leader: Leader<'_>, candidates: &BTreeSet<NodeId>) -> Option<(NodeId, String)> {
    leader
        .voters()
        .filter(|(node, _)| candidates.contains(node) && *node != leader.status.node_id)
        .filter(|(node, _)| leader.is_alive(*node) && leader.caught_up(*node))
        .max_by_key(|(node, progress)| {
            let member = leader.view.member(&progress.member.name);
            let is_observer = member.and_then(MemberView::role) == Some(Role::Observer);
            (!is_observer, progress.matched_index, std::cmp::Reverse(*node))
        })
        .map(|(node, progress)| (node, progress.member.name.clone()))
}

pub fn set_voters(
    leader: Leader<'_>,
    voters: BTreeSet<NodeId>,
    joining: Vec<String>,
    leaving: Vec<String>,
) -> Step {
    Step::SetVoters {
        voters,
        expected_membership_index: leader.status.membership_index,
        joining,
        leaving,
    }
}
