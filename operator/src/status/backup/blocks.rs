//! The block backup in the status: `status.backup.blocks`, its part in the condition Synced, and
//! the condition BlocksBackedUp.
//!
//! Errors can name a block, and a new message is written at once. So conditions do not quote them.

use metafs_admin_api::{self as admin, DrainState};
use metafs_crds::{BlockBackupStatus, CompleteStatus, TieredTree, condition};

use super::conditions::problems::credentials_missing;
use super::conditions::{ConditionInputs, FAR_BEHIND, LAGGING, settings_pending, was_synced};
use super::verification::DAMAGED;
use crate::backup_form::BackupForm;
use crate::convert::{int, time, truncate};
use crate::status::condition::ConditionValue;
use crate::validate::backup::ValidatedBackup;
use crate::view::backup::{BlockDelay, ReportedBackup, persistent};

/// Blocks wait for their upload.
pub const UPLOADING_BLOCKS: &str = "UploadingBlocks";
/// Requests to the store of the blocks fail.
pub const STORE_FAILED: &str = "BlockStoreFailed";
/// Blocks cannot be read from the DataNodes.
pub const TRANSFER_FAILED: &str = "BlockTransferFailed";

/// Returns the condition Synced of a cluster whose namespace is backed up.
pub fn synced(reported: &ReportedBackup<'_>, inputs: ConditionInputs<'_>) -> ConditionValue {
    let message = if inputs.backup.settings.includes_blocks() || reported.continues_blocks() {
        if let Some(unsynced) = why_unsynced(reported, inputs) {
            return unsynced;
        }
        "The backup contains the namespace and all finished blocks as of 5 seconds ago."
    } else if inputs.has_datanodes {
        "The backup contains the namespace as of 5 seconds ago. The contents of files on DataNodes \
         are not backed up (condition BlocksBackedUp)."
    } else {
        "Everything that was acknowledged until 5 seconds ago is in the backup."
    };
    ConditionValue::new(true, "Synced", message)
}

fn why_unsynced(
    reported: &ReportedBackup<'_>,
    inputs: ConditionInputs<'_>,
) -> Option<ConditionValue> {
    if inputs.are_blocks_held_back {
        let message = "The contents of files on DataNodes are not backed up until the format \
                       version is raised (condition FormatCurrent). The namespace is backed up.";
        return Some(ConditionValue::new(false, "FormatTooLow", message));
    }
    // The pending spec may name another store for the blocks.
    if !reported.settings_applied {
        return Some(settings_pending());
    }
    let Some(blocks) = reported.blocks().filter(|blocks| blocks.enabled) else {
        let message = "The leader has not started the block backup yet.";
        return Some(ConditionValue::new(false, "Starting", message));
    };
    let delay = BlockDelay::of(blocks)?;
    if let Some(error) = inputs.credentials_error {
        return Some(credentials_missing(error));
    }
    let (reason, cause) = match delay {
        BlockDelay::StoreFails => (STORE_FAILED, "Requests to the store of the blocks fail"),
        BlockDelay::TransferFails => (TRANSFER_FAILED, "Transfers from or to DataNodes fail"),
        BlockDelay::Counting => ("CountingBlocks", "The leader is still checking the blocks"),
        BlockDelay::FarBehind => (FAR_BEHIND, "Blocks have waited for more than a minute"),
        BlockDelay::Uploading if was_synced(inputs.previous) => {
            (LAGGING, "The upload of blocks is slightly behind")
        }
        BlockDelay::Uploading => (UPLOADING_BLOCKS, "Blocks wait for their upload"),
    };
    let message = format!("{cause}. See status.backup.blocks. The namespace is backed up.");
    Some(ConditionValue::new(false, reason, message))
}

/// Returns the condition BlocksBackedUp. `others` includes Synced if a backup is declared.
pub fn backed_up(
    declared: Option<&ValidatedBackup>,
    reported: &ReportedBackup<'_>,
    has_datanodes: bool,
    others: &[(&str, ConditionValue)],
) -> Option<(&'static str, ConditionValue)> {
    let is_declared = declared.is_some_and(|backup| backup.settings.includes_blocks());
    let value = if is_declared || reported.continues_blocks() {
        // Objects are of no use without the namespace that names them.
        let synced = &others.iter().find(|(type_, _)| *type_ == condition::SYNCED)?.1;
        let is_damaged = reported.blocks().is_some_and(|blocks| blocks.is_damaged())
            || reported.verification().is_some_and(|own| own.damage.is_some());
        if is_damaged && synced.reason == "Synced" {
            let message = "Damage was found in the backup. See the condition BackupVerified.";
            ConditionValue::new(false, DAMAGED, message)
        } else {
            synced.clone()
        }
    } else {
        let message = format!(
            "The contents of files on DataNodes are not backed up, and are lost with the \
             DataNodes' volumes. To back them up, set {}.blocks.enabled to true.",
            declared.map_or(BackupForm::Backup, |backup| backup.form)
        );
        has_datanodes.then(|| ConditionValue::new(false, "NotEnabled", message))?
    };
    Some((condition::BLOCKS_BACKED_UP, value))
}

/// Returns `status.backup.blocks`. It omits the counts that could be too low.
pub fn fields(blocks: &admin::BlockBackupStatus) -> BlockBackupStatus {
    let counted = |number: u64| (!blocks.counting).then(|| int(number));
    let of_upload = |number: u64| counted(number).filter(|_| blocks.enabled);
    let problem = [&blocks.problem, &blocks.transfer_problem, &blocks.deletion_problem]
        .into_iter()
        .find_map(|problem| persistent(problem.as_ref()));
    let mut status = BlockBackupStatus::default();
    status.enabled = blocks.enabled;
    status.location = Some(blocks.location.clone()).filter(|location| !location.is_empty());
    status.complete = blocks.complete.as_ref().map(complete);
    status.waiting_blocks = of_upload(blocks.waiting_blocks);
    status.waiting_bytes = of_upload(blocks.waiting_bytes);
    status.lag_seconds = of_upload(blocks.lag_ms / 1000);
    status.open_files = Some(int(blocks.open_files));
    status.borrowed_blocks = counted(blocks.borrowed_blocks);
    status.damaged_blocks = counted(blocks.damaged_blocks);
    status.only_in_store = counted(blocks.only_in_store);
    status.tiering = Some(blocks.tiering);
    status.tiered_trees = blocks.tiered_trees.iter().map(tiered_tree).collect();
    status.tiered_tree_count = Some(int(blocks.tiered_tree_count));
    status.evicting_blocks = counted(blocks.evicting_blocks);
    status.cold_striped_bytes = counted(blocks.cold_striped_bytes).filter(|bytes| *bytes > 0);
    status.loading_blocks = counted(blocks.loading_blocks);
    status.garbage_objects = Some(int(blocks.garbage_objects));
    status.garbage_bytes = Some(int(blocks.garbage_bytes));
    status.garbage_kept_by =
        Some(truncate(&blocks.garbage_kept_by.join("; "), 1000)).filter(|text| !text.is_empty());
    status.former_bytes = Some(int(blocks.former_bytes)).filter(|bytes| *bytes > 0);
    let moving = blocks.backup_move.as_ref().and_then(|own| own.summary());
    status.backup_move = moving.map(|text| truncate(&text, 1000));
    status.deleted_objects = Some(int(blocks.deleted_objects));
    status.workers = Some(int(blocks.workers));
    status.last_verified_time = blocks.verified_ms.and_then(time);
    status.running_check = blocks.running_check();
    status.stored_bytes = blocks.stored_bytes.map(int);
    status.drain_waits_for =
        Some(truncate(&blocks.drain_waits_for.join("; "), 2000)).filter(|text| !text.is_empty());
    status.problem = problem.map(|problem| truncate(&problem.message, 1000));
    status.drain = blocks.drain.map(|state| match state {
        DrainState::Draining => "Draining".into(),
        DrainState::Drained => "Drained".into(),
    });
    status
}

fn complete(reported: &admin::CompleteStatus) -> CompleteStatus {
    let latest = reported.restorable();
    let mut status = CompleteStatus::default();
    // Without the age, the message stays true while no leader answers.
    status.message =
        latest.map_or_else(|| truncate(&reported.sentence(), 1000), |own| own.to_string());
    status.time = latest.and_then(|latest| time(latest.time_ms));
    status.age_seconds = latest.map(|_| int(reported.age_ms / 1000));
    status.open_files_interval_seconds = Some(reported.interval_seconds.unwrap_or(0).into());
    status.waits_for = reported.waits_for.as_ref().map(|text| truncate(text, 1000));
    status.waiting_files =
        reported.waiting_files.iter().take(20).map(|path| truncate(path, 1000)).collect();
    status.waiting_file_count = Some(int(reported.waiting_file_count));
    status.held_blocks = Some(int(reported.held_blocks));
    status.held_bytes = Some(int(reported.held_bytes));
    let newest = reported.newest;
    status.newest_time = newest.and_then(|newest| time(newest.time_ms));
    status.newest_message = newest.filter(|own| !own.is_complete()).map(|own| own.to_string());
    status.exception_count = newest.map(|newest| int(newest.exceptions));
    let files = reported.excepted_files.iter().take(20);
    status.exceptions =
        files.map(|file| format!("{}: {}", truncate(&file.path, 1000), file.reason)).collect();
    status
}

fn tiered_tree(tree: &admin::TieredTree) -> TieredTree {
    let mut status = TieredTree::default();
    (status.path, status.policy) = (truncate(&tree.path, 1000), tree.policy.clone());
    status
}

/// Removes the values that change all the time, so that two statuses can be compared.
pub fn remove_volatile_numbers(status: &mut BlockBackupStatus) {
    (status.waiting_blocks, status.waiting_bytes) = (None, None);
    (status.lag_seconds, status.open_files) = (None, None);
    (status.evicting_blocks, status.loading_blocks) = (None, None);
    (status.garbage_objects, status.garbage_bytes, status.deleted_objects) = (None, None, None);
    (status.garbage_kept_by, status.cold_striped_bytes) = (None, None);
    if let Some(complete) = &mut status.complete {
        // Only a first time, a withdrawal, a new interval, and the start and the end of exceptions
        // are written at once.
        let all = std::mem::take(complete);
        complete.time = all.time.and(time(0));
        complete.newest_time = all.newest_time.and(time(0));
        complete.exception_count = all.exception_count.map(i64::signum);
        complete.open_files_interval_seconds = all.open_files_interval_seconds;
    }
    status.backup_move.iter_mut().for_each(|text| text.retain(|c| !c.is_ascii_digit()));
    let rare = [&mut status.borrowed_blocks, &mut status.damaged_blocks, &mut status.only_in_store];
    for count in rare.into_iter().flatten() {
        *count = count.signum();
    }
    status.stored_bytes = status.stored_bytes.and(Some(0));
    status.running_check.iter_mut().chain(&mut status.drain_waits_for).for_each(String::clear);
    status.problem.iter_mut().for_each(String::clear);
}
