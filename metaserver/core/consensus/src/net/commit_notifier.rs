//! Decides when an append stream notifies its follower of a new commit index. Pure.
//!
//! A follower applies the entries that it knows to be committed. If the leader notified it after
//! each write, it would apply them one by one, and a single client's write would cost an extra
//! message. Clients cannot read on a standby, so a standby can wait: while writes continue, it is
//! notified every [`INTERVAL`] and applies all new entries as one batch. Clients do read on an
//! observer, so an observer is notified at once. After a pause in the writes, a standby is too.
//!
//! This is safe: the commit index that a follower receives is only a lower bound. See
//! `docs/adr/0017-batched-commit-notification.md`.

use std::time::{Duration, Instant};

use crate::types::LogId;

/// Time between two commit notifications to a standby while writes continue.
///
/// A standby that becomes the leader has at most the entries of this time left to apply.
pub(super) const INTERVAL: Duration = Duration::from_millis(100);

/// Number of committed entries after which a notification is due early: two batches of the state
/// machine.
const MAX_PENDING: u64 = 512;

/// The commit notifications of one append stream.
#[derive(Clone, Copy, Debug)]
pub(super) struct CommitNotifier {
    /// The commit index that the follower knows.
    notified: Option<LogId>,
    /// When `notified` was last raised.
    notified_at: Instant,
    /// The leader's commit index.
    committed: Option<LogId>,
}

/// What to do with an append request from openraft.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    /// Send it with this commit index.
    Send(Option<LogId>),
    /// Drop it. It only has a new commit index, and a later notification will contain that.
    Defer,
}

impl CommitNotifier {
    /// Starts with the first request of a stream, which is sent with the commit index `commit`.
    pub fn new(commit: Option<LogId>, now: Instant) -> Self {
        Self { notified: commit, notified_at: now, committed: commit }
    }

    /// Handles the next request, which has the commit index `commit`.
    ///
    /// `has_content`: it has something else for the follower, usually entries. `immediate`: the
    /// follower is notified without delay.
    pub fn on_request(
        &mut self,
        commit: Option<LogId>,
        has_content: bool,
        immediate: bool,
        now: Instant,
    ) -> Action {
        self.committed = self.committed.max(commit);
        if self.is_pending() && (immediate || self.is_due(now) || self.has_many_pending()) {
            return Action::Send(self.notify(now));
        }
        // Without anything new, the request is openraft's own probe and expects an answer.
        match has_content || !self.is_pending() {
            true => Action::Send(self.notified),
            false => Action::Defer,
        }
    }

    /// When the next notification is due; `None` if nothing is pending.
    pub fn deadline(&self) -> Option<Instant> {
        self.is_pending().then(|| self.notified_at + INTERVAL)
    }

    /// Returns the commit index for a notification that is sent now.
    pub fn notify(&mut self, now: Instant) -> Option<LogId> {
        (self.notified, self.notified_at) = (self.committed, now);
        self.notified
    }

    fn is_pending(&self) -> bool {
        self.committed > self.notified
    }

    fn is_due(&self, now: Instant) -> bool {
        now >= self.notified_at + INTERVAL
    }

    fn has_many_pending(&self) -> bool {
        let index = |id: Option<LogId>| id.map_or(0, |id| id.index);
        index(self.committed).saturating_sub(index(self.notified)) >= MAX_PENDING
    }
}

#[cfg(test)]
mod tests {
    use openraft::vote::RaftLeaderId;
    use proptest::prelude::*;

    use super::*;

    fn id(index: u64) -> Option<LogId> {
        Some(LogId::new(RaftLeaderId::new(1, 1), index))
    }

    fn after(start: Instant, ms: u64) -> Instant {
        start + Duration::from_millis(ms)
    }

    #[test]
    fn commit_after_a_pause_is_notified_at_once() {
        let start = Instant::now();
        let mut notifier = CommitNotifier::new(id(3), start);
        let request = notifier.on_request(id(3), true, false, after(start, 500));
        assert_eq!(request, Action::Send(id(3)));
        let request = notifier.on_request(id(4), false, false, after(start, 501));
        assert_eq!(request, Action::Send(id(4)));
        assert_eq!(notifier.deadline(), None);
    }

    #[test]
    fn commits_in_quick_succession_are_notified_together() {
        let start = Instant::now();
        let mut notifier = CommitNotifier::new(id(3), start);
        let request = notifier.on_request(id(4), false, false, after(start, 1));
        assert_eq!(request, Action::Defer);
        let request = notifier.on_request(id(5), true, false, after(start, 2));
        assert_eq!(request, Action::Send(id(3)));
        assert_eq!(notifier.deadline(), Some(start + INTERVAL));
        let request = notifier.on_request(id(6), true, false, start + INTERVAL);
        assert_eq!(request, Action::Send(id(6)));
        assert_eq!(notifier.deadline(), None);
        let many = id(6 + MAX_PENDING);
        let request = notifier.on_request(many, true, false, start + INTERVAL);
        assert_eq!(request, Action::Send(many));
    }

    #[test]
    fn observer_is_notified_of_each_commit_at_once() {
        let start = Instant::now();
        let mut notifier = CommitNotifier::new(id(3), start);
        assert_eq!(notifier.on_request(id(4), false, true, start), Action::Send(id(4)));
        assert_eq!(notifier.on_request(id(5), true, true, start), Action::Send(id(5)));
    }

    #[test]
    fn request_without_anything_new_is_sent() {
        let start = Instant::now();
        let mut notifier = CommitNotifier::new(id(3), start);
        assert_eq!(notifier.on_request(id(3), false, false, start), Action::Send(id(3)));
        assert_eq!(notifier.on_request(None, false, false, start), Action::Send(id(3)));
    }

    proptest! {
        /// No notification is later than the interval, has a commit index beyond the leader's, or
        /// goes back.
        #[test]
        fn notifications_are_in_time_and_never_ahead_of_the_leader(
            steps in prop::collection::vec(
                (0u64..30, 0u64..300, any::<bool>(), any::<bool>()),
                1..200,
            ),
        ) {
            let start = Instant::now();
            let (mut now, mut committed, mut notified) = (start, 3, 3);
            let mut notifier = CommitNotifier::new(id(committed), start);
            for (pause, more, has_content, immediate) in steps {
                let next = now + Duration::from_millis(pause);
                if let Some(deadline) = notifier.deadline().filter(|deadline| *deadline <= next) {
                    prop_assert_eq!(notifier.notify(deadline), id(committed));
                    notified = committed;
                    prop_assert_eq!(notifier.deadline(), None);
                }
                now = next;
                committed += more;
                match notifier.on_request(id(committed), has_content, immediate, now) {
                    Action::Send(Some(commit)) => {
                        prop_assert!(notified <= commit.index && commit.index <= committed);
                        notified = commit.index;
                        prop_assert!(!immediate || notified == committed);
                    }
                    Action::Send(None) => prop_assert!(false, "the commit index was lost"),
                    Action::Defer => {
                        prop_assert!(!has_content && !immediate && notified < committed);
                    }
                }
                prop_assert!(committed - notified < MAX_PENDING);
                let is_due_soon = notifier.deadline().is_some_and(|at| at <= now + INTERVAL);
                prop_assert!(notified == committed || is_due_soon);
            }
        }
    }
}
