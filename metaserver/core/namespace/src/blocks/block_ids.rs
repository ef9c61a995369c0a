//! Keeps block ids and generation stamps unique when a namespace goes back in time.
//!
//! Servers cannot tell that their volumes were reset to a copy, and the DataNodes that could show
//! it may be down. So each leader first lets the counters *jump* to a floor, which grows with the
//! clock faster than any cluster writes. The namespace records the numbers that it has jumped over:
//! a replica with such a number was written under a namespace that is lost.

use serde::{Deserialize, Serialize};

use crate::blocks::{BlockPool, LAST_RESERVED_BLOCK, LAST_RESERVED_STAMP};

/// The growth of the floor. Ids stay below 2^53, so they are exact for all readers of JSON.
const FLOOR_PER_MS: u64 = 2000;

/// Later times count as this one, which is in the year 2109.
pub(crate) const MAX_TIME_MS: i64 = 1 << 42;

/// The least number of block ids and generation stamps in a gap that does not end at the floor.
pub(crate) const MIN_GAP: u64 = 1 << 30;

/// Limit of recorded jumps that are no gaps. The oldest one is forgotten first.
const MAX_JUMPS: usize = 4096;

/// A block id and a generation stamp.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counters {
    pub block: u64,
    pub stamp: u64,
}

impl Counters {
    /// The last numbers that a pool has given out or skipped.
    pub fn of(pool: &BlockPool) -> Self {
        Self { block: pool.last_block, stamp: pool.last_generation_stamp }
    }

    /// Numbers that no cluster has passed at this time.
    pub(crate) fn floor(time_ms: i64) -> Self {
        let count = time_ms.clamp(0, MAX_TIME_MS).unsigned_abs() * FLOOR_PER_MS;
        Self { block: LAST_RESERVED_BLOCK, stamp: LAST_RESERVED_STAMP }.plus(count)
    }

    pub(crate) fn plus(self, count: u64) -> Self {
        Self { block: self.block.saturating_add(count), stamp: self.stamp.saturating_add(count) }
    }

    /// The higher id, and the higher stamp.
    #[must_use]
    pub fn max(self, other: Self) -> Self {
        Self { block: self.block.max(other.block), stamp: self.stamp.max(other.stamp) }
    }

    /// How far the id or the stamp is ahead of `other`; 0 if neither is.
    pub fn lead(self, other: Self) -> u64 {
        self.block.saturating_sub(other.block).max(self.stamp.saturating_sub(other.stamp))
    }
}

/// Numbers that this namespace has not given out: those after `from`, up to and including `to`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Jump {
    pub from: Counters,
    pub to: Counters,
    /// An administrator has given up the blocks with these ids, as those in [`BlockPool::gaps`].
    pub is_gap: bool,
}

/// Finds the jump over a number. `counter` selects ids or stamps.
pub fn jump_over(jumps: &[Jump], number: u64, counter: fn(Counters) -> u64) -> Option<&Jump> {
    let next = jumps.get(jumps.partition_point(|jump| counter(jump.to) < number));
    next.filter(|jump| counter(jump.from) < number)
}

/// Adds the latest jump. It extends the one before if no number was given out in between.
pub(crate) fn record(jumps: &mut Vec<Jump>, from: Counters, to: Counters) {
    match jumps.last_mut() {
        Some(last) if last.to == from && !last.is_gap => last.to = to,
        _ => jumps.push(Jump { from, to, is_gap: false }),
    }
    let gaps = jumps.partition_point(|jump| jump.is_gap);
    if jumps.len() - gaps > MAX_JUMPS {
        jumps.remove(gaps);
    }
}
