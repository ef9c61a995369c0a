//! Configurations with short times and small sizes, so that everything happens often.

use std::time::Duration;

use metafs_backup::{Cluster, RestoreConfig, UploadConfig};

use super::clock::now_ms;
use super::rng::SeededRng;

/// How long replaced backups are kept.
pub const RETENTION: Duration = Duration::from_secs(20);

pub fn upload_config(cluster: Cluster, rng: &SeededRng) -> UploadConfig {
    UploadConfig {
        owner_timeout: Duration::from_secs(3),
        heartbeat: Duration::from_millis(700),
        batch_interval: Duration::from_millis(60),
        in_flight: 3,
        blob_size: 70,
        max_journal_changes: 25,
        retention: RETENTION,
        catch_up_timeout: Duration::from_secs(2),
        random: rng.random(),
        now_ms,
        ..UploadConfig::new(cluster)
    }
}

pub fn restore_config(cluster: Cluster, rng: &SeededRng) -> RestoreConfig {
    RestoreConfig {
        owner_timeout: Duration::from_secs(3),
        heartbeat: Duration::from_millis(700),
        in_flight: 3,
        chunk_size: 100,
        random: rng.random(),
        now_ms: now_ms(),
        ..RestoreConfig::new(cluster)
    }
}
