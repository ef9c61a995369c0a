//! `status.backup.blocks`: what the loss of all DataNodes would cost.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// State of the block backup.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct BlockBackupStatus {
    /// Whether the servers upload blocks. If not, new contents on DataNodes are not backed up.
    pub enabled: bool,

    /// Where the objects of the blocks are, such as s3://bucket/warehouse/blocks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub location: Option<String>,

    /// Number of finished blocks that wait for their upload.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waiting_blocks: Option<i64>,

    /// Size in bytes of the blocks that wait for their upload.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waiting_bytes: Option<i64>,

    /// Seconds for which the oldest block has waited. A new leader counts from its election.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag_seconds: Option<i64>,

    /// Number of files that are open for writing. A block that is being written is not backed up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub open_files: Option<i64>,

    /// Number of waiting blocks that have an object only in another backup or in a former store.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub borrowed_blocks: Option<i64>,

    /// Number of blocks whose object is missing or changed, and is not replaced yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub damaged_blocks: Option<i64>,

    /// Number of blocks without a good replica on a live DataNode. Clients read them from the store.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub only_in_store: Option<i64>,

    /// Time at which the last verification of the objects ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_verified_time: Option<Time>,

    /// The current error of the store, or else of a transfer from or to a DataNode.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,

    /// State of a drain, during which clients cannot write. Draining: files are open, or uploads
    /// are pending. Drained: the backup contains the whole namespace and every byte of its files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drain: Option<String>,
}
