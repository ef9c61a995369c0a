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
    /// One entry for each path of a file.
    pub files: Vec<FileLoss>,
    /// The cursor of the next page. `None`: this is the last one.
    pub next: Option<u64>,
    /// What the leader waits for before it knows all losses.
    pub waits_for: Option<String>,
    /// The path of a search does not exist. Deleted files and snapshots may still match it.
    pub is_path_absent: bool,
    /// Only the last page of a request for all paths has it.
    pub history: Option<HistoryLoss>,
}

/// Lost objects that only earlier states of the backup need.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct HistoryLoss {
    /// It counts up to about 1,000.
    pub blocks: u64,
    /// Restores to times before this one may lack them. In ms since the epoch.
    pub until_ms: i64,
    /// Whether this request has accepted the loss.
    pub is_accepted: bool,
}

/// What a file lacks under one of its paths.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct FileLoss {
    /// It may lead into a snapshot.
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
    /// So many lost bytes are in objects after a damaged one. They may be intact, but an acceptance
    /// gives them up.
    pub stranded_bytes: u64,
    /// Whether the loss is accepted.
    pub state: LossState,
    /// Why the loss cannot be accepted now.
    pub obstacle: Option<String>,
}

/// Whether a person has accepted a loss.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum LossState {
    /// It is not accepted.
    #[default]
    Lost,
    /// This request has accepted it.
    Accepted,
    /// An earlier request has accepted it.
    AcceptedBefore,
}
