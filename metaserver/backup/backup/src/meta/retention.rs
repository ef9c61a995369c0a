//! Applies the retentions that an owner states, and says what keeps the objects of blocks.

use std::time::Duration;

use super::{Cluster, DEFAULT_REPLACED_RETENTION, Meta, SAFEGUARDS, millis};

impl Meta {
    /// Records the retention of the `history`, if it is stated, and that of `replaced` backups.
    ///
    /// An owner that lowers one of them also shortens the history of former clusters. That history
    /// stays at least as long as a replaced backup, so that a wrong restore can be repeated.
    pub fn set_retentions(
        &mut self,
        owner: &Cluster,
        history: Option<Duration>,
        replaced: Duration,
    ) {
        let (history_ms, replaced_ms) =
            (self.history.retention_ms, self.safeguards.replaced_keep_ms);
        if self.format.has(SAFEGUARDS) {
            self.safeguards.set_replaced_retention(replaced, !self.replaced.is_empty());
        }
        let Some(history) = history.filter(|_| self.is_backup_of(owner)) else { return };
        self.history.set_retention(owner, history);
        // The default is also what settings without the field have.
        let lowers_replaced = self.safeguards.replaced_keep_ms < replaced_ms
            && replaced != DEFAULT_REPLACED_RETENTION;
        if millis(history) < history_ms || lowers_replaced {
            let longest_ms = millis(history.max(replaced)).max(self.safeguards.replaced_keep_ms);
            for period in &mut self.history.periods {
                period.keep_ms = period.keep_ms.min(longest_ms);
            }
        }
    }

    /// Names all that holds the horizon back for the owner of the journal `chain`.
    pub fn objects_kept_by(&self, chain: u64) -> Vec<String> {
        let hours = |ms: u64| (ms as f64 / 360.0).ceil() / 10_000.0;
        let setting = |name, ms: u64| (ms > 0).then(|| format!("{name} is {}", hours(ms)));
        let former = self.history.periods.iter().filter(|period| period.chain.id != chain);
        let former = former.map(|period| period.keep_ms.max(self.history.retention_ms)).max();
        let is_incomplete = self.base.as_ref().is_none_or(|base| base.chain != chain);
        let horizon = self.blocks.as_ref().map_or(0, |own| own.horizon.index);
        let is_pinned = self.points.pins(chain).iter().any(|pin| pin.index < horizon);
        let causes = [
            is_pinned.then(|| "the latest complete times keep their objects".to_owned()),
            self.history.findings.damage.as_ref().map(|_| "the backup is damaged".to_owned()),
            is_incomplete.then(|| "the base backup is not complete".to_owned()),
            self.replaced.last().map(|old| {
                format!(
                    "the replaced backup of the cluster {} is kept for {} hours \
                     (replacedBackupRetentionHours)",
                    old.chain.cluster.id,
                    hours(self.safeguards.replaced_keep_ms)
                )
            }),
            former.map(|ms| {
                format!(
                    "the history from before a restore or a repair is kept for {} hours (lower \
                     retentionHours and replacedBackupRetentionHours to shorten it)",
                    hours(ms)
                )
            }),
            setting("retentionHours", self.history.retention_ms),
            self.blocks.as_ref().and_then(|own| setting("blocks.retentionHours", own.kept_ms())),
        ];
        causes.into_iter().flatten().collect()
    }
}
