//! Orders the repair of a group, or the copy of one of its internal blocks. A group has one such
//! order at a time.

use std::time::Instant;

use metafs_namespace::blocks::FileBlock;

use super::{Attempt, Copies, Job, Pending, load_of, may_receive, placement_request};
use crate::datanode::Datanode;
use crate::manager::round::Round;
use crate::reservations::Purpose;
use crate::rules::groups::{Group, Indices, Work};
use crate::rules::{Holder, Priority};
use crate::state::State;
use crate::{CopyCommand, Location, RepairCommand};

/// No DataNode reports that a repair has failed. So it gets no more time than a copy of so many
/// bytes, unless its internal blocks are larger.
const MAX_TIMED_BYTES: u64 = 300 << 20;

impl Copies {
    /// Like [`Self::request`], for a group.
    pub fn request_group(
        &mut self,
        state: &mut State,
        round: &Round,
        (row, group): (&FileBlock, Group),
        holders: &[Holder],
        (work, priority): (Work, Priority),
        is_turn: bool,
    ) -> Attempt {
        let id = group.id.get();
        if let Some(attempt) = self.wait(round, id, priority, work != Work::Wait, is_turn) {
            return attempt;
        }
        // A DataNode reads the first sources that answer, and fails if two have the same index.
        let cost = |own: &Holder| {
            let load = self.load.get(state.uuid(own)).copied().unwrap_or(0);
            (self.busy.contains(state.uuid(own)), own.is_deleting, load)
        };
        let mut sources = group.sources(holders);
        sources.sort_by_cached_key(|own| (own.index(), cost(own)));
        sources.dedup_by_key(|own| own.index());
        sources.sort_by_cached_key(|own| cost(own));
        let (indices, read) = match work {
            Work::Rebuild(lost) => (lost, group.needed()),
            Work::Copy(index) | Work::Move(index) => {
                sources.retain(|own| own.index() == index);
                (Indices::from_iter([index]), 1)
            }
            Work::Wait => return Attempt::NotNow,
        };
        let is_busy = sources.iter().take(read).any(|own| self.busy.contains(state.uuid(own)));
        let task = (work, indices);
        let mut targets = match is_busy {
            true => Err(Attempt::Accepted),
            false => self.group_targets(state, round, (row, group), holders, task, &[]),
        };
        if matches!((&targets, work), (Err(Attempt::NoTarget { .. }), Work::Rebuild(_))) {
            let hosts = group.hosts(holders, indices);
            if !hosts.is_empty() {
                targets = self.group_targets(state, round, (row, group), holders, task, &hosts);
            }
        }
        match (targets, work, sources.first()) {
            (Err(Attempt::Accepted), ..) => self.queues[priority as usize].blocks.insert(id),
            (Err(attempt), ..) => return attempt,
            (Ok(targets), Work::Rebuild(_), _) => {
                self.order_repair(state, group, &sources, indices, targets, round.now);
            }
            (Ok(targets), _, Some(source)) => {
                let command = CopyCommand { block: group.part(source), targets };
                let source = state.uuid(source).to_owned();
                self.order(state, group.block, source, command, round.now);
            }
            (Ok(_), _, None) => return Attempt::NotNow,
        }
        Attempt::Accepted
    }

    /// Chooses at least one DataNode without a block of the group, and at most one for each of
    /// `indices`. [`Attempt::Accepted`] as the error means that the right ones are busy.
    ///
    /// The DataNodes of `hosts` count as if they had no such block.
    fn group_targets(
        &mut self,
        state: &State,
        round: &Round,
        (row, group): (&FileBlock, Group),
        holders: &[Holder],
        (work, indices): (Work, Indices),
        hosts: &[&Holder],
    ) -> Result<Vec<Location>, Attempt> {
        let limit = group.rack_limit(round.spread);
        let is_move = matches!(work, Work::Move(_));
        let most = if is_move { limit } else { usize::MAX };
        let mut staying = group.staying(holders);
        // The Mover would undo a move to a fallback type, unless the group gains a rack by it.
        let keeps_type = is_move
            && staying.iter().any(|own| indices.contains(own.index()) && own.kind.suits(row.tier));
        staying.retain(|own| !indices.contains(own.index()));
        let mut request = placement_request(state, round, row, holders, 1);
        for uuids in [&mut request.existing, &mut request.excluded] {
            uuids.retain(|uuid| hosts.iter().all(|own| state.uuid(own) != uuid.as_str()));
        }
        let (mut targets, mut failure) = (Vec::<Location>::new(), Attempt::Accepted);
        let count = indices.count().min(group.most_rebuilt());
        'limits: for per_rack in [limit].into_iter().chain((most > limit).then_some(most)) {
            while targets.len() < count {
                let is_fit = |own: &Datanode| {
                    let old = staying.iter().filter(|it| it.standing.rack == own.rack).count();
                    let new = targets.iter().filter(|it| *it.datanode.rack == *own.rack).count();
                    let has_type = || state.room_on(own, row.tier.types(), request.block_size);
                    own.is_in_service(round.now)
                        && old + new < per_rack
                        && (!keeps_type || old == 0 || has_type().is_some())
                        && may_receive(state, own, &group.block, round)
                };
                let (mut found, has_busy) =
                    self.choose(state, round, &mut request.clone(), &is_fit);
                let Some(target) = found.pop() else {
                    if has_busy {
                        break 'limits;
                    }
                    if per_rack == most && targets.is_empty() {
                        let lacking = state.lacking_type(&request, &is_fit, round.now);
                        let needs_room = !state.has_types
                            || holders.iter().any(|own| {
                                let is_double =
                                    |it: &Holder| it != own && it.index() == own.index();
                                (!own.is_good(&group.part(own)) || holders.iter().any(is_double))
                                    && state.has_allowed_type(own, &request, round.now)
                            });
                        failure = Attempt::NoTarget { lacking, needs_room };
                    }
                    break;
                };
                request.existing.push(target.datanode.registration.uuid.clone());
                targets.push(target);
            }
        }
        if targets.is_empty() { Err(failure) } else { Ok(targets) }
    }

    /// The targets get the lowest of the `lost` indices.
    fn order_repair(
        &mut self,
        state: &mut State,
        group: Group,
        sources: &[&Holder],
        lost: Indices,
        targets: Vec<Location>,
        now: Instant,
    ) {
        let datanodes = Vec::from_iter(targets.iter().map(|to| to.target().datanode));
        tracing::debug!(group = %group.block, ?datanodes, "ordering a repair");
        for (index, target) in lost.iter().zip(&targets) {
            let part = group.internal(index);
            state.reserve(part.id, &[target.target()], part.length, Purpose::Copy);
        }
        // The sources share the speed of the one DataNode that reads them all.
        let (longest, read) = (group.internal(0), group.needed().max(1));
        let share = |own: &&Holder| (state.uuid(own).to_owned(), load_of(&longest) / read as u64);
        let mut loads = Vec::from_iter(sources.iter().take(read).map(share));
        loads.extend(datanodes.iter().map(|uuid| (uuid.clone(), load_of(&longest))));
        let listed = Indices::from_iter(sources.iter().map(|own| own.index()));
        let command = RepairCommand {
            group: group.block,
            striping: group.striping,
            sources: sources.iter().filter_map(|own| state.locate(own, now)).collect(),
            targets,
            excluded: group.wanted().without(listed).without(lost).iter().collect(),
        };
        if let Some(first) = datanodes.first().and_then(|uuid| state.datanodes.get_mut(uuid)) {
            first.orders.repairs.insert(group.id.get(), command);
        }
        let (block, job) = (group.block, Job::Repair(lost));
        let bytes = block.length.min(MAX_TIMED_BYTES).max(longest.length);
        self.begin(Pending { block, bytes, datanodes, loads, since: now, is_sent: false, job });
    }
}
