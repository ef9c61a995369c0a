//! Restores a backup to random times, and verifies it.

use metafs_backup::Retrier;
use metafs_backup::verify::{Reading, verify};
use tokio::time::Instant;

use crate::sim::network::Backend;
use crate::sim::restore::{Restored, copy_of, restore_to};
use crate::sim::store::Rows;

use super::Simulator;

/// A state that was the latest one of the backup.
#[derive(Clone, Copy)]
pub(super) struct Seen {
    when: Instant,
    /// The time of its last batch.
    time_ms: i64,
    /// The end of the window then.
    latest_ms: i64,
}

impl<R: Backend> Simulator<R> {
    /// A time that the retention covers at `when`; `None`: there is no backup yet.
    pub(super) fn some_time(&self, when: Instant) -> Option<i64> {
        let last = self.seen.last()?;
        let is_kept = |seen: &&Seen| when - seen.when < self.retention.unwrap_or_default();
        let from_ms = self.seen.iter().find(is_kept).unwrap_or(last).latest_ms;
        Some(from_ms + self.rng.below((last.latest_ms - from_ms + 1) as u64) as i64)
    }

    /// `latest` is what `rows` restore without a target.
    pub(super) async fn check_moments(&mut self, rows: &Rows, latest: &Restored, when: Instant) {
        self.seen.push(Seen { when, time_ms: latest.time_ms, latest_ms: latest.reported_ms });
        if self.rng.one_in(20) {
            let retrier = Retrier::new(self.rng.random(), |_| ());
            let reading = Reading::new(std::env::temp_dir(), &|_| ());
            let verified = verify(&*copy_of(rows.clone(), &self.rng), &retrier, &reading).await;
            assert_eq!(verified.unwrap().index, latest.index);
            self.summary.verifications += 1;
        }
        if self.rng.one_in(5) {
            let (target, store) = (self.some_time(when).unwrap(), copy_of(rows.clone(), &self.rng));
            let restored = restore_to(target, store.clone(), &self.rng).await.unwrap();
            assert!(store.server.lock().rows == *rows, "a restore to a time has written");
            self.compare(&restored.cluster, restored.index, &restored.state, "a restore to a time");
            self.check_time(target, restored.time_ms);
            self.summary.from_earlier_bases += u64::from(restored.base_id != latest.base_id);
        }
    }

    /// Checks that no state was backed up between the restored one and the target.
    pub(super) fn check_time(&mut self, target: i64, restored_ms: i64) {
        let before = self.seen.iter().filter(|seen| seen.latest_ms <= target);
        let newest = before.map(|seen| seen.time_ms).max().unwrap();
        assert!((newest..=target).contains(&restored_ms), "{restored_ms}: {newest} to {target}");
        self.summary.to_a_time += 1;
    }
}
