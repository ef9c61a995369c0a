//! Records the usual replicas of full reports under the shared lock, and so on several cores.
//!
//! A usual replica is known already, or changes nothing but its slot. [`State::add_reported`] has
//! the rules for all replicas, and gets the others.

use metafs_types::striping::block_number;

use super::{FullReport, FullReportError, State};
use crate::{Replica, rules};

impl State {
    /// Records some replicas of a full report. Returns those that need the exclusive lock.
    pub fn add_usual(
        &self,
        report: FullReport,
        replicas: &[Replica],
    ) -> Result<Vec<Replica>, FullReportError> {
        let storage = report.storage;
        self.check_room(storage, replicas.len())?;
        let changed = Self::changed_since(&self.reports, report)?;
        let Some((datanode, _)) = self.storage(storage) else { return Ok(replicas.to_vec()) };
        let leadership = self.leadership.as_ref();
        let needs_ids = leadership.is_some_and(|own| own.defers_through.is_none());
        if (needs_ids && !datanode.is_known)
            || self.leftovers.inventories.contains_key(&storage)
            || datanode.highest.max(rules::highest(replicas)) != datanode.highest
            || rules::hdfs_group_stamp(replicas) > datanode.hdfs_group_stamp
        {
            return Ok(replicas.to_vec());
        }
        let may_add = |replica: &Replica| {
            let id = replica.block;
            !changed.contains(&id)
                && !self.unconfirmed.contains(id)
                && !self.reservations.contains(id, datanode.index)
                && self.marks.find(&datanode.registration.uuid, replica).is_none()
                && leadership.is_none_or(|own| {
                    own.defers_through.is_some_and(|last| block_number(id) <= last)
                        && !rules::is_jumped_over(&own.jumps, id, replica.generation_stamp)
                })
        };
        let before = self.replicas.count(storage);
        let others = self.replicas.add_shared(replicas, storage, &self.siblings(storage), may_add);
        if let Some(own) = leadership.filter(|_| self.replicas.count(storage) > before) {
            own.deferred.lock().insert(datanode.registration.uuid.clone());
        }
        Ok(others)
    }
}
