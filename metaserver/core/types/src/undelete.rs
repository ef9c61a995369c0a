//! What is kept of deleted and overwritten files, and the requests about it.
//!
//! Times are ms since the epoch.

use metafs_namespace::undelete::DeletionCause;
use serde::{Deserialize, Serialize};

/// The sum of all that can be undeleted; part of `GET /v1/status`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct UndeleteStatus {
    /// How long a deletion is kept, in ms; 0: new ones are not kept.
    pub retention_ms: u64,
    /// Number of kept trees.
    pub deletions: u64,
    /// Their files.
    pub files: u64,
    /// Their directories.
    pub directories: u64,
    /// Length of the files.
    pub bytes: u64,
    /// The same with all replicas, as a space quota counts it.
    pub space_bytes: u64,
    /// Time of the oldest deletion.
    pub oldest_ms: Option<i64>,
}

/// Selects deletions. All given conditions must hold.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct DeletionSearch {
    /// Trees at or below this path, and this part of larger trees.
    pub path: Option<String>,
    /// The user who deleted.
    pub user: Option<String>,
    /// Deleted at or after this time.
    pub since_ms: Option<i64>,
    /// Deleted at or before this time.
    pub until_ms: Option<i64>,
    /// Only lower ids: [`Deletions::next`] of the page before.
    pub cursor: Option<u64>,
}

/// A page of the result of a [`DeletionSearch`], newest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Deletions {
    /// It can be empty although more pages follow.
    pub entries: Vec<DeletedTree>,
    /// The cursor of the next page; `None`: this is the last one.
    pub next: Option<u64>,
}

/// A file or a directory that can be undeleted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct DeletedTree {
    /// The id of its deletion.
    pub id: u64,
    /// Its last path.
    pub path: String,
    /// The directory with which it was deleted, if it is only a part of the deletion.
    pub part_of: Option<String>,
    /// Where it comes back: at `path`, or where it was before it was moved to a trash.
    pub target: String,
    /// Whether it was deleted or overwritten.
    pub cause: DeletionCause,
    /// Who did that.
    pub user: String,
    /// When.
    pub deleted_ms: i64,
    /// When it is removed for good.
    pub expires_ms: i64,
    /// Its owner.
    pub owner: String,
    /// Its files.
    pub files: u64,
    /// Its directories, including itself; 0 for a file.
    pub directories: u64,
    /// Length of the files.
    pub bytes: u64,
    /// The same with all replicas.
    pub space_bytes: u64,
}

/// Brings a deleted tree back. It overwrites nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct UndeleteRequest {
    /// The id of the deletion.
    pub id: u64,
    /// The [`DeletedTree::path`] of a part; `None`: the whole tree.
    pub path: Option<String>,
    /// The new path; `None`: [`DeletedTree::target`].
    pub target: Option<String>,
    /// Whether missing parents are created.
    #[serde(default)]
    pub create_parents: bool,
}

/// Removes kept trees for good, before their time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum ReleaseRequest {
    /// One deletion.
    Id(u64),
    /// Those at or before a time. The caller repeats this while there are [`Released::more`].
    UntilMs(i64),
}

/// The response to a [`ReleaseRequest`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Released {
    /// Number of deletions.
    pub deletions: u64,
    /// Whether the request selects more.
    pub more: bool,
}
