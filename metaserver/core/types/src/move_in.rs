//! The state of a move from HDFS (`GET /v1/move-in`), and the requests that advance it.

use std::collections::{BTreeMap, BTreeSet};

pub use metafs_namespace::move_in::Phase as MovePhase;
use serde::{Deserialize, Serialize};

/// A cluster without a report of a follower for this long does not follow any more.
const SILENT_SECONDS: u64 = 60;
/// An idle follower reports every 10 seconds. After so many, the lag is unknown.
const CURRENT_SECONDS: u64 = 20;

/// How far a move is. The counts of blocks and the obstacles are valid only from the leader.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct MoveInStatus {
    /// Who serves the clients, and whether the blocks of HDFS are kept.
    pub phase: MovePhase,
    /// The image is not completely imported.
    pub importing: bool,
    /// The id of the block pool, which is that of HDFS.
    pub block_pool: String,
    /// The last transaction of HDFS that the namespace contains.
    pub txid: u64,
    /// The checksum of that transaction's edit; `None`: it came with the image.
    pub checksum: Option<u32>,
    /// The number of transactions that HDFS is known to have, and the namespace lacks.
    pub lag: u64,
    /// Seconds since a follower has reported; `None`: none ever has.
    pub followed_seconds_ago: Option<u64>,
    /// Why no further edit can be applied.
    pub stopped: Option<String>,
    /// Whether each NameNode is sealed. The first seal names all of them.
    pub name_nodes: BTreeMap<String, bool>,
    /// The sealed NameNodes whose seals do not count until they are sealed again.
    #[serde(default)]
    pub unconfirmed_seals: Vec<String>,
    /// The RPC addresses of the NameNodes.
    #[serde(default)]
    pub name_node_addresses: BTreeMap<String, String>,
    /// The NameNodes that answer there, between the takeover and the finalization.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub running_name_nodes: BTreeSet<String>,
    /// The [`SealRequest::journal`] of a seal. The takeover must read it again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub journal: Option<String>,
    /// The [`SealRequest::directories`] of all seals. Without a journal, the takeover must read one.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub sealed_directories: BTreeSet<String>,
    /// DataNodes that have sent a full report, and are not stale.
    pub data_nodes: u64,
    /// While following: the blocks without a readable replica; `None`: they are not counted yet.
    pub missing_blocks: Option<u64>,
    /// While following: the blocks with too few replicas on those DataNodes.
    pub under_replicated_blocks: u64,
    /// What prevents the takeover, as sentences with their remedies.
    pub obstacles: Vec<String>,
    /// The names of those obstacles that [`TakeOverRequest::accept`] can accept.
    #[serde(default)]
    pub acceptable: Vec<String>,
    /// Blocks of HDFS that no file has, and that stay until the move is finalized.
    pub held_blocks: u64,
    /// The size of their replicas.
    pub held_bytes: u64,
}

impl MoveInStatus {
    /// Whether a follower has reported lately.
    pub fn has_follower(&self) -> bool {
        self.followed_seconds_ago.is_some_and(|seconds| seconds < SILENT_SECONDS)
    }

    /// The lag, unless the last report of a follower is too old to tell it.
    pub fn current_lag(&self) -> Option<u64> {
        self.followed_seconds_ago.filter(|seconds| *seconds <= CURRENT_SECONDS).map(|_| self.lag)
    }

    /// Says how far the namespace is behind HDFS, as a clause.
    pub fn describe_lag(&self) -> String {
        match self.followed_seconds_ago {
            Some(..=CURRENT_SECONDS) => format!("the lag is {}", self.lag),
            Some(_) => {
                "the lag is unknown, because no follower of the active NameNode reports".into()
            }
            None => "the lag is unknown, because no follower has reported".into(),
        }
    }
}

/// The body of `POST /v1/move-in/seal`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct SealRequest {
    /// The id of the NameNode.
    pub name_node: String,
    /// The last transaction in its sealed directories; `None`: its directories do not exist.
    pub txid: Option<u64>,
    /// All NameNodes in its `hdfs-site.xml`, with their RPC addresses.
    pub configured: BTreeMap<String, String>,
    /// That file names Ranger's plugin.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_ranger: bool,
    /// The shared edits, if the seal has read them: the URI of JournalNodes, or a directory's path.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub journal: Option<String>,
    /// The paths of the sealed directories on the NameNode's host.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub directories: BTreeSet<String>,
}

/// The answer to `POST /v1/move-in/make-room`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Room {
    /// The number of rows that this request has removed.
    pub removed_rows: u64,
    /// The request must be repeated before the import.
    pub has_more: bool,
}

/// The body of `POST /v1/move-in/unseal`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct UnsealRequest {
    /// The id of the NameNode.
    pub name_node: String,
    /// Needs no reports of DataNodes as the proof that no other cluster has taken over.
    #[serde(default)]
    pub without_reports: bool,
}

/// The body of `POST /v1/move-in/take-over`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct TakeOverRequest {
    /// So many blocks may be missing, because HDFS misses them too.
    pub missing_in_hdfs: u64,
    /// Blocks that are newer than the last edit become orphans, and are no obstacle.
    pub orphan_newer_blocks: bool,
    /// Accepted obstacles: the name of an obstacle, or a DataNode's `HOST:PORT`.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub accept: BTreeSet<String>,
    /// Only looks for obstacles, and waits for new heartbeats of the DataNodes.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub prepare: bool,
    /// After `prepare`, the caller has read the edit log of HDFS, and found no acknowledged edit
    /// after this one. It is required if a seal names a journal or directories.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_txid: Option<u64>,
}
