//! The request that closes a file without its lost last block.

use serde::{Deserialize, Serialize};

/// Body of `POST /v1/blocks/give-up`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GiveUpRequest {
    /// An open file whose last block the leader counts as missing.
    pub path: String,
}

/// What a file has lost with its last block.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct GivenUp {
    /// The name of the block, such as `blk_1073741825_1001`.
    pub block: String,
    /// The recorded length of the block. Its writer may have flushed more.
    pub lost_bytes: u64,
    /// The length of the file without the block.
    pub kept_bytes: u64,
}

/// The answer of `/v1/blocks/lost-ends`: files of a restored cluster whose last bytes were only on
/// DataNodes that are gone.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LostEnds {
    /// The first files, each with its path. That of a deleted file is `None`.
    pub files: Vec<(Option<String>, GivenUp)>,
    /// The number of further files. Another `DELETE` continues with them.
    pub remaining: u64,
}
