//! Runs `metactl backup verify --on-leader`.

use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use metafs_types::{BackupVerification, ProblemReport, UploadPhase};
use serde_json::json;

use crate::cluster_client::ClusterClient;
use crate::output::Output;
use crate::progress::Progress;

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// A problem that lasts so many seconds ends the wait. The leader keeps trying.
const TIMEOUT_S: u64 = 20;

const CHANGED: &str = "the leader or its settings have changed; try again";

/// Asks the leader for a verification, and waits for its result.
pub async fn verify(cluster: &ClusterClient, output: Output) -> anyhow::Result<String> {
    let (status, leader) = cluster.leader().await?;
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
        _ => output.show(&json!({ "intact": true }), "The backup is intact.\n".into()),
    }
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
