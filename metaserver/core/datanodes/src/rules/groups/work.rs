//! Decides what a group needs next, and how urgently.

use metafs_namespace::blocks::Block;
use metafs_namespace::settings::Service;
use metafs_namespace::storage_policy::StoragePolicy;

use super::spread::Crowding;
use super::{Group, Indices, Spread};
use crate::rules::{Condition, Holder, Priority, is_in_maintenance};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Work {
    /// A DataNode computes these indices from the others.
    Rebuild(Indices),
    /// This index exists, but needs another DataNode.
    Copy(u8),
    /// This index exists, but needs a rack with fewer indices.
    Move(u8),
    /// Too few DataNodes answer.
    Wait,
}

impl Group {
    /// The replicas that a DataNode can read for a copy or a repair.
    pub fn sources<'a>(&self, holders: &'a [Holder]) -> Vec<&'a Holder> {
        self.select(holders, Holder::is_source).collect()
    }

    /// The doubles whose DataNodes can take a `lost` index too, if no DataNode is free. No double
    /// may go before the group has a spare again.
    pub fn hosts<'a>(&self, holders: &'a [Holder], lost: Indices) -> Vec<&'a Holder> {
        let counting = Vec::from_iter(self.select(holders, Holder::counts));
        let is_host = |own: &&Holder| {
            counting.iter().any(|it| it.index() == own.index() && it.datanode != own.datanode)
                && !holders
                    .iter()
                    .any(|it| it.datanode == own.datanode && lost.contains(it.index()))
        };
        counting.iter().copied().filter(is_host).collect()
    }

    /// Returns the next step for a group whose length is final. `None`: it lacks nothing.
    pub fn shortage(
        &self,
        policy: StoragePolicy,
        holders: &[Holder],
        spread: Spread,
    ) -> Option<(Work, Priority)> {
        let present = self.indices(holders, Holder::counts);
        let available = self.indices(holders, Holder::is_source);
        let lacking = self.lacking(holders, present, available);
        if lacking.count() == 0 {
            // A block of a fallback type has more places to go.
            let urgency = |(own, crowding): &(&Holder, Crowding)| {
                (*crowding, !own.standing.is_stale, !own.kind.suits(policy), own.lot)
            };
            let (holder, crowding) =
                self.crowded(holders, spread).into_iter().max_by_key(urgency)?;
            return Some(match crowding.shares_datanode {
                _ if holder.standing.is_stale => (Work::Wait, Priority::Misplaced),
                true if self.depends_on_one_datanode(holders) => {
                    (Work::Copy(holder.index()), Priority::LastReplica)
                }
                true => (Work::Copy(holder.index()), Priority::Low),
                false => (Work::Move(holder.index()), Priority::Misplaced),
            });
        }
        let lost = lacking.without(available);
        let work = if lost.count() > 0 && available.count() >= self.needed() {
            Work::Rebuild(lost)
        } else {
            lacking.without(lost).iter().next().map_or(Work::Wait, Work::Copy)
        };
        let priority = match present.count().saturating_sub(self.needed()) {
            spare if spare == 0 || self.depends_on_one_datanode(holders) => Priority::LastReplica,
            spare if spare * 3 <= usize::from(self.striping.parity) => Priority::VeryLow,
            _ => Priority::Low,
        };
        Some((work, priority))
    }

    /// Whether a DataNode has several indices, and too few would be left without it.
    fn depends_on_one_datanode(&self, holders: &[Holder]) -> bool {
        holders.iter().enumerate().any(|(at, lost)| {
            let is_left =
                |own: &Holder, part: &Block| own.datanode != lost.datanode && own.counts(part);
            holders[..at].iter().any(|own| own.datanode == lost.datanode)
                && self.indices(holders, is_left).count() < self.needed()
        })
    }

    /// The indices that need a replica in service.
    ///
    /// Those in maintenance come back. They are replaced only to keep one spare index, and never
    /// for a single DataNode.
    fn lacking(&self, holders: &[Holder], present: Indices, available: Indices) -> Indices {
        let leaving = self.indices(holders, |own, part| {
            own.standing.service == Service::Decommission
                && own.condition(part) != Condition::Outdated
        });
        let returning = self.indices(holders, |own, part| is_in_maintenance(part, own));
        let returning = returning.without(present).without(leaving);
        // An index that can be copied is the cheaper one to replace.
        let silent = returning.without(available);
        let excused = silent.iter().chain(returning.without(silent).iter());
        let limit = usize::from(self.striping.parity).saturating_sub(1).max(1);
        self.wanted().without(present).without(excused.take(limit).collect())
    }
}
