//! The requests that list losses and accept them.

use serde::{Deserialize, Serialize};

/// Body of `POST /v1/losses/search` and `POST /v1/losses/accept`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct LossRequest {
    /// Only files at or below this path, with their snapshots and deleted predecessors.
    pub path: Option<String>,
    /// [`Losses::next`] of the page before.
    pub cursor: Option<u64>,
    /// Former stores that do not answer are gone for good.
    pub give_up_store: bool,
}

/// A page of losses, which may be empty although more follow.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Losses {
    pub files: Vec<FileLoss>,
    pub next: Option<u64>,
    /// What the leader waits for before it knows all losses.
    pub waits_for: Option<String>,
}

/// What a file lacks under one of its paths.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct FileLoss {
    pub path: String,
    /// The id under which undelete keeps the file, which had this path.
    pub deletion: Option<u64>,
    /// So many further snapshots lack bytes of the file, and are not listed.
    pub more_snapshots: u64,
    /// The name of the first lost block, such as `blk_1073741825_1001`.
    pub block: String,
    /// The writer of an open file may have flushed more.
    pub lost_bytes: u64,
    /// The length to which an acceptance cuts the file. `None`: the file keeps its length.
    pub cut_to: Option<u64>,
    pub state: LossState,
    /// Why the loss cannot be accepted now.
    pub obstacle: Option<String>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum LossState {
    #[default]
    Lost,
    /// This request has accepted it.
    Accepted,
    AcceptedBefore,
}
