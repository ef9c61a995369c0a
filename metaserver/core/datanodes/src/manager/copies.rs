//! Orders copies of replicas, the most urgent first, and limits how many a DataNode makes at once.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use metafs_namespace::blocks::{Block, FileBlock, StoredBlock};
use metafs_namespace::settings::Service;
use metafs_namespace::storage_type::StorageType;
use rand::SeedableRng;
use rand::rngs::StdRng;
use rand::seq::IteratorRandom;

use super::round::Round;
use crate::block_set::{BlockQueue, BlockSet};
use crate::datanode::Datanode;
use crate::reservations::Purpose;
use crate::rules::{Condition, Holder, Priority, is_in_maintenance};
use crate::state::State;
use crate::storage_types::{Fallback, Types};
use crate::{CopyCommand, Location, STALE_AFTER, placement};

/// A DataNode that sends and receives so many bytes gets no more copies.
const MAX_LOAD: u64 = 1 << 30;

/// A smaller block counts as this large, because each copy takes a thread of the DataNode.
const MIN_LOAD: u64 = MAX_LOAD / 256;

/// Time for a copy, besides a second for each MiB.
const TIMEOUT: Duration = Duration::from_secs(20);

/// What became of a block that needs more replicas.
pub(super) enum Attempt {
    /// It is being copied, or waits for its turn.
    Accepted,
    /// Copying is paused, or no DataNode with a good replica answers.
    NotNow,
    /// No DataNode can take another replica.
    NoTarget {
        /// The storage type, if that is the reason.
        lacking: Option<StorageType>,
        /// The deletion of a bad replica could help.
        needs_room: bool,
    },
}

#[derive(Debug)]
struct Pending {
    block: Block,
    /// The UUIDs of the source, and then of the targets.
    datanodes: Vec<String>,
    /// When it was ordered, or sent.
    since: Instant,
    is_sent: bool,
    /// `false`: a client has written the replicas, and only their reports are due. It has no source.
    is_copy: bool,
}

impl Pending {
    /// Starts the time again when the source has fetched the command.
    fn note_sending(&mut self, state: &State) {
        if !self.is_sent
            && let Some(source) = self.datanodes.first().and_then(|uuid| state.datanodes.get(uuid))
            && !source.orders.copies.contains_key(&self.block.id)
        {
            (self.since, self.is_sent) = (source.last_seen, true);
        }
    }

    /// The heartbeats tell the time, because a report may still wait in front of a busy leader.
    fn has_failed(&self, state: &State, now: Instant) -> bool {
        let timeout = TIMEOUT + Duration::from_secs(self.block.length >> 20);
        let answering = |uuid: &String| state.datanodes.get(uuid).filter(|own| !own.is_stale(now));
        let seen = self.datanodes.iter().map(|uuid| answering(uuid).map(|own| own.last_seen));
        // A DataNode that sends only lifelines is not stale, and would stop that clock.
        now >= self.since + timeout + STALE_AFTER
            || seen.min().flatten().is_none_or(|time| time >= self.since + timeout)
    }
}

#[derive(Debug)]
pub(super) struct Copies {
    /// By [`Priority`].
    queues: [BlockQueue; 4],
    /// Blocks that were queued since the last turn. They sit this one out, because the reports of
    /// a new block's replicas arrive one after another.
    fresh: BlockSet,
    pending: BTreeMap<u64, Pending>,
    /// Blocks whose wait for the reports of their pipeline has begun. A replica that is never
    /// finalized must not start another.
    awaited: BlockSet,
    /// Bytes of the pending copies, by UUID.
    load: BTreeMap<String, u64>,
    /// The UUIDs of those with at least [`MAX_LOAD`].
    busy: BTreeSet<String>,
    rng: StdRng,
}

fn load_of(block: &Block) -> u64 {
    block.length.clamp(MIN_LOAD, MAX_LOAD / 2)
}

impl Copies {
    pub fn new(seed: u64) -> Self {
        Self {
            queues: Default::default(),
            fresh: BlockSet::default(),
            pending: BTreeMap::new(),
            awaited: BlockSet::default(),
            load: BTreeMap::new(),
            busy: BTreeSet::new(),
            rng: StdRng::seed_from_u64(seed),
        }
    }

    pub fn pending(&self) -> u64 {
        self.pending.len() as u64
    }

    /// Takes the blocks whose turn it is.
    pub fn next_in_line(&mut self, limit: usize) -> Vec<u64> {
        let (fresh, mut ids) = (std::mem::take(&mut self.fresh), Vec::new());
        for queue in &mut self.queues {
            // Each priority gets some turns, as the more urgent blocks may wait for one DataNode.
            for id in queue.take(limit.saturating_sub(ids.len()).max(limit / 8)) {
                if fresh.contains(id) { queue.blocks.insert(id) } else { ids.push(id) }
            }
        }
        ids
    }

    /// Queues a block that lacks replicas, or orders its copies if `is_turn`.
    pub fn request(
        &mut self,
        state: &mut State,
        round: &Round,
        stored: &FileBlock,
        holders: &[Holder],
        (lacking, priority): (usize, Priority),
        is_turn: bool,
    ) -> Attempt {
        let block = &stored.block;
        if self.pending.contains_key(&block.id) {
            return Attempt::Accepted;
        }
        // A replica whose deletion was ordered may have become the last one.
        let is_source = |h: &&Holder| h.condition(block) == Condition::Good && !h.standing.is_stale;
        let sources = || holders.iter().filter(is_source);
        if !round.may_command || round.awaits_reports || sources().next().is_none() {
            return Attempt::NotNow;
        }
        let queue = &mut self.queues[priority as usize].blocks;
        if !is_turn {
            if !queue.contains(block.id) {
                self.fresh.insert(block.id);
            }
            queue.insert(block.id);
            return Attempt::Accepted;
        }
        let is_busy = |uuid: &str| self.busy.contains(uuid);
        let idle = sources().map(|holder| state.uuid(holder)).filter(|uuid| !is_busy(uuid));
        let Some(source) = idle.choose(&mut self.rng).map(str::to_owned) else {
            queue.insert(block.id);
            return Attempt::Accepted;
        };
        let mut request = placement_request(state, round, stored, holders, lacking);
        let first = holders.iter().find(|holder| holder.counts(block));
        let full_rack = first.filter(|_| priority == Priority::Misplaced);
        let is_fit = |datanode: &Datanode| {
            may_receive(datanode, block, round)
                && full_rack.is_none_or(|holder| holder.standing.rack != datanode.rack)
        };
        let others = self.busy.iter().filter(|uuid| !request.excluded.contains(uuid));
        let known = others.filter_map(|uuid| state.datanodes.get(uuid));
        let mut busy = known.filter(|&datanode| is_fit(datanode)).peekable();
        let (has_busy, wanted) = (busy.peek().is_some(), request.types.wanted(lacking));
        if busy.any(|own| {
            own.service == Service::InService && state.room_on(own, &wanted, block.length).is_some()
        }) {
            // Otherwise a large repair would put most of its copies on a fallback type.
            request.types.fallback = Fallback::None;
        }
        let is_free = |own: &Datanode| is_fit(own) && !is_busy(&own.registration.uuid);
        let targets = state.choose(&request, &is_free, &mut self.rng, round.now);
        if targets.is_empty() {
            queue.set(block.id, has_busy);
            return if !has_busy {
                let mut bad = holders.iter().filter(|own| own.condition(block) != Condition::Good);
                let needs_room = !state.has_types
                    || bad.any(|own| state.has_allowed_type(own, &request, round.now));
                let lacking = state.lacking_type(&request, &is_fit, round.now);
                Attempt::NoTarget { lacking, needs_room }
            } else {
                Attempt::Accepted
            };
        }
        self.order(state, source, CopyCommand { block: *block, targets }, round.now);
        Attempt::Accepted
    }

    fn order(&mut self, state: &mut State, source: String, command: CopyCommand, now: Instant) {
        let Some(datanode) = state.datanodes.get_mut(&source) else { return };
        let block = command.block;
        let targets = Vec::from_iter(command.targets.iter().map(Location::target));
        let uuids = targets.iter().map(|to| to.datanode.clone());
        let datanodes: Vec<String> = [source].into_iter().chain(uuids).collect();
        tracing::debug!(%block, ?datanodes, "ordering a copy");
        for uuid in &datanodes {
            let load = self.load.entry(uuid.clone()).or_default();
            *load += load_of(&block);
            if *load >= MAX_LOAD {
                self.busy.insert(uuid.clone());
            }
        }
        datanode.orders.copies.insert(block.id, command);
        state.reserve(block.id, &targets, block.length, Purpose::Copy);
        self.pending.insert(
            block.id,
            Pending { block, datanodes, since: now, is_sent: false, is_copy: true },
        );
    }

    /// As in HDFS, a finished block is not copied while the reports of its pipeline are due.
    pub fn await_pipeline(
        &mut self,
        state: &State,
        id: u64,
        stored: Option<&StoredBlock>,
        holders: &[Holder],
        now: Instant,
    ) {
        let Some(finished) = stored.filter(|own| !own.block.is_being_written()) else {
            self.awaited.remove(id);
            return;
        };
        let block = finished.block.block;
        let reserved = state.reservations.unreported(id).filter_map(|at| state.datanodes.at(at));
        let mut datanodes = Vec::from_iter(reserved.map(|own| own.registration.uuid.clone()));
        // A long write outlasts its reservations, and a new leader has none.
        let finishing = holders
            .iter()
            .filter(|own| own.condition(&block) == Condition::Finishing && !own.standing.is_stale);
        datanodes.extend(finishing.map(|own| state.uuid(own).to_owned()));
        if datanodes.is_empty() {
            self.awaited.remove(id);
        } else if !self.awaited.contains(id) {
            self.awaited.insert(id);
            let reports = Pending { block, datanodes, since: now, is_sent: true, is_copy: false };
            self.pending.entry(block.id).or_insert(reports);
        }
    }

    /// Ends the pending copy of a block if it has arrived, or if the block has changed.
    pub fn settle(
        &mut self,
        state: &mut State,
        id: u64,
        stored: Option<&StoredBlock>,
        holders: &[Holder],
    ) {
        let Some(Pending { block, datanodes, is_copy, .. }) = self.pending.get(&id) else { return };
        let has = |uuid: &String| {
            holders.iter().any(|h| h.condition(block) == Condition::Good && state.uuid(h) == uuid)
        };
        let is_wanted =
            stored.is_some_and(|s| s.block.block == *block && !s.block.is_being_written());
        if !is_wanted
            || datanodes.iter().all(has)
            || (*is_copy && !datanodes.first().is_some_and(has))
        {
            self.end(state, id);
        }
    }

    /// Ends the copies that take too long or have lost a DataNode, and returns their blocks.
    pub fn expire(&mut self, state: &mut State, now: Instant) -> Vec<u64> {
        self.pending.values_mut().for_each(|copy| copy.note_sending(state));
        let has_failed = |copy: &&Pending| copy.has_failed(state, now);
        let ids: Vec<u64> = self.pending.values().filter(has_failed).map(|p| p.block.id).collect();
        ids.iter().for_each(|id| self.end(state, *id));
        self.load.retain(|_, load| *load > 0);
        ids
    }

    fn end(&mut self, state: &mut State, id: u64) {
        let Some(Pending { block, datanodes, is_copy: true, .. }) = self.pending.remove(&id) else {
            return;
        };
        for uuid in &datanodes {
            if let Some(load) = self.load.get_mut(uuid) {
                *load -= load_of(&block);
                if *load < MAX_LOAD {
                    self.busy.remove(uuid);
                }
            }
            if let Some(datanode) = state.datanodes.get_mut(uuid) {
                datanode.orders.copies.remove(&id);
                state.reservations.release(id, datanode.index);
            }
        }
    }
}

/// Whether a DataNode may get a copy of a block, if the placement chooses it.
pub(super) fn may_receive(datanode: &Datanode, block: &Block, round: &Round) -> bool {
    !datanode.is_stale(round.now) && !datanode.orders.deletions.contains_key(&block.id)
}

/// Describes where the copies of a block may go.
pub(super) fn placement_request(
    state: &State,
    round: &Round,
    stored: &FileBlock,
    holders: &[Holder],
    lacking: usize,
) -> placement::Request {
    let block = &stored.block;
    let uuid = |holder: &Holder| state.uuid(holder).to_owned();
    let counting = || holders.iter().filter(|holder| holder.counts(block));
    let staying = holders.iter().filter(|own| own.counts(block) || is_in_maintenance(block, own));
    placement::Request {
        types: Types {
            policy: stored.tier,
            fallback: Fallback::Copy,
            cold_on_disk: round.is_tiering,
            existing: staying.map(|holder| holder.kind).collect(),
        },
        replicas: lacking,
        block_size: block.length,
        existing: counting().map(uuid).collect(),
        excluded: holders.iter().map(uuid).collect(),
        ..placement::Request::default()
    }
}
