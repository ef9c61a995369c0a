//! Decides when an append stream may send its next entries. Pure.
//!
//! A commit needs only the fastest followers. A follower whose answer arrives after the commit has
//! not helped it, so its next entries may wait for up to [`INTERVAL`]. It then gets them in one
//! request, and writes them with one fsync.
//!
//! The followers whose answers caused the last commit never wait. If one of them fails, another
//! follower answers before the commit, and stops waiting. See
//! `docs/adr/0033-batched-replication.md`.

use std::time::{Duration, Instant};

use crate::codec::entry_size;
use crate::log::MAX_PAYLOAD;
use crate::types::{Entry, LogId};

/// Time between two requests with entries to a follower that commits do not need.
const INTERVAL: Duration = Duration::from_millis(20);

/// Limit of entries in a request.
pub const MAX_ENTRIES: usize = 1024;

/// The pace of one append stream.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Pacing {
    /// The end of the interval that began with the last entries. `None`: they were many.
    interval_end: Option<Instant>,
    /// Whether the last entries that the follower has confirmed were committed without it.
    is_late: bool,
}

impl Pacing {
    /// Records a request with `entries`.
    pub fn on_request(&mut self, entries: &[Entry], now: Instant) {
        // Larger requests would save little more, and the follower may have to catch up.
        let is_large = entries.len() >= MAX_ENTRIES / 2
            || entries.iter().map(entry_size).sum::<usize>() >= MAX_PAYLOAD / 4;
        self.interval_end = (!is_large).then(|| now + INTERVAL);
    }

    /// Records that the follower has the entries up to `matched`, when the leader has `committed`.
    pub fn on_answer(&mut self, matched: Option<LogId>, committed: Option<LogId>) {
        self.is_late = matched <= committed;
    }

    /// Returns the time until which the next entries wait; `None` if they do not.
    pub fn pause(&self, now: Instant) -> Option<Instant> {
        self.interval_end.filter(|end| self.is_late && now < *end)
    }
}

#[cfg(test)]
mod tests {
    use openraft::EntryPayload;
    use openraft::vote::RaftLeaderId;
    use proptest::prelude::*;
    use proptest::sample::Index;

    use super::*;
    use crate::types::CommandBytes;

    fn id(index: u64) -> LogId {
        LogId::new(RaftLeaderId::new(1, 1), index)
    }

    /// Returns the pace after a request with `count` entries of `bytes`, which was answered late.
    fn late(count: usize, bytes: usize, now: Instant) -> Pacing {
        let payload = EntryPayload::Normal(CommandBytes(vec![0; bytes].into()));
        let mut pacing = Pacing::default();
        pacing.on_request(&vec![Entry { log_id: id(5), payload }; count], now);
        pacing.on_answer(Some(id(5)), Some(id(5)));
        pacing
    }

    #[test]
    fn late_follower_waits_for_the_end_of_the_interval() {
        let now = Instant::now();
        let pacing = late(3, 100, now);
        assert_eq!(pacing.pause(now), Some(now + INTERVAL));
        assert_eq!(pacing.pause(now + INTERVAL), None);
    }

    #[test]
    fn follower_that_answers_before_the_commit_stops_waiting() {
        let now = Instant::now();
        let mut pacing = late(3, 100, now);
        pacing.on_answer(Some(id(6)), Some(id(5)));
        assert_eq!(pacing.pause(now), None);
    }

    #[test]
    fn follower_that_catches_up_does_not_wait() {
        let now = Instant::now();
        assert_eq!(late(MAX_ENTRIES, 1, now).pause(now), None);
        assert_eq!(late(1, MAX_PAYLOAD, now).pause(now), None);
    }

    proptest! {
        #[test]
        fn enough_followers_for_a_commit_never_wait(
            followers in 1usize..7,
            answers in prop::collection::vec((any::<Index>(), 1u64..4), 1..100),
        ) {
            let (now, needed) = (Instant::now(), followers.div_ceil(2));
            let (mut paces, mut matched) = (vec![Pacing::default(); followers], vec![0; followers]);
            for (follower, more) in answers {
                let mut sorted = matched.clone();
                sorted.sort_unstable();
                let (committed, follower) = (sorted[followers - needed], follower.index(followers));
                matched[follower] += more;
                paces[follower].on_request(&[], now);
                paces[follower].on_answer(Some(id(matched[follower])), Some(id(committed)));
                let prompt = paces.iter().filter(|pacing| pacing.pause(now).is_none());
                prop_assert!(prompt.count() >= needed);
            }
        }
    }
}
