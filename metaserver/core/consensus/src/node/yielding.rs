//! Lets other threads run first while a standby applies commands.
//!
//! No client waits for the state of a standby. But Linux lets a thread finish its time slice, so a
//! batch delays the threads that share its core, among them those that sync and confirm the log.
//! See `docs/adr/0040-standbys-yield.md`.

use std::sync::Arc;

use parking_lot::RwLock;

use super::RaftRole;
use crate::log::LogStore;
use crate::machine::tracked::TrackedMachine;

/// A standby with so many committed entries to apply does not yield. At twice as many, its server
/// would no longer be ready.
const MAX_BACKLOG: u64 = 2048;

/// Whether the apply thread yields. `backlog`: committed entries that are not applied yet. Pure.
fn yields(role: RaftRole, is_observer: Option<bool>, backlog: u64) -> bool {
    role == RaftRole::Follower && is_observer == Some(false) && backlog < MAX_BACKLOG
}

/// Returns what the apply thread of the member `name` calls between its steps.
pub(super) fn pause(
    name: String,
    role: Arc<RwLock<RaftRole>>,
    machine: Arc<TrackedMachine>,
    log: LogStore,
) -> impl Fn() + Send {
    move || {
        let role = *role.read();
        let is_observer = machine.state().observers().map(|observers| observers.contains(&name));
        let committed = log.committed().map_or(0, |id| id.index);
        if yields(role, is_observer, committed.saturating_sub(machine.applied_index())) {
            // This returns at once if no other thread is ready to run.
            std::thread::yield_now();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_standby_that_keeps_up_yields() {
        let standby = Some(false);
        assert!(yields(RaftRole::Follower, standby, MAX_BACKLOG - 1));
        assert!(!yields(RaftRole::Follower, standby, MAX_BACKLOG));
        for is_observer in [None, Some(true)] {
            assert!(!yields(RaftRole::Follower, is_observer, 1));
        }
        let leader = |confirmed| RaftRole::Leader { confirmed };
        for role in [RaftRole::Learner, RaftRole::Candidate, leader(false), leader(true)] {
            assert!(!yields(role, standby, 1));
        }
    }
}
