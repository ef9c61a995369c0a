//! What the reports of DataNodes say about the way back to HDFS.

use std::time::Instant;

use super::Datanodes;

/// The blocks that a NameNode would not find on the DataNodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AbsentBlocks {
    /// Blocks without a replica, which the object store has.
    pub only_in_store: u64,
    /// The ids of the first ones.
    pub first_only_in_store: Vec<u64>,
    /// Replicas that are being evicted, and blocks whose replicas are being cut back.
    pub unsettled: u64,
    pub missing: u64,
    /// The ids of the first ones.
    pub first_missing: Vec<u64>,
}

impl Datanodes {
    /// Returns the counts; `None` until they cover the log up to `index`, and all reports.
    pub fn absent_blocks(&self, index: u64, now: Instant) -> Option<AbsentBlocks> {
        // In this order, the counts are never older than the DataNodes' states.
        let (is_checking, awaits_reports) = (self.is_checking(now), self.awaits_reports(now));
        let state = self.state.read();
        let leadership = state.leadership.as_ref()?;
        let report = leadership.board.report.as_ref()?;
        // After the hand-over there is no status, and only reports show whether a NameNode has run.
        let has_reports = state.datanodes.values().any(|own| own.is_live(now) && own.is_reported);
        let after_hand_over = leadership.move_counts.missing.filter(|_| has_reports);
        let missing = leadership.status.map(|status| status.missing).or(after_hand_over)?;
        let only_in_store = report.status.only_in_store;
        if report.checked?.0 < index || is_checking || (awaits_reports && only_in_store > 0) {
            return None;
        }
        // An order that was sent cannot be withdrawn.
        let live = state.datanodes.values().filter(|datanode| datanode.is_live(now));
        let evicted = live
            .flat_map(|datanode| datanode.orders.deletions.values())
            .filter(|order| order.keep.as_ref().is_some_and(|(_, keep)| keep.is_empty()));
        Some(AbsentBlocks {
            only_in_store,
            first_only_in_store: leadership.only_in_store.clone(),
            unsettled: evicted.count() as u64 + leadership.being_cut_back,
            missing,
            first_missing: leadership.missing.clone(),
        })
    }
}
