//! The condition BackupVerified.

use metafs_admin_api::{BackupVerification, UploadPhase};
use metafs_crds::{MetadataClusterStatus, TablestoreMode, condition};

use crate::convert::sentence;
use crate::status::condition::ConditionValue;
use crate::validate::backup::ValidatedBackup;
use crate::view::backup::{ReportedBackup, persistent};

pub const VERIFIED: &str = "Verified";
pub const DAMAGED: &str = "Damaged";

/// Returns the condition. Its value outlasts an election, as the result does.
pub fn condition(
    declared: &ValidatedBackup,
    reported: &ReportedBackup<'_>,
    previous: Option<&MetadataClusterStatus>,
) -> ConditionValue {
    use UploadPhase::{BackupExists, Fenced, WaitingForOwner};
    let phase = reported.upload().map(|upload| upload.phase);
    if matches!(phase, Some(BackupExists | Fenced | WaitingForOwner))
        || reported.replicated.is_some_and(|backup| backup.mode != TablestoreMode::AsyncUpload)
    {
        let message = "Only a cluster that uploads verifies its backup.";
        return ConditionValue::unknown("NotUploading", message);
    }
    if reported.blocks().is_some_and(|blocks| blocks.enabled && blocks.damaged_blocks > 0) {
        let message = "Objects of blocks are missing or changed (status.backup.blocks). The \
                       servers upload them again if a DataNode has a replica.";
        return ConditionValue::new(false, DAMAGED, message);
    }
    let Some(BackupVerification { interval_ms, last_success_ms, damage, problem, .. }) =
        reported.verification()
    else {
        let previous = previous.filter(|previous| {
            previous.backup.as_ref().is_none_or(|last| last.location == declared.place())
        });
        let last = ConditionValue::last(previous, condition::BACKUP_VERIFIED);
        let result = last.filter(|last| [VERIFIED, DAMAGED].contains(&last.reason.as_str()));
        return result.unwrap_or_else(|| {
            ConditionValue::unknown("NotReported", "No leader reports a verification.")
        });
    };
    if let Some(damage) = damage {
        let message = format!(
            "The backup is damaged: {} The leader writes a new base backup, and verifies again.",
            sentence(&damage.message)
        );
        return ConditionValue::new(false, DAMAGED, message);
    }
    if reported.blocks().is_some_and(|blocks| blocks.is_damaged()) {
        let message = "Damage was found, and the leader is checking the rest of the backup, or the \
                       history has lost objects of blocks. See status.health.";
        return ConditionValue::new(false, DAMAGED, message);
    }
    match (persistent(problem.as_ref()), last_success_ms, interval_ms) {
        (Some(problem), ..) => {
            let message = format!("The verification cannot read the backup: {}", problem.message);
            ConditionValue::unknown("VerificationFailed", message)
        }
        (None, Some(_), _) => {
            let message = "The backup was intact at status.backup.lastVerifiedTime.";
            ConditionValue::new(true, VERIFIED, message)
        }
        (None, None, Some(_)) => {
            ConditionValue::unknown("Pending", "The first verification has not ended yet.")
        }
        (None, None, None) => ConditionValue::unknown(
            "NotScheduled",
            "No verification is scheduled (verifyIntervalHours).",
        ),
    }
}
