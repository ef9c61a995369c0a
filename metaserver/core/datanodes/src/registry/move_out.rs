//! What the reports of DataNodes say about the way back to HDFS.

use std::collections::BTreeSet;
use std::time::Instant;

use metafs_namespace::blocks::FileBlock;
use metafs_namespace::move_out::Tally;
use metafs_namespace::{Rows, RowsError, View};
use metafs_types::striping::row_id;

use super::Datanodes;
use crate::rules::Holder;
use crate::rules::groups::Group;
use crate::state::State;

/// The blocks that a NameNode would not find on the DataNodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AbsentBlocks {
    /// Blocks without a replica, which the object store has.
    pub only_in_store: u64,
    /// The ids of the first ones.
    pub first_only_in_store: Vec<u64>,
    /// Replicas that are being evicted, blocks whose replicas are being cut back, and groups that
    /// are on too few different DataNodes.
    pub unsettled: u64,
    pub missing: u64,
    /// The ids of the first ones.
    pub first_missing: Vec<u64>,
}

impl AbsentBlocks {
    fn add_missing(&mut self, id: u64) {
        self.missing += 1;
        self.first_missing.extend((self.first_missing.len() < Tally::EXAMPLES).then_some(id));
    }
}

/// Whether the block manager leaves a block to its writer, and so never counts it as missing.
fn is_left_to_writer(block: &FileBlock) -> bool {
    let is_counted =
        block.recovery.is_some() || (block.has_unknown_pipeline && block.block.length > 0);
    block.has_targets() && !is_counted
}

impl State {
    /// Whether a DataNode that answers has a block that is being written.
    fn has_written(&self, block: &FileBlock, now: Instant) -> bool {
        let answers = |uuid| self.datanodes.get(uuid).is_some_and(|own| !own.is_stale(now));
        if let Some(group) = Group::of(block) {
            let mut holders = self.holders_of(block, now);
            holders.retain(|own| !own.standing.is_stale);
            let targets = block.pipeline.iter().flatten().filter(|to| answers(&to.datanode));
            return targets.count() >= usize::from(group.striping.data)
                || (block.has_unknown_pipeline
                    && !group.is_lost_while_open(&holders)
                    && !self.is_silent(block, now));
        }
        let has = |own: &Holder| !own.standing.is_stale && own.rank(&block.block).is_some();
        block.pipeline.iter().flatten().any(|target| answers(&target.datanode))
            || (block.has_unknown_pipeline && self.holders_of(block, now).iter().any(has))
    }

    /// Whether a stale DataNode has a version of a block that no other one has.
    fn has_silent_version(&self, id: u64, now: Instant) -> bool {
        let holders = self.holders(id, now);
        let answering = || holders.iter().filter(|own| !own.standing.is_stale && !own.may_vanish());
        let mut stale = holders.iter().filter(|own| own.standing.is_stale);
        stale.any(|own| answering().all(|other| other.replica != own.replica))
    }

    /// Whether a block counts as present only because of stale DataNodes.
    fn is_silent(&self, block: &FileBlock, now: Instant) -> bool {
        let mut holders = self.holders_of(block, now);
        if let Some(group) = Group::of(block) {
            let all = holders.clone();
            holders.retain(|own| !own.standing.is_stale);
            return match block.is_being_written() {
                true => {
                    let count = |holders: &[Holder]| group.begun(holders.iter()).count();
                    count(&holders) < count(&all).min(group.striping.data.into())
                }
                false => group.is_readable(&all) && !group.is_readable(&holders),
            };
        }
        holders.retain(|own| match block.is_being_written() {
            true => own.rank(&block.block).is_some(),
            false => own.standing.is_live && own.is_good(&block.block),
        });
        !holders.is_empty() && holders.iter().all(|own| own.standing.is_stale)
    }
}

impl Datanodes {
    /// Adds the blocks that no answering DataNode has, and that the block manager does not count as
    /// missing: those that are being written, and those whose DataNodes are stale but not dead yet.
    /// `None`: DataNodes that have not reported yet may have them.
    ///
    /// While a DataNode is stale, it scans all replicas. So call it on a thread that may block.
    ///
    /// # Errors
    /// If rows cannot be read.
    pub fn with_silent_blocks<R: Rows + ?Sized>(
        &self,
        mut absent: AbsentBlocks,
        view: &View<'_, R>,
        now: Instant,
    ) -> Result<Option<AbsentBlocks>, RowsError> {
        let counted = absent.missing;
        for file in view.open_files(0)? {
            let last = view.file_end(file)?.and_then(|end| end.last).filter(is_left_to_writer);
            let last = last.filter(|last| !self.state.read().has_written(last, now));
            if let Some(last) = last
                && view.path_of(file)?.is_some()
            {
                absent.add_missing(last.block.id);
            }
        }
        let storages: BTreeSet<_> = (self.state.read().live_datanodes(now))
            .filter(|datanode| datanode.is_stale(now))
            .flat_map(|datanode| datanode.storages.values().filter_map(|own| own.number))
            .collect();
        let mut next = (!storages.is_empty()).then_some(0);
        while let Some(start) = next {
            let mut ids = BTreeSet::new();
            self.state.read_slice(|state| {
                next = state.replicas.scan_places(start, |storage, id| {
                    let is_found = storages.contains(&storage) && state.has_silent_version(id, now);
                    ids.extend(is_found.then(|| row_id(id)));
                });
            });
            for id in ids {
                let block = view.block_by_id(id)?.map(|stored| stored.block);
                let block = block.filter(|block| !is_left_to_writer(block));
                if block.is_some_and(|block| self.state.read().is_silent(&block, now)) {
                    absent.add_missing(id);
                }
            }
        }
        Ok((absent.missing == counted || !self.awaits_reports(now)).then_some(absent))
    }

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
            .filter(|order| order.keep.as_ref().is_some_and(Vec::is_empty));
        Some(AbsentBlocks {
            only_in_store,
            first_only_in_store: leadership.only_in_store.clone(),
            unsettled: evicted.count() as u64 + leadership.unsettled,
            missing,
            first_missing: leadership.missing.clone(),
        })
    }
}
