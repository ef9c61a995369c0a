//! Prometheus metrics of uploads and restores. They are read from the status at each scrape.

use std::sync::Arc;

use metafs_admin_api::{BackupStatus, BlockBackupStatus, DrainState, RecoveryState, UploadPhase};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;

use super::status::backup_status;
use crate::replica::Replica;
use crate::state::ServerState;

pub struct BackupMetrics {
    node: Arc<Replica>,
    server: Arc<ServerState>,
}

impl std::fmt::Debug for BackupMetrics {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("BackupMetrics").finish_non_exhaustive()
    }
}

impl BackupMetrics {
    pub fn new(node: Arc<Replica>, server: Arc<ServerState>) -> Self {
        Self { node, server }
    }
}

fn encode_metric(
    encoder: &mut DescriptorEncoder<'_>,
    name: &str,
    help: &str,
    metric: &impl EncodeMetric,
) -> Result<(), std::fmt::Error> {
    metric.encode(encoder.encode_descriptor(name, help, None, metric.metric_type())?)
}

/// Encodes the verification, the window, and what going back in time costs.
fn encode_history(
    encoder: &mut DescriptorEncoder<'_>,
    status: &BackupStatus,
) -> Result<(), std::fmt::Error> {
    let mut gauge =
        |name, help, value: f64| encode_metric(encoder, name, help, &ConstGauge::new(value));
    if let Some(verification) = &status.verification {
        gauge(
            "metafs_backup_verified_timestamp_seconds",
            "When the backup was last found intact; 0: never",
            verification.last_success_ms.unwrap_or(0) as f64 / 1000.0,
        )?;
        gauge(
            "metafs_backup_verify_interval_seconds",
            "Time between two verifications of the backup; 0: there is no schedule",
            verification.interval_ms.unwrap_or(0) as f64 / 1000.0,
        )?;
        gauge(
            "metafs_backup_damaged",
            "1 from damage in the backup until it is repaired, and the checks after it have ended",
            f64::from(
                verification.damage.is_some()
                    || status.blocks.as_ref().is_some_and(BlockBackupStatus::is_damaged),
            ),
        )?;
    }
    if let Some(window) = status.window {
        gauge(
            "metafs_backup_window_earliest_timestamp_seconds",
            "The earliest time that can be restored",
            window.earliest_ms as f64 / 1000.0,
        )?;
        gauge(
            "metafs_backup_window_latest_timestamp_seconds",
            "The latest time that can be restored",
            window.latest_ms as f64 / 1000.0,
        )?;
    }
    if let Some(blocks) = status.recovery.as_ref().and_then(|recovery| recovery.blocks) {
        gauge(
            "metafs_recovery_files_with_lost_blocks",
            "Restored files with a block that no DataNode has any more",
            blocks.files_with_lost_blocks as f64,
        )?;
        gauge(
            "metafs_recovery_orphan_blocks",
            "Blocks that were written after the restored time",
            blocks.orphaned_blocks as f64,
        )?;
    }
    Ok(())
}

fn encode_blocks(
    encoder: &mut DescriptorEncoder<'_>,
    blocks: &BlockBackupStatus,
) -> Result<(), std::fmt::Error> {
    if let Some(bytes) = blocks.stored_bytes {
        encode_metric(
            encoder,
            "metafs_backup_stored_bytes",
            "All bytes that the stores hold for the cluster, with history and garbage",
            &ConstGauge::new(bytes as f64),
        )?;
    }
    let complete = blocks.complete.clone().unwrap_or_default();
    for (name, help, value) in [
        (
            "metafs_block_backup_complete_timestamp_seconds",
            "The latest time as of which all files can be restored; 0: there is none",
            complete.restorable().map_or(0, |latest| latest.time_ms) as f64 / 1000.0,
        ),
        (
            "metafs_block_backup_complete_age_seconds",
            "Age of the complete time, or how long there has been none; 0 without a block backup",
            complete.age_ms as f64 / 1000.0,
        ),
        (
            "metafs_block_backup_complete_waiting_files",
            "Files for which the next complete time waits",
            complete.waiting_file_count as f64,
        ),
        (
            "metafs_block_backup_complete_held_blocks",
            "Blocks of removed files that are held for the complete time",
            complete.held_blocks as f64,
        ),
        (
            "metafs_block_backup_complete_held_bytes",
            "Size of the blocks that are held for the complete time",
            complete.held_bytes as f64,
        ),
        (
            "metafs_block_backup_open_files_interval_seconds",
            "How often open files are backed up; 0: never",
            f64::from(complete.interval_seconds.unwrap_or(0)),
        ),
        (
            "metafs_block_backup_enabled",
            "1 if finished blocks are uploaded",
            f64::from(blocks.enabled),
        ),
        (
            "metafs_block_backup_synced",
            "1 if blocks are uploaded, and each one that was finished 5 s ago has an object",
            f64::from(blocks.enabled && blocks.synced),
        ),
        (
            "metafs_block_backup_counting",
            "1 until the leader has checked all blocks; the counts may be too low meanwhile",
            f64::from(blocks.counting),
        ),
        (
            "metafs_block_backup_waiting_blocks",
            "Finished blocks that wait for their upload",
            blocks.waiting_blocks as f64,
        ),
        (
            "metafs_block_backup_waiting_bytes",
            "Size of the blocks that wait for their upload",
            blocks.waiting_bytes as f64,
        ),
        (
            "metafs_block_backup_lag_seconds",
            "How long the oldest block has waited for its upload under this leader",
            blocks.lag_ms as f64 / 1000.0,
        ),
        (
            "metafs_block_backup_open_files",
            "Files open for writing, whose newest bytes may have no object yet",
            blocks.open_files as f64,
        ),
        (
            "metafs_block_backup_borrowed_blocks",
            "Blocks that have an object only in another backup or a former store",
            blocks.borrowed_blocks as f64,
        ),
        (
            "metafs_block_backup_damaged_blocks",
            "Blocks whose object is missing or changed, and not replaced yet",
            blocks.damaged_blocks as f64,
        ),
        (
            "metafs_block_backup_only_in_store_blocks",
            "Blocks without a good replica, which clients read from the store",
            blocks.only_in_store as f64,
        ),
        (
            "metafs_block_backup_loading_blocks",
            "Blocks that wait for a replica from the store",
            blocks.loading_blocks as f64,
        ),
        (
            "metafs_block_backup_evicting_blocks",
            "WARM and COLD blocks that still have too many replicas",
            blocks.evicting_blocks as f64,
        ),
        (
            "metafs_block_backup_garbage_objects",
            "Objects that no file needs, and that a retention keeps",
            blocks.garbage_objects as f64,
        ),
        (
            "metafs_block_backup_garbage_bytes",
            "Size of the objects that no file needs",
            blocks.garbage_bytes as f64,
        ),
        ("metafs_block_backup_workers", "Separate workers that answer", blocks.workers as f64),
        (
            "metafs_block_backup_verified_timestamp_seconds",
            "When the last verification of the objects ended; 0: not yet",
            blocks.verified_ms.unwrap_or(0) as f64 / 1000.0,
        ),
        (
            "metafs_block_backup_draining",
            "1 from the start of a drain until it is cancelled",
            f64::from(blocks.drain.is_some()),
        ),
        (
            "metafs_block_backup_drained",
            "1 if a drain is complete",
            f64::from(blocks.drain == Some(DrainState::Drained)),
        ),
    ] {
        encode_metric(encoder, name, help, &ConstGauge::new(value))?;
    }
    for (name, help, value) in [
        (
            "metafs_block_backup_deleted_objects",
            "Objects deleted in this leader's term",
            blocks.deleted_objects,
        ),
        (
            "metafs_block_backup_repaired_blocks",
            "Missing or changed objects replaced in this leader's term",
            blocks.repaired_blocks,
        ),
        (
            "metafs_block_backup_uploaded_blocks",
            "Blocks uploaded in this leader's term",
            blocks.uploaded_blocks,
        ),
        (
            "metafs_block_backup_uploaded_bytes",
            "Size of the blocks uploaded in this leader's term",
            blocks.uploaded_bytes,
        ),
    ] {
        encode_metric(encoder, name, help, &ConstCounter::new(value))?;
    }
    Ok(())
}

impl Collector for BackupMetrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), std::fmt::Error> {
        let Some(status) = backup_status(&self.server, &self.node) else { return Ok(()) };
        encode_history(&mut encoder, &status)?;
        if let Some(blocks) = &status.blocks {
            encode_blocks(&mut encoder, blocks)?;
        }
        if let Some(upload) = &status.upload {
            let gauge = |value: u64| ConstGauge::new(i64::try_from(value).unwrap_or(i64::MAX));
            let fenced = upload.phase == UploadPhase::Fenced;
            for (name, help, value) in [
                (
                    "metafs_upload_synced",
                    "1 if the backup is less than 5 s behind the namespace",
                    u64::from(upload.synced),
                ),
                (
                    "metafs_upload_fenced",
                    "1 if another cluster has taken over the backup",
                    u64::from(fenced),
                ),
                (
                    "metafs_upload_backup_exists",
                    "1 if there is a backup that must not be replaced, so that nothing is uploaded",
                    u64::from(upload.phase == UploadPhase::BackupExists),
                ),
                (
                    "metafs_upload_lag_entries",
                    "Log entries that are not yet backed up",
                    upload.lag_entries,
                ),
            ] {
                encode_metric(&mut encoder, name, help, &gauge(value))?;
            }
            encode_metric(
                &mut encoder,
                "metafs_upload_lag_seconds",
                "Age of the oldest log entry that is not yet backed up",
                &ConstGauge::new(upload.lag_ms as f64 / 1000.0),
            )?;
        }
        if let Some(upload) = self.server.backup().upload() {
            let counters = upload.counters;
            for (name, help, value) in [
                (
                    "metafs_upload_rows_written",
                    "Rows written to the store, including heartbeats and checkpoints",
                    counters.rows,
                ),
                ("metafs_upload_bytes_written", "Bytes written to the store", counters.bytes),
                ("metafs_upload_rows_deleted", "Rows deleted from the store", counters.deleted),
                ("metafs_upload_batches", "Committed batches of the journal", counters.batches),
                ("metafs_upload_entries", "Log entries in committed batches", counters.entries),
                (
                    "metafs_upload_changes",
                    "Changed rows in committed batches; a row counts once in each batch",
                    counters.changes,
                ),
                ("metafs_upload_filled", "Rows written to base backups", counters.backfilled),
            ] {
                encode_metric(&mut encoder, name, help, &ConstCounter::new(value))?;
            }
        }
        if let Some(recovery) = &status.recovery {
            let states = [
                (RecoveryState::Waiting, "Waiting"),
                (RecoveryState::Loading, "Loading"),
                (RecoveryState::Verifying, "Verifying"),
                (RecoveryState::Finished, "Finished"),
                (RecoveryState::Failed, "Failed"),
            ];
            let help = "1 for the current state of the restore";
            let mut family = encoder.encode_descriptor(
                "metafs_recovery_state",
                help,
                None,
                MetricType::Gauge,
            )?;
            for (state, name) in states {
                let gauge = ConstGauge::new(i64::from(state == recovery.state));
                gauge.encode(family.encode_family(&[("state", name)])?)?;
            }
            encode_metric(
                &mut encoder,
                "metafs_recovery_rows",
                "Restored rows",
                &ConstCounter::new(recovery.progress.rows_done),
            )?;
        }
        Ok(())
    }
}
