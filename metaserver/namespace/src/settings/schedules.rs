//! Schedules of snapshots.

use serde::{Deserialize, Serialize};

/// A directory of which the leader takes snapshots.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct SnapshotSchedule {
    pub path: String,
    pub interval_seconds: u64,
    /// How many of its snapshots stay.
    pub keep: u32,
}
