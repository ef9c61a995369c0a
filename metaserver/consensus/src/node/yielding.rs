//! Lets other threads run first while a standby applies commands.
//!
//! No client waits for the state of a standby. But Linux lets a thread finish its time slice, so a
//! batch delays the threads that share its core, among them those that sync and confirm the log.
//! See `docs/adr/0040-standbys-yield.md`.

use std::sync::Arc;

use metafs_namespace::settings::DeclaredRole;
use parking_lot::RwLock;

use super::RaftRole;
use crate::log::LogStore;
use crate::state::StateStore;

/// A standby with so many committed entries to apply does not yield. At twice as many, its server
/// would no longer be ready.
const MAX_BACKLOG: u64 = 2048;

/// Whether the apply thread yields. `backlog`: committed entries that are not applied yet. Pure.
fn yields(role: RaftRole, declared: Option<DeclaredRole>, backlog: u64) -> bool {
    role == RaftRole::Follower && declared == Some(DeclaredRole::Standby) && backlog < MAX_BACKLOG
}

/// Returns what the apply thread of the member `name` calls between its steps.
pub(super) fn pause(
    name: String,
    role: Arc<RwLock<RaftRole>>,
    store: Arc<StateStore>,
    log: LogStore,
) -> impl Fn() + Send {
    move || {
        let role = *role.read();
        let declared = store.settings().map(|settings| settings.role_of(&name));
        let committed = log.committed().map_or(0, |id| id.index);
        if yields(role, declared, committed.saturating_sub(store.applied_index())) {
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
        let standby = Some(DeclaredRole::Standby);
        assert!(yields(RaftRole::Follower, standby, MAX_BACKLOG - 1));
        assert!(!yields(RaftRole::Follower, standby, MAX_BACKLOG));
        for declared in [None, Some(DeclaredRole::Observer)] {
            assert!(!yields(RaftRole::Follower, declared, 1));
        }
        let leader = |confirmed| RaftRole::Leader { confirmed };
        for role in [RaftRole::Learner, RaftRole::Candidate, leader(false), leader(true)] {
            assert!(!yields(role, standby, 1));
        }
    }
}
