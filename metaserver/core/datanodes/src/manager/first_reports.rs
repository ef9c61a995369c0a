//! Tells a block that is not reported yet from one that is lost.
//!
//! A writer finishes a block a moment before its DataNodes report it.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use metafs_namespace::blocks::{Block, StoredBlock};

use crate::rules::groups::Group;
use crate::rules::{Condition, Holder};

/// Time for the report of a block that its writer has finished: more than three heartbeats.
const TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(super) struct FirstReports {
    /// When the report of each block is overdue; `None`: it is.
    deadlines: BTreeMap<u64, Option<Instant>>,
}

impl FirstReports {
    /// Notes the state of a block at its check.
    pub fn observe(
        &mut self,
        id: u64,
        stored: Option<&StoredBlock>,
        holders: &[Holder],
        now: Instant,
    ) {
        let is_current = |own: &Holder, block: &Block| own.condition(block) != Condition::Outdated;
        let is_unreported = stored.is_some_and(|StoredBlock { block, is_recent, .. }| {
            *is_recent
                && !block.is_being_written()
                && match Group::of(block) {
                    Some(group) => group.indices(holders, is_current).count() < group.needed(),
                    None => !holders.iter().any(|holder| is_current(holder, &block.block)),
                }
        });
        if is_unreported {
            self.deadlines.entry(id).or_insert(Some(now + TIMEOUT));
        } else {
            self.deadlines.remove(&id);
        }
    }

    pub fn is_due(&self, id: u64) -> bool {
        self.deadlines.get(&id).is_some_and(Option::is_some)
    }

    /// Returns the blocks whose reports have become overdue. The caller must check them.
    pub fn expire(&mut self, now: Instant) -> impl Iterator<Item = u64> {
        let deadlines = self.deadlines.iter_mut();
        deadlines.filter_map(move |(id, end)| end.take_if(|end| *end <= now).map(|_| *id))
    }
}
