//! The saved vote, and the promise to keep it. Read leases rely on this promise.

use std::time::Duration;

use parking_lot::RwLock;
use tokio::time::{Instant, sleep_until};

use crate::types::Vote;

/// For this long after a member has reported its vote, it helps no other member to lead.
///
/// It is part of the protocol, and no setting: all members must use the same value.
pub const VOTE_PROMISE: Duration = Duration::from_millis(50);

pub(super) struct SavedVote(RwLock<State>);

struct State {
    vote: Option<Vote>,
    promised_until: Instant,
}

impl SavedVote {
    /// Starts with a promise, as the last process may have made one just before it ended.
    pub(super) fn new(vote: Option<Vote>) -> Self {
        Self(RwLock::new(State { vote, promised_until: Instant::now() + VOTE_PROMISE }))
    }

    pub(super) fn get(&self) -> Option<Vote> {
        self.0.read().vote
    }

    /// Returns the vote, and promises to keep it for [`VOTE_PROMISE`].
    pub(super) fn promise(&self) -> Option<Vote> {
        let mut state = self.0.write();
        state.promised_until = Instant::now() + VOTE_PROMISE;
        state.vote
    }

    /// Replaces the vote at once, so that the old one is not promised again. The future is ready
    /// when the new one may take effect.
    pub(super) fn replace(&self, vote: Vote) -> impl Future<Output = ()> + use<> {
        let mut state = self.0.write();
        let (old, promised_until) = (state.vote.replace(vote), state.promised_until);
        async move {
            if old.is_some_and(|old| old.leader_id != vote.leader_id) {
                sleep_until(promised_until).await;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    async fn delay_of(saved: &SavedVote, vote: Vote) -> Duration {
        let start = Instant::now();
        saved.replace(vote).await;
        start.elapsed()
    }

    #[tokio::test(start_paused = true)]
    async fn vote_for_another_leader_waits_after_a_start_and_after_a_promise() {
        let saved = SavedVote::new(Some(Vote::new(1, 1)));
        assert_eq!(delay_of(&saved, Vote::new(2, 2)).await, VOTE_PROMISE);
        assert_eq!(delay_of(&saved, Vote::new(3, 1)).await, Duration::ZERO);
        saved.promise();
        assert_eq!(delay_of(&saved, Vote::new_committed(3, 1)).await, Duration::ZERO);
        assert_eq!(delay_of(&saved, Vote::new(3, 2)).await, VOTE_PROMISE);
    }

    #[tokio::test(start_paused = true)]
    async fn old_leader_cannot_extend_the_promise_while_a_vote_waits() {
        let (saved, new) = (SavedVote::new(Some(Vote::new(1, 1))), Vote::new(2, 2));
        let ask = async {
            advance(VOTE_PROMISE / 2).await;
            saved.promise()
        };
        assert_eq!(tokio::join!(delay_of(&saved, new), ask), (VOTE_PROMISE, Some(new)));
    }
}
