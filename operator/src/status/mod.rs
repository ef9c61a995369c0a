//! Step 8: computes the status of the resource from the observed state and the decision. Pure.

pub mod backup;
pub mod columns;
pub mod condition;
mod continuation;
mod datanodes;
mod dropped_settings;
pub mod events;
mod external;
pub mod failures;
mod hdfs_move;
mod health;
mod integrity;
mod manifest;
mod observers;
mod security;
pub mod stop;
mod storage;
mod summary;
pub mod teams;
#[cfg(test)]
pub(crate) mod tests;
mod trash;
mod upgrade;
mod warnings;
mod workers;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use k8s_openapi::jiff::Timestamp;
use metafs_admin_api::{Status, verdict};
use metafs_crds::{
    ForcedRole, MemberRole, MemberStatus, MetadataClusterStatus, condition as condition_type,
};
use metafs_namespace::features::BLOCK_BACKUP;

use self::backup::conditions::service::{self, RestoreLimit};
use self::backup::conditions::{self as backup_conditions, ConditionInputs};
use self::backup::fields as backup_status;
use self::condition::{ConditionStatus, ConditionValue, find_condition};
use self::observers::Observers;
use self::summary::Summary;
use crate::build::discovery;
use crate::convert::{self, count, int, sentence, truncate};
use crate::decide::{Decision, Reason, why_unready};
use crate::names::{self, Group};
use crate::security_state::Problem;
use crate::validate::ValidatedCluster;
use crate::validate::invalid::Rejection;
use crate::view::backup::ReportedBackup;
use crate::view::{MemberView, View};

pub use self::summary::{Blockers, OBJECT_REFUSED};

/// Returns the status after a reconcile.
pub fn status(
    cluster: &ValidatedCluster,
    view: &View,
    decision: &Decision,
    blockers: &Blockers,
    previous: Option<&MetadataClusterStatus>,
    now: Timestamp,
) -> MetadataClusterStatus {
    let leader = view.leader();
    let reported = ReportedBackup::new(view);
    let observers = Observers::new(cluster, view, previous);
    let has_datanodes = cluster.datanodes.is_some() || view.datanodes.is_some();
    let backup = cluster.backup.as_ref().map(|backup| {
        let inputs = ConditionInputs {
            backup,
            is_held_back: cluster.settings_at(view.format()).0.backup_mode().is_none(),
            are_blocks_held_back: !view.format().has(BLOCK_BACKUP),
            has_datanodes,
            datanodes: cluster.datanodes.as_ref().map_or(0, |datanodes| datanodes.replicas),
            credentials_error: blockers.credentials_error.as_deref(),
            settings_error: blockers.settings_error.as_deref(),
            previous,
        };
        (backup, backup_conditions::conditions(&reported, inputs))
    });

    let summary = Summary::new(cluster, view, decision, blockers, &reported, previous);
    let mut values = Vec::from(summary.conditions());
    values.extend([
        (condition_type::AVAILABLE, available(cluster, view, decision, blockers, &reported)),
        (condition_type::OBSERVERS_READY, observers.condition.clone()),
        (condition_type::STORAGE_READY, storage::condition(cluster, view, blockers)),
        (condition_type::INTACT, integrity::condition(view, previous)),
    ]);
    values.extend(continuation::condition(view).map(|value| (condition_type::CONTINUED, value)));
    values.extend(
        trash::condition(cluster, view).map(|value| (condition_type::TRASH_EMPTIED, value)),
    );
    values
        .extend(teams::condition(cluster, view).map(|value| (condition_type::TEAMS_READY, value)));
    values.extend(hdfs_move::condition(view).map(|value| (condition_type::TAKEN_OVER, value)));
    let security = security::condition(&cluster.security, view);
    values.extend(security.map(|value| (condition_type::SECURITY_READY, value)));
    values.extend(warnings::conditions(cluster, view));
    values.extend(upgrade::conditions(cluster, view));
    values.extend(summary.reconciling(&reported).map(|value| (condition_type::RECONCILING, value)));
    values.extend(backup.iter().flat_map(|(_, conditions)| conditions.clone()));
    values.extend(backup::blocks::backed_up(
        cluster.backup.as_ref(),
        &reported,
        has_datanodes,
        &values,
    ));
    let external = view.external.as_ref().map(|own| external::condition(&cluster.name, own));
    values.extend(external.map(|value| (condition_type::EXTERNAL_READY, value)));
    let workers = view.workers.as_ref().map(workers::condition);
    values.extend(workers.map(|value| (condition_type::WORKERS_READY, value)));
    values.extend(view.datanodes.iter().flat_map(|own| datanodes::conditions(own, view.passive())));
    let relaxed = cluster.relaxed_budgets;
    values.extend(view.datanodes.as_ref().and_then(|own| datanodes::evictable(own, relaxed)));

    let recovery = backup.as_ref().and_then(|(backup, conditions)| {
        let (_, recovered) =
            conditions.iter().find(|(type_, _)| *type_ == condition_type::RECOVERED)?;
        backup_status::recovery(backup, &reported, recovered, previous)
    });
    let backup = backup.map(|(backup, _)| backup_status::backup(backup, &reported, previous));
    let is_tablestore = cluster.backup.as_ref().is_some_and(|backup| backup.is_tablestore());
    let members: Vec<MemberStatus> = view
        .members
        .iter()
        .filter(|member| member.pod.is_some() || view.wants(member))
        .map(|member| member_status(view, member, previous))
        .collect();
    let ready_count = view.wanted_voters().filter(|member| member.ready()).count();
    let oldest = oldest_server(view);
    let last_format = previous.and_then(|last| last.format_version.as_ref());

    // While there is no leader, the numbers keep their last values.
    let namespace = leader.map(|leader| &leader.status.namespace);
    let or_last = |new: Option<u64>, last: fn(&MetadataClusterStatus) -> Option<i64>| {
        new.map(int).or_else(|| previous.and_then(last))
    };
    let conditions = with_times(cluster.generation, values, previous, now);
    let status = MetadataClusterStatus {
        observed_generation: Some(cluster.generation),
        health: Some(health::observed(
            view,
            &conditions,
            manifest::problems(cluster, view, previous),
        )),
        conditions,
        replicas: count(view.voter_group().filter(|member| member.pod.is_some()).count()),
        ready_replicas: count(ready_count),
        ready: Some(format!("{ready_count}/{}", cluster.replicas)),
        observers_ready: Some(format!("{}/{}", observers.serving, observers.declared)),
        roles: Some(role_list(&members, view.passive().is_some())),
        selector: Some(names::format_selector(&names::group_selector(
            &cluster.name,
            Group::Voters,
        ))),
        storage_size: Some(storage::common_size(view).0),
        cluster_id: view.record.cluster_id.clone(),
        uri: Some(discovery::uri(cluster)),
        rpc_uri: Some(discovery::rpc_uri(&cluster.nameservice)),
        leader: leader.map(|leader| leader.member.name.clone()),
        term: or_last(leader.map(|leader| leader.status.term), |last| last.term),
        version: oldest.map(|server| server.version.clone()).or_else(|| previous?.version.clone()),
        commit: oldest.map_or_else(|| previous?.commit.clone(), |server| server.commit.clone()),
        format_version: upgrade::format_version(view, last_format, now),
        files: or_last(namespace.map(|n| n.files), |last| last.files),
        directories: or_last(namespace.map(|n| n.directories), |last| last.directories),
        bytes: or_last(namespace.map(|n| n.bytes), |last| last.bytes),
        data_nodes: view.datanodes.as_ref().map(|datanodes| {
            let mut status =
                datanodes::status(datanodes, previous.and_then(|last| last.data_nodes.as_ref()));
            status.balancer = datanodes::balancer::status(datanodes, decision.reason, blockers);
            let disks = cluster.datanodes.as_ref().map(|own| own.spec.storage.disks);
            status.disks = disks.map(|disks| datanodes::disks_in_force(datanodes, disks));
            status
        }),
        tablestore: backup.clone().filter(|_| is_tablestore).map(Into::into),
        backup,
        undelete: match leader {
            Some(leader) => leader.status.undelete.as_ref().map(convert::undelete),
            None => previous.and_then(|last| last.undelete.clone()),
        },
        recovery,
        hdfs_move: match leader {
            Some(leader) => hdfs_move::status(leader.status),
            None => previous.and_then(|last| last.hdfs_move.clone()).map(hdfs_move::without_leader),
        },
        survivors: continuation::survivors(view),
        members,
        columns: None,
    };
    let leader = leader.map(|leader| columns::Leader::from(leader.status));
    columns::add(status, leader.map(|leader| leader.with_datanodes(view.datanodes.as_ref())))
}

/// The condition Available: whether clients are served.
fn available(
    cluster: &ValidatedCluster,
    view: &View,
    decision: &Decision,
    blockers: &Blockers,
    reported: &ReportedBackup<'_>,
) -> ConditionValue {
    let Some(leader) = view.leader() else {
        return ConditionValue::new(false, decision.reason.as_str(), &decision.message);
    };
    let credentials_error = blockers.credentials_error.as_deref();
    if let Some(closed) = service::closed(reported, cluster.backup.as_ref(), credentials_error) {
        return closed;
    }
    let name = &leader.member.name;
    let limit = service::restore_limit(reported);
    match limit {
        Some(RestoreLimit::Restoring) => {
            ConditionValue::new(false, "Recovering", RestoreLimit::Restoring.message())
        }
        Some(RestoreLimit::Failed) => {
            ConditionValue::new(false, "RecoveryFailed", RestoreLimit::Failed.message())
        }
        Some(RestoreLimit::ReadOnly) | None if !leader.status.health.ready => {
            ConditionValue::new(false, "LeaderNotReady", why_unready(leader.member))
        }
        Some(RestoreLimit::ReadOnly) | None => {
            match (view.passive(), verdict::lockout(leader.status)) {
                (Some(passive), _) => ConditionValue::new(false, passive.name(), passive.message()),
                (None, Some(advice)) => ConditionValue::new(false, "UsersLockedOut", advice),
                (None, None) => {
                    let limit = limit.map(|own| format!(" {}", own.message())).unwrap_or_default();
                    let message = format!("The leader {name} serves clients.{limit}");
                    ConditionValue::new(true, "LeaderServes", message)
                }
            }
        }
    }
}

/// Returns the status of a resource with an invalid spec, and without another one to go on with.
pub fn invalid_spec(
    generation: i64,
    error: impl Into<Rejection>,
    previous: Option<&MetadataClusterStatus>,
    now: Timestamp,
) -> MetadataClusterStatus {
    let Rejection { reason, message } = error.into();
    stalled(generation, reason, message, previous, now)
}

/// Returns the status of a resource whose Secret cannot be created. Without it the reconcile cannot
/// continue.
pub fn secret_rejected(
    generation: i64,
    error: String,
    previous: Option<&MetadataClusterStatus>,
    now: Timestamp,
) -> MetadataClusterStatus {
    stalled(generation, OBJECT_REFUSED, error, previous, now)
}

/// Returns the status of a cluster that must not start without its declared security.
pub fn security_refused(
    generation: i64,
    Problem { reason, message }: Problem,
    previous: Option<&MetadataClusterStatus>,
    now: Timestamp,
) -> MetadataClusterStatus {
    let cause = (condition_type::SECURITY_READY, ConditionValue::new(false, reason, &message));
    let mut status = stalled(generation, Reason::SecurityInvalid.as_str(), message, previous, now);
    status.conditions.retain(|condition| condition.type_ != condition_type::SECURITY_READY);
    status.conditions.extend(with_times(generation, vec![cause], previous, now));
    status
}

/// Returns the status after a reconcile that ended early. The servers keep working, so most of the
/// previous status stays.
pub fn stalled(
    generation: i64,
    reason: &'static str,
    message: String,
    previous: Option<&MetadataClusterStatus>,
    now: Timestamp,
) -> MetadataClusterStatus {
    let summary = Summary::stalled(reason, message);
    let with_status = |status| ConditionValue { status, ..summary.ready_condition() };
    let mut values = Vec::from(summary.conditions());
    // A stop continues from its conditions ([`stop`]), unless a new spec may have ended it.
    let stopped = previous.and_then(|last| find_condition(last, condition_type::STOPPED));
    let is_stopping = stopped.is_some_and(|own| own.observed_generation == Some(generation));
    let stopped = ConditionValue::last(previous, condition_type::STOPPED).filter(|_| is_stopping);
    values.extend(stopped.map(|value| (condition_type::STOPPED, value)));
    for (type_, default, from_leader) in [
        (condition_type::AVAILABLE, Some(ConditionStatus::False), false),
        (condition_type::OBSERVERS_READY, Some(ConditionStatus::False), false),
        (condition_type::STORAGE_READY, Some(ConditionStatus::Unknown), false),
        (condition_type::INTACT, None, true),
        (condition_type::SPEC_WARNING, None, false),
        (condition_type::SPREAD, None, false),
        (condition_type::CONTINUED, None, false),
        (condition_type::TRASH_EMPTIED, None, true),
        (condition_type::TEAMS_READY, None, true),
        (condition_type::TAKEN_OVER, None, true),
        (condition_type::SECURITY_READY, None, true),
        (condition_type::IMAGE_ACCEPTED, None, true),
        (condition_type::FORMAT_CURRENT, None, true),
        (condition_type::FEATURES_AVAILABLE, None, true),
        (condition_type::OLD_OPERATORS_LOCKED_OUT, None, false),
        (condition_type::SYNCED, None, true),
        (condition_type::UPLOADING, None, true),
        (condition_type::RECOVERED, None, false),
        (condition_type::READ_ONLY, None, false),
        (condition_type::REMOTE_FENCED, None, true),
        (condition_type::BACKUP_VERIFIED, None, true),
        (condition_type::BLOCKS_BACKED_UP, None, true),
        (condition_type::WORKERS_READY, None, true),
        (condition_type::DATANODES_READY, None, true),
        (condition_type::DATANODES_EVICTABLE, None, true),
        (condition_type::DISKS_HEALTHY, None, true),
        (condition_type::BLOCKS_HEALTHY, None, true),
        (condition_type::DELETING_AHEAD_OF_BACKUP, None, true),
        (condition_type::ORPHANED_BLOCKS, None, true),
        (condition_type::BLOCKS_FROM_FUTURE, None, true),
    ] {
        let value = match (ConditionValue::last(previous, type_), default) {
            // Only the present leader can report it, and this reconcile did not ask the leader.
            (Some(_), _) if from_leader && !is_stopping => with_status(ConditionStatus::Unknown),
            (Some(last), _) => last,
            (None, Some(default)) => with_status(default),
            (None, None) => continue,
        };
        values.push((type_, value));
    }
    let conditions = with_times(generation, values, previous, now);
    let status = MetadataClusterStatus {
        observed_generation: Some(generation),
        health: Some(health::unobserved(previous, &conditions)),
        conditions,
        ..previous.cloned().unwrap_or_default()
    };
    columns::add(status, None)
}

/// Completes the conditions. The transition time stays if the status of a condition is unchanged.
fn with_times(
    generation: i64,
    values: Vec<(&'static str, ConditionValue)>,
    previous: Option<&MetadataClusterStatus>,
    now: Timestamp,
) -> Vec<Condition> {
    // Kubernetes stores whole seconds.
    let now = Timestamp::from_second(now.as_second()).unwrap_or(now);
    let conditions =
        values.into_iter().map(|(type_, ConditionValue { status, reason, message })| {
            let status = status.as_str();
            let last = previous.and_then(|previous| {
                previous.conditions.iter().find(|c| c.type_ == type_ && c.status == status)
            });
            Condition {
                type_: type_.to_owned(),
                status: status.to_owned(),
                reason,
                message: truncate(&message, 4000),
                observed_generation: Some(generation),
                last_transition_time: last
                    .map_or(Time(now), |condition| condition.last_transition_time.clone()),
            }
        });
    conditions.collect()
}

fn member_status(
    view: &View,
    member: &MemberView,
    previous: Option<&MetadataClusterStatus>,
) -> MemberStatus {
    let leader = view.leader();
    let server = member.server.as_ref();
    let leads = leader.is_some_and(|leader| leader.member.name == member.name);
    let lag = leader
        .zip(server)
        .map(|(leader, server)| leader.status.last_log_index.saturating_sub(server.applied_index));
    MemberStatus {
        name: member.name.clone(),
        role: server.map_or(MemberRole::Unknown, |server| convert::member_role(server.role, leads)),
        forced_role: forced_role(view, member, previous),
        ready: member.ready(),
        node_id: server.map(|server| server.node_id.to_string()),
        applied_index: server.map(|server| int(server.applied_index)),
        lag: lag.map(int),
        disk_used_bytes: server.map(|server| int(server.disk_used_bytes)),
        message: (!member.ready()).then(|| truncate(&sentence(why_unready(member)), 1000)),
    }
}

/// The role that was forced on a member. While no server answers, it keeps its last value.
fn forced_role(
    view: &View,
    member: &MemberView,
    previous: Option<&MetadataClusterStatus>,
) -> Option<ForcedRole> {
    match view.forced_roles() {
        Some(forced) => forced.get(&member.name).map(|role| convert::forced_role(*role)),
        None => previous?.members.iter().find(|last| last.name == member.name)?.forced_role,
    }
}

/// All roles in one line, in HDFS's terms.
fn role_list(members: &[MemberStatus], is_passive: bool) -> String {
    let role = |member: &MemberStatus| {
        let role = match member.role {
            MemberRole::Learner => "learner",
            MemberRole::Outside => "outside",
            MemberRole::Unknown => "unknown",
            _ if is_passive => names::role::STANDBY,
            MemberRole::Leader | MemberRole::Follower | MemberRole::Observer => {
                convert::hdfs_role(member.role).unwrap_or_default()
            }
        };
        format!("{}={role}", member.name)
    };
    members.iter().map(role).collect::<Vec<_>>().join(",")
}

/// The server with the lowest version, of those that answer.
fn oldest_server(view: &View) -> Option<&Status> {
    view.servers().min_by_key(|server| -> Vec<u64> {
        server.version.split(['.', '-']).map(|part| part.parse().unwrap_or(0)).collect()
    })
}

/// Returns the status without the numbers that change all the time in a healthy cluster.
fn without_volatile_numbers(status: &MetadataClusterStatus) -> MetadataClusterStatus {
    let mut status = status.clone();
    status.files = None;
    status.directories = None;
    status.bytes = None;
    status.undelete = status.undelete.map(|_| Default::default());
    for member in &mut status.members {
        member.applied_index = None;
        member.lag = None;
        member.disk_used_bytes = None;
    }
    status.data_nodes.iter_mut().for_each(datanodes::remove_volatile_numbers);
    status.health.iter_mut().for_each(health::remove_volatile_numbers);
    status.columns.iter_mut().for_each(columns::remove_volatile_numbers);
    trash::remove_volatile_numbers(&mut status);
    hdfs_move::remove_volatile_numbers(&mut status);
    backup_status::remove_volatile_numbers(&mut status);
    status
}

/// Whether the new status must be written now. If only numbers changed that change all the time,
/// the write waits until `numbers_due`.
pub fn must_write(
    previous: Option<&MetadataClusterStatus>,
    current: &MetadataClusterStatus,
    numbers_due: bool,
) -> bool {
    match previous {
        None => true,
        Some(previous) if previous == current => false,
        Some(previous) => {
            numbers_due || without_volatile_numbers(previous) != without_volatile_numbers(current)
        }
    }
}
