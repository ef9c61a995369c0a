//! Forms the cluster. This happens once in its life:
//!
//! 1. All declared voters answer, and all their volumes are pristine. Read replicas do not matter.
//! 2. The operator records a new cluster id and the ids of exactly these volumes in the Secret.
//! 3. It forms the cluster from the recorded volumes, with the recorded id.
//!
//! If the operator or a server dies after 2, a later reconcile continues with 3. The recorded
//! volumes are still pristine then: a volume may have the cluster id, but it has no log.
//!
//! If the recorded volumes are gone and the others are pristine, the cluster existed before, and
//! its data is lost or elsewhere. The operator then forms no cluster, and reports what to do. The
//! exception is a spec that asks to restore the backup from its store. Then the operator records a
//! new cluster in place of the lost one, which serves no client before the restore. This requires
//! new volume claims, because an old claim with an empty volume usually means that a disk is not
//! mounted.

use std::collections::{BTreeMap, BTreeSet};

use metafs_admin_api::{Member, NodeId, Phase, Status};

use super::decision::{Decision, Reason};
use super::step::Step;
use super::unready::why_all_unready;
use super::{format, rolling};
use crate::names::{self, Group};
use crate::view::{MemberView, View};

/// Returns the next step of the formation. `None`: the cluster is formed.
pub fn next(view: &View) -> Option<Decision> {
    let servers =
        || view.voter_group().filter_map(|member| Some((member, member.server.as_ref()?)));
    let cluster_ids: Vec<(&MemberView, &str)> = servers()
        .filter(|(_, server)| !view.is_former(server))
        .filter_map(|(member, server)| Some((member, server.cluster_id.as_deref()?)))
        .collect();
    if let Some(decision) = foreign_volume(view, &cluster_ids) {
        return Some(decision);
    }
    // A read replica that has survived is the only voter at first.
    let votes = |server: &Status| server.members.get(&server.node_id).is_some_and(|own| own.voter);
    if view.continuation().is_some() && view.survivors().any(|(_, server)| votes(server)) {
        return None;
    }
    let formed = servers().find(|(_, server)| server.phase != Phase::Pristine);
    let Some((_, server)) = formed else { return form(view) };
    let cluster_id = server.cluster_id.clone().filter(|_| view.record.cluster_id.is_none())?;
    let message = "Recording the cluster id of the existing volumes.";
    Some(Decision::take(Step::AdoptClusterId { cluster_id }, Reason::Forming, message))
}

/// Finds volumes of another cluster than the recorded one, or of different clusters.
fn foreign_volume(view: &View, cluster_ids: &[(&MemberView, &str)]) -> Option<Decision> {
    if let Some(recorded) = view.record.cluster_id.as_deref() {
        let (member, id) = cluster_ids.iter().find(|(_, id)| *id != recorded)?;
        let message = foreign_volume_message(member, id, recorded);
        return Some(Decision::wait(Reason::ForeignVolume, message));
    }
    let (_, first) = cluster_ids.first()?;
    cluster_ids.iter().find(|(_, id)| id != first)?;
    let volumes: Vec<String> = cluster_ids
        .iter()
        .map(|(member, id)| format!("{} ({id})", names::claim(&member.name)))
        .collect();
    let message = format!(
        "The volumes belong to different clusters: {}. Delete those that you do not need.",
        volumes.join(", ")
    );
    Some(Decision::wait(Reason::ForeignVolume, message))
}

/// Explains what to do about a volume of another cluster.
pub fn foreign_volume_message(member: &MemberView, id: &str, recorded: &str) -> String {
    let (name, claim) = (&member.name, names::claim(&member.name));
    format!(
        "The volume of {name} belongs to cluster {id}, not to {recorded}. Delete \
         PersistentVolumeClaim {claim} and pod {name}. The server then starts empty, and receives \
         the data from the others."
    )
}

/// Decides while no volume has a log.
fn form(view: &View) -> Option<Decision> {
    let pristine: Vec<(&MemberView, &Status)> = view
        .voter_group()
        .filter_map(|member| Some((member, member.server.as_ref()?)))
        .filter(|(_, server)| server.phase == Phase::Pristine)
        .collect();
    if let Some(cluster_id) = &view.record.cluster_id {
        return form_recorded(view, cluster_id, &pristine);
    }
    let answers =
        |member: &MemberView| pristine.iter().any(|(other, _)| other.ordinal == member.ordinal);
    if !view.wanted_voters().all(answers) {
        let blocked = rolling::restart_broken(view).or_else(|| rolling::stuck(view.voter_group()));
        return Some(blocked.unwrap_or_else(|| {
            let missing = view.wanted_voters().filter(|member| !answers(member));
            let message = format!("Waiting for all servers: {}", why_all_unready(missing));
            Decision::wait(Reason::Forming, message)
        }));
    }
    // The number of servers was reduced before the cluster was formed.
    if view.voter_pods > view.voters_wanted {
        return Some(Decision::take(
            Step::Shrink { group: Group::Voters, to: view.voters_wanted },
            Reason::Forming,
            "Removing surplus pods.",
        ));
    }
    let nodes: BTreeSet<NodeId> = pristine.iter().map(|(_, server)| server.node_id).collect();
    if nodes.len() < pristine.len() {
        let message =
            "Two volumes have the same node id, so one is a copy of the other. Delete the copy.";
        return Some(Decision::wait(Reason::ForeignVolume, message));
    }
    // The volumes of an interrupted formation accept no other id.
    let cluster_id = pristine.iter().find_map(|(_, server)| server.cluster_id.clone());
    let step = Step::RecordFormation { nodes, cluster_id };
    let message = "All servers have started. Recording the id of the new cluster.";
    format_too_low(view).or(Some(Decision::take(step, Reason::Forming, message)))
}

/// Forms no cluster that would open empty because its format version lacks the declared backup.
fn format_too_low(view: &View) -> Option<Decision> {
    let (first, needed) = (format::first(view), view.upgrade.lowest_first);
    if first >= needed {
        return None;
    }
    let restart = view.members.iter().filter(|_| view.template_observed).find_map(|member| {
        let pod = member.pod.as_ref().filter(|pod| pod.outdated && !pod.terminating)?;
        Some(rolling::restart(view, member, pod, "it has an older template"))
    });
    let message = format!(
        "{} needs format version {needed}, and the new cluster would get {first}. Use a newer \
         spec.image, and set spec.formatVersion.pin to 0.",
        view.backup_form
    );
    restart.or(Some(Decision::wait(Reason::FormatTooLow, message)))
}

/// Decides while a cluster id is recorded, but no volume has a log.
fn form_recorded(
    view: &View,
    cluster_id: &str,
    pristine: &[(&MemberView, &Status)],
) -> Option<Decision> {
    // The cluster is formed from exactly the recorded volumes, even if the declared number has
    // changed. Members are added or removed afterwards.
    let formed_of = view.record.formed_of.clone().unwrap_or_default();
    let members: BTreeMap<NodeId, Member> = pristine
        .iter()
        .filter(|(_, server)| formed_of.contains(&server.node_id))
        .map(|(_, server)| (server.node_id, server.own.clone()))
        .collect();
    if !members.is_empty() && members.len() == formed_of.len() {
        let (via, _) = pristine.iter().find(|(_, server)| formed_of.contains(&server.node_id))?;
        let message = format!("Forming a cluster of {} servers.", members.len());
        let step = Step::FormCluster {
            via: via.name.clone(),
            cluster_id: cluster_id.to_owned(),
            members,
            format: format::first(view),
        };
        return format_too_low(view).or(Some(Decision::take(step, Reason::Forming, message)));
    }
    if view.voter_group().any(|member| view.expects_pod(member) && member.server.is_none()) {
        // Most likely the cluster is formed, and its members do not answer.
        return None;
    }
    unmounted_disk(view, cluster_id)
        .or_else(|| restore(view, cluster_id, pristine))
        .or_else(|| Some(volumes_lost(view, cluster_id)))
}

/// Waits while a volume claim that held data of the cluster has an empty volume. The data may be on
/// a disk that is not mounted, and newer than the backup.
fn unmounted_disk(view: &View, cluster_id: &str) -> Option<Decision> {
    let member = view.voter_group().find(|member| view.has_recorded_claim(member))?;
    let (name, claim) = (&member.name, names::claim(&member.name));
    let message = format!(
        "PersistentVolumeClaim {claim} held data of cluster {cluster_id}, and is empty now. Check \
         that its disk is mounted, then delete pod {name}: its server finds the data when it \
         starts again. If the data is lost, delete PersistentVolumeClaim {claim} and pod {name}: \
         the server then gets a new volume."
    );
    Some(Decision::wait(Reason::VolumesLost, message))
}

/// Replaces a lost cluster with a new one that restores its backup, if the spec asks for this.
fn restore(view: &View, cluster_id: &str, pristine: &[(&MemberView, &Status)]) -> Option<Decision> {
    if !view.restores_backup {
        return None;
    }
    let pristine_node = |wanted: &MemberView| {
        let is_same = |(member, _): &&(&MemberView, &Status)| member.ordinal == wanted.ordinal;
        pristine.iter().find(is_same).map(|(_, server)| server.node_id)
    };
    // `None` if a server does not answer, or its volume was used before.
    let nodes: BTreeSet<NodeId> = view.wanted_voters().map(pristine_node).collect::<Option<_>>()?;
    if nodes.len() != view.wanted_voters().count() {
        return None;
    }
    // The new cluster gets a new id. So an old volume that turns up later is recognized.
    let message = format!(
        "All volumes of cluster {cluster_id} are lost. Forming a new cluster that restores its \
         backup."
    );
    let step = Step::RecordRestore { lost: cluster_id.to_owned(), nodes };
    Some(Decision::take(step, Reason::Forming, message))
}

fn volumes_lost(view: &View, cluster_id: &str) -> Decision {
    let message = format!(
        "Cluster {cluster_id} existed before, and all volumes are empty now. If there is a \
         backup, set {}.existingBackup to Restore. If you have the volumes of a majority of the \
         servers, bring them back unchanged, but never a single one from a snapshot. To start with \
         an empty namespace, delete Secret {}.",
        view.backup_form,
        names::secret(&view.cluster),
    );
    Decision::wait(Reason::VolumesLost, message)
}
