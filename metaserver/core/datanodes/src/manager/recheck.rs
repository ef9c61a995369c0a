//! Decides when all postponed blocks are checked again. Pure.

use std::time::{Duration, Instant};

/// Least time after which they are checked again without an event.
const INTERVAL: Duration = Duration::from_secs(30);

/// More blocks than this wait for [`PAUSE`] between two checks. Among thousands of DataNodes, one
/// changes in nearly every step, and the leader would read these blocks without end.
const FEW: u64 = 256;
const PAUSE: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(super) struct Recheck {
    last: Instant,
    has_changed: bool,
}

impl Recheck {
    pub fn new(now: Instant) -> Self {
        Self { last: now, has_changed: false }
    }

    /// Whether so many `blocks` are due. `has_changed`: a DataNode has changed since the last call.
    pub fn is_due(&mut self, blocks: u64, has_changed: bool, now: Instant) -> bool {
        self.has_changed |= has_changed;
        let wait = match self.has_changed {
            true if blocks <= FEW => return true,
            true => PAUSE,
            // A millisecond for each block keeps these checks at about 1% of a core.
            false => INTERVAL.max(Duration::from_millis(blocks)),
        };
        now >= self.last + wait
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_has_few_blocks_checked_at_once_and_many_after_a_pause() {
        let start = Instant::now();
        assert!(Recheck::new(start).is_due(FEW, true, start));
        assert!(!Recheck::new(start).is_due(FEW, false, start + PAUSE));
        assert!(Recheck::new(start).is_due(FEW, false, start + INTERVAL));
        let mut many = Recheck::new(start);
        assert!(!many.is_due(FEW + 1, true, start + PAUSE / 2));
        assert!(many.is_due(FEW + 1, false, start + PAUSE));
    }
}
