//! Random pairs of faults. After each pair, a status without a problem means that all is restored.

use metafs_backup::StoreErrorKind;

use super::*;
use crate::sim::clock::now_ms;
use crate::sim::simulator::Summary;

impl Site {
    fn some_row(&self) -> Option<String> {
        let rows = ["p/base/", "p/journal/", "p/part/"].map(|start| self.names(start)).concat();
        rows.get(self.rng.below(rows.len() as u64) as usize).cloned()
    }

    /// `earlier` has the objects to which the store may be set back.
    fn inject_fault(&mut self, earlier: &BTreeMap<String, Bytes>) {
        let Some(row) = self.some_row() else { return };
        let (byte, bit) = (self.rng.below(200) as usize, self.rng.below(8));
        match self.rng.below(9) {
            0 => flip(&self.server, &row, byte, bit),
            1 => drop(self.bucket().objects.remove(&row)),
            2 => self.bucket().quirks.unreadable.extend([(row, StoreErrorKind::NoPermission)]),
            3 => {
                flip(&self.server, &self.names("p/meta/f")[0], byte, bit);
                self.lead();
            }
            4 => self.bucket().objects.clone_from(earlier),
            5 => self.bucket().quirks.is_locked = true,
            6 => self.bucket().quirks.quota = Some(0),
            7 => self.server.network.faults.lock().unanswered = 200,
            _ => self.lead(),
        }
    }
}

#[test]
fn after_any_two_faults_of_the_store_the_owner_makes_the_backup_whole() {
    // With the seed 85, a row becomes unreadable after the answer to its write was lost.
    crate::sim::run::run(86, 5_000, async |seed| {
        let mut site = Site::new(seed, (seed % 2 == 0).then_some(20 * SECOND));
        site.config.verify_interval = Some(10 * SECOND);
        site.lead();
        site.until_synced().await;
        for _ in 0..4 {
            let earlier = site.objects();
            for _ in 0..2 {
                site.write_for(site.rng.below(4)).await;
                site.inject_fault(&earlier);
            }
            site.write_for(3).await;
            site.bucket().quirks.quota = None;
            *site.server.network.faults.lock() = Faults::default();
            // A verification that is under way may have read the objects before the faults.
            for _ in 0..2 {
                let since_ms = Some(now_ms());
                site.until(|status| status.verification.last_success_ms > since_ms).await;
            }
            site.assert_backed_up().await;
        }
        Summary { schedules: 1, restores: 4, ..Summary::default() }
    });
}
