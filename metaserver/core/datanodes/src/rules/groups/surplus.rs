//! Chooses the internal blocks to delete.

use std::cmp::Reverse;

use metafs_namespace::storage_policy::StoragePolicy;

use super::spread::{Crowding, neighbours};
use super::{Group, Indices, Spread};
use crate::rules::{Condition, Holder, Surplus, surplus_by};

fn by_index(holders: &[Holder]) -> impl Iterator<Item = &[Holder]> {
    holders.chunk_by(|a, b| a.index() == b.index())
}

/// Returns the position of the replica to delete, of several good ones of one index.
fn least_useful(
    doubles: &[&Holder],
    staying: &[&Holder],
    limit: usize,
    policy: StoragePolicy,
) -> usize {
    let usefulness = |own: &Holder| {
        // The Mover changes the type, and would repeat a deleted copy. The Balancer keeps the type.
        let is_retyped = own.is_moved && doubles.iter().any(|it| it.kind != own.kind);
        let crowding = Crowding::of(own, staying, limit);
        let place = (!crowding.shares_datanode, !is_retyped, Reverse(crowding));
        (place, !own.is_moved, own.kind.suits(policy), Reverse(neighbours(own, staying)), own.lot)
    };
    (0..doubles.len()).min_by_key(|at| usefulness(doubles[*at])).unwrap_or_default()
}

impl Group {
    /// Chooses the replicas to delete of a group whose length is final. All have the same index.
    ///
    /// The choice among doubles depends on the other indices. A restored cluster does not know the
    /// choices of the lost one, so doubles go one index at a time, and only while there is a spare.
    ///
    /// `needs_room`: the group needs another DataNode, and all that could serve have a block of it.
    pub fn surplus<'a>(
        &self,
        policy: StoragePolicy,
        holders: &'a [Holder],
        spread: Spread,
        needs_room: bool,
    ) -> Surplus<'a> {
        if holders.iter().any(|own| own.is_deleting && own.standing.is_live) {
            return Surplus { is_postponed: true, ..Surplus::default() };
        }
        let mut is_postponed = false;
        // A damaged replica may have good parts, so it is the last one to make room.
        for gives_up in [false].into_iter().chain(needs_room.then_some(true)) {
            for same in by_index(holders) {
                let part = self.part(&same[0]);
                if part.length > 0 && matches!(same, [only] if only.is_good(&part)) {
                    continue;
                }
                let safe = self.indices(holders, Holder::is_safe);
                let has_spare = safe.count() > self.needed();
                let is_stuck =
                    gives_up && same.iter().any(|own| own.condition(&part) == Condition::Finishing);
                let surplus = if is_stuck || !safe.contains(same[0].index()) {
                    self.unreplaced(same, holders, gives_up)
                } else if has_spare || needs_room {
                    let (staying, limit) = (self.staying(holders), self.rack_limit(spread));
                    let mut found = surplus_by(&part, 1, same, gives_up, |doubles| {
                        least_useful(doubles, &staying, limit, policy)
                    });
                    if !has_spare {
                        found.delete.retain(|own| !own.is_good(&part));
                        found.is_postponed = true;
                    } else if found.delete.iter().any(|own| own.is_good(&part)) {
                        // The spare must still exist when the order is sent.
                        let all = self.select(holders, Holder::is_safe);
                        found.keep.extend(all.filter(|own| own.index() != same[0].index()));
                    }
                    found
                } else {
                    Surplus { is_postponed: true, ..Surplus::default() }
                };
                if !surplus.delete.is_empty() {
                    return surplus;
                }
                is_postponed |= surplus.is_postponed;
            }
        }
        Surplus { is_postponed, ..Surplus::default() }
    }

    /// Chooses a bad replica for which the safe indices of the group stand in.
    ///
    /// The manager asks for room only after its wait for reports. A replica that is unfinished even
    /// then has lost its writer.
    fn unreplaced<'a>(
        &self,
        same: &'a [Holder],
        holders: &'a [Holder],
        needs_room: bool,
    ) -> Surplus<'a> {
        let keep = Vec::from_iter(self.select(holders, Holder::is_safe));
        let others = Indices::from_iter(keep.iter().map(|own| own.index()));
        let can_rebuild = others.count() >= self.needed().max(1);
        let is_useless = |own: &Holder| match self.condition(own) {
            _ if self.part(own).length == 0 => true,
            Condition::Good => false,
            Condition::Outdated => true,
            Condition::Corrupt | Condition::Newer | Condition::Finishing => {
                needs_room && own.standing.is_in_service()
            }
        };
        let found =
            same.iter().find(|own| can_rebuild && !own.standing.is_stale && is_useless(own));
        // The report of a replica that is being finished needs no full report.
        let waits = |own: &Holder| {
            own.standing.is_live && (needs_room || self.condition(own) != Condition::Finishing)
        };
        let is_postponed = found.is_none() && same.iter().any(waits);
        Surplus { delete: Vec::from_iter(found), keep, is_postponed }
    }

    /// The replicas that are being deleted, and all good ones of an index but one. Only reports use
    /// this.
    pub fn excess<'a>(&self, policy: StoragePolicy, holders: &'a [Holder]) -> Vec<&'a Holder> {
        let staying = self.staying(holders);
        let mut excess = Vec::from_iter(holders.iter().filter(|own| own.may_vanish()));
        for same in by_index(holders) {
            let mut keep = Vec::from_iter(self.select(same, Holder::counts));
            while keep.len() > 1 {
                excess.push(keep.remove(least_useful(&keep, &staying, usize::MAX, policy)));
            }
        }
        excess
    }
}
