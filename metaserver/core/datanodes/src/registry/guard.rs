//! Decides whether the leader may give out block ids and generation stamps.
//!
//! The views must have the leader's latest rows: in an earlier one, its own blocks seem too new.
//! Entries are applied while a view is read, so callers get `highest` before they take the view.

use std::time::Instant;

use metafs_namespace::block_ids::Counters;
use metafs_namespace::command::BlockOp;
use metafs_namespace::features::BLOCK_FLOOR;
use metafs_namespace::{Restriction, Restrictions, Rows, RowsError, View};

use super::Datanodes;
use crate::Clearance;

impl Datanodes {
    /// Whether this leader's manager has found blocks that are newer than the namespace.
    pub fn is_namespace_behind(&self) -> bool {
        self.state.read().leadership.as_ref().is_some_and(|leadership| leadership.is_behind)
    }

    /// The restrictions of `view`, and those that follow from the reports to this server.
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn restrictions<R: Rows + ?Sized>(
        &self,
        view: &View<'_, R>,
        now: Instant,
    ) -> Result<Restrictions, RowsError> {
        // In this order, a report that arrives in between is seen by one of the two.
        let awaits_reports = self.awaits_reports(now) && view.block_pool()?.is_some();
        Ok(view
            .restrictions()?
            .with(Restriction::AwaitingReports, awaits_reports)
            .with(Restriction::BlocksFromFuture, self.is_namespace_behind()))
    }

    /// The highest block id and generation stamp that live DataNodes have reported.
    pub fn highest(&self, now: Instant) -> Counters {
        let state = self.state.read();
        // Only the manager can tell that a group of HDFS is too new. A forced exit must pass it.
        match state.leadership.as_ref().is_some_and(|own| own.is_behind) {
            true => state.highest_with_hdfs_groups(now),
            false => state.highest(now),
        }
    }

    /// Decides whether the leader of `term` may use the counters of `view`.
    ///
    /// # Errors
    /// If the block pool cannot be read.
    pub fn clearance<R: Rows + ?Sized>(
        &self,
        view: &View<'_, R>,
        term: u64,
        highest: Counters,
    ) -> Result<Clearance, RowsError> {
        let Some(pool) = view.block_pool()? else { return Ok(Clearance::Granted) };
        Ok(if highest.lead(Counters::of(&pool)) > 0 || self.is_namespace_behind() {
            Clearance::Denied
        } else if view.format().has(BLOCK_FLOOR) && self.state.read().jumped_term != Some(term) {
            Clearance::AfterJump
        } else {
            Clearance::Granted
        })
    }

    /// Records that the leader of `term` has applied a jump, or has created the block pool.
    pub fn set_jumped(&self, term: u64) {
        self.state.write().jumped_term = Some(term);
    }

    /// Returns the operation that makes orphans of the blocks that are newer than the namespace.
    /// `None`: there are none.
    ///
    /// # Errors
    /// If the block pool cannot be read.
    pub fn force_exit<R: Rows + ?Sized>(
        &self,
        view: &View<'_, R>,
        highest: Counters,
    ) -> Result<Option<BlockOp>, RowsError> {
        let lead = view.block_pool()?.map_or(0, |pool| highest.lead(Counters::of(&pool)));
        Ok(if view.format().has(BLOCK_FLOOR) {
            (lead > 0 || self.is_namespace_behind()).then_some(BlockOp::SkipPast(highest))
        } else {
            (lead > 0).then_some(BlockOp::Skip(lead))
        })
    }
}
