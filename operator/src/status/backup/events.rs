//! Events about backup and restore, from the differences of two statuses.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use metafs_admin_api::UploadPhase;
use metafs_crds::{MetadataClusterStatus, RecoveryState, RecoveryStatus, condition};

use super::blocks::{STORE_FAILED, TRANSFER_FAILED};
use super::verification::{DAMAGED, VERIFIED};
use crate::events::ClusterEvent;
use crate::status::backup::conditions::problems::PROBLEMS;
use crate::status::backup::conditions::{
    BACKUP_EXISTS, FAR_BEHIND, LAGGING, SETTINGS_REFUSED, STORE_ERROR, TAKEN_OVER,
    WAITING_FOR_OWNER,
};

/// Returns the events for a change of the status.
pub fn changes(
    previous: Option<&MetadataClusterStatus>,
    current: &MetadataClusterStatus,
) -> Vec<ClusterEvent> {
    let change = Change { previous, current };
    let mut events = Vec::new();
    upload_events(change, &mut events);
    problem_events(change, &mut events);
    events.extend(block_problem(change));
    restore_events(change, &mut events);
    verification_events(change, &mut events);
    events
}

#[derive(Clone, Copy)]
struct Change<'a> {
    previous: Option<&'a MetadataClusterStatus>,
    current: &'a MetadataClusterStatus,
}

impl<'a> Change<'a> {
    /// The previous and the current condition of a type.
    fn condition(self, type_: &str) -> (Option<&'a Condition>, Option<&'a Condition>) {
        let find = |status: &'a MetadataClusterStatus| {
            status.conditions.iter().find(|condition| condition.type_ == type_)
        };
        (self.previous.and_then(find), find(self.current))
    }

    /// The condition, if it has one of these reasons now and had another one before.
    fn new_reason(self, type_: &str, reasons: &[&str]) -> Option<&'a Condition> {
        let (previous, current) = self.condition(type_);
        let current = current.filter(|current| reasons.contains(&current.reason.as_str()))?;
        previous.is_none_or(|previous| previous.reason != current.reason).then_some(current)
    }
}

fn is_true(condition: Option<&Condition>) -> bool {
    condition.is_some_and(|condition| condition.status == "True")
}

fn is_false(condition: Option<&Condition>) -> bool {
    condition.is_some_and(|condition| condition.status == "False")
}

fn upload_events(change: Change<'_>, events: &mut Vec<ClusterEvent>) {
    let mut add = |reason, message: &str| {
        events.push(ClusterEvent::normal(reason, "Upload", message));
    };
    // The condition is Unknown while no leader answers. That is no change of the upload.
    let (previous, current) = change.condition(condition::UPLOADING);
    if is_true(current) && (previous.is_none() || is_false(previous)) {
        add("UploadStarted", "The leader is uploading the namespace.");
    }
    let is_disabled = current.is_some_and(|current| current.reason == "Disabled");
    if is_false(current) && is_true(previous) && is_disabled {
        add("UploadStopped", "The upload was switched off.");
    }
    let phase = |status: &MetadataClusterStatus| super::fields::shown(status)?.phase;
    let (old, new) = (change.previous.and_then(phase), phase(change.current));
    if old != Some(UploadPhase::Backfill) && new == Some(UploadPhase::Backfill) {
        add("BackfillStarted", "The leader is writing a base backup.");
    }
    if old == Some(UploadPhase::Backfill) && new == Some(UploadPhase::Tailing) {
        add("BackfillFinished", "The base backup is complete.");
    }
    let (previous, current) = change.condition(condition::SYNCED);
    // A short lag or an election is not worth an event, nor is its end.
    let was_interrupted =
        previous.is_some_and(|previous| [LAGGING, "NoLeader"].contains(&previous.reason.as_str()));
    if is_true(current) && !is_true(previous) && !was_interrupted {
        add("Synced", "The backup is up to date.");
    }
    if let Some(far_behind) = change.new_reason(condition::SYNCED, &[FAR_BEHIND]) {
        events.push(ClusterEvent::warning("SyncLost", "Upload", &far_behind.message));
    }
}

/// Problems of upload and restore, and their ends.
fn problem_events(change: Change<'_>, events: &mut Vec<ClusterEvent>) {
    let problems = [&PROBLEMS[..], &[STORE_ERROR]].concat();
    let (begins, ends) = match change.current.tablestore {
        Some(_) => ("TablestoreProblem", "TablestoreProblemEnded"),
        None => ("BackupProblem", "BackupProblemEnded"),
    };
    for (type_, action) in [(condition::UPLOADING, "Upload"), (condition::RECOVERED, "Recover")] {
        // For a failed restore there is the event RecoveryFailed.
        let restore_failed = type_ == condition::RECOVERED
            && change
                .current
                .recovery
                .as_ref()
                .is_some_and(|recovery| recovery.state == RecoveryState::Failed);
        if let Some(new) = change.new_reason(type_, &problems).filter(|_| !restore_failed) {
            let message = format!("{}: {}", new.reason, new.message);
            events.push(ClusterEvent::warning(begins, action, message));
        }
        let is_problem = |condition: &&Condition| problems.contains(&condition.reason.as_str());
        let (previous, current) = change.condition(type_);
        let has_ended =
            current.is_some_and(|current| current.status != "Unknown" && !is_problem(&current));
        if let Some(previous) = previous.filter(is_problem).filter(|_| has_ended) {
            let message = format!("The problem {} is resolved.", previous.reason);
            events.push(ClusterEvent::normal(ends, action, message));
        }
        if let Some(waiting) = change.new_reason(type_, &[WAITING_FOR_OWNER]) {
            events.push(ClusterEvent::warning(WAITING_FOR_OWNER, action, &waiting.message));
        }
    }
    if let Some(exists) = change.new_reason(condition::UPLOADING, &[BACKUP_EXISTS]) {
        events.push(ClusterEvent::warning(BACKUP_EXISTS, "Upload", &exists.message));
    }
    if let Some(fenced) = change.new_reason(condition::REMOTE_FENCED, &[TAKEN_OVER]) {
        events.push(ClusterEvent::warning("RemoteFenced", "Upload", &fenced.message));
    }
    let (previous, current) = change.condition(condition::REMOTE_FENCED);
    if is_true(previous) && is_false(current) {
        let message = "This cluster can write its backup again.";
        events.push(ClusterEvent::normal("RemoteFenceLifted", "Upload", message));
    }
    if let Some(refused) = change.new_reason(condition::READY, &[SETTINGS_REFUSED]) {
        events.push(ClusterEvent::warning(SETTINGS_REFUSED, "ApplySettings", &refused.message));
    }
}

fn block_problem(change: Change<'_>) -> Option<ClusterEvent> {
    let new = change.new_reason(condition::SYNCED, &[STORE_FAILED, TRANSFER_FAILED])?;
    let problem = change.current.backup.as_ref()?.blocks.as_ref()?.problem.as_ref()?;
    let message = format!("{}: {problem}", new.reason);
    Some(ClusterEvent::warning("BlockBackupProblem", "Upload", message))
}

fn verification_events(change: Change<'_>, events: &mut Vec<ClusterEvent>) {
    if let Some(damaged) = change.new_reason(condition::BACKUP_VERIFIED, &[DAMAGED]) {
        events.push(ClusterEvent::warning("BackupDamaged", "Verify", &damaged.message));
    }
    if change.new_reason(condition::BACKUP_VERIFIED, &[VERIFIED]).is_some() {
        let message = "The leader has read the whole backup, and found it intact.";
        events.push(ClusterEvent::normal("BackupVerified", "Verify", message));
    }
}

fn restore_events(change: Change<'_>, events: &mut Vec<ClusterEvent>) {
    let Some(recovery) = &change.current.recovery else { return };
    let previous = change.previous.and_then(|previous| previous.recovery.as_ref());
    if previous.map(|previous| previous.state) != Some(recovery.state) {
        events.push(restore_event(recovery));
    }
    let (previous, current) = change.condition(condition::READ_ONLY);
    if is_true(previous) && is_false(current) {
        events.push(ClusterEvent::normal("Writable", "Recover", "The cluster accepts writes."));
    }
}

/// The event for a new state of the restore.
fn restore_event(recovery: &RecoveryStatus) -> ClusterEvent {
    let source = recovery.source.as_ref().map_or("", |source| source.name.as_str());
    let of = if source.is_empty() { String::new() } else { format!(" of {source}") };
    let explanation = recovery.message.clone().unwrap_or_default();
    let (reason, message) = match recovery.state {
        RecoveryState::Waiting => ("RecoveryWaiting", explanation),
        RecoveryState::Loading => ("RecoveryLoading", format!("Reading the backup{of}.")),
        RecoveryState::Verifying => {
            ("RecoveryVerifying", format!("Comparing the restored namespace with the backup{of}."))
        }
        RecoveryState::Finish => ("RecoveryFinished", restore_summary(recovery, &of)),
        RecoveryState::Failed => {
            let reason = recovery.reason.clone().unwrap_or_default();
            return ClusterEvent::warning(
                "RecoveryFailed",
                "Recover",
                format!("{reason}: {explanation}"),
            );
        }
    };
    ClusterEvent::normal(reason, "Recover", message)
}

fn restore_summary(recovery: &RecoveryStatus, of: &str) -> String {
    let count = |number: Option<i64>| number.unwrap_or_default();
    let not_uploaded = match recovery.not_uploaded_entries {
        Some(0) => " No later changes are missing.".to_owned(),
        Some(entries) => format!(" {entries} later log entries had not been backed up."),
        None => String::new(),
    };
    format!(
        "FINISH: Restored {} directories, {} files and {} bytes{of}, up to log index {}.\
         {not_uploaded}",
        count(recovery.directories),
        count(recovery.files),
        count(recovery.bytes),
        count(recovery.recovered_index),
    )
}
