//! Records which DataNodes a group of erasure-coded blocks cannot do without.

use metafs_namespace::blocks::FileBlock;
use metafs_namespace::settings::Service;

use super::{Reserves, Round};
use crate::ReplicaState;
use crate::rules::groups::{Group, Margin, Place};
use crate::rules::{Condition, Holder};
use crate::state::State;

/// An internal block that has its data, or gets it from a writer.
struct Part<'a> {
    place: Place<'a>,
    is_live: bool,
    service: Service,
    /// It is being deleted, or its writer has lost it.
    is_given_up: bool,
}

impl Part<'_> {
    fn serves(&self) -> bool {
        self.is_live && !self.is_given_up
    }

    fn stays(&self) -> bool {
        self.serves() && self.service != Service::Decommission
    }

    fn stays_or_returns(&self) -> bool {
        self.stays() || (!self.is_live && self.service == Service::Maintenance)
    }
}

fn margin<'a>(parts: &[Part<'a>], needed: usize, test: fn(&Part<'a>) -> bool) -> Margin<'a> {
    Margin::new(parts.iter().filter(|own| test(own)).map(|own| own.place), needed)
}

impl Reserves {
    pub(super) fn record_group(
        &mut self,
        state: &State,
        round: &Round,
        (row, group): (&FileBlock, Group),
        holders: &[Holder],
    ) {
        let (id, is_open) = (group.id.get(), row.is_being_written());
        let parts = if holders.is_empty() || (row.lost_from.is_some() && group.is_ruined(holders)) {
            Vec::new()
        } else if row.has_targets() && !row.has_unknown_pipeline {
            in_pipeline(state, round, row, holders)
        } else {
            reported(state, group, is_open, holders)
        };
        let needed = if is_open { group.striping.data.into() } else { group.needed() };
        let serving = margin(&parts, needed, Part::serves);
        let staying = margin(&parts, needed, Part::stays);
        let is_readable = serving.is_enough();
        if staying.is_enough() {
            self.last.set_all(id, staying.essential());
        } else {
            // With those of a DataNode that returns, each of these blocks may restore the group.
            self.last.set_all(id, parts.iter().map(|own| own.place.datanode));
        }
        self.without_spare.set_all(id, serving.essential().filter(|_| is_readable));
        let expected = margin(&parts, needed, Part::stays_or_returns);
        let lacks = !is_open
            && is_readable
            && expected.indices().min(expected.datanodes()) < group.wanted().count();
        self.lacking.set(id, u32::try_from(staying.datanodes()).ok().filter(|_| lacks));
        self.pairs.set(id, is_readable && !staying.survives_two());
        self.in_one_rack.set(id, round.has_racks && is_readable && !staying.survives_rack());
        let striping = group.striping;
        self.policies
            .set(group.id.number(), Some((striping.policy, striping.data, striping.parity)));
    }
}

fn reported<'a>(
    state: &'a State,
    group: Group,
    is_open: bool,
    holders: &'a [Holder],
) -> Vec<Part<'a>> {
    let usable = holders.iter().filter(|own| match group.condition(own) {
        Condition::Outdated => false,
        _ if is_open => own.replica.state != ReplicaState::Damaged,
        condition => condition != Condition::Corrupt && group.part(own).length > 0,
    });
    let parts = usable.map(|own| Part {
        place: Place { datanode: state.uuid(own), rack: &own.standing.rack, index: own.index() },
        is_live: own.standing.is_live,
        service: own.standing.service,
        is_given_up: own.may_vanish(),
    });
    parts.collect()
}

/// A DataNode reports neither a block without bytes nor a new stamp, so the pipeline decides. But
/// an idle writer does not notice that a DataNode has restarted. Only the replica shows that.
fn in_pipeline<'a>(
    state: &'a State,
    round: &Round,
    row: &'a FileBlock,
    holders: &[Holder],
) -> Vec<Part<'a>> {
    let parts = (0..u8::MAX).zip(row.pipeline.iter().flatten()).filter_map(|(index, target)| {
        let datanode = state.datanodes.get(&target.datanode)?;
        let standing = datanode.standing(round.now);
        let is_target = |own: &&Holder| own.index() == index && state.uuid(own) == target.datanode;
        let is_given_up = match holders.iter().find(is_target).map(|own| own.replica.state) {
            Some(own) => !matches!(own, ReplicaState::BeingWritten | ReplicaState::Finalized),
            None => datanode.storages.get(&target.storage)?.number.is_none(),
        };
        let place = Place { datanode: &target.datanode, rack: &datanode.rack, index };
        Some(Part { place, is_live: standing.is_live, service: standing.service, is_given_up })
    });
    parts.collect()
}
