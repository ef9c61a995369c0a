//! Manages blocks on the leader: compares reported replicas with the namespace, and gives orders.
//!
//! It works like a Kubernetes controller. Events only select which blocks to check. A check reads
//! the whole state of a block and applies [`crate::rules`]. So lost and repeated messages need no
//! handling of their own, and a new leader simply checks all blocks.
//!
//! The manager does no I/O besides reading rows, and has no clock. Its caller runs
//! [`Manager::step`] a few times a second.

mod census;
mod check;
pub(crate) mod copies;
mod damaged;
pub(crate) mod deletions;
mod first_reports;
mod forecast;
mod given_up;
mod groups;
mod held;
mod losses;
mod recheck;
mod recoveries;
mod removals;
mod reserves;
pub(crate) mod round;
mod topology;
mod verdict;
mod write_offs;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::{Duration, Instant};

use metafs_namespace::block_ids::Counters;
use metafs_namespace::blocks::{Block, BlockChanges};
use metafs_namespace::command::BlockOp;
use metafs_namespace::features::{GIVE_UP_BLOCK, PIECES};
use metafs_namespace::rows::parallel::in_parallel;
use metafs_namespace::settings::BackupMode;
use metafs_namespace::{Action, Restriction, Rows, RowsError, View};
use metafs_types::striping::{GroupId, block_number, row_id};

use crate::block_backup::planner::Planner;
use crate::block_set::{BlockQueue, BlockSet};
use crate::orders::Leadership;
use crate::rules::groups::Spread;
use crate::{BlockRisks, BlocksStatus, Datanodes, MoveCounts, block_scan, rules};
use census::{Census, Sieve};
use copies::Copies;
use first_reports::FirstReports;
use forecast::Forecast;
use given_up::GivenUpTracker;
use held::Held;
use recheck::Recheck;
use recoveries::Recoveries;
use removals::Removals;
use reserves::Reserves;
pub use round::Progress;
use round::Round;
use topology::Topology;
use write_offs::WriteOffs;

/// Limit of blocks that a step takes from each queue.
pub(crate) const STEP: usize = 4096;

/// Limit of blocks that are checked before the lock is released for other calls.
const SLICE: usize = 64;

/// Likewise for blocks that only pass the [`Sieve`].
const SIEVE_SLICE: usize = 2048;

/// Interval at which copies are ordered and timeouts are checked.
const TICK: Duration = Duration::from_secs(1);

/// A takeover waits for all unchecked blocks. The status of a move shows that if they are more than
/// these, so that the NameNode is not stopped meanwhile.
const MAX_UNCOUNTED: u64 = 4 * STEP as u64;

/// Limit of orphans that are listed.
const MAX_LISTED: usize = 10_000;

/// Limit of missing blocks that are listed.
const MAX_MISSING_LISTED: usize = 100;

/// The result of a step.
#[derive(Debug, Default)]
pub struct Outcome {
    /// Operations that the caller proposes. It may ignore failures.
    pub proposals: Vec<BlockOp>,
    /// Whether the next step should follow at once.
    pub has_more: bool,
}

/// Manages the blocks for one term of a leader. All orders end when it is dropped.
#[derive(Debug)]
pub struct Manager {
    datanodes: Arc<Datanodes>,
    term: u64,
    /// Blocks to check because of a recent event.
    urgent: BlockQueue,
    /// Blocks to check because of an event that concerns many.
    backlog: BlockQueue,
    /// Blocks of dead DataNodes and failed disks. Their repair must not wait behind the backlog.
    lost: BlockQueue,
    /// Files all of whose blocks are to be checked.
    files: BTreeSet<u64>,
    census: Census,
    /// Number of checks so far.
    checks: u64,
    /// All blocks were checked once.
    is_complete: bool,
    /// The server waits for DataNodes, or the checks do not cover the last one's report yet.
    lacks_datanodes: bool,
    /// The gaps of the block pool when the last check of all blocks started.
    gaps: Option<Vec<RangeInclusive<u64>>>,
    /// The highest numbers that were reported at the last step. The next view must cover them.
    highest: Counters,
    findings: Findings,
    held: Held,
    /// Finished blocks whose replicas are being cut back, and groups that depend on doubles.
    unsettled: BlockSet,
    write_offs: WriteOffs,
    /// Blocks with an accepted loss that this step has found whole.
    returned: Vec<Block>,
    /// Exists while the namespace is restored, and not open yet.
    forecast: Option<Forecast>,
    topology: Topology,
    /// The racks for which the groups were checked. `None`: no group was.
    spread: Option<Spread>,
    /// The ordered deletions of internal blocks at the last tick.
    internal_deletions: u64,
    backup: Planner,
    copies: Copies,
    first_reports: FirstReports,
    given_up: GivenUpTracker,
    recoveries: Recoveries,
    removals: Removals,
    reserves: Reserves,
    /// What the last step was allowed to do.
    permissions: (bool, bool),
    last_tick: Instant,
    recheck: Recheck,
}

/// The results of the last check of each block.
#[derive(Debug, Default)]
struct Findings {
    under_replicated: BlockSet,
    /// Those of `under_replicated` with at most one replica in service.
    last_replica: BlockSet,
    /// Those of `under_replicated` that are only badly spread.
    misplaced: BlockSet,
    missing: BlockSet,
    /// Those of `missing` with the replication factor 1.
    missing_unreplicated: BlockSet,
    unreported: BlockSet,
    removed: BlockSet,
    corrupt: BlockSet,
    orphaned: BlockSet,
    /// Blocks that seem newer than the namespace, with their generation stamps.
    future: BTreeMap<u64, u64>,
    /// Blocks for which nothing can be done until DataNodes or permissions change.
    postponed: BlockSet,
    /// Blocks that wait for room among the deletions of a DataNode.
    throttled: BlockQueue,
}

impl Manager {
    pub fn new(datanodes: Arc<Datanodes>, term: u64, now: Instant) -> Self {
        let leadership = Leadership { term, since: Some(now), ..Leadership::default() };
        datanodes.state.write().set_leadership(Some(leadership));
        Self {
            datanodes,
            term,
            urgent: BlockQueue::default(),
            backlog: BlockQueue::default(),
            lost: BlockQueue::default(),
            files: BTreeSet::new(),
            census: Census::default(),
            checks: 0,
            is_complete: false,
            lacks_datanodes: false,
            gaps: None,
            highest: Counters::default(),
            findings: Findings::default(),
            held: Held::default(),
            unsettled: BlockSet::default(),
            write_offs: WriteOffs::default(),
            returned: Vec::new(),
            forecast: None,
            topology: Topology::default(),
            spread: None,
            internal_deletions: 0,
            backup: Planner::default(),
            copies: Copies::new(term),
            first_reports: FirstReports::default(),
            given_up: GivenUpTracker::default(),
            recoveries: Recoveries::default(),
            removals: Removals::default(),
            reserves: Reserves::default(),
            permissions: (false, false),
            last_tick: now,
            recheck: Recheck::new(now),
        }
    }

    pub fn term(&self) -> u64 {
        self.term
    }

    /// Sets the facts for the next step. Without any, no block is uploaded.
    pub fn set_backup_facts(&mut self, facts: crate::BackupFacts) {
        self.backup.facts = facts;
    }

    /// Checks some blocks. Call it on a thread that may block.
    ///
    /// `view` must be a complete namespace that contains `changes`, and was taken after the last
    /// step.
    ///
    /// # Errors
    /// If rows cannot be read. The manager must not be used afterwards.
    pub fn step<R: Rows + Sync + ?Sized>(
        &mut self,
        view: &View<'_, R>,
        changes: BlockChanges,
        progress: Progress,
        now: Instant,
    ) -> Result<Outcome, RowsError> {
        let (Some(pool), Some(settings)) = (view.block_pool()?, view.settings()) else {
            return Ok(Outcome::default());
        };
        self.given_up.inherit(&self.datanodes, view, now)?;
        damaged::inherit(&self.datanodes, view, now)?;
        let jumps = view.jumps()?;
        // Most of these were only newer than the view of the last step.
        let overtaken = |id: &u64, stamp: &mut u64| !rules::is_future(&pool, &jumps, *id, *stamp);
        let future = &mut self.findings.future;
        self.urgent.blocks.extend(future.extract_if(.., overtaken).map(|(id, _)| id));
        let highest =
            std::mem::replace(&mut self.highest, self.datanodes.state.read().highest(now));
        let restrictions = view.restrictions()?;
        // The reports of DataNodes overtake the edits of HDFS all the time.
        let is_following = restrictions.leave_blocks_to_hdfs();
        let is_behind =
            !is_following && (!future.is_empty() || highest.lead(Counters::of(&pool)) > 0);
        let restrictions = restrictions.with(Restriction::BlocksFromFuture, is_behind);
        let may_command = restrictions.allows(Action::Command);
        let round = self.datanodes.state.read_slice(|state| {
            Round::new(state, pool, jumps, &settings, progress, may_command, now)
        });
        let round = Round { is_following, ..round };

        let is_restored = view.tablestore_mode()? == BackupMode::Recovery;
        if is_restored != self.forecast.is_some() {
            // Without the gaps, a check of all blocks starts.
            let steps = view.restore_state()?.map_or(0, |restore| restore.next_step);
            (self.forecast, self.gaps) = (is_restored.then(|| Forecast::after(steps)), None);
        }
        self.recoveries.may_give_up = view.format().has(GIVE_UP_BLOCK);
        self.recoveries.may_fence = view.format().has(PIECES);
        let is_changed = self.backup.observe(view, &changes)?;
        self.census.is_due |= is_changed;
        self.census.is_due |= self.spread.take_if(|old| *old != round.spread).is_some();
        if changes.has_undeleted || changes.overflowed {
            self.write_offs.restart();
        }
        self.backup.point.has_stale_write_offs = self.write_offs.is_stale;
        let due = self.backup.collect(&mut self.datanodes.state.write(), &round, is_changed);
        let queue = if due.len() <= STEP as u64 { &mut self.urgent } else { &mut self.backlog };
        queue.blocks.insert_all(&due);
        self.collect_events(view, changes, &round)?;
        // The search comes first, because a census need not look up the blocks that it has found.
        let needs_search = self.census.is_due || self.census.awaits_search;
        if !(needs_search && self.topology.is_searching()) {
            self.census.awaits_search = false;
            self.advance_census(view, &round)?;
        }
        let mut ids = self.urgent.take(STEP);
        let lost = self.lost.take(STEP);
        ids.extend(&lost);
        ids.extend(self.backlog.take(STEP));
        // They wait in no queue, because the operator restarts the next DataNode by their result.
        ids.extend(self.topology.take_due_groups().from(0));
        if !round.awaits_reports {
            ids.extend(self.write_offs.advance(view, &self.findings.missing, now)?);
        }
        let missing_before = self.findings.missing.len();
        self.check_all(view, &ids, &round, false)?;
        self.copies.hurry(&lost);
        // Only after the check of all lost blocks is it known which are the most urgent.
        let knows_loss =
            !lost.is_empty() && self.lost.blocks.is_empty() && !self.topology.is_searching();
        let is_tick = knows_loss || now >= self.last_tick + TICK;
        if is_tick {
            self.last_tick = now;
            self.tick(view, &round)?;
        }
        self.backup.order(&self.datanodes, view, &round)?;
        let is_checked = !self.topology.is_searching()
            && self.backlog.blocks.is_empty()
            && self.lost.blocks.is_empty();
        let rests = self.census.is_done() || self.census.is_paused(&round);
        let mut has_more =
            !(is_checked && rests && self.urgent.blocks.is_empty() && self.files.is_empty());
        self.is_complete |= is_checked && self.census.is_done();
        if let Some(forecast) = &mut self.forecast {
            forecast.observe(&self.datanodes.state.read(), &round, !has_more, &self.backup);
            has_more |= forecast.advance(view)?;
        }
        self.publish(&round, is_behind, is_checked && self.census.is_done());
        let mut proposals = self.recoveries.take_proposals();
        proposals.extend(self.backup.take_proposals());
        proposals.extend(self.take_returned());
        if round.may_command {
            proposals.extend(self.given_up.advance(&self.datanodes, view)?);
        }
        if !is_following && (is_tick || self.findings.missing.len() > missing_before) {
            proposals.extend(damaged::record(&self.datanodes, view, &self.findings, now)?);
        }
        Ok(Outcome { has_more: has_more || !proposals.is_empty(), proposals })
    }

    /// Queues the blocks that events concern.
    fn collect_events<R: Rows + ?Sized>(
        &mut self,
        view: &View<'_, R>,
        changes: BlockChanges,
        round: &Round,
    ) -> Result<(), RowsError> {
        let (urgent, backlog) = (&mut self.urgent.blocks, &mut self.backlog.blocks);
        let reported = self.datanodes.state.write().leadership.as_mut().map(|leadership| {
            leadership.may_command = round.may_command;
            leadership.jumps.clone_from(&round.jumps);
            let defers = !self.is_complete && self.census.is_paused(round);
            leadership.defers_through = defers.then_some(round.pool.last_block);
            if !defers && !leadership.deferred.get_mut().is_empty() {
                self.topology.search_for(std::mem::take(leadership.deferred.get_mut()));
                self.census.awaits_search = true;
            }
            if !leadership.lost.is_empty() {
                leadership.counted_dead = None;
            }
            [&mut leadership.changed, &mut leadership.bulk_changed, &mut leadership.lost]
                .map(std::mem::take)
        });
        let [changed, bulk_changed, lost] = reported.unwrap_or_default();
        let (mut bulk_changed, lost) = (bulk_changed.into_rows(), lost.into_rows());
        urgent.insert_all(&changed);
        urgent.extend(changes.blocks);
        self.lost.blocks.insert_all(&lost);
        // A few changes do not wait for a running census.
        if bulk_changed.len() <= STEP as u64 && !round.awaits_reports {
            backlog.insert_all(&std::mem::take(&mut bulk_changed));
        }
        backlog.insert_all(&self.removals.release(round, &self.datanodes));
        self.held.observe(round.pool.held_through, backlog);
        self.files.extend(changes.files);

        if changes.overflowed || self.gaps.as_ref() != Some(&round.pool.gaps) {
            (self.census.is_due, self.gaps) = (true, Some(round.pool.gaps.clone()));
            self.topology = Topology::default();
            self.files.extend(view.recovering_files(STEP)?);
            bulk_changed.insert_all(&self.findings.missing);
        }
        while urgent.len() < STEP as u64
            && let Some(file) = self.files.pop_first()
        {
            let blocks = view.inode_blocks(file, 0, u64::MAX)?.into_iter().flat_map(|f| f.blocks);
            urgent.extend(blocks.map(|(_, stored)| stored.block.id));
        }

        let permissions = (round.may_command, round.awaits_reports);
        let postponed = &self.findings.postponed;
        self.topology.note_registrations(&self.datanodes, round);
        let has_changed =
            self.datanodes.state.read_slice(|state| self.topology.update(state, round));
        if self.recheck.is_due(postponed.len(), has_changed, round.now)
            || permissions != self.permissions
        {
            (self.permissions, self.recheck) = (permissions, Recheck::new(round.now));
            let queue =
                if census::pays_for(postponed, round) { &mut bulk_changed } else { backlog };
            queue.insert_all(postponed);
        }
        self.topology.search(&self.datanodes, &mut bulk_changed, &mut self.lost.blocks);
        // One block in a jump starts safe mode, which must not wait for the end of a census.
        for jump in round.jumps.iter().filter(|jump| !jump.is_gap) {
            let numbers = jump.from.block.saturating_add(1)..=jump.to.block;
            for start in [*numbers.start(), GroupId::numbered(*numbers.start()).get()] {
                let first = bulk_changed.from(start).next();
                urgent.extend(first.filter(|id| numbers.contains(&block_number(*id))));
            }
        }
        self.census.waiting.insert_all(&bulk_changed);
        Ok(())
    }

    fn advance_census<R: Rows + Sync + ?Sized>(
        &mut self,
        view: &View<'_, R>,
        round: &Round,
    ) -> Result<(), RowsError> {
        let parts = self.census.advance(view, round, &mut self.backlog.blocks)?;
        if parts.is_empty() {
            return Ok(());
        }
        self.checks += parts.iter().map(|blocks| blocks.len() as u64).sum::<u64>();
        let datanodes = Arc::clone(&self.datanodes);
        let sieve = datanodes.state.read_slice(|state| Sieve::new(state, round));
        // Each block that is not simply sound, and whether it needs the full check.
        let sift = |part: usize| {
            let mut found = Vec::new();
            for blocks in parts[part].rchunks(SIEVE_SLICE) {
                datanodes.state.parallel_slice(|state| {
                    for (stored, is_sound) in sieve.sift(state, round, blocks) {
                        let id = stored.block.block.id;
                        let needs_check = !is_sound
                            || self.findings.has(id)
                            || self.write_offs.blocks.contains(id)
                            || self.unsettled.contains(id)
                            || stored.block.lost_from.is_some()
                            || stored.block.is_short()
                            || self.backup.concerns(&stored.block)
                            || self.forecast.as_ref().is_some_and(|forecast| forecast.has(id));
                        if needs_check || self.reserves.concerns(stored) {
                            found.push((stored, needs_check));
                        }
                    }
                });
            }
            found.reverse();
            found
        };
        let found = in_parallel("block-sieve", 0..parts.len(), sift);
        let mut others = Vec::new();
        // A block whose replicas have changed meanwhile is in the queue again.
        for blocks in found.iter().flat_map(|blocks| blocks.chunks(SIEVE_SLICE)) {
            datanodes.state.read_slice(|state| {
                for &(stored, needs_check) in blocks {
                    if needs_check {
                        others.push(stored);
                    } else {
                        self.reserves.record_sound(state, stored);
                    }
                }
            });
        }
        for blocks in others.chunks(SLICE) {
            datanodes.state.write_slice(|state| {
                for stored in blocks {
                    self.check(state, round, stored.block.block.id, Some(stored), false);
                }
            });
        }
        Ok(())
    }

    /// Handles timeouts, and blocks that wait for their turn.
    fn tick<R: Rows + Sync + ?Sized>(
        &mut self,
        view: &View<'_, R>,
        round: &Round,
    ) -> Result<(), RowsError> {
        let mut ids = deletions::expire(&mut self.datanodes.state.write(), round.now);
        self.given_up.review(&self.datanodes, round.now);
        ids.extend(self.copies.expire(&mut self.datanodes.state.write(), round.now));
        ids.extend(self.first_reports.expire(round.now));
        ids.extend(self.recoveries.waiting());
        ids.extend(self.findings.throttled.take(STEP));
        self.check_all(view, &ids, round, false)?;
        self.internal_deletions = self.datanodes.state.read_slice(deletions::count_internal);
        let ids = self.copies.next_in_line(STEP);
        self.check_all(view, &ids, round, true)
    }

    fn check_all<R: Rows + Sync + ?Sized>(
        &mut self,
        view: &View<'_, R>,
        ids: &[u64],
        round: &Round,
        may_copy: bool,
    ) -> Result<(), RowsError> {
        let datanodes = Arc::clone(&self.datanodes);
        // An internal block has no row of its own, and would look removed.
        let mut ids = Vec::from_iter(ids.iter().copied().map(row_id));
        ids.dedup();
        self.checks += ids.len() as u64;
        let found = block_scan::look_up(view, &ids)?;
        // Choosing the targets of a copy looks at hundreds of DataNodes if few can take it.
        for ids in ids.chunks(if may_copy { SLICE / 8 } else { SLICE }) {
            datanodes.state.write_slice(|state| {
                for id in ids {
                    let at = found.binary_search_by_key(id, |stored| stored.block.block.id);
                    self.check(state, round, *id, at.ok().map(|at| &found[at]), may_copy);
                }
            });
        }
        Ok(())
    }

    /// `is_settled`: the checks cover all changes of the DataNodes.
    fn publish(&mut self, round: &Round, is_behind: bool, is_settled: bool) {
        let report = self.backup.report(self.urgent.blocks.is_empty(), is_settled, round.now);
        let point_report = self.backup.point_report();
        self.lacks_datanodes = round.awaits_datanodes || (self.lacks_datanodes && !is_settled);
        let Findings { under_replicated, missing, corrupt, orphaned, future, .. } = &self.findings;
        let orphans = orphaned.from(0).take(MAX_LISTED).collect();
        let redundancy = self.reserves.summary(missing, round.has_racks && is_settled);
        let (held_blocks, held_bytes) = self.held.count(&self.datanodes.state.read());
        let ordered: usize = self
            .datanodes
            .state
            .read_slice(|state| state.datanodes.values().map(|d| d.orders.deletions.len()).sum());
        self.internal_deletions = self.internal_deletions.min(ordered as u64);
        let groups = self.group_counts(is_behind);
        let mut state = self.datanodes.state.write();
        self.topology.publish(&mut state, is_settled, round.now);
        let status = BlocksStatus {
            under_replicated: under_replicated.len(),
            missing: missing.len(),
            corrupt: corrupt.len(),
            pending_copies: self.copies.pending(),
            pending_deletions: ordered as u64 + self.findings.throttled.blocks.len(),
            waiting_for_backup: self.removals.waiting(),
            deleting_ahead_of_backup: self.removals.is_ahead_of_backup(),
            orphaned: orphaned.len(),
            from_future: if is_behind { future.len().max(1) as u64 } else { 0 },
            paused: !round.may_command || round.awaits_reports,
        };
        if let Some(leadership) = &mut state.leadership {
            // After a start, blocks seem to be missing until their DataNodes have reported.
            let lacks_reports = round.awaits_reports || self.lacks_datanodes;
            let is_reliable = self.is_complete && (missing.is_empty() || !lacks_reports);
            // What is missing here may be fine in HDFS, so it must not raise an alarm.
            leadership.status = (is_reliable && !round.is_following).then_some(status);
            let is_current = self.urgent.blocks.is_empty() && is_settled;
            let queued = [&self.urgent, &self.backlog, &self.lost].map(|queue| queue.blocks.len());
            leadership.unchecked = self.census.unchecked() + queued.iter().sum::<u64>();
            if self.census.awaits_search || leadership.defers_through.is_some() {
                leadership.unchecked = leadership.unchecked.max(round.reported_blocks);
            }
            let is_counted = is_reliable && leadership.unchecked <= MAX_UNCOUNTED;
            let before = leadership.move_counts;
            leadership.move_counts = MoveCounts {
                missing: (is_counted && round.is_following).then_some(status.missing),
                under_replicated: if round.is_following { status.under_replicated } else { 0 },
                index: if is_current { self.backup.facts.index } else { before.index },
                held_blocks,
                held_bytes,
            };
            leadership.risks = BlockRisks {
                missing_unreplicated: self.findings.missing_unreplicated.len(),
                unreported: self.findings.unreported.len(),
                removed: self.findings.removed.len(),
                last_replica: self.findings.last_replica.len(),
                misplaced: self.findings.misplaced.len(),
                groups,
            };
            leadership.checks = self.checks;
            leadership.counted_dead = self.lost.blocks.is_empty().then(|| self.topology.dead());
            leadership.restored = self.forecast.as_ref().and_then(Forecast::result);
            leadership.restore_steps = self.forecast.as_ref().map_or(0, |own| own.steps);
            leadership.incomplete =
                self.forecast.as_ref().map(Forecast::incomplete_files).unwrap_or_default();
            leadership.board.losses.last_earlier_block.get_or_insert(round.pool.last_block);
            leadership.orphans = orphans;
            leadership.board.report = Some(report);
            leadership.board.point_report = Some(point_report);
            leadership.redundancy = redundancy;
            leadership.missing = missing.from(0).take(MAX_MISSING_LISTED).collect();
            let only_in_store = self.backup.only_in_store.from(0);
            leadership.only_in_store = only_in_store.take(MAX_MISSING_LISTED).collect();
            leadership.unsettled = self.unsettled.len();
            if is_behind && !leadership.is_behind {
                tracing::error!(
                    blocks = future.len(),
                    "DataNodes have blocks that are newer than the namespace; entering safe mode"
                );
            }
            leadership.is_behind = is_behind;
        }
    }
}

impl Drop for Manager {
    fn drop(&mut self) {
        self.datanodes.state.write().set_leadership(None);
    }
}
