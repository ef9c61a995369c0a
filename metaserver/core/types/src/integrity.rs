//! What a server knows about the condition of its stored rows.

use serde::{Deserialize, Serialize};

use crate::node_id::NodeId;

/// Known damage of a server's volume, the verifications that look for it, and its repair.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Integrity {
    /// Why the state machine or the log is damaged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub damage: Option<String>,
    /// Estimated progress of the verification that runs or is requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verifying_percent: Option<u8>,
    /// The last verification since the server started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_verification: Option<Verification>,
    /// The server runs no Raft, because of the damage or because its cluster has continued without
    /// it. It has no vote.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub halted: bool,
    /// The node id that the volume had before its files were last set aside.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaces: Option<NodeId>,
    /// Size of the files that are set aside. Only an administrator deletes them.
    #[serde(default)]
    pub set_aside_bytes: u64,
    /// What the leader does about a damaged member, or why it cannot replace it (leader only).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub healing: Option<String>,
}

/// A verification that has ended. What it has found is in [`Integrity::damage`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Verification {
    /// Its end, in ms since the epoch.
    pub ended_ms: i64,
    /// Number of rows that it has read.
    pub rows: u64,
    /// Why it has no result, such as a full volume.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}
