//! The spans of the cluster time for which only a wall clock vouches.
//!
//! After all servers were down, the clock of the first leader may be wrong. So such a
//! span does not count when kept trees and the trash age: they age by *running time*.

use std::ops::Range;

use serde::{Deserialize, Serialize};

/// A shorter jump is not recorded, and a smaller lead over the wall clock is no error, ms.
const TOLERANCE_MS: i64 = 60_000;

/// Above this number the closest two jumps are joined, which keeps things longer.
const MAX_JUMPS: usize = 64;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct TimeJump {
    from_ms: i64,
    to_ms: i64,
}

/// The row under [`crate::keys::TIME_JUMPS_KEY`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimeJumps {
    /// They ascend, and do not overlap.
    jumps: Vec<TimeJump>,
}

impl TimeJumps {
    /// Adds a jump to the present time. Returns whether it is long enough to be recorded.
    pub(crate) fn add(&mut self, mut from_ms: i64, now_ms: i64) -> bool {
        if now_ms.saturating_sub(from_ms) <= TOLERANCE_MS {
            return false;
        }
        let jumps = &mut self.jumps;
        while let Some(overlapped) = jumps.pop_if(|last| last.to_ms >= from_ms) {
            from_ms = from_ms.min(overlapped.from_ms);
        }
        jumps.push(TimeJump { from_ms, to_ms: now_ms });
        let distance = |next: &usize| jumps[*next].from_ms.abs_diff(jumps[next - 1].to_ms);
        if jumps.len() > MAX_JUMPS
            && let Some(next) = (1..jumps.len()).min_by_key(distance)
        {
            jumps[next - 1].to_ms = jumps.remove(next).to_ms;
        }
        true
    }

    /// The time at which the cluster has run for `running_ms` since `start_ms`.
    pub fn after(&self, start_ms: i64, running_ms: i64) -> i64 {
        let mut end_ms = start_ms.saturating_add(running_ms);
        for jump in self.jumps.iter().filter(|jump| jump.to_ms > start_ms) {
            let from_ms = jump.from_ms.max(start_ms);
            if from_ms < end_ms {
                end_ms = end_ms.saturating_add(jump.to_ms.saturating_sub(from_ms));
            }
        }
        end_ms
    }

    /// If the wall clock contradicts a jump: the times from that jump to the cluster time.
    ///
    /// The cluster time then runs at half speed, so it stays ahead for twice the jump.
    pub fn contradicted(&self, wall_ms: i64, time_ms: i64) -> Option<Range<i64>> {
        let explains = |TimeJump { from_ms, to_ms }: &&TimeJump| {
            let end_ms = to_ms.saturating_add(to_ms.saturating_sub(*from_ms));
            (from_ms.saturating_sub(TOLERANCE_MS)..end_ms).contains(&wall_ms)
        };
        let jump = self.jumps.iter().rfind(explains)?;
        (time_ms.saturating_sub(wall_ms) > TOLERANCE_MS).then_some(jump.from_ms..time_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: i64 = 3_600_000;

    fn jumps(hours: impl IntoIterator<Item = (i64, i64)>) -> TimeJumps {
        let mut jumps = TimeJumps::default();
        for (from, to) in hours {
            assert!(jumps.add(from * HOUR, to * HOUR));
        }
        jumps
    }

    #[test]
    fn only_the_time_outside_the_jumps_counts() {
        let jumps = jumps([(10, 20), (10, 20), (23, 25), (22, 30)]);
        for (start, running, end) in [(0, 10, 10), (9, 2, 21), (9, 4, 31), (15, 1, 21), (30, 1, 31)]
        {
            assert_eq!(jumps.after(start * HOUR, running * HOUR), end * HOUR, "{start} {running}");
        }
    }

    #[test]
    fn many_jumps_are_joined_and_nothing_ends_earlier() {
        let jumps = jumps((0..200).map(|n| (2 * n, 2 * n + 1)));
        assert_eq!(jumps.jumps.len(), MAX_JUMPS);
        assert!((1..200).all(|hours| jumps.after(0, hours * HOUR) >= 2 * hours * HOUR));
    }

    #[test]
    fn a_jump_is_contradicted_until_the_clock_has_caught_up() {
        let jumps = jumps([(10, 20)]);
        let at = |wall, time| jumps.contradicted(wall * HOUR, time * HOUR);
        assert_eq!(at(10, 20), Some(10 * HOUR..20 * HOUR));
        assert_eq!(at(28, 29), Some(10 * HOUR..29 * HOUR));
        // A real outage, and clocks that are behind for another reason.
        assert_eq!([at(21, 21), at(5, 21), at(40, 50)], [None, None, None]);
    }
}
