//! The conditions Synced, Uploading, Recovered, ReadOnly, RemoteFenced and BackupVerified. They
//! exist only with a declared backup.
//!
//! Synced, Uploading and RemoteFenced come from the present leader, after it has applied the
//! present spec. So `kubectl wait` never returns because of an outdated status. Recovered and
//! ReadOnly are replicated, so any server can report them.
//!
//! Messages have no numbers that change all the time. Those are in [`crate::status::backup::fields`].

mod ownership;
pub mod problems;
mod restore;
pub mod service;
mod upload;

use metafs_crds::{MetadataClusterStatus, condition};
use metafs_namespace::settings::TablestoreMode;

pub use self::ownership::awaited_decision;
pub(super) use self::upload::was_synced;
use super::verification;
use crate::status::condition::ConditionValue;
use crate::validate::backup::ValidatedBackup;
use crate::view::backup::ReportedBackup;

/// Another cluster owns the backup, and may be alive.
pub const WAITING_FOR_OWNER: &str = "WaitingForOwner";
/// There is a backup that must not be replaced.
pub const BACKUP_EXISTS: &str = "BackupExists";
/// The servers reject the present spec.
pub const SETTINGS_REFUSED: &str = "SettingsRefused";
/// The backup was up to date a moment ago.
pub const LAGGING: &str = "Lagging";
/// The backup has been behind for more than a minute.
pub const FAR_BEHIND: &str = "FarBehind";
/// Another cluster has taken the backup over.
pub const TAKEN_OVER: &str = "TakenOver";
/// The target time cannot be restored.
pub const TARGET_TIME_REFUSED: &str = "TargetTimeRefused";
/// A restore cannot open by itself without a loss.
pub const RESTORE_NEEDS_CHOICE: &str = "RestoreNeedsChoice";
/// [`metafs_admin_api::Problem::Other`] of an object store.
pub const STORE_ERROR: &str = "StoreError";

/// What the conditions depend on, apart from the servers' reports.
#[derive(Clone, Copy, Debug)]
pub struct ConditionInputs<'a> {
    pub backup: &'a ValidatedBackup,
    /// Whether the servers get the backup only after a raise of the format version.
    pub is_held_back: bool,
    /// Whether the format version is too low for a block backup.
    pub are_blocks_held_back: bool,
    /// Whether DataNodes are declared, or have registered.
    pub has_datanodes: bool,
    /// Number of declared DataNodes.
    pub datanodes: u32,
    /// What is wrong with the user's Secret.
    pub credentials_error: Option<&'a str>,
    /// Why the servers reject the present spec.
    pub settings_error: Option<&'a str>,
    pub previous: Option<&'a MetadataClusterStatus>,
}

/// Returns the conditions with their types.
pub fn conditions(
    reported: &ReportedBackup<'_>,
    inputs: ConditionInputs<'_>,
) -> [(&'static str, ConditionValue); 6] {
    [
        (condition::SYNCED, upload::synced(reported, inputs)),
        (condition::UPLOADING, upload::uploading(reported, inputs)),
        (condition::RECOVERED, restore::recovered(reported, inputs)),
        (condition::READ_ONLY, restore::read_only(reported, inputs)),
        (condition::REMOTE_FENCED, upload::fenced(reported, inputs)),
        (
            condition::BACKUP_VERIFIED,
            verification::condition(inputs.backup, reported, inputs.previous),
        ),
    ]
}

/// Returns why the leader's report is missing or outdated.
fn no_report(reported: &ReportedBackup<'_>, inputs: ConditionInputs<'_>) -> Option<ConditionValue> {
    if reported.leader.is_none() {
        return Some(no_leader());
    }
    if inputs.is_held_back {
        let message = "The backup starts after the raise of the format version (condition \
                       FormatCurrent). Nothing is uploaded.";
        return Some(ConditionValue::new(false, "FormatTooLow", message));
    }
    let is_outdated = !reported.settings_applied && inputs.settings_error.is_none();
    if is_outdated && !keeps_uploading(reported, inputs) {
        return Some(settings_pending());
    }
    reported
        .leader_backup()
        .is_none()
        .then(|| ConditionValue::unknown("NotReported", "The leader reports no backup."))
}

pub fn settings_pending() -> ConditionValue {
    ConditionValue::unknown("SettingsPending", "The leader has not applied the current spec yet.")
}

fn no_leader() -> ConditionValue {
    ConditionValue::unknown("NoLeader", "No leader answers.")
}

/// Whether the pending spec does not affect the upload.
fn keeps_uploading(reported: &ReportedBackup<'_>, inputs: ConditionInputs<'_>) -> bool {
    let uploads = |mode: TablestoreMode| mode == TablestoreMode::AsyncUpload;
    // Servers of version 0.1.0 report no location.
    let stays = |location: &str| location.is_empty() || location == inputs.backup.place();
    uploads(inputs.backup.settings.mode)
        && reported
            .leader_backup()
            .is_some_and(|backup| uploads(backup.mode) && stays(&backup.location))
}
