//! What the answers to heartbeats tell DataNodes about a rolling upgrade.
//!
//! During one, a DataNode keeps the replicas that it deletes. It removes them when the active
//! server says that the upgrade is finalized. Each such answer makes it start a thread and log a
//! line, so the server does not say so for ever.

use std::time::{Duration, Instant};

use metafs_frontend::Backend;
use metafs_namespace::features::ROLLING_UPGRADE;
use metafs_namespace::settings::BackupMode;
use parking_lot::Mutex;

use crate::proto::hdfs::RollingUpgradeStatusProto;

/// How long all DataNodes hear of the end. One that is silent for so long registers again.
const ANNOUNCEMENT: Duration = Duration::from_secs(15 * 60);

#[derive(Default)]
pub(crate) struct UpgradeStatus {
    last_in_progress: Mutex<Option<Instant>>,
}

impl UpgradeStatus {
    /// `reports`: the DataNode is about to send a full report, as after each registration.
    pub(crate) fn for_heartbeat(
        &self,
        backend: &dyn Backend,
        pool: &str,
        reports: bool,
    ) -> Option<RollingUpgradeStatusProto> {
        let (in_progress, format, mode) = backend.peek(|view| {
            Ok((view.rolling_upgrade()?.is_some(), view.format(), view.tablestore_mode()?))
        })?;
        // A restored namespace does not know of an upgrade that started after its time.
        if mode == BackupMode::Recovery && !in_progress {
            return None;
        }
        let reports = reports && format.has(ROLLING_UPGRADE);
        (self.is_recent(in_progress, Instant::now()) || reports).then(|| {
            RollingUpgradeStatusProto {
                block_pool_id: pool.to_owned(),
                finalized: Some(!in_progress),
            }
        })
    }

    fn is_recent(&self, in_progress: bool, now: Instant) -> bool {
        let mut last = self.last_in_progress.lock();
        if in_progress {
            *last = Some(now);
        }
        last.is_some_and(|last| now < last + ANNOUNCEMENT)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_end_of_an_upgrade_is_announced_for_a_while() {
        let (status, now) = (UpgradeStatus::default(), Instant::now());
        assert!(!status.is_recent(false, now));
        assert!(status.is_recent(true, now));
        assert!(status.is_recent(false, now + ANNOUNCEMENT / 2));
        assert!(!status.is_recent(false, now + ANNOUNCEMENT));
    }
}
