//! The part of a member's status that visitors may see.

use metafs_types::{MemberProgress, Role, Status};
use serde::Serialize;

use crate::host::Credentials;

#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Member {
    pub name: String,
    /// `None`: it does not answer. Then the following fields are empty too.
    pub role: Option<Role>,
    /// Committed log entries that it lacks, if there is a leader.
    pub lag: Option<u64>,
    pub snapshot_percent: Option<u8>,
    pub version: String,
    pub uptime_seconds: u64,
    pub disk_used: u64,
    pub disk_free: u64,
    pub not_ready: Option<String>,
    #[serde(skip)]
    pub is_damaged: bool,
    #[serde(skip)]
    pub has_files_set_aside: bool,
    #[serde(skip)]
    pub credentials: Credentials,
}

impl Member {
    pub fn new(name: &str, status: Option<&Status>, leader: Option<&Status>) -> Self {
        let name = name.to_owned();
        let Some(status) = status else { return Self { name, ..Self::default() } };
        let progress = leader.and_then(|leader| leader.members.get(&status.node_id));
        // The leader's numbers are of one instant, unlike those of two servers.
        let lag = |(leader, progress): (&Status, &MemberProgress)| {
            let has = progress.matched_index.unwrap_or(status.last_log_index);
            leader.committed_index.saturating_sub(has)
        };
        Self {
            name,
            role: Some(status.role),
            lag: leader.zip(progress).map(lag),
            snapshot_percent: progress.and_then(|progress| progress.snapshot_percent),
            version: status.version.clone(),
            uptime_seconds: status.uptime_seconds,
            disk_used: status.disk_used_bytes,
            disk_free: status.disk_free_bytes,
            not_ready: status.health.reason.clone(),
            is_damaged: status.integrity.damage.is_some(),
            has_files_set_aside: status.integrity.set_aside_bytes > 0,
            credentials: Credentials::default(),
        }
    }
}
