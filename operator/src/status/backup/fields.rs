//! `status.tablestore` and `status.recovery`. While no leader answers, the numbers keep their last
//! values.

use metafs_admin_api as admin;
use metafs_crds::{
    BackfillStatus, MetadataClusterStatus, RecoveryState, RecoveryStatus, TablestoreStatus,
};
use metafs_namespace::settings;

use crate::convert::{self, int, time};
use crate::status::condition::{ConditionStatus, ConditionValue};
use crate::validate::backup::ValidatedTablestore;
use crate::view::backup::{ReportedBackup, coarse_percent};

/// Returns `status.tablestore`.
pub fn tablestore(
    tablestore: &ValidatedTablestore,
    reported: &ReportedBackup<'_>,
    previous: Option<&MetadataClusterStatus>,
) -> TablestoreStatus {
    let table_prefix = tablestore.settings.table_prefix.clone();
    let previous = previous
        .and_then(|previous| previous.tablestore.clone())
        .filter(|previous| previous.table_prefix == table_prefix);
    let mode = reported.replicated.map(|backup| backup.mode);
    let Some(upload) = reported.upload() else {
        let previous = previous.unwrap_or_else(|| empty(table_prefix));
        return TablestoreStatus {
            mode: mode.or(previous.mode),
            existing_backup: previous.existing_backup.filter(|_| reported.leader.is_none()),
            phase: None,
            lag_entries: None,
            lag_seconds: None,
            backfill: None,
            ..previous
        };
    };
    let admin::UploadStatus {
        phase,
        synced: _,
        problem: _,
        existing_backup,
        owner,
        checkpoint_index,
        checkpoint_time_ms,
        lag_entries,
        lag_ms,
        backfill,
    } = upload;
    let has_checkpoint = *checkpoint_time_ms > 0;
    TablestoreStatus {
        mode,
        phase: Some(*phase),
        owner: owner.as_ref().map(convert::backup_owner),
        existing_backup: existing_backup.as_ref().map(convert::backup_summary),
        table_prefix,
        checkpoint_index: has_checkpoint.then(|| int(*checkpoint_index)),
        checkpoint_time: has_checkpoint.then(|| time(*checkpoint_time_ms)).flatten(),
        lag_entries: Some(int(*lag_entries)),
        lag_seconds: Some(int(lag_ms / 1000)),
        backfill: backfill.as_ref().map(convert::backfill),
    }
}

fn empty(table_prefix: String) -> TablestoreStatus {
    TablestoreStatus {
        mode: None,
        phase: None,
        owner: None,
        existing_backup: None,
        table_prefix,
        checkpoint_index: None,
        checkpoint_time: None,
        lag_entries: None,
        lag_seconds: None,
        backfill: None,
    }
}

/// Returns `status.recovery`. `recovered` is the condition Recovered.
pub fn recovery(
    tablestore: &ValidatedTablestore,
    reported: &ReportedBackup<'_>,
    recovered: &ConditionValue,
    previous: Option<&MetadataClusterStatus>,
) -> Option<RecoveryStatus> {
    let previous = previous.and_then(|previous| previous.recovery.clone());
    let is_recovered = recovered.status == ConditionStatus::True;
    let reason = (!is_recovered).then(|| recovered.reason.clone());
    let message = (!is_recovered).then(|| recovered.message.chars().take(4000).collect());
    let Some(recovery) = reported.recovery() else {
        let is_declared = tablestore.settings.mode == settings::TablestoreMode::Recovery;
        return match (previous, is_declared) {
            (Some(previous), true) => Some(RecoveryStatus { reason, message, ..previous }),
            (Some(previous), false) if reported.replicated.is_none() => Some(previous),
            (None, true) => Some(waiting(reason, message)),
            (_, false) => None,
        };
    };
    let admin::RecoveryStatus {
        state,
        problem: _,
        source,
        progress,
        recovered_index,
        recovered_time_ms,
        not_uploaded_entries,
        started_ms,
        finished_ms,
    } = recovery;
    let state = convert::recovery_state(*state);
    let BackfillStatus { percent, rows, rows_total, rows_per_second, eta_seconds } =
        convert::backfill(progress);
    let is_loading = state == RecoveryState::Loading;
    // The counts are those at the end of the restore. Later changes of the namespace do not count.
    let is_finished = state == RecoveryState::Finish;
    let counted = previous.filter(|previous| is_finished && previous.directories.is_some());
    let namespace = reported.leader.filter(|_| is_finished).map(|leader| &leader.namespace);
    let (directories, files, bytes) = match counted {
        Some(counted) => (counted.directories, counted.files, counted.bytes),
        None => (
            namespace.map(|namespace| int(namespace.directories)),
            namespace.map(|namespace| int(namespace.files)),
            namespace.map(|namespace| int(namespace.bytes)),
        ),
    };
    Some(RecoveryStatus {
        state,
        reason,
        message,
        source: source.as_ref().map(convert::backup_owner),
        percent,
        rows,
        rows_total,
        rows_per_second: is_loading.then_some(rows_per_second),
        eta_seconds: eta_seconds.filter(|_| is_loading),
        recovered_index: recovered_index.map(int),
        recovered_time: recovered_time_ms.and_then(time),
        not_uploaded_entries: not_uploaded_entries.map(int),
        directories,
        files,
        bytes,
        started: started_ms.and_then(time),
        finished: finished_ms.and_then(time),
    })
}

/// Returns the status of a restore that no server reports yet.
fn waiting(reason: Option<String>, message: Option<String>) -> RecoveryStatus {
    RecoveryStatus {
        state: RecoveryState::Waiting,
        reason,
        message,
        source: None,
        percent: 0,
        rows: 0,
        rows_total: 0,
        rows_per_second: None,
        eta_seconds: None,
        recovered_index: None,
        recovered_time: None,
        not_uploaded_entries: None,
        directories: None,
        files: None,
        bytes: None,
        started: None,
        finished: None,
    }
}

/// Removes the numbers that change all the time, so that two statuses can be compared. Percentages
/// are rounded.
pub fn remove_volatile_numbers(status: &mut MetadataClusterStatus) {
    let coarse = |percent: i32| i32::from(coarse_percent(u8::try_from(percent).unwrap_or(0)));
    if let Some(tablestore) = &mut status.tablestore {
        tablestore.checkpoint_index = None;
        tablestore.checkpoint_time = None;
        tablestore.lag_entries = None;
        tablestore.lag_seconds = None;
        // The backup of a living cluster changes all the time.
        if let Some(backup) = &mut tablestore.existing_backup {
            (backup.directories, backup.files, backup.bytes) = (0, 0, 0);
            backup.last_write_time = None;
        }
        if let Some(backfill) = &mut tablestore.backfill {
            *backfill = BackfillStatus {
                percent: coarse(backfill.percent),
                rows: 0,
                rows_total: 0,
                rows_per_second: 0,
                eta_seconds: None,
            };
        }
    }
    if let Some(recovery) = &mut status.recovery {
        recovery.percent = coarse(recovery.percent);
        recovery.rows = 0;
        recovery.rows_total = 0;
        recovery.rows_per_second = None;
        recovery.eta_seconds = None;
    }
}
