//! The answer to the edits of a NameNode.

use serde::{Deserialize, Serialize};

/// The answer of `POST /v1/move-in/edits`: how far the cluster has followed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Followed {
    /// False after the takeover.
    pub is_following: bool,
    /// The last transaction of HDFS that the namespace contains.
    pub txid: u64,
    /// Why the next one is not applied.
    pub stopped: Option<String>,
    /// Whether the namespace has an edit that HDFS does not have.
    pub has_diverged: bool,
}
