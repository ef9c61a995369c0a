//! The conditions Synced, Uploading and RemoteFenced.

use metafs_admin_api::{UploadPhase, UploadStatus};
use metafs_crds::{MetadataClusterStatus, condition};
use metafs_namespace::settings::TablestoreMode;

use super::ownership::{awaited_decision, backup_exists, taken_over, waiting_for};
use super::problems::{credentials_missing, problem};
use super::{
    BACKUP_EXISTS, ConditionInputs, FAR_BEHIND, LAGGING, SETTINGS_REFUSED, TAKEN_OVER,
    WAITING_FOR_OWNER, no_report,
};
use crate::status::backup::blocks;
use crate::status::condition::ConditionValue;
use crate::view::backup::{ReportedBackup, is_far_behind, persistent};

/// Returns the upload, or why there is none.
fn upload<'a>(
    reported: &ReportedBackup<'a>,
    inputs: ConditionInputs<'_>,
) -> Result<&'a UploadStatus, ConditionValue> {
    if let Some(no_report) = no_report(reported, inputs) {
        return Err(no_report);
    }
    if let Some(error) = inputs.settings_error {
        return Err(ConditionValue::new(false, SETTINGS_REFUSED, error));
    }
    match reported.leader_backup().map(|backup| backup.mode) {
        Some(TablestoreMode::AsyncUpload) => {
            if let Some(awaited) = awaited_decision(reported, Some(inputs.backup)) {
                return Err(awaited);
            }
        }
        Some(TablestoreMode::Recovery) => {
            let message = "The cluster is being restored, or is read-only after a restore. Nothing \
                           is uploaded.";
            return Err(ConditionValue::new(false, "Recovering", message));
        }
        Some(TablestoreMode::Disabled) | None => {
            let message = format!("{}.mode is Disabled. Nothing is uploaded.", inputs.backup.form);
            return Err(ConditionValue::new(false, "Disabled", message));
        }
    }
    reported.upload().ok_or_else(|| match inputs.credentials_error {
        Some(error) => credentials_missing(error),
        None => ConditionValue::unknown("Starting", "The leader has not started to upload yet."),
    })
}

/// Returns what prevents the upload.
fn upload_blocker(upload: &UploadStatus, inputs: ConditionInputs<'_>) -> Option<ConditionValue> {
    let (owner, form) = (upload.owner.as_ref(), inputs.backup.form);
    match upload.phase {
        UploadPhase::Fenced => {
            return Some(ConditionValue::new(false, "Fenced", taken_over(owner, form)));
        }
        UploadPhase::WaitingForOwner => {
            return Some(ConditionValue::new(false, WAITING_FOR_OWNER, waiting_for(owner, form)));
        }
        UploadPhase::BackupExists => {
            return Some(ConditionValue::new(
                false,
                BACKUP_EXISTS,
                backup_exists(upload, form, false),
            ));
        }
        UploadPhase::Starting
        | UploadPhase::TakingOver
        | UploadPhase::Backfill
        | UploadPhase::Tailing => {}
    }
    inputs.credentials_error.map(credentials_missing).or_else(|| {
        persistent(upload.problem.as_ref()).map(|report| problem(report, inputs.backup))
    })
}

pub(super) fn synced(reported: &ReportedBackup<'_>, inputs: ConditionInputs<'_>) -> ConditionValue {
    let upload = match upload(reported, inputs) {
        Ok(upload) => upload,
        Err(value) => return value,
    };
    if upload.synced {
        return blocks::synced(reported, inputs);
    }
    if let Some(blocker) = upload_blocker(upload, inputs) {
        return blocker;
    }
    let (reason, message) = match upload.phase {
        UploadPhase::Backfill => ("Backfilling", "The leader is still writing the base backup."),
        UploadPhase::Tailing if is_far_behind(upload) => {
            (FAR_BEHIND, "The backup has been behind for more than a minute.")
        }
        UploadPhase::Tailing if was_synced(inputs.previous) => {
            (LAGGING, "The backup was up to date a moment ago, and is slightly behind now.")
        }
        UploadPhase::Tailing => ("CatchingUp", "The backup is not up to date yet."),
        UploadPhase::Starting
        | UploadPhase::TakingOver
        | UploadPhase::WaitingForOwner
        | UploadPhase::BackupExists
        | UploadPhase::Fenced => ("Starting", "The leader is inspecting the store."),
    };
    ConditionValue::new(false, reason, message)
}

pub fn was_synced(previous: Option<&MetadataClusterStatus>) -> bool {
    previous.is_some_and(|previous| {
        let mut conditions = previous.conditions.iter();
        conditions
            .any(|c| c.type_ == condition::SYNCED && (c.status == "True" || c.reason == LAGGING))
    })
}

pub(super) fn uploading(
    reported: &ReportedBackup<'_>,
    inputs: ConditionInputs<'_>,
) -> ConditionValue {
    let upload = match upload(reported, inputs) {
        Ok(upload) => upload,
        Err(value) => return value,
    };
    if let Some(blocker) = upload_blocker(upload, inputs) {
        return blocker;
    }
    match upload.phase {
        UploadPhase::Backfill => {
            ConditionValue::new(true, "Backfilling", "The leader is writing the base backup.")
        }
        UploadPhase::Tailing => {
            ConditionValue::new(true, "Tailing", "The leader is writing the journal.")
        }
        UploadPhase::TakingOver => {
            let message = "The leader is taking over the backup from its previous owner.";
            ConditionValue::new(false, "TakingOver", message)
        }
        UploadPhase::Starting
        | UploadPhase::WaitingForOwner
        | UploadPhase::BackupExists
        | UploadPhase::Fenced => {
            ConditionValue::new(false, "Starting", "The leader is inspecting the store.")
        }
    }
}

pub(super) fn fenced(reported: &ReportedBackup<'_>, inputs: ConditionInputs<'_>) -> ConditionValue {
    if let Some(no_report) = no_report(reported, inputs) {
        return no_report;
    }
    match reported.upload() {
        Some(upload) if upload.phase == UploadPhase::Fenced => ConditionValue::new(
            true,
            TAKEN_OVER,
            taken_over(upload.owner.as_ref(), inputs.backup.form),
        ),
        _ => {
            let message = "No other cluster has taken the backup over.";
            ConditionValue::new(false, "NotFenced", message)
        }
    }
}
