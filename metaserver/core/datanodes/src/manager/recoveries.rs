//! Lets DataNodes recover blocks, and retries until they succeed.
//!
//! Each attempt first gets a generation stamp through the log. That fences all earlier attempts.
//! But a truncation that copies a block leaves the stamp of its source as it is, so DataNodes would
//! repeat it. [`truncation`] explains why they must not. The source is therefore recovered in place
//! before it is copied again.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use metafs_namespace::blocks::{Block, FileBlock, Target};
use metafs_namespace::command::BlockOp;

use super::deletions;
use super::round::Round;
use crate::open_group::Plan;
use crate::rules::groups::Group;
use crate::rules::truncation::{self, Step};
use crate::rules::{self, Condition, Holder};
use crate::state::State;
use crate::{Location, RecoveryCommand, ReplicaState};

/// Limit of recoveries at a time.
const MAX_RECOVERIES: usize = 4096;

/// Time for the first attempt. It doubles up to four times. A DataNode tries each of two peers that
/// are gone for ten seconds.
const TIMEOUT: Duration = Duration::from_secs(25);

/// A DataNode copies at least so many bytes a second for a truncation.
const MIN_COPY_RATE: u64 = 2 << 20;

/// Time after which an attempt is proposed again.
const PROPOSAL_TIMEOUT: Duration = Duration::from_secs(2);

/// How long a truncation waits for the backup. A restore from before it would lack data.
const BACKUP_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug)]
enum Phase {
    /// The manager has first seen the recovery at this log index.
    Found(u64),
    /// An attempt is proposed, which will replace this generation stamp.
    Proposed(Option<u64>),
    /// The DataNodes are to use this generation stamp.
    Ordered(u64),
}

#[derive(Clone, Copy, Debug)]
struct Tracked {
    phase: Phase,
    since: Instant,
    began: Instant,
    attempts: u32,
}

#[derive(Debug, Default)]
pub(super) struct Recoveries {
    blocks: BTreeMap<u64, Tracked>,
    proposals: Vec<BlockOp>,
    /// Whether the format version has [`BlockOp::GiveUp`].
    pub may_give_up: bool,
    /// Whether it has [`BlockOp::FenceCopies`].
    pub may_fence: bool,
}

impl Recoveries {
    /// Returns the blocks that are being recovered.
    pub fn waiting(&self) -> impl Iterator<Item = u64> {
        self.blocks.keys().copied()
    }

    pub fn take_proposals(&mut self) -> Vec<BlockOp> {
        std::mem::take(&mut self.proposals)
    }

    pub fn forget(&mut self, state: &mut State, id: u64) {
        if let (Some(_), Some(leadership)) = (self.blocks.remove(&id), &mut state.leadership) {
            leadership.recoveries.remove(&id);
        }
    }

    /// Takes the next step of a block's recovery. Returns false if that is not possible now.
    pub fn advance(
        &mut self,
        state: &mut State,
        round: &Round,
        stored: &FileBlock,
        holders: &[Holder],
    ) -> bool {
        let (block, now) = (stored.block, round.now);
        let began = self.blocks.get(&block.id).map_or(now, |own| own.began);
        let found =
            Tracked { phase: Phase::Found(round.progress.applied), since: now, began, attempts: 0 };
        if let Some(finished) = state.finished_group(stored).filter(|_| round.may_command) {
            let tracked = self.blocks.entry(block.id).or_insert(found);
            if matches!(tracked.phase, Phase::Found(_)) || now >= tracked.since + PROPOSAL_TIMEOUT {
                (tracked.phase, tracked.since) = (Phase::Proposed(None), now);
                self.proposals.push(BlockOp::CommitRecovery(finished));
            }
            return true;
        }
        let (plan, of_group) = Group::of(stored)
            .map(|group| state.plan_recovery((stored, &group), holders, began, now))
            .unzip();
        let (source, participants) = match stored.copy_of() {
            _ if plan.is_some() => (None, of_group.unwrap_or_default()),
            Some(source) => prepare_copy(state, round, stored, holders, source),
            None if self.may_fence && stored.copied_to().is_some() => {
                (None, participants(state, round, stored, &truncation::to_fence(stored, holders)))
            }
            None => (None, participants(state, round, stored, holders)),
        };
        if source.is_some() && participants.is_empty() && self.awaits_fence(block.id, round) {
            return true;
        }
        let is_copy = stored.copy_of().is_some();
        // The copies that fill the limit may wait for their sources.
        let has_room = stored.copied_to().is_some()
            || self.blocks.len() < MAX_RECOVERIES
            || self.blocks.contains_key(&block.id);
        // Only a person may accept the loss of bytes that are known to be flushed.
        let lacks_flushed = stored.stored_length() < stored.extent();
        let is_deserted = match &plan {
            Some(plan) => *plan == Plan::Deserted && state.live_datanodes(now).next().is_some(),
            None => holders.is_empty() && !lacks_flushed && is_deserted(state, round, stored),
        };
        let mut pipeline = stored.pipeline.iter().flatten();
        let is_void = match &plan {
            Some(plan) => *plan == Plan::Void && stored.is_being_written(),
            None => is_deserted && pipeline.all(|to| state.replaced.contains(&to.datanode)),
        };
        // A DataNode that is only late may have data: HBase flushes without recording a length. So
        // this needs a request, waits until the DataNode counts as dead, and deletes no replica.
        let is_overdue = is_deserted && !is_void && !state.may_lack_datanodes(now);
        let is_requested = state.leadership.iter().any(|own| own.close_requests.contains(block.id));
        // A block that is cut to its stored bytes would outdate the replicas that come back.
        if is_overdue
            && is_requested
            && stored.stored_length() == 0
            && round.may_command
            && self.may_give_up
        {
            tracing::warn!(%block, "giving up an empty block whose DataNodes have not registered");
            self.proposals.push(BlockOp::GiveUp(block));
        }
        if !round.may_command || (participants.is_empty() && !is_void) || !has_room {
            self.forget(state, block.id);
            // The next heartbeats may show that the absent DataNodes cannot have a stripe either.
            if plan.is_some() && round.may_command && has_room && now < began + TIMEOUT {
                self.blocks.insert(block.id, found);
            }
            return false;
        }
        let stamp = stored.recovery.and_then(|recovery| recovery.stamp);
        let truncates = stored.recovery.is_some_and(|recovery| recovery.truncates);
        let tracked = self.blocks.entry(block.id).or_insert(found);
        if stamp.is_none() && matches!(tracked.phase, Phase::Ordered(_)) {
            // The recovery has ended, and the next one has begun.
            *tracked = found;
        }
        let (recovered, copy) = (source.unwrap_or(block), source.is_some().then_some(block));
        let command = |stamp| RecoveryCommand {
            block: recovered,
            stamp,
            truncates,
            copy,
            participants,
            striping: stored.striping,
        };
        if is_copy
            && let Some(stamp) = stamp
            && let Some(leadership) = &mut state.leadership
            && let Some(unsent) = leadership.recoveries.get_mut(&block.id)
        {
            // No DataNode has the command yet. So it follows the reports, and its time does not run.
            *unsent = command(stamp);
            (tracked.phase, tracked.since) = (Phase::Ordered(stamp), now);
            return true;
        }
        let copy_time = Duration::from_secs(source.map_or(0, |own| own.length / MIN_COPY_RATE));
        let timeout = match (tracked.phase, stamp) {
            (Phase::Found(index), _)
                if truncates && !is_copy && !round.progress.is_backed_up(index) =>
            {
                BACKUP_TIMEOUT
            }
            (Phase::Proposed(before), Some(stamp)) if before != Some(stamp) => {
                tracing::info!(%block, stamp, truncates, "recovering a block");
                let attempts = tracked.attempts.saturating_add(1);
                *tracked = Tracked { phase: Phase::Ordered(stamp), since: now, began, attempts };
                if is_void {
                    let empty = Block { generation_stamp: stamp, length: 0, ..block };
                    self.proposals.push(BlockOp::CommitRecovery(empty));
                } else if let Some(leadership) = &mut state.leadership {
                    leadership.recoveries.insert(block.id, command(stamp));
                }
                return true;
            }
            (Phase::Proposed(_), _) => PROPOSAL_TIMEOUT,
            (Phase::Ordered(ordered), Some(stamp)) if ordered == stamp => {
                TIMEOUT * (1 << (tracked.attempts - 1).min(4)) + copy_time
            }
            // An earlier attempt, as of a former leader, may be about to report its copies.
            (_, Some(_)) if source.is_some() => TIMEOUT + copy_time,
            _ => Duration::ZERO,
        };
        if now >= tracked.since + timeout {
            // Empty blocks let the recovery of a group fail on DataNodes without HDFS-17358.
            if plan.is_some() && !is_void && tracked.attempts > 1 {
                state.request_lengths(holders, began);
            }
            (tracked.phase, tracked.since) = (Phase::Proposed(stamp), now);
            let unfenced = source.filter(|own| self.needs_fence(state, own, stamp, now));
            self.proposals
                .push(unfenced.map_or(BlockOp::StartRecovery(block), BlockOp::FenceCopies));
        }
        true
    }

    /// DataNodes commit a fence before they report its stamp. In between, the source seems to have
    /// no replica, which must not postpone the copy.
    fn awaits_fence(&self, copy: u64, round: &Round) -> bool {
        let is_proposed = |own: &Tracked| {
            matches!(own.phase, Phase::Proposed(Some(_))) && round.now < own.since + TIMEOUT
        };
        self.may_fence && round.may_command && self.blocks.get(&copy).is_some_and(is_proposed)
    }

    /// Whether the attempt with this `stamp` could still copy a block, and a new stamp can stop it.
    fn needs_fence(&self, state: &State, source: &Block, stamp: Option<u64>, now: Instant) -> bool {
        // A fence would make good replicas of those that a lost cluster has changed.
        let is_changed = |own: &Holder| own.condition(source) == Condition::Newer;
        self.may_fence
            && stamp > Some(source.generation_stamp)
            && (self.blocks.contains_key(&source.id)
                || !state.holders(source.id, now).iter().any(is_changed))
    }
}

/// Returns the block that a truncation has yet to copy, if any, and the DataNodes that take part.
/// Orders the deletion of replicas that are in the way.
fn prepare_copy(
    state: &mut State,
    round: &Round,
    stored: &FileBlock,
    holders: &[Holder],
    source: Block,
) -> (Option<Block>, Vec<Location>) {
    let source = FileBlock::committed(source);
    let sources = state.holders_of(&source, round.now);
    let share_datanode = |one: &Holder, other: &Holder| state.uuid(one) == state.uuid(other);
    let step = truncation::next_step((stored, holders), (&source, &sources[..]), share_datanode);
    match step {
        Step::Finish(copies) => (None, participants(state, round, stored, &copies)),
        Step::Copy(free) => (Some(source.block), participants(state, round, &source, &free)),
        Step::MakeRoom(obstacles) => {
            for holder in obstacles.iter().filter(|own| round.may_command && !own.is_deleting) {
                deletions::order(state, holder, None, round.now);
            }
            (Some(source.block), Vec::new())
        }
    }
}

/// Whether a block has no recorded length, and only DataNodes outside its pipeline are registered.
fn is_deserted(state: &State, round: &Round, stored: &FileBlock) -> bool {
    let is_gone = |target: &Target| !state.datanodes.contains_key(&target.datanode);
    stored.block.length == 0
        && !stored.has_unknown_pipeline
        && !round.awaits_reports
        && state.live_datanodes(round.now).next().is_some()
        && stored.pipeline.iter().flatten().all(is_gone)
}

/// Returns the DataNodes that take part in a recovery; none if it has to wait for them.
fn participants(
    state: &State,
    round: &Round,
    stored: &FileBlock,
    holders: &[Holder],
) -> Vec<Location> {
    let (block, now) = (&stored.block, round.now);
    let pipeline = stored.pipeline.as_deref().unwrap_or_default();
    let datanode = |target: &Target| state.datanodes.get(&target.datanode);
    // Replicas that are left out become outdated, so this waits for DataNodes that may still come.
    let is_complete = match pipeline {
        [] => holders.len() >= usize::from(round.default_replication),
        _ => pipeline.iter().all(|target| datanode(target).is_some()),
    };
    if round.awaits_reports && !is_complete {
        return Vec::new();
    }
    let mut reported = rules::recoverable(block, holders);
    // A DataNode that has restarted may have lost flushed data, which an absent one may still have.
    let is_intact = |holder: &&Holder| holder.replica.state != ReplicaState::WaitingForRecovery;
    // DataNodes agree on the shortest replica, so one that lacks measured bytes stays out.
    let has_flushed = |own: &&Holder| is_intact(own) || own.replica.length >= stored.extent();
    if reported.iter().any(has_flushed) {
        reported.retain(has_flushed);
    }
    let may_return = |target: &Target| match datanode(target) {
        Some(datanode) => datanode.is_live(now) && datanode.is_stale(now) && !holders.is_empty(),
        None => state.expects_datanodes(now),
    };
    let may_unknown_return = stored.has_unknown_pipeline
        && (state.expects_datanodes(now)
            || holders.iter().any(|holder| holder.standing.is_live && holder.standing.is_stale));
    if !reported.iter().any(is_intact) && (may_unknown_return || pipeline.iter().any(may_return)) {
        return Vec::new();
    }
    // DataNodes report a replica that is being written only with their next heartbeat.
    let unreported = pipeline.iter().filter(|target| {
        datanode(target).is_some_and(|datanode| !datanode.is_stale(now))
            && state.may_have_unreported(&target.datanode, stored)
            && !holders.iter().any(|holder| state.uuid(holder) == target.datanode)
    });
    let reported = reported.into_iter().filter_map(|holder| state.locate(holder, now));
    reported.chain(unreported.filter_map(|target| state.locate_target(target, now))).collect()
}
