//! Runs `metactl backup verify --on-leader`.

use std::time::Duration;

use anyhow::{Context as _, bail};
use metafs_admin_api::Status;
use metafs_types::BackupVerification;
use serde_json::json;

use crate::cluster_client::ClusterClient;
use crate::output::Output;
use crate::progress::Progress;

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// A problem that lasts so many seconds ends the wait. The leader keeps trying.
const TIMEOUT_S: u64 = 20;

/// Asks the leader for a verification, and waits for its result.
pub async fn verify(cluster: &ClusterClient, output: Output) -> anyhow::Result<String> {
    let (status, leader) = cluster.leader().await?;
    let before = verification(status).unwrap_or_default();
    leader.verify_backup().await?;
    let progress = Progress::new("waiting for the leader");
    let wait = async {
        loop {
            let now = verification(leader.status().await?);
            let now = now.context("the leader or its settings have changed; try again")?;
            match now.running_percent {
                Some(percent) if now.problem.as_ref().is_none_or(|p| p.seconds < TIMEOUT_S) => {
                    progress.set(format!("the leader has verified {percent}%"));
                }
                _ => return anyhow::Ok(now),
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

fn verification(status: Status) -> Option<BackupVerification> {
    status.backup?.verification
}
