//! Why the search for a backup, or a restore, keeps the cluster from serving clients.

use metafs_admin_api::{Problem, ProblemReport, RecoveryState, UploadPhase};

use super::ownership::backup_exists;
use super::problems::{credentials_missing, keeps_failing, problem, problem_reason};
use super::{BACKUP_EXISTS, RESTORE_NEEDS_CHOICE, TARGET_TIME_REFUSED};
use crate::convert::sentence;
use crate::status::condition::ConditionValue;
use crate::validate::backup::ValidatedBackup;
use crate::view::backup::{ReportedBackup, is_running, persistent};

/// Returns why a new cluster serves no client yet. `None`: it does, or has another reason.
pub fn closed(
    reported: &ReportedBackup<'_>,
    backup: Option<&ValidatedBackup>,
    credentials_error: Option<&str>,
) -> Option<ConditionValue> {
    let backup = backup?;
    let form = backup.form;
    reported.replicated.filter(|backup| backup.closed)?;
    let upload = reported.upload();
    if let Some(upload) = upload.filter(|upload| upload.phase == UploadPhase::BackupExists) {
        return Some(ConditionValue::new(false, BACKUP_EXISTS, backup_exists(upload, form, true)));
    }
    let report = persistent(upload.and_then(|upload| upload.problem.as_ref()));
    let cause =
        credentials_error.map(credentials_missing).or(report.map(|report| problem(report, backup)));
    Some(match cause {
        Some(cause) if cause.reason == TARGET_TIME_REFUSED => cause,
        // The search has its answer, and an empty start would lose the files of that backup.
        Some(cause) if cause.reason == problem_reason(Problem::NoCopy) => {
            let message = format!("The new cluster serves no client, because {}.", cause.message);
            ConditionValue { message, ..cause }
        }
        Some(ConditionValue { status, reason, message }) => {
            let message = format!(
                "The new cluster serves no client until it has looked for an existing backup. This \
                 fails: {message} With {form}.mode Disabled the cluster starts empty."
            );
            ConditionValue { status, reason, message }
        }
        None => {
            let message = "The new cluster is checking for a backup before it serves clients.";
            ConditionValue::new(false, "LookingForBackup", message)
        }
    })
}

/// Returns why a restore does not open by itself, and what the user can choose.
pub fn stalled_restore(
    reported: &ReportedBackup<'_>,
    backup: Option<&ValidatedBackup>,
    datanodes_wait: Option<&str>,
) -> Option<ConditionValue> {
    let stall = reported.recovery()?.stall_message(&backup?.form.to_string())?;
    let sentences = ["The restored cluster stays read-only."].into_iter().chain(datanodes_wait);
    let message = Vec::from_iter(sentences.chain([stall.as_str()])).join(" ");
    Some(ConditionValue::new(false, RESTORE_NEEDS_CHOICE, message))
}

/// Returns why a running restore [keeps failing](keeps_failing).
pub fn held_up(
    reported: &ReportedBackup<'_>,
    backup: Option<&ValidatedBackup>,
    credentials_error: Option<&str>,
) -> Option<ConditionValue> {
    let restore = reported.recovery().filter(|restore| is_running(restore.state))?;
    let report = restore.problem.as_ref().filter(|report| keeps_failing(report))?;
    let cause = match credentials_error {
        Some(error) => credentials_missing(error),
        None => problem(report, backup?),
    };
    let message = format!(
        "No client is served, because the restore keeps failing: {} The restore continues when \
         you have removed the cause.",
        sentence(&cause.message)
    );
    Some(ConditionValue { message, ..cause })
}

/// Returns why a restore waits for another target time.
pub fn refused_target(reported: &ReportedBackup<'_>) -> Option<ConditionValue> {
    let ProblemReport { kind, message, .. } = reported.recovery()?.problem.as_ref()?;
    (*kind == Problem::TargetTimeRefused)
        .then(|| ConditionValue::new(false, TARGET_TIME_REFUSED, message))
}

/// How a restore limits the service for clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RestoreLimit {
    /// The restore is running: neither reads nor writes.
    Restoring,
    /// The restore failed: neither reads nor writes.
    Failed,
    /// The restore has finished: only reads.
    ReadOnly,
}

/// Returns the limit that a restore sets at present.
pub fn restore_limit(reported: &ReportedBackup<'_>) -> Option<RestoreLimit> {
    let backup = reported.replicated.filter(|backup| backup.read_only)?;
    Some(match backup.recovery.as_ref().map(|recovery| recovery.state) {
        Some(RecoveryState::Finished) => RestoreLimit::ReadOnly,
        Some(RecoveryState::Failed) => RestoreLimit::Failed,
        Some(RecoveryState::Waiting | RecoveryState::Loading | RecoveryState::Verifying) | None => {
            RestoreLimit::Restoring
        }
    })
}

impl RestoreLimit {
    pub fn message(self) -> &'static str {
        match self {
            RestoreLimit::Restoring => {
                "The cluster is being restored, and serves no client meanwhile (status.recovery)."
            }
            RestoreLimit::Failed => {
                "The restore failed (condition Recovered), so no client is served."
            }
            RestoreLimit::ReadOnly => {
                "The cluster is read-only after a restore (condition ReadOnly)."
            }
        }
    }
}
