//! Decides what is wrong with the cluster, and says it in sentences.

use metafs_types::{BackupStatus, BackupVerification, RecoveryState, Role, UploadPhase};
use serde::Serialize;

use super::member::Member;
use super::storage::Totals;
use Level::{Critical, Notice, Warning};

/// Log entries that a member may lack. Under load, each follower lacks some.
const MAX_LAG: u64 = 10_000;
/// Free space in percent below which a volume, or the DataNodes, count as nearly full.
const MIN_FREE_PERCENT: u64 = 15;
/// Seconds before the end of a certificate from which it is a problem, as for the alert.
const MIN_VALIDITY: i64 = 7 * 24 * 3600;

#[derive(Default)]
pub(super) struct Facts<'a> {
    /// This server is no member of a formed cluster.
    pub is_outside: bool,
    pub is_in_safe_mode: bool,
    pub members: &'a [Member],
    pub storage: Totals,
    pub backup: Option<&'a BackupStatus>,
    pub keeps_deletions: bool,
    pub now_ms: i64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
enum Level {
    Critical,
    Warning,
    Notice,
    Good,
}

#[derive(Debug, Serialize)]
struct Problem {
    level: Level,
    text: String,
    /// The name of a page in `docs/runbooks`; empty if the text says what to do.
    runbook: &'static str,
}

#[derive(Debug, Serialize)]
pub(super) struct Health {
    level: Level,
    sentence: String,
    /// The worst first.
    problems: Vec<Problem>,
}

pub(super) fn assess(facts: &Facts<'_>) -> Health {
    let leader = facts.members.iter().find(|member| member.role == Some(Role::Active));
    let mut found = Problems::default();
    if facts.is_outside {
        found.add(Critical, "not-ready", "This server is not a member of a formed cluster.");
    } else if leader.is_none() {
        found.add(Critical, "no-leader", "No server leads.");
    }
    if facts.is_in_safe_mode {
        let text = "Safe mode rejects all changes. \"hdfs dfsadmin -safemode leave\" ends it.";
        found.add(Warning, "", text);
    }
    facts.members.iter().for_each(|member| found.of_member(member, leader.is_some()));
    facts.backup.iter().for_each(|backup| found.of_backup(backup));
    if let Some(verification) = facts.backup.and_then(|backup| backup.verification.as_ref()) {
        found.of_verification(verification, facts.now_ms);
    }
    found.of_storage(&facts.storage);
    let lacks_space = is_nearly_full(facts.storage.remaining, facts.storage.capacity)
        || facts.members.iter().any(has_full_volume);
    if lacks_space && facts.keeps_deletions {
        found.add(Warning, "kept-space", "Deleted files are kept, and take some of the space.");
    }
    let Totals { live, dead, blocks, .. } = facts.storage;
    if leader.is_some() && blocks.is_none() && (live > 0 || dead > 0) {
        found.add(Notice, "blocks", "The blocks are not checked yet, so missing ones do not show.");
    }
    let Problems(mut problems) = found;
    problems.sort_by_key(|problem| problem.level);
    let restore = facts.backup.and_then(|backup| Some(backup.recovery.as_ref()?.state));
    let sentence = match (leader, problems.len()) {
        _ if facts.is_outside => "This server waits to become a member of a cluster.".to_owned(),
        (None, _) => "The cluster has no leader, so clients must wait.".to_owned(),
        _ if restore.is_some_and(|state| state != RecoveryState::Finished) => {
            "The cluster is not restored, so it serves no client.".to_owned()
        }
        (Some(leader), 0) => format!("The cluster is healthy, and {} leads.", leader.name),
        (Some(_), 1) => "The cluster runs, but one thing needs attention.".to_owned(),
        (Some(_), count) => format!("The cluster runs, but {count} things need attention."),
    };
    Health { level: problems.first().map_or(Level::Good, |worst| worst.level), sentence, problems }
}

fn is_nearly_full(free: u64, size: u64) -> bool {
    free < size / 100 * MIN_FREE_PERCENT
}

fn has_full_volume(member: &Member) -> bool {
    is_nearly_full(member.disk_free, member.disk_used.saturating_add(member.disk_free))
}

#[derive(Default)]
struct Problems(Vec<Problem>);

impl Problems {
    fn add(&mut self, level: Level, runbook: &'static str, text: impl Into<String>) {
        self.0.push(Problem { level, text: text.into(), runbook });
    }

    fn of_member(&mut self, member: &Member, has_leader: bool) {
        let name = &member.name;
        if member.role.is_none() {
            self.add(Warning, "member-behind", format!("The server {name} does not answer."));
        } else if member.is_damaged {
            self.add(Critical, "store-damaged", format!("The volume of {name} is damaged."));
        } else if let Some(reason) = member.not_ready.as_ref().filter(|_| has_leader) {
            self.add(Warning, "not-ready", format!("The server {name} is not ready: {reason}."));
        } else if let Some(lag) = member.lag.filter(|lag| *lag > MAX_LAG) {
            self.add(Warning, "member-behind", format!("{name} is {lag} log entries behind."));
        }
        if has_full_volume(member) {
            self.add(Warning, "disk-full", format!("The volume of {name} is nearly full."));
        }
        if member.has_files_set_aside {
            self.add(Notice, "store-damaged", format!("{name} has set its former files aside."));
        }
        if let Some(left) = member.credentials.seconds_left.filter(|left| *left < MIN_VALIDITY) {
            let end = if left > 0 { "expires within seven days" } else { "has expired" };
            let text = format!("The certificate of {name}, or its authority, {end}.");
            self.add(Critical, "certificate-expires", text);
        }
        for problem in &member.credentials.problems {
            let text = format!("{name} reports: {}.", problem.trim_end_matches('.'));
            self.add(Warning, "security-problem", text);
        }
    }

    fn of_backup(&mut self, backup: &BackupStatus) {
        match backup.upload.as_ref().map(|upload| (upload.phase, upload.synced)) {
            Some((UploadPhase::Fenced, _)) => {
                self.add(Critical, "fenced", "Another cluster has taken the backup over.");
            }
            Some((UploadPhase::BackupExists, _)) => {
                self.add(Warning, "backup-exists", "There is a backup of another cluster.");
            }
            Some((_, false)) => self.add(Warning, "not-synced", "The backup is behind."),
            _ => {}
        }
        match backup.recovery.as_ref().map(|restore| (restore.state, restore.problem.is_some())) {
            Some((RecoveryState::Failed, _)) => {
                self.add(Critical, "recovery-failed", "The restore has failed.");
            }
            Some((RecoveryState::Finished, _)) if backup.read_only => {
                self.add(Notice, "", "The restored files are read-only until the mode changes.");
            }
            None | Some((RecoveryState::Finished, _)) => {}
            Some((_, true)) => self.add(Warning, "recovery-failed", "The restore is held up."),
            Some((_, false)) => self.add(Notice, "", "A restore runs. Clients wait for its end."),
        }
        let blocks = backup.recovery.as_ref().and_then(|restore| restore.blocks);
        if blocks.is_some_and(|blocks| blocks.files_with_lost_blocks > 0) {
            self.add(Warning, "blocks", "Some of the restored files have lost blocks.");
        }
    }

    fn of_verification(&mut self, verification: &BackupVerification, now_ms: i64) {
        let age_ms = verification.last_success_ms.map(|last_ms| now_ms.abs_diff(last_ms));
        match (verification.interval_ms, age_ms) {
            _ if verification.damage.is_some() => {
                self.add(Critical, "backup-damaged", "The backup is damaged.");
            }
            (Some(interval_ms), Some(age_ms)) if age_ms / 2 > interval_ms => {
                self.add(Warning, "not-verified", "The verification of the backup is overdue.");
            }
            (Some(_), None) => self.add(Notice, "not-verified", "The backup is not verified yet."),
            _ => {}
        }
    }

    fn of_storage(&mut self, storage: &Totals) {
        let blocks = storage.blocks.unwrap_or_default();
        let (is, has) = (["block is", "blocks are"], ["block has", "blocks have"]);
        let (nodes, disks) = (["DataNode is", "DataNodes are"], ["disk has", "disks have"]);
        for (count, subject, rest, level, runbook) in [
            (blocks.missing, is, "missing", Critical, "blocks"),
            (blocks.from_future, is, "newer than the namespace", Critical, "unknown-blocks"),
            (blocks.corrupt, has, "a damaged replica", Warning, "blocks"),
            (blocks.under_replicated, has, "too few replicas", Warning, "blocks"),
            (blocks.orphaned, has, "no file since a restore", Notice, "unknown-blocks"),
            (storage.dead, nodes, "dead", Warning, "datanode-dead"),
            (storage.failed_disks, disks, "failed on the DataNodes", Warning, "datanode-dead"),
        ] {
            if count > 0 {
                let subject = subject[usize::from(count > 1)];
                self.add(level, runbook, format!("{count} {subject} {rest}."));
            }
        }
        if blocks.deleting_ahead_of_backup {
            self.add(Critical, "datanodes-full", "Blocks that the backup needs are being deleted.");
        }
        if is_nearly_full(storage.remaining, storage.capacity) {
            self.add(Warning, "datanodes-full", "The DataNodes are nearly full.");
        }
    }
}

#[cfg(test)]
mod tests {
    use metafs_types::BlocksStatus;

    use super::*;

    fn member(name: &str, role: Option<Role>) -> Member {
        Member { name: name.into(), role, ..Member::default() }
    }

    fn texts(health: &Health) -> Vec<&str> {
        health.problems.iter().map(|problem| problem.text.as_str()).collect()
    }

    #[test]
    fn a_follower_with_the_usual_lag_is_no_problem() {
        let follower = Member { lag: Some(500), ..member("b", Some(Role::Standby)) };
        let members = &[member("a", Some(Role::Active)), follower];
        let health = assess(&Facts { members, ..Facts::default() });
        assert_eq!(health.sentence, "The cluster is healthy, and a leads.");
        assert_eq!(health.level, Level::Good);
    }

    #[test]
    fn without_a_leader_the_survivors_are_not_blamed() {
        let not_ready = Some("no leader is known".into());
        let members =
            &[member("a", None), Member { not_ready, ..member("b", Some(Role::Standby)) }];
        let health = assess(&Facts { members, ..Facts::default() });
        assert_eq!(texts(&health), ["No server leads.", "The server a does not answer."]);
    }

    #[test]
    fn blocks_that_are_not_checked_are_not_called_healthy() {
        let members = &[member("a", Some(Role::Active))];
        for (blocks, level) in [(None, Notice), (Some(BlocksStatus::default()), Level::Good)] {
            let storage = Totals { live: 1, blocks, ..Totals::default() };
            assert_eq!(assess(&Facts { members, storage, ..Facts::default() }).level, level);
        }
    }

    #[test]
    fn problems_of_credentials_have_runbooks() {
        let mut members = [member("a", Some(Role::Active)), member("b", Some(Role::Standby))];
        members[0].credentials.seconds_left = Some(MIN_VALIDITY);
        members[0].credentials.problems.push("the keytab is empty".into());
        members[1].credentials.seconds_left = Some(MIN_VALIDITY - 1);
        let health = assess(&Facts { members: &members, ..Facts::default() });
        let runbooks = Vec::from_iter(health.problems.iter().map(|problem| problem.runbook));
        assert_eq!(runbooks, ["certificate-expires", "security-problem"]);
        assert_eq!(texts(&health)[1], "a reports: the keytab is empty.");
    }

    #[test]
    fn a_verification_is_overdue_after_two_intervals_and_only_with_a_schedule() {
        for (interval_ms, last_success_ms, is_damaged, level) in [
            (Some(100), Some(800), false, None),
            (Some(100), Some(790), false, Some(Warning)),
            (Some(100), None, false, Some(Notice)),
            (None, None, false, None),
            (None, Some(999), true, Some(Critical)),
        ] {
            let (damage, mut found) = (is_damaged.then(Default::default), Problems::default());
            let verification =
                BackupVerification { interval_ms, last_success_ms, damage, ..Default::default() };
            found.of_verification(&verification, 1000);
            assert_eq!(found.0.first().map(|problem| problem.level), level, "{verification:?}");
        }
    }

    #[test]
    fn kept_deletions_are_a_problem_only_when_space_is_short() {
        for (remaining, keeps_deletions, is_named) in
            [(100, true, true), (100, false, false), (500, true, false)]
        {
            let storage = Totals { capacity: 1000, remaining, ..Totals::default() };
            let health = assess(&Facts { storage, keeps_deletions, ..Facts::default() });
            assert_eq!(health.problems.iter().any(|each| each.runbook == "kept-space"), is_named);
        }
    }

    #[test]
    fn the_worst_problem_comes_first_and_sets_the_level() {
        let members =
            &[Member { disk_used: 900, disk_free: 100, ..member("a", Some(Role::Active)) }];
        let blocks = Some(BlocksStatus { missing: 2, ..BlocksStatus::default() });
        let storage = Totals { dead: 1, blocks, ..Totals::default() };
        let health = assess(&Facts { members, storage, ..Facts::default() });
        let expected =
            ["2 blocks are missing.", "The volume of a is nearly full.", "1 DataNode is dead."];
        assert_eq!((texts(&health), health.level), (expected.to_vec(), Critical));
    }
}
