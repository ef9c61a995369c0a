//! The record of a move from HDFS, and the rule that says whether the cluster may take over.
//!
//! A cluster that has imported this record *follows*: it applies the edits of the NameNodes, and is
//! a standby to clients and DataNodes. The record is in exports and backups, so a restored cluster
//! continues in the same phase.

pub mod build;
pub mod follow;
pub mod hdfs_datanodes;
pub mod hdfs_tokens;
pub mod later_image;
mod ops;
mod reencryption;

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use self::hdfs_datanodes::HdfsDataNode;
use crate::blocks::block_ids::{Counters, MIN_GAP};

/// Limit of the NameNodes of a nameservice. HDFS recommends at most five.
pub const MAX_NAME_NODES: usize = 64;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Phase {
    /// HDFS serves the clients, and commands the DataNodes.
    Following,
    /// This cluster serves. It keeps all blocks of HDFS; see
    /// [`crate::blocks::BlockPool::held_through`].
    TakenOver,
    Finalized,
}

/// Why a NameNode cannot run again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Seal {
    /// Its directories are sealed.
    Directories {
        /// The last transaction in them.
        txid: u64,
    },
    /// An administrator has declared that its directories do not exist.
    Gone,
}

/// The row under [`crate::keys::MOVE_IN_KEY`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MoveIn {
    pub phase: Phase,
    /// The last transaction of HDFS that the namespace contains.
    pub txid: u64,
    /// The checksum of that transaction's edit; `None`: it came with the image.
    pub checksum: Option<u32>,
    /// The highest transaction that a follower has seen in HDFS.
    pub known_txid: u64,
    /// When a follower last reported, ms of replicated time.
    pub followed_ms: Option<i64>,
    /// Why no further edit can be applied.
    pub stopped: Option<String>,
    /// The namespace has an edit that HDFS does not have, so following cannot continue.
    pub has_diverged: bool,
    /// The namespace is incomplete, because the image with `txid` is loading; see [`later_image`].
    #[serde(skip)]
    pub is_replacing: bool,
    /// The id that HDFS would have given to its next inode at the time of the image.
    pub next_inode: u64,
    /// All NameNodes that any request has named, by their ids.
    pub name_nodes: BTreeMap<String, Option<Seal>>,
    /// Their RPC addresses, at which none may answer when the cluster takes over.
    pub addresses: BTreeMap<String, String>,
}

/// A step of the move that an administrator requests. Each one can be repeated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MoveOp {
    Seal {
        name_node: String,
        seal: Seal,
        /// All NameNodes in the `hdfs-site.xml` of that one, with their RPC addresses.
        configured: BTreeMap<String, String>,
    },
    /// Forgets a seal, before it is taken off the directories.
    Unseal {
        name_node: String,
    },
    /// The leader proposes it if the DataNodes show no obstacle.
    TakeOver {
        /// The highest numbers that DataNodes have reported.
        reported: Counters,
    },
    Finalize,
    /// Replaces the list of the DataNodes of HDFS.
    ListDataNodes(Vec<HdfsDataNode>),
}

/// What prevents the takeover.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Obstacle {
    Importing,
    /// The cluster is being restored, is not writable after that, or is in safe mode.
    ReadOnly,
    Stopped(String),
    NoSeal,
    Unsealed(String),
    /// The first and the last transaction that HDFS has, and the namespace lacks.
    MissingEdits(u64, u64),
    /// The namespace has transactions after this one, with which all sealed directories end.
    EditsAfterSeals(u64),
    /// The delegation tokens of HDFS are not loaded; see [`crate::move_in::hdfs_tokens`].
    MissingTokens,
    /// The leader has not compared all blocks with the reports yet.
    Counting,
    MissingBlocks {
        count: u64,
        accepted: u64,
    },
    /// DataNodes have reported these numbers, which the edits have not given out.
    NewerBlocks(Counters),
}

/// What the leader knows beside the record.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Facts {
    pub is_importing: bool,
    pub is_read_only: bool,
    /// The cluster has Kerberos, and has not loaded the delegation tokens of HDFS.
    pub lacks_tokens: bool,
    /// Those of the block pool.
    pub counters: Counters,
    /// The highest numbers that DataNodes have reported.
    pub reported: Counters,
    /// Blocks without a readable replica; `None`: they are not counted yet.
    pub missing_blocks: Option<u64>,
}

impl Facts {
    /// Whether DataNodes have numbers that only a takeover can have led to. That is so after a
    /// restore from before the takeover, and in a second cluster that follows the same HDFS.
    pub fn shows_a_takeover(&self) -> bool {
        self.reported.lead(self.counters) >= MIN_GAP
    }
}

/// The losses that an administrator accepts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Accepted {
    /// So many blocks were missing in HDFS too.
    pub missing_blocks: u64,
    /// Blocks that are newer than the namespace become orphans.
    pub newer_blocks: bool,
}

impl MoveIn {
    /// The record of an image that ends with the transaction `txid`.
    pub fn at_image(txid: u64, next_inode: u64) -> Self {
        Self {
            phase: Phase::Following,
            txid,
            checksum: None,
            known_txid: txid,
            followed_ms: None,
            stopped: None,
            has_diverged: false,
            is_replacing: false,
            next_inode,
            name_nodes: BTreeMap::new(),
            addresses: BTreeMap::new(),
        }
    }

    pub(crate) fn forget_seals(&mut self) {
        self.name_nodes.values_mut().for_each(|seal| *seal = None);
    }

    /// The last transaction in any sealed directory.
    fn sealed_txid(&self) -> Option<u64> {
        let txids = self.name_nodes.values().filter_map(|seal| match seal {
            Some(Seal::Directories { txid }) => Some(*txid),
            Some(Seal::Gone) | None => None,
        });
        txids.max()
    }

    /// The number of transactions that HDFS is known to have, and the namespace lacks.
    pub fn lag(&self) -> u64 {
        self.known_txid.max(self.sealed_txid().unwrap_or(0)).saturating_sub(self.txid)
    }

    /// Returns the obstacles that the record shows. Every member checks them at the takeover.
    pub(crate) fn own_obstacles(&self) -> Vec<Obstacle> {
        let mut found = Vec::from_iter(self.stopped.clone().map(Obstacle::Stopped));
        let unsealed = self.name_nodes.iter().filter(|(_, seal)| seal.is_none());
        let unsealed: Vec<_> = unsealed.map(|(name, _)| Obstacle::Unsealed(name.clone())).collect();
        match self.sealed_txid() {
            None if unsealed.is_empty() => found.push(Obstacle::NoSeal),
            Some(txid) if unsealed.is_empty() && txid < self.txid => {
                found.push(Obstacle::EditsAfterSeals(txid));
            }
            _ => found.extend(unsealed),
        }
        if self.lag() > 0 {
            found.push(Obstacle::MissingEdits(self.txid + 1, self.txid + self.lag()));
        }
        found
    }

    /// Returns all that prevents the takeover; nothing after it.
    pub fn obstacles(&self, facts: &Facts, accepted: Accepted) -> Vec<Obstacle> {
        if self.phase != Phase::Following {
            return Vec::new();
        }
        if facts.is_importing {
            return vec![Obstacle::Importing];
        }
        let mut found = self.own_obstacles();
        found.extend(facts.is_read_only.then_some(Obstacle::ReadOnly));
        found.extend(facts.lacks_tokens.then_some(Obstacle::MissingTokens));
        match facts.missing_blocks {
            None => found.push(Obstacle::Counting),
            Some(count) if count > accepted.missing_blocks => {
                found.push(Obstacle::MissingBlocks { count, accepted: accepted.missing_blocks });
            }
            Some(_) => {}
        }
        if facts.reported.lead(facts.counters) > 0 && !accepted.newer_blocks {
            found.push(Obstacle::NewerBlocks(facts.reported));
        }
        found
    }
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Importing => write!(f, "The import is not complete"),
            Self::ReadOnly => write!(
                f,
                "The cluster is read-only. Leave safe mode, or make the restored cluster writable"
            ),
            Self::Stopped(reason) => write!(f, "Following has stopped: {reason}"),
            Self::NoSeal => write!(
                f,
                "No NameNode is sealed. Stop each one, and run `metactl move-in seal` on its host"
            ),
            Self::Unsealed(name) => write!(
                f,
                "The NameNode {name} is not sealed. Stop it, and run `metactl move-in seal` on its \
                 host"
            ),
            Self::MissingEdits(first, last) => write!(
                f,
                "The edits {first} to {last} are missing. Run `metactl move-in follow` on the \
                 directory that has them"
            ),
            Self::EditsAfterSeals(txid) => write!(
                f,
                "The sealed directories end with the edit {txid}, but HDFS has written later ones. \
                 Seal the NameNode that wrote them. If that one is gone, unseal another one, make \
                 it active once, and seal it again"
            ),
            Self::MissingTokens => write!(
                f,
                "The delegation tokens of HDFS have not arrived. Run `metactl move-in tokens` on \
                 the directory of a NameNode"
            ),
            Self::Counting => write!(f, "The leader is still counting the replicas of blocks"),
            Self::MissingBlocks { count, accepted } => write!(
                f,
                "{count} blocks have no replica on the DataNodes that report to this cluster, and \
                 {accepted} are accepted. Add the servers to the configuration of every DataNode. \
                 Let HDFS recover the leases of striped files whose writers have died. \
                 If `hdfs fsck /` misses the blocks too, pass their number as --missing-in-hdfs"
            ),
            Self::NewerBlocks(Counters { block, stamp }) => write!(
                f,
                "DataNodes have blocks that are newer than the last edit, up to id {block} and \
                 generation stamp {stamp}. Edits are missing, or another cluster has taken over"
            ),
        }
    }
}
