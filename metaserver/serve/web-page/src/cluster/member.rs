//! The part of a member's status that visitors may see.

use metafs_types::{Role, Status};
use serde::Serialize;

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
}

impl Member {
    pub fn new(name: &str, status: Option<&Status>, leader: Option<&Status>) -> Self {
        let name = name.to_owned();
        let Some(status) = status else { return Self { name, ..Self::default() } };
        let progress = leader.and_then(|leader| leader.members.get(&status.node_id));
        Self {
            name,
            role: Some(status.role),
            lag: leader.and_then(|leader| status.lag_behind(leader)),
            snapshot_percent: progress.and_then(|progress| progress.snapshot_percent),
            version: status.version.clone(),
            uptime_seconds: status.uptime_seconds,
            disk_used: status.disk_used_bytes,
            disk_free: status.disk_free_bytes,
            not_ready: status.health.reason.clone(),
        }
    }
}
