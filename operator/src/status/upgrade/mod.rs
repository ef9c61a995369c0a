//! What the user sees of an upgrade: the image, the format version, and what waits for its raise.

pub mod events;
#[cfg(test)]
mod tests;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use metafs_crds::{FormatVersionStatus, condition};

use super::condition::ConditionValue;
use crate::decide::format::{self, Plan};
use crate::decide::image;
use crate::validate::ValidatedCluster;
use crate::view::View;
use crate::{convert, format_lock};

/// Returns `status.formatVersion`. `None`: the cluster is not formed yet.
pub fn format_version(
    view: &View,
    last: Option<&FormatVersionStatus>,
    now: Timestamp,
) -> Option<FormatVersionStatus> {
    let leader = view.leader().filter(|leader| leader.status.settings_generation.is_some());
    if leader.is_none() && last.is_none() {
        return None;
    }
    let running = view.upgrade.healthy_for.and_then(|_| last?.healthy_since.clone());
    let healthy_since = match leader.map(format::plan) {
        Some(Plan::Waiting(_) | Plan::Due(_)) => {
            running.or_else(|| convert::time(now.as_millisecond()))
        }
        Some(Plan::Blocked(..)) | None => running.filter(|_| format::wait_continues(view)),
        Some(Plan::Current | Plan::Pinned(_)) => None,
    };
    let end = |since: &Time| since.0.checked_add(view.upgrade.raise_after).ok().map(Time);
    let supported = view.servers().map(|server| server.supported_formats.newest.0).min();
    Some(FormatVersionStatus {
        current: view.format().0,
        supported: supported.or(last.map(|last| last.supported))?,
        pin: view.upgrade.pin.map(|pin| pin.0),
        raise_time: healthy_since.as_ref().and_then(end),
        healthy_since,
    })
}

pub fn conditions(cluster: &ValidatedCluster, view: &View) -> Vec<(&'static str, ConditionValue)> {
    let mut conditions = vec![
        (condition::IMAGE_ACCEPTED, image_accepted(cluster, view)),
        (condition::FORMAT_CURRENT, format_current(view)),
        (condition::FEATURES_AVAILABLE, features_available(cluster, view)),
    ];
    let lock = view.upgrade.lock.max(view.format());
    conditions.extend(format_lock::explanation(&view.cluster, lock).map(|message| {
        (condition::OLD_OPERATORS_LOCKED_OUT, ConditionValue::new(true, "FormatLocked", message))
    }));
    conditions
}

fn image_accepted(cluster: &ValidatedCluster, view: &View) -> ConditionValue {
    match image::check(view) {
        Some(check) => ConditionValue::new(false, check.reason.as_str(), check.message),
        None => {
            ConditionValue::new(true, "Accepted", format!("New pods run image {}.", cluster.image))
        }
    }
}

fn no_leader() -> ConditionValue {
    ConditionValue::unknown("NoLeader", "No leader reports the format version.")
}

fn format_current(view: &View) -> ConditionValue {
    let Some(plan) = view.leader().map(format::plan) else { return no_leader() };
    let (reason, next) = match &plan {
        Plan::Current => ("Current", "It is the newest that servers and operator support.".into()),
        Plan::Pinned(to) => {
            ("Pinned", format!("To allow version {to}, set spec.formatVersion.pin to 0."))
        }
        Plan::Blocked(to, why) => {
            ("WaitingForServers", format!("Version {to} needs all servers: {why}"))
        }
        Plan::Waiting(to) => {
            let message = format!(
                "The operator raises it to {to} when all servers have been healthy for {} s. Until \
                 then, you can roll the upgrade back.",
                view.upgrade.raise_after.as_secs()
            );
            ("WaitingForTime", message)
        }
        Plan::Due(to) => {
            ("Raising", format!("The operator raises it to {to} as soon as the cluster is ready."))
        }
    };
    let message = format!("The cluster has format version {}. {next}", view.format());
    ConditionValue::new(plan == Plan::Current, reason, message)
}

fn features_available(cluster: &ValidatedCluster, view: &View) -> ConditionValue {
    let format = view.format();
    let (_, held_back) = cluster.settings_at(format);
    if held_back.is_empty() {
        return ConditionValue::new(true, "AllAvailable", "No setting waits for a raise.");
    }
    if view.leader().is_none() {
        return no_leader();
    }
    let needs = held_back
        .iter()
        .map(|feature| format!("{} needs format version {}", feature.name, feature.format));
    let message = format!(
        "The cluster has format version {format}, so a part of the spec waits for the raise: {}.",
        needs.collect::<Vec<_>>().join("; ")
    );
    ConditionValue::new(false, "FormatTooLow", message)
}
