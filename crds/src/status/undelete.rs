//! `status.undelete`: the deleted files that can be brought back.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};

/// What is kept of deleted and overwritten files.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct UndeleteStatus {
    /// Number of deletions that can be undone, each of a file or a tree.
    pub deletions: i64,

    /// Number of files in them.
    pub files: i64,

    /// Total size of these files in bytes.
    pub bytes: i64,

    /// Space that the kept files take with all their replicas, in bytes.
    pub space_bytes: i64,
}
