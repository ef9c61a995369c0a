//! Lists the internal blocks on which a group relies, including those that a writer has yet to send.

use std::time::Instant;

use metafs_namespace::blocks::FileBlock;
use metafs_namespace::settings::Service;
use metafs_types::striping::block_number;

use crate::ReplicaState;
use crate::rules::groups::{Group, Place};
use crate::rules::{Condition, Holder, Standing};
use crate::state::State;

/// An internal block that has its data, or gets it from a writer.
pub(crate) struct Part<'a> {
    pub place: Place<'a>,
    is_live: bool,
    is_stale: bool,
    service: Service,
    /// It is being deleted, or its writer has lost it.
    is_given_up: bool,
    /// Its DataNode may have restarted. Then the writer has lost it, or knows only a former address.
    is_doubtful: bool,
}

impl Part<'_> {
    pub fn serves(&self) -> bool {
        self.is_live && !self.is_given_up
    }

    pub fn surely_serves(&self) -> bool {
        self.serves() && !self.is_doubtful
    }

    pub fn stays(&self) -> bool {
        self.serves() && self.service != Service::Decommission
    }

    pub fn surely_stays(&self) -> bool {
        self.stays() && self.surely_serves()
    }

    pub fn stays_or_returns(&self) -> bool {
        self.stays() || (!self.is_live && self.service == Service::Maintenance)
    }
}

pub(crate) fn reported<'a>(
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
        is_stale: own.standing.is_stale,
        service: own.standing.service,
        is_given_up: own.may_vanish(),
        is_doubtful: false,
    });
    parts.collect()
}

/// A DataNode reports neither a block without bytes nor a new stamp, so the pipeline decides. But
/// an idle writer does not notice that a DataNode has restarted. Only the replica shows that.
pub(crate) fn in_pipeline<'a>(
    state: &'a State,
    row: &'a FileBlock,
    holders: &[Holder],
    now: Instant,
) -> Vec<Part<'a>> {
    let parts = (0..u8::MAX).zip(row.pipeline.iter().flatten()).filter_map(|(index, target)| {
        let datanode = state.datanodes.get(&target.datanode)?;
        let Standing { is_live, is_stale, service, .. } = datanode.standing(now);
        let is_target = |own: &&Holder| own.index() == index && state.uuid(own) == target.datanode;
        let replica = holders.iter().find(is_target).map(|own| own.replica.state);
        // A DataNode names its storages only in its first heartbeat.
        let storage = datanode.storages.get(&target.storage);
        let is_doubtful = match datanode.orders.registered_after {
            None => true,
            Some(_) if replica.is_some() => false,
            Some(last) => storage.is_none() || block_number(row.block.id) <= last,
        };
        let is_given_up = match replica {
            Some(own) => !matches!(own, ReplicaState::BeingWritten | ReplicaState::Finalized),
            None => storage.is_some_and(|own| own.number.is_none()),
        };
        let place = Place { datanode: &target.datanode, rack: &datanode.rack, index };
        Some(Part { place, is_live, is_stale, service, is_given_up, is_doubtful })
    });
    parts.collect()
}

/// The UUIDs of the leaving DataNodes that must wait for the writer of a group. It replaces no
/// DataNode, not even one that has got no byte yet.
pub(crate) fn needed_by_writer<'a>(pipeline: &[Part<'a>], group: Group) -> Vec<&'a str> {
    let sure = pipeline.iter().filter(|own| own.surely_serves());
    let staying = sure.filter(|own| own.service == Service::InService && !own.is_stale);
    let would_fail = staying.count() < usize::from(group.striping.data);
    let needed = pipeline.iter().filter(|own| own.serves()).filter(|own| match own.service {
        Service::InService => false,
        Service::Maintenance => would_fail,
        Service::Decommission => true,
    });
    needed.map(|own| own.place.datanode).collect()
}
