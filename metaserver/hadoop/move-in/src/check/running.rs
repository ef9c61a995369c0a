//! Checks what a running NameNode knows beyond its newest image.

use serde_json::Value;

use super::finding::{Finding, Findings};
use super::inodes::Remark;
use super::obstacle::Obstacle;

/// The present state of a NameNode.
#[derive(Clone, Debug)]
pub struct Running {
    last_txid: Option<u64>,
    obstacles: Vec<Obstacle>,
    has_zones: bool,
}

impl Running {
    /// Takes the beans `NameNodeInfo` and `FSNamesystemState`.
    pub fn of(info: &Value, state: &Value) -> Self {
        let has = |count: &Value| count.as_u64().is_some_and(|count| count > 0);
        let facts = [
            (info["UpgradeFinalized"] == false, Obstacle::UnfinalizedUpgrade),
            (info["RollingUpgradeStatus"].is_object(), Obstacle::RollingUpgrade),
        ];
        let obstacles = facts.into_iter().filter_map(|(applies, it)| applies.then_some(it));
        Self {
            last_txid: last_txid(info),
            obstacles: obstacles.collect(),
            has_zones: has(&state["NumEncryptionZones"]),
        }
    }

    /// Why the NameNode may send no image: it does not find one that it has saved for a rollback.
    pub fn obstacle_of_download(&self) -> Option<Obstacle> {
        self.obstacles.iter().copied().find(|it| *it == Obstacle::RollingUpgrade)
    }

    /// Adds to the `findings` of an image that ends with the transaction `txid`.
    pub(super) fn check(&self, txid: u64, findings: &mut Findings) {
        for obstacle in &self.obstacles {
            findings.stop((*obstacle).into());
        }
        if self.has_zones {
            findings.warn(Remark::Zone.finding());
        }
        // The first edit after an image only starts a segment.
        let later = self.last_txid.map(|last| last.saturating_sub(txid));
        if later.is_none_or(|count| count > 1) {
            let finding = Finding::new(
                "EditsNotChecked",
                "The edits after the NameNode's newest image were not checked",
                "Check again after the next checkpoint, or check the NameNode's directory",
            );
            findings.warn(Finding { count: later.unwrap_or(0), ..finding });
        }
    }
}

fn last_txid(info: &Value) -> Option<u64> {
    let journal: Value = serde_json::from_str(info["JournalTransactionInfo"].as_str()?).ok()?;
    journal["LastAppliedOrWrittenTxId"].as_str()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn what_has_happened_since_the_image_is_reported() {
        let found = |bean: &Value, txid| {
            let mut findings = Findings::default();
            Running::of(bean, bean).check(txid, &mut findings);
            findings
        };
        let quiet = json!({"JournalTransactionInfo": r#"{"LastAppliedOrWrittenTxId":"9"}"#});
        assert_eq!(found(&quiet, 8), Findings::default());
        assert_eq!(found(&quiet, 2).warnings[0].count, 7);
        assert_eq!(found(&json!({"NumEncryptionZones": 1}), 8).warnings[0].code, "EncryptionZones");
        for (bean, obstacle) in [
            (json!({"UpgradeFinalized": false}), Obstacle::UnfinalizedUpgrade),
            (json!({"RollingUpgradeStatus": {"startTime": 1}}), Obstacle::RollingUpgrade),
        ] {
            assert_eq!(found(&bean, 8).obstacles, [Finding::from(obstacle)]);
        }
    }
}
