//! Checks one block, and gives the orders that [`crate::rules`] ask for.

use metafs_namespace::blocks::StoredBlock;
use metafs_types::striping::block_number;

use super::backup::Circumstances;
use super::copies::Attempt;
use super::round::Round;
use super::{Findings, Manager, deletions};
use crate::reservations::Purpose;
use crate::row::replica_ids;
use crate::rules::groups::Group;
use crate::rules::{self, Holder, Origin, Priority, Surplus, objects};
use crate::state::State;

/// Limit of blocks that are remembered as newer than the namespace.
const MAX_FUTURE: usize = 100_000;

impl Manager {
    /// `may_copy`: it is the block's turn among those that need more replicas.
    pub(super) fn check(
        &mut self,
        state: &mut State,
        round: &Round,
        id: u64,
        stored: Option<&StoredBlock>,
        may_copy: bool,
    ) {
        let holders = match stored {
            Some(stored) => state.holders_of(&stored.block, round.now),
            None => state.row_holders(id, round.now),
        };
        let group = stored.and_then(|own| Group::of(&own.block));
        let origin = rules::origin(&round.pool, &round.jumps, id, &holders);
        self.findings.forget(id);
        if origin == Origin::Own && stored.is_none() && !holders.is_empty() {
            self.findings.removed.insert(id);
        }
        self.held.set(id, origin == Origin::Held && stored.is_none() && !holders.is_empty());
        self.first_reports.observe(id, stored, &holders, round.now);
        let tiered =
            stored.and_then(|own| self.backup.tiered_replicas(state, &own.block, &holders));
        let untiered = stored.filter(|_| tiered.is_none());
        self.reserves.record(state, round, id, untiered, &holders);
        self.copies.settle(state, id, stored, &holders);
        self.copies.await_pipeline(state, id, stored, &holders, round.now);
        let is_write_over = match stored {
            // A block may be newer than the view.
            None => block_number(id) <= round.pool.last_block,
            Some(own) => !own.block.is_being_written() || own.block.recovery.is_some(),
        };
        if is_write_over {
            for replica in replica_ids(id) {
                state.release(replica, |_, purpose| stored.is_none() || purpose == Purpose::Write);
            }
        }
        if let Some(row) = group.and(stored).map(|own| &own.block)
            && !row.is_being_written()
            && state.unconfirmed.contains(id)
            && state.has_replica(row.into())
        {
            state.unconfirmed.remove(id);
        }
        let is_written_off = self.write_offs.blocks.remove(id);
        let (block, awaits_report) = (stored.map(|own| &own.block), self.first_reports.is_due(id));
        let is_accepted = block
            .zip(state.leadership.as_ref())
            .is_some_and(|(block, own)| objects::is_loss_accepted(block, &holders, &own.board));
        let circumstances = Circumstances { awaits_report, is_written_off, is_accepted };
        if self.backup.check(state, round, id, block, &holders, circumstances) {
            self.findings.postponed.insert(id);
        }
        let is_only_in_store = self.backup.only_in_store.contains(id);
        if let Some(forecast) = &mut self.forecast {
            let is_in_store = is_only_in_store || self.backup.ends.is_whole(id);
            let fate = rules::fate(block, origin, &holders);
            forecast.record(id, fate, is_in_store || (is_accepted && fate == rules::Fate::Lost));
        }
        // Only its eviction may take the last replica of a COLD block.
        let is_evicted = tiered == Some(0) && !self.backup.is_evicting(id);
        let reduced = tiered.and(stored).map(|own| StoredBlock { replication: 1, ..own.clone() });
        let needed = reduced.as_ref().or(stored).filter(|_| !is_evicted).filter(
            |StoredBlock { block, .. }| {
                !(is_written_off || is_accepted)
                    || block.is_being_written()
                    || !rules::is_ruined(block, &holders)
            },
        );
        let entering = group.map(|_| self.topology.entering_maintenance(state, id, &holders));
        if self.topology.check(state, round, id, needed, &holders) {
            self.postpone(state, id, &holders);
        }
        let recovered = stored.filter(|StoredBlock { block, .. }| {
            block.recovery.is_some()
                || (!block.is_being_written()
                    && !is_only_in_store
                    && rules::needs_trimming(&block.block, &holders))
        });
        let recovered = recovered.filter(|_| !self.backup.ends.holds(id));
        if recovered.is_none() {
            self.recoveries.forget(state, id);
        }
        let is_unreadable = |stored: &StoredBlock| match group {
            Some(group) => group.is_lost_while_open(&holders),
            None => holders.iter().all(|holder| holder.rank(&stored.block.block).is_none()),
        };
        match (origin, stored) {
            (Origin::Future(id, stamp), _) if self.findings.future.len() < MAX_FUTURE => {
                self.findings.future.insert(id, stamp);
            }
            (Origin::Future(..), _) => self.findings.postponed.insert(id),
            _ if self.backup.point.holds(id) => {}
            (Origin::Foreign | Origin::Held, None) => {}
            (Origin::Gap, None) => self.findings.orphaned.set(id, !holders.is_empty()),
            (Origin::Own, None) => self.check_removed(state, round, id, &holders),
            (_, Some(stored)) if recovered.is_some() => {
                if !self.recoveries.advance(state, round, &stored.block, &holders) {
                    let is_lost = state.is_open_group_lost(&stored.block, round.now);
                    self.findings.missing.set(id, is_lost || is_unreadable(stored));
                    self.findings.postponed.insert(id);
                }
            }
            // HDFS has recorded data of it, so some DataNode must report it.
            (_, Some(stored)) if stored.block.has_unknown_pipeline => {
                self.findings
                    .missing
                    .set(id, stored.block.block.length > 0 && is_unreadable(stored));
            }
            // Its writer replaces DataNodes that fail, unless all of them do.
            (_, Some(stored)) if stored.block.has_targets() => {
                let is_lost = self.has_lost_flushed(state, round, &stored.block, &holders);
                self.findings.missing.set(id, is_lost);
            }
            // An append has opened it, and may have failed before it had a pipeline.
            (_, Some(stored)) if stored.block.is_being_written() => {
                self.findings.missing.set(id, is_unreadable(stored));
            }
            (_, Some(_)) if tiered == Some(0) => {}
            (_, Some(stored)) => match group {
                Some(group) => {
                    if self.check_group(state, round, (stored, group), &holders, may_copy) {
                        self.topology.keep_waiting(id, &entering.unwrap_or_default());
                    }
                }
                None => self.check_committed(state, round, (stored, tiered), &holders, may_copy),
            },
        }
        let is_cut_back = recovered.is_some_and(|own| !own.block.is_being_written());
        let is_doubled = group.is_some_and(|group| group.depends_on_doubles(&holders));
        self.unsettled.set(id, (is_cut_back || is_doubled) && !self.findings.missing.contains(id));
        if is_only_in_store {
            self.findings.missing.set(id, self.backup.fails_unreported(id));
            self.findings.under_replicated.set(id, tiered != Some(0));
        }
        if state.leadership.iter().any(|own| own.board.losses.stalled.contains(id)) {
            self.findings.missing.insert(id);
        }
        if is_accepted {
            self.findings.missing.remove(id);
            self.findings.corrupt.remove(id);
        }
        if is_written_off && self.findings.missing.remove(id) {
            self.findings.corrupt.remove(id);
            self.write_offs.blocks.insert(id);
        } else if is_written_off && self.backup.is_used() {
            // The backup has left it out, but it is not lost any more.
            self.urgent.blocks.insert(id);
        }
        if let Some(leadership) = &mut state.leadership {
            if stored.is_none_or(|own| !own.block.is_being_written()) {
                leadership.close_requests.remove(id);
            }
            if stored.map_or(is_write_over, |own| !own.block.is_being_written()) {
                leadership.finished_groups.remove(&id);
            }
            let is_recent = stored.is_some_and(|own| own.is_recent);
            leadership.missing_recent.set(id, is_recent && self.findings.missing.contains(id));
        }
        if block.is_some_and(|block| {
            block.is_short() && block.lost_from.is_none() && !block.is_being_written()
        }) {
            // Its replicas may be good, but a snapshot needs more bytes.
            self.findings.missing.insert(id);
        }
        if stored.is_some_and(|own| own.replication == 1 && group.is_none())
            && self.findings.missing.contains(id)
        {
            self.findings.missing_unreplicated.insert(id);
        }
        if (is_only_in_store || self.findings.missing.contains(id))
            && state.row_replicas(id).next().is_none()
            && block.is_none_or(|block| block.copy_of().is_none())
        {
            self.findings.unreported.insert(id);
        }
        self.record_loss(state, round, id, block, &holders);
    }

    fn check_removed(&mut self, state: &mut State, round: &Round, id: u64, holders: &[Holder]) {
        state.unconfirmed.remove(id);
        // A dead DataNode that returns makes the manager check all its blocks.
        let live: Vec<&Holder> = holders.iter().filter(|holder| holder.standing.is_live).collect();
        if live.is_empty() {
            // A restore may still need the replicas of a dead DataNode, so its volumes must stay.
            if holders.is_empty() || self.removals.may_delete(id, round) {
                self.removals.forget(id);
            }
        } else if !round.may_command {
            self.findings.postponed.insert(id);
        } else if self.removals.may_delete(id, round) {
            for holder in live.into_iter().filter(|holder| !holder.is_deleting) {
                if holder.standing.is_stale {
                    self.findings.postponed.insert(id);
                } else if !deletions::order(state, holder, None, round.now) {
                    self.findings.throttled.blocks.insert(id);
                }
            }
        }
    }

    fn check_committed(
        &mut self,
        state: &mut State,
        round: &Round,
        (stored, tiered): (&StoredBlock, Option<u16>),
        holders: &[Holder],
        may_copy: bool,
    ) {
        let (block, replication) = (&stored.block.block, tiered.unwrap_or(stored.replication));
        let id = block.id;
        let health = rules::health(block, replication, holders, round.has_racks);
        self.findings.corrupt.set(id, health.corrupt > 0);
        if health.in_service + health.leaving == 0 {
            self.findings.missing.set(id, !self.first_reports.is_due(id));
            return;
        }
        let mut needs_room = false;
        if let Some(shortage) = rules::shortage(block, replication, holders, round.has_racks) {
            self.findings.under_replicated.insert(id);
            self.findings.last_replica.set(id, shortage.1 == Priority::LastReplica);
            self.findings.misplaced.set(id, shortage.1 == Priority::Misplaced);
            let attempt =
                self.copies.request(state, round, &stored.block, holders, shortage, may_copy);
            needs_room = self.note_attempt(id, attempt, may_copy);
        }
        if tiered.is_some() && !needs_room {
            // Its eviction decides which replicas go.
            return;
        }
        let Surplus { delete, keep, is_postponed } =
            rules::surplus(block, replication, stored.block.tier, holders, needs_room);
        if is_postponed || !(round.may_command || delete.is_empty()) {
            self.postpone(state, id, holders);
        }
        for holder in delete.into_iter().filter(|_| round.may_command) {
            let keep = keep.iter().map(|holder| holder.storage).collect();
            if !deletions::order(state, holder, Some((*block, keep)), round.now) {
                self.findings.throttled.blocks.insert(id);
            }
        }
    }

    /// Returns whether the deletion of a bad replica could make room for the new one.
    pub(super) fn note_attempt(&mut self, id: u64, attempt: Attempt, may_copy: bool) -> bool {
        match attempt {
            Attempt::Accepted if may_copy => self.topology.set_lacking_type(id, None),
            Attempt::Accepted => {}
            Attempt::NotNow => self.findings.postponed.insert(id),
            Attempt::NoTarget { lacking, needs_room } => {
                self.topology.set_lacking_type(id, lacking);
                self.findings.postponed.insert(id);
                return needs_room;
            }
        }
        false
    }

    pub(super) fn postpone(&mut self, state: &mut State, id: u64, holders: &[Holder]) {
        self.findings.postponed.insert(id);
        deletions::request_reports(state, holders);
    }
}

impl Findings {
    /// Whether the last check of a block has found anything.
    pub(super) fn has(&self, id: u64) -> bool {
        let Self { under_replicated, missing, corrupt, orphaned, postponed, throttled, .. } = self;
        let sets = [
            under_replicated,
            missing,
            corrupt,
            orphaned,
            postponed,
            &throttled.blocks,
            &self.removed,
        ];
        sets.iter().any(|set| !set.is_empty() && set.contains(id)) || self.future.contains_key(&id)
    }

    fn forget(&mut self, id: u64) {
        let Self {
            under_replicated,
            last_replica,
            misplaced,
            missing,
            missing_unreplicated,
            unreported,
            removed,
            corrupt,
            orphaned,
            future,
            postponed,
            throttled,
        } = self;
        for set in [under_replicated, missing, corrupt, orphaned, postponed] {
            set.remove(id);
        }
        last_replica.remove(id);
        misplaced.remove(id);
        missing_unreplicated.remove(id);
        unreported.remove(id);
        removed.remove(id);
        throttled.blocks.remove(id);
        future.remove(&id);
    }
}
