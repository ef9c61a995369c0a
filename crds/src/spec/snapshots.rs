//! `spec.snapshotSchedules`: directory snapshots that the leader creates and deletes.

use metafs_namespace::settings::{MAX_INTERVAL_SECONDS, MAX_KEEP};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Snapshots of one directory at one interval.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct SnapshotSchedule {
    /// Name of the schedule. Its snapshots are named like NAME-20270131T140000Z.
    #[schemars(length(min = 1, max = 63), regex(pattern = r"^[a-z0-9]([-_a-z0-9]*[a-z0-9])?$"))]
    pub name: String,

    /// The directory, which must exist. The leader allows snapshots on it.
    #[schemars(length(max = 1024), regex(pattern = r"^(/|(/[^/]+)+)$"))]
    pub path: String,

    /// Minutes between two snapshots. 60 means each full hour, and 1440 midnight in UTC.
    #[schemars(range(min = 1, max = MAX_INTERVAL_SECONDS / 60))]
    pub interval_minutes: u32,

    /// Number of snapshots to keep. The schedule deletes the older ones that it has made.
    #[schemars(range(min = 1, max = MAX_KEEP))]
    pub keep: u32,
}
