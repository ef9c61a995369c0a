//! Prometheus metrics of uploads and restores. They are read from the status at each scrape.

use std::sync::Arc;

use metafs_admin_api::{RecoveryState, UploadPhase};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;

use super::status::backup_status;
use crate::live_backup::LiveStatus;
use crate::replica::Replica;

pub struct BackupMetrics {
    node: Arc<Replica>,
    live: Arc<LiveStatus>,
}

impl std::fmt::Debug for BackupMetrics {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("BackupMetrics").finish_non_exhaustive()
    }
}

impl BackupMetrics {
    pub fn new(node: Arc<Replica>, live: Arc<LiveStatus>) -> Self {
        Self { node, live }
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

impl Collector for BackupMetrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), std::fmt::Error> {
        let Some(status) = backup_status(&self.node, &self.live) else { return Ok(()) };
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
        if let Some(upload) = self.live.upload() {
            let counters = upload.counters;
            for (name, help, value) in [
                (
                    "metafs_upload_rows_written",
                    "Rows written to Tablestore, including heartbeats and checkpoints",
                    counters.rows,
                ),
                ("metafs_upload_bytes_written", "Bytes written to Tablestore", counters.bytes),
                ("metafs_upload_rows_deleted", "Rows deleted from Tablestore", counters.deleted),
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
