//! Converts between the servers' types and the types of the resource.
//!
//! Both are public formats: one is the JSON of the admin API, the other the schema of the resource.
//! They have few differences, such as whole seconds and signed integers in Kubernetes. No `match`
//! here has a wildcard, so a new variant on either side does not compile until it is handled.

use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use metafs_admin_api as admin;
use metafs_crds as crds;
use metafs_namespace::settings;

use crate::names::role;

/// Converts a counter. Kubernetes has no unsigned integers.
pub fn int(value: u64) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}

/// Converts the number of pods or other objects.
pub fn count(value: usize) -> i32 {
    i32::try_from(value).unwrap_or(i32::MAX)
}

/// Converts milliseconds since the epoch. Kubernetes stores whole seconds.
pub fn time(ms: i64) -> Option<Time> {
    Timestamp::from_second(ms.div_euclid(1000)).ok().map(Time)
}

/// Returns the time from `then` to `now`. It is never negative, although the clock of the API
/// server may differ.
pub fn time_since(then: Option<Timestamp>, now: Timestamp) -> Duration {
    then.and_then(|then| Duration::try_from(now.duration_since(then)).ok()).unwrap_or_default()
}

/// Converts the role of a server. `leads`: the server is the present leader. An old leader that
/// does not know its successor yet counts as a follower.
pub fn member_role(role: admin::Role, leads: bool) -> crds::MemberRole {
    match role {
        admin::Role::Active if leads => crds::MemberRole::Leader,
        admin::Role::Active | admin::Role::Standby => crds::MemberRole::Follower,
        admin::Role::Observer => crds::MemberRole::Observer,
        admin::Role::Learner => crds::MemberRole::Learner,
        admin::Role::None => crds::MemberRole::Outside,
    }
}

/// Returns HDFS's name of a role. `None`: the server is nothing to Hadoop clients.
pub fn hdfs_role(role: crds::MemberRole) -> Option<&'static str> {
    match role {
        crds::MemberRole::Leader => Some(role::ACTIVE),
        crds::MemberRole::Follower => Some(role::STANDBY),
        crds::MemberRole::Observer => Some(role::OBSERVER),
        crds::MemberRole::Learner | crds::MemberRole::Outside | crds::MemberRole::Unknown => None,
    }
}

pub fn forced_role(role: settings::DeclaredRole) -> crds::ForcedRole {
    match role {
        settings::DeclaredRole::Standby => crds::ForcedRole::Standby,
        settings::DeclaredRole::Observer => crds::ForcedRole::Observer,
    }
}

pub fn recovery_state(state: admin::RecoveryState) -> crds::RecoveryState {
    match state {
        admin::RecoveryState::Waiting => crds::RecoveryState::Waiting,
        admin::RecoveryState::Loading => crds::RecoveryState::Loading,
        admin::RecoveryState::Verifying => crds::RecoveryState::Verifying,
        admin::RecoveryState::Finished => crds::RecoveryState::Finish,
        admin::RecoveryState::Failed => crds::RecoveryState::Failed,
    }
}

pub fn backup_owner(owner: &admin::BackupOwner) -> crds::BackupOwner {
    let admin::BackupOwner { cluster_id, name, epoch } = owner;
    crds::BackupOwner { cluster_id: cluster_id.clone(), name: name.clone(), epoch: int(*epoch) }
}

pub fn backup_summary(backup: &admin::Backup) -> crds::BackupSummary {
    let admin::Backup { cluster_id, cluster_name, directories, files, bytes, last_write_ms } =
        backup;
    crds::BackupSummary {
        cluster_id: cluster_id.clone(),
        cluster_name: cluster_name.clone(),
        directories: int(*directories),
        files: int(*files),
        bytes: int(*bytes),
        last_write_time: time(*last_write_ms),
    }
}

pub fn undelete(kept: &admin::UndeleteStatus) -> crds::UndeleteStatus {
    crds::UndeleteStatus {
        deletions: int(kept.deletions),
        files: int(kept.files),
        bytes: int(kept.bytes),
        space_bytes: int(kept.space_bytes),
    }
}

pub fn backfill(progress: &admin::Progress) -> crds::BackfillStatus {
    let admin::Progress { rows_done, rows_total, percent, rows_per_second, eta_seconds } =
        *progress;
    crds::BackfillStatus {
        percent: percent.into(),
        rows: int(rows_done),
        rows_total: int(rows_total),
        rows_per_second: int(rows_per_second),
        eta_seconds: eta_seconds.map(int),
    }
}

/// Ends a text with a period. Texts from servers and from Kubernetes may have one or not.
pub fn sentence(text: impl Into<String>) -> String {
    let mut text = text.into();
    if !text.is_empty() && !text.ends_with('.') {
        text.push('.');
    }
    text
}

/// Truncates texts from servers and from Kubernetes, because the size of a resource is limited.
pub fn truncate(text: &str, characters: usize) -> String {
    text.chars().take(characters).collect()
}
