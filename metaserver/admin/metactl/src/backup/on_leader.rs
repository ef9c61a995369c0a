//! Runs `metactl backup verify --on-leader`.

use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use metafs_admin_api::Client;
use metafs_types::{BackupVerification, BlockBackupStatus, ProblemReport, Role, UploadPhase};
use serde_json::json;

use crate::cluster_client::ClusterClient;
use crate::output::Output;
use crate::progress::Progress;
use crate::render::counted;

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// A problem that lasts so many seconds ends the wait. The leader keeps trying.
const TIMEOUT_S: u64 = 20;

const CHANGED: &str = "the leader or its settings have changed; try again";

/// Asks the leader for a verification, and waits for its result.
pub async fn verify(cluster: &ClusterClient, output: Output) -> anyhow::Result<String> {
    let (status, leader) = cluster.leader().await?;
    let blocks_before =
        status.backup.as_ref().and_then(|backup| backup.blocks.as_ref()?.verified_ms);
    let repaired_before =
        status.backup.as_ref().and_then(|backup| Some(backup.blocks.as_ref()?.repaired_blocks));
    let before = status.backup.and_then(|backup| backup.verification).unwrap_or_default();
    leader.verify_backup().await?;
    let (progress, started) = (Progress::new("waiting for the leader"), Instant::now());
    let wait = async {
        loop {
            let backup = leader.status().await?.backup.context(CHANGED)?;
            let (upload, now) = (backup.upload.context(CHANGED)?, backup.verification);
            if let Some(percent) = now.as_ref().and_then(|now| now.running_percent) {
                progress.set(format!("the leader has verified {percent}%"));
            }
            let waited_s = started.elapsed().as_secs();
            if let Some(ended) = outcome(upload.phase, upload.problem, now, waited_s)? {
                return anyhow::Ok(ended);
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    match progress.during(wait).await? {
        BackupVerification { problem: Some(problem), .. } => {
            bail!("the backup was not verified: {}", problem.message)
        }
        BackupVerification { damage: Some(damage), .. } => {
            let value = json!({ "intact": false, "damage": [damage.message] });
            print!("{}", output.show(&value, String::new())?);
            bail!("the backup is damaged: {}", damage.message)
        }
        now if now.last_success_ms == before.last_success_ms => {
            bail!("the verification was interrupted; see `metactl status --detail`")
        }
        _ => {
            progress.set("the leader verifies the objects of blocks".into());
            let blocks = progress.during(await_objects(&leader, status.term)).await?;
            let repaired = blocks.repaired_blocks.saturating_sub(repaired_before.unwrap_or(0));
            if repaired > 0 {
                eprintln!(
                    "warning: missing or changed objects that were uploaded again: {repaired}. \
                     Check the lifecycle rules of the store, and who can write to it."
                );
            }
            report(&blocks, blocks_before, output)
        }
    }
}

async fn await_objects(leader: &Client, term: u64) -> anyhow::Result<BlockBackupStatus> {
    let started = Instant::now();
    loop {
        let status = leader.status().await?;
        let still_leads = status.term == term && status.role == Role::Active;
        let backup = status.backup.filter(|_| still_leads).context(CHANGED)?;
        let blocks = backup.blocks.unwrap_or_default();
        if has_ended(&blocks, started.elapsed().as_secs())? {
            return Ok(blocks);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Whether the verification of the objects has ended, and their store works.
fn has_ended(blocks: &BlockBackupStatus, waited_s: u64) -> anyhow::Result<bool> {
    // The verification waits for the uploads that replace missing objects.
    let of_transfers = blocks.transfer_problem.as_ref().filter(|_| blocks.verifying);
    match blocks.problem.as_ref().filter(|_| blocks.enabled || blocks.verifying).or(of_transfers) {
        Some(problem) if problem.seconds.min(waited_s) >= TIMEOUT_S => {
            bail!("the objects of blocks were not verified: {}", problem.message)
        }
        problem => Ok(!blocks.verifying && problem.is_none()),
    }
}

/// The result for a backup whose namespace is intact.
fn report(
    blocks: &BlockBackupStatus,
    before_ms: Option<i64>,
    output: Output,
) -> anyhow::Result<String> {
    if blocks.damaged_blocks > 0 {
        let damage =
            format!("{} with a missing or changed object", counted(blocks.damaged_blocks, "block"));
        print!("{}", output.show(&json!({ "intact": false, "damage": [damage] }), String::new())?);
        bail!(
            "the backup is damaged: {damage}. The leader uploads those again that have a replica"
        );
    }
    let has_verified = blocks.verified_ms.is_some() && blocks.verified_ms != before_ms;
    let objects = match (has_verified, blocks.enabled) {
        (true, _) => {
            "The objects of blocks were listed, and a sample was read. Any that were missing or \
             changed were uploaded again, except those of deleted files without a replica.\n"
        }
        (false, true) => "No objects of blocks were checked.\n",
        (false, false) => "",
    };
    let value = json!({ "intact": true, "blocksVerified": has_verified });
    output.show(&value, format!("The backup is intact.\n{objects}"))
}

/// The verification if it has ended; `None`: keep waiting.
fn outcome(
    phase: UploadPhase,
    upload_problem: Option<ProblemReport>,
    verification: Option<BackupVerification>,
    waited_s: u64,
) -> anyhow::Result<Option<BackupVerification>> {
    let own_problem = match verification {
        Some(ended) if ended.running_percent.is_none() => return Ok(Some(ended)),
        Some(running) => running.problem,
        // After damage in the journal, the upload starts again before it shows the result.
        None if matches!(phase, UploadPhase::Starting | UploadPhase::TakingOver) => None,
        None => bail!(CHANGED),
    };
    // The leader must write too: the base backup before, and the result afterwards.
    let mut problems = own_problem.into_iter().chain(upload_problem);
    match problems.find(|problem| problem.seconds.min(waited_s) >= TIMEOUT_S) {
        Some(problem) => bail!("the backup was not verified: {}", problem.message),
        None => Ok(None),
    }
}

#[cfg(test)]
mod tests {
    use metafs_types::Problem;

    use super::*;

    #[test]
    fn objects_are_intact_only_after_their_verification_without_errors_or_damage() {
        let ended = BlockBackupStatus { enabled: true, verified_ms: Some(2), ..Default::default() };
        assert!(has_ended(&ended, 0).unwrap());
        assert!(!has_ended(&BlockBackupStatus { verifying: true, ..ended.clone() }, 99).unwrap());
        let problem = ProblemReport { kind: Problem::Other, message: "gone".into(), seconds: 99 };
        let failing = BlockBackupStatus { problem: Some(problem), ..ended.clone() };
        assert!(!has_ended(&failing, 1).unwrap());
        has_ended(&failing, TIMEOUT_S).unwrap_err();
        let held_up = BlockBackupStatus {
            verifying: true,
            transfer_problem: failing.problem,
            ..ended.clone()
        };
        has_ended(&held_up, TIMEOUT_S).unwrap_err();
        assert!(report(&ended, Some(1), Output::Table).unwrap().contains("a sample was read"));
        let damaged = BlockBackupStatus { damaged_blocks: 1, ..ended };
        report(&damaged, Some(1), Output::Table).unwrap_err();
    }

    #[test]
    fn the_wait_outlasts_a_restart_of_the_upload_but_not_its_outage() {
        assert_eq!(outcome(UploadPhase::TakingOver, None, None, 99).unwrap(), None);
        outcome(UploadPhase::Fenced, None, None, 0).unwrap_err();
        let after = |waited_s| {
            let problem =
                ProblemReport { kind: Problem::Unreachable, message: "gone".into(), seconds: 99 };
            let running = BackupVerification { running_percent: Some(0), ..Default::default() };
            outcome(UploadPhase::Backfill, Some(problem), Some(running), waited_s)
        };
        assert_eq!(after(1).unwrap(), None);
        assert!(after(TIMEOUT_S).unwrap_err().to_string().ends_with("gone"));
    }
}
