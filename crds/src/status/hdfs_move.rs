//! `status.hdfsMove`: how far a move from or to HDFS is.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Limit of the obstacles in the status.
pub const MAX_LISTED_OBSTACLES: usize = 8;

/// State of a move from or to HDFS.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct HdfsMoveStatus {
    /// The state with its numbers, for people.
    pub summary: String,

    /// Number of edits of HDFS that the namespace lacks. Absent while no follower reports.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag_edits: Option<i64>,

    /// What is still missing for the takeover. At most 8 are listed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = MAX_LISTED_OBSTACLES))]
    pub obstacles: Vec<String>,

    /// Bytes that deleted blocks of HDFS take until the move is finalized.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held_bytes: Option<i64>,
}
