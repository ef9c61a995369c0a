//! The verdict on a cluster's health: [`assess`] lists its problems, the worst first. Pure.
//!
//! `metactl status`, the web page, the resource's status and the leader's metrics show this list.
//! It decides nothing else: readiness, Services and rollouts do not depend on it.

mod backup;
mod block_backup;
mod move_in;
mod move_out;
mod older_callers;
mod reason;
mod schedules;
mod servers;
mod storage;
#[cfg(test)]
pub(crate) mod tests;
mod user_limits;
mod zone_keys;

use serde::Serialize;

pub use self::older_callers::for_caller;
pub use self::reason::{Level, Reason};
pub use self::servers::{is_cut_off, lockout};
use crate::{MoveOutPhase, Phase, Restriction, Role, Status, StorageTotals};

/// One thing that is wrong.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Problem {
    /// Its kind.
    pub reason: Reason,
    /// See [`Reason::level`].
    pub level: Level,
    /// Whole sentences for people. They name only the users and files that the statuses list.
    pub text: String,
    /// See [`Reason::runbook`].
    pub runbook: &'static str,
}

impl Problem {
    /// Adds a full stop to `text` if it has none.
    pub fn new(reason: Reason, text: &str) -> Self {
        let text = format!("{}.", text.trim_end().trim_end_matches('.'));
        Self { reason, level: reason.level(), text, runbook: reason.runbook() }
    }

    /// The path of the runbook in the repository and in the archive of a release.
    pub fn runbook_path(&self) -> Option<String> {
        (!self.runbook.is_empty()).then(|| format!("docs/runbooks/{}.md", self.runbook))
    }
}

/// The health of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Verdict {
    /// The level of the worst problem.
    pub level: Level,
    /// A headline.
    pub sentence: String,
    /// The worst first. The cluster is healthy only if there is none.
    pub problems: Vec<Problem>,
}

/// What the verdict is made from.
#[derive(Clone, Debug, Default)]
pub struct Facts<'a> {
    /// The answers of all servers. A member that is not among them counts as unreachable.
    pub servers: Vec<&'a Status>,
    /// The totals of a leader that is too old to have them in its status.
    pub older_storage: Option<StorageTotals>,
}

impl<'a> Facts<'a> {
    /// Collects the answers of servers.
    pub fn new(servers: impl IntoIterator<Item = &'a Status>) -> Self {
        Self { servers: servers.into_iter().collect(), older_storage: None }
    }

    /// The leader. A former one may not know of its successor yet, so the highest term wins.
    pub fn leader(&self) -> Option<&'a Status> {
        let active = self.servers.iter().copied().filter(|status| status.role == Role::Active);
        active.max_by_key(|status| status.term)
    }

    /// The leader, or else the server that has applied the most log entries.
    pub fn best(&self) -> Option<&'a Status> {
        self.leader().or_else(|| self.servers.iter().copied().max_by_key(|own| own.applied_index))
    }

    /// The DataNodes and blocks, as [`Self::best`] knows them.
    pub fn storage(&self) -> Option<StorageTotals> {
        self.best()?.vitals.as_ref().map(|vitals| vitals.storage).or(self.older_storage)
    }
}

#[derive(Default)]
struct Found(Vec<Problem>);

impl Found {
    fn add(&mut self, reason: Reason, text: impl AsRef<str>) {
        self.0.push(Problem::new(reason, text.as_ref()));
    }

    fn has_any(&self, reasons: &[Reason]) -> bool {
        self.0.iter().any(|problem| reasons.contains(&problem.reason))
    }
}

/// Lists the problems of a cluster. The order of the servers does not matter.
pub fn assess(facts: &Facts<'_>) -> Verdict {
    let mut found = Found::default();
    let is_outside = |status: &&Status| status.phase != Phase::Member && !status.integrity.halted;
    if !facts.servers.is_empty() && facts.servers.iter().all(is_outside) {
        found.add(Reason::NotFormed, "No server that answers is a member of a formed cluster.");
    } else if facts.leader().is_none() {
        found.add(Reason::NoLeader, "No server leads.");
    }
    servers::check(facts, &mut found);
    // After the hand-over, HDFS looks after the DataNodes and their blocks.
    if move_out::phase(facts) != MoveOutPhase::HandedOver {
        storage::check(facts, &mut found);
        schedules::check(facts, &mut found);
        user_limits::check(facts, &mut found);
        zone_keys::check(facts, &mut found);
        move_in::check(facts, &mut found);
    }
    move_out::check(facts, &mut found);
    facts.best().into_iter().for_each(|best| backup::check(best, &mut found));
    let sentence = headline(facts, &found);
    let Found(mut problems) = found;
    problems.sort_by(|a, b| (a.reason, &a.text).cmp(&(b.reason, &b.text)));
    problems.dedup();
    Verdict { level: problems.first().map_or(Level::Good, |worst| worst.level), sentence, problems }
}

fn headline(facts: &Facts<'_>, found: &Found) -> String {
    use Reason::{BlocksMissing, Recovering, RecoveryFailed, RecoveryHeldUp, RestoredFilesLost};
    let text = match facts.leader() {
        _ if found.has_any(&[Reason::HandedOver]) => {
            "The cluster has handed over to HDFS, and serves no client."
        }
        None if found.has_any(&[Reason::NoLeader]) => {
            "The cluster has no leader, so clients must wait."
        }
        None if facts.servers.len() == 1 => "This server waits to become a member of a cluster.",
        None => "The servers wait to become members of a cluster.",
        Some(leader) if found.0.is_empty() => {
            return format!("The cluster is healthy, and {} leads.", leader.own.name);
        }
        Some(leader) if leader.backup.as_ref().is_some_and(|backup| backup.closed) => {
            "The cluster serves no client until it is decided whether to restore a backup."
        }
        Some(leader)
            if is_restored_read_only(leader) && found.has_any(&[Recovering, RecoveryHeldUp]) =>
        {
            "The restored cluster serves only reads so far."
        }
        _ if found.has_any(&[Recovering, RecoveryHeldUp, RecoveryFailed]) => {
            "The cluster is not restored, so it serves no client."
        }
        _ if found.has_any(&[Reason::StoppedForMoveOut]) => {
            "The cluster has stopped for the way back to HDFS, and serves no client."
        }
        _ if found.has_any(&[Reason::UsersLockedOut]) => "The cluster serves only superusers.",
        _ if found.has_any(&[BlocksMissing, RestoredFilesLost, Reason::StoredBlocksUnreadable]) => {
            "Some files cannot be read."
        }
        _ if found.0.iter().any(|problem| problem.level == Level::Critical) => {
            "The cluster runs, but has a critical problem."
        }
        _ if found.has_any(&[Reason::FollowingStopped]) => {
            "The cluster does not follow HDFS at the moment, and serves no client."
        }
        _ if found.has_any(&[Reason::Following]) => {
            "The cluster follows HDFS, and serves no client until it takes over."
        }
        _ if found.has_any(&[Reason::Importing]) => {
            "The cluster refuses writes until its import ends."
        }
        _ if found.has_any(&[Reason::Draining]) => "The cluster refuses writes because of a drain.",
        _ if found.0.iter().all(|problem| problem.reason == Reason::PreparingMoveOut) => {
            "The cluster serves its clients, and prepares the way back to HDFS."
        }
        _ => "The cluster runs, but needs attention.",
    };
    text.to_owned()
}

/// Whether a restore has loaded a state, and now checks it or waits for another choice.
fn is_restored_read_only(leader: &Status) -> bool {
    leader.restrictions().contains(Restriction::Restored)
}

/// Whether `free` is less than `percent` of `size`.
fn is_below(percent: u8, free: u64, size: u64) -> bool {
    u128::from(free) * 100 < u128::from(size) * u128::from(percent)
}
