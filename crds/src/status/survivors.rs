//! `status.survivors`: what is left of a cluster without a majority.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};

use super::backup::BackupSummary;

/// What the remaining servers and the backup have.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct SurvivorsStatus {
    /// The servers that answer and have data of the cluster, also read replicas.
    #[schemars(length(max = 32))]
    pub servers: Vec<SurvivorStatus>,

    /// The complete backup in the store.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup: Option<BackupSummary>,

    /// Index of the last log entry of its cluster that the backup includes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup_index: Option<i64>,

    /// Why no backup is shown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup_message: Option<String>,
}

/// What one server has.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct SurvivorStatus {
    /// Name of the pod.
    pub name: String,

    /// The value for spec.continueFrom.
    pub node_id: String,

    /// The latest Raft term that it knows.
    pub term: i64,

    /// Index of the last entry in its log.
    pub last_log_index: i64,

    /// Index of the last log entry that it has applied.
    pub applied_index: i64,

    /// Number of files at appliedIndex.
    pub files: i64,

    /// Number of directories at appliedIndex, including the root directory.
    pub directories: i64,

    /// Known damage of its volume.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub damage: Option<String>,
}
