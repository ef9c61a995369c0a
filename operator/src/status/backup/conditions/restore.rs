//! The conditions Recovered and ReadOnly.

use metafs_admin_api::{BackupOwner, RecoveryState, RecoveryStatus, RestoredBlocks};
use metafs_crds::{MetadataClusterStatus, condition};
use metafs_namespace::settings::TablestoreMode;

use super::ownership::{awaited_decision, waiting_for};
use super::problems::{credentials_missing, problem};
use super::service::stalled_restore;
use super::{
    ConditionInputs, SETTINGS_REFUSED, WAITING_FOR_OWNER, no_leader, no_report, settings_pending,
};
use crate::convert::sentence;
use crate::status::condition::ConditionValue;
use crate::view::backup::{ReportedBackup, is_running, persistent};

pub(super) fn recovered(
    reported: &ReportedBackup<'_>,
    inputs: ConditionInputs<'_>,
) -> ConditionValue {
    if let Some(unaccepted) = unaccepted_target(reported, inputs) {
        return unaccepted;
    }
    let Some(recovery) = reported.recovery() else { return no_recovery(reported, inputs) };
    let RecoveryStatus { state, problem: report, source, .. } = recovery;
    if is_running(*state)
        && let Some(awaited) = awaited_decision(reported, Some(inputs.backup))
    {
        return awaited;
    }
    let (reason, message) = match state {
        RecoveryState::Finished => return finished(reported),
        RecoveryState::Failed => match report {
            Some(report) => return problem(report, inputs.backup),
            None => ("Failed", "The restore failed. See the leader's log for the cause."),
        },
        RecoveryState::Waiting => match persistent(report.as_ref()) {
            Some(report) if inputs.credentials_error.is_none() => {
                return problem(report, inputs.backup);
            }
            _ => return waiting(inputs, source.as_ref()),
        },
        RecoveryState::Loading | RecoveryState::Verifying => match persistent(report.as_ref()) {
            Some(report) => return problem(report, inputs.backup),
            None if *state == RecoveryState::Loading => {
                ("Loading", "The servers are reading the backup and do not serve clients yet.")
            }
            None if recovery.finished_ms.is_some() => {
                ("Verifying", "The leader is checking that all files are readable.")
            }
            None => ("Verifying", "The servers are comparing counts and checksum with the backup."),
        },
    };
    ConditionValue::new(false, reason, message)
}

/// The condition Recovered until the leader has accepted the target time. A new resource may have
/// the kept volumes of a former one, whose restore says nothing about this time.
fn unaccepted_target(
    reported: &ReportedBackup<'_>,
    inputs: ConditionInputs<'_>,
) -> Option<ConditionValue> {
    // The pending spec may ask a finished restore for another state.
    let may_change = reported.recovery().is_some_and(|own| {
        let has_target =
            own.target_time_ms.is_some() || inputs.backup.settings.target_time.is_some();
        own.choice.is_some() && own.state == RecoveryState::Finished && has_target
    });
    let is_pending = reported.leader.is_some() && !reported.settings_applied;
    if may_change && is_pending && inputs.settings_error.is_none() {
        return Some(settings_pending());
    }
    let is_accepted = reported.settings_applied || was_recovered(inputs.previous);
    if is_accepted || !inputs.backup.settings.restores_to_a_time() {
        return None;
    }
    match inputs.settings_error {
        Some(error) => {
            let message = format!(
                "{} A targetTime needs new PersistentVolumeClaims for the servers, and those of a \
                 deleted MetadataCluster stay by default.",
                sentence(error)
            );
            Some(ConditionValue::new(false, SETTINGS_REFUSED, message))
        }
        None if reported.recovery()?.state == RecoveryState::Finished => {
            no_report(reported, inputs)
        }
        None => None,
    }
}

/// The condition Recovered while no server reports a restore.
fn no_recovery(reported: &ReportedBackup<'_>, inputs: ConditionInputs<'_>) -> ConditionValue {
    let is_declared = inputs.backup.settings.mode == TablestoreMode::Recovery;
    match (reported.leader, reported.replicated) {
        // A finished restore stays finished, even while no server answers.
        (None, _) if was_recovered(inputs.previous) => finished(reported),
        (None, _) => no_leader(),
        (Some(_), _) if !is_declared => {
            let message = "This cluster was not restored from a backup.";
            ConditionValue::new(false, "NotRecovered", message)
        }
        (Some(_), Some(_)) => waiting(inputs, None),
        (Some(_), None) => ConditionValue::unknown("NotReported", "The leader reports no restore."),
    }
}

fn finished(reported: &ReportedBackup<'_>) -> ConditionValue {
    let mut message =
        format!("FINISH: The namespace is identical to the backup.{}", about_target(reported));
    if let Some(url) = reported.recovery().and_then(|restore| restore.moved_to.as_deref()) {
        message += &format!(" Note that {}.", metafs_admin_api::backup_move::moved_warning(url));
    }
    ConditionValue::new(true, "Finished", message)
}

/// Says what the restore has made of the target time, after a space.
fn about_target(reported: &ReportedBackup<'_>) -> String {
    if reported.recovery().is_some_and(|recovery| recovery.target_applied_before) {
        " The targetTime was applied before, so this is the latest state. To go back again, write \
         the time in another way."
            .to_owned()
    } else {
        let kind = reported.recovery().and_then(RecoveryStatus::kind_of_target);
        let set_back = reported.recovery().and_then(RecoveryStatus::set_back);
        kind.into_iter().chain(set_back.as_deref()).flat_map(|sentence| [" ", sentence]).collect()
    }
}

fn waiting(inputs: ConditionInputs<'_>, source: Option<&BackupOwner>) -> ConditionValue {
    match (inputs.credentials_error, source) {
        (Some(error), _) => credentials_missing(error),
        (None, Some(_)) => {
            ConditionValue::new(false, WAITING_FOR_OWNER, waiting_for(source, inputs.backup.form))
        }
        (None, None) => ConditionValue::new(false, "Waiting", "The restore has not begun yet."),
    }
}

fn was_recovered(previous: Option<&MetadataClusterStatus>) -> bool {
    previous.is_some_and(|previous| {
        previous.conditions.iter().any(|c| c.type_ == condition::RECOVERED && c.status == "True")
    })
}

pub(super) fn read_only(
    reported: &ReportedBackup<'_>,
    inputs: ConditionInputs<'_>,
) -> ConditionValue {
    let Some(backup) = reported.replicated else {
        return match reported.leader {
            Some(_) => ConditionValue::unknown("NotReported", "The leader reports no restore."),
            None => no_leader(),
        };
    };
    if backup.closed {
        let message = "The new cluster has yet to decide whether it restores a backup.";
        return ConditionValue::unknown("NotReported", message);
    }
    if !backup.read_only {
        return ConditionValue::new(false, "Writable", "The cluster accepts writes.");
    }
    if let Some(stall) = stalled_restore(reported, Some(inputs.backup), None) {
        return ConditionValue::new(true, "RecoveryFinished", stall.message);
    }
    let (reason, message) = match backup.recovery.as_ref().map(|recovery| recovery.state) {
        Some(RecoveryState::Finished) => {
            let blocks = backup.recovery.as_ref().and_then(|recovery| recovery.blocks);
            let names = backup.recovery.as_ref().and_then(RecoveryStatus::name_incomplete_files);
            let names = names.map(|names| format!(" {names}")).unwrap_or_default();
            let offer = backup.recovery.as_ref().and_then(RecoveryStatus::offer);
            let offer = offer.map(|offer| format!(" {offer}")).unwrap_or_default();
            let message = format!(
                "The restore has finished. Writes fail with error 25021 until {}.mode is \
                 AsyncUpload or Disabled.{}{}{names}{offer}{}",
                inputs.backup.form,
                about_target(reported),
                cost_of_opening(blocks, inputs),
                differing_settings(reported)
            );
            return ConditionValue::new(true, "RecoveryFinished", message);
        }
        Some(RecoveryState::Failed) => (
            "RecoveryFailed",
            "The restore failed. See the condition Recovered for the cause and what to do.",
        ),
        Some(RecoveryState::Waiting | RecoveryState::Loading | RecoveryState::Verifying) | None => {
            ("Recovering", "The cluster is being restored. Writes fail with error 25021.")
        }
    };
    ConditionValue::new(true, reason, message)
}

/// Names the settings that are not as in the backup, after a space.
fn differing_settings(reported: &ReportedBackup<'_>) -> String {
    let differences = reported.recovery().and_then(|found| found.settings_differences.as_ref());
    let names = Vec::from_iter(differences.into_iter().flatten().map(|found| found.name.as_str()));
    if names.is_empty() {
        return String::new();
    }
    let names = names.join(", ");
    format!(" These settings differ from the backup: {names}. `metactl recovery` shows the values.")
}

/// Says what has become of the blocks since the restored time, after a space.
fn cost_of_opening(blocks: Option<RestoredBlocks>, inputs: ConditionInputs<'_>) -> String {
    match blocks {
        None if inputs.backup.settings.restores_to_a_time() => {
            " The leader has not counted lost and orphaned blocks yet.".into()
        }
        Some(blocks) if blocks != RestoredBlocks::default() => {
            let (reported, declared) = (blocks.reported_datanodes, u64::from(inputs.datanodes));
            format!(
                " Files that have lost blocks: {}. Files that will lose later appends: {}. Files \
                 that may have wrong bytes: {}. Files that were being written: {}. Newer \
                 blocks that will become orphans: {}. {reported} of {} DataNodes have reported.",
                blocks.files_with_lost_blocks,
                blocks.files_to_cut_back,
                blocks.suspect_files,
                blocks.open_files,
                blocks.orphaned_blocks,
                declared.max(reported)
            )
        }
        _ => String::new(),
    }
}
