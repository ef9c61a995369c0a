//! The edits of a NameNode, as the log contains them while a cluster follows an HDFS.
//!
//! An edit is a result: HDFS has checked permissions, quotas and leases, has chosen ids and times,
//! and has inherited ACLs. `ops` applies it as it is. Times are ms since the epoch.

mod ops;

use std::net::IpAddr;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::acl::AclEntry;
use crate::blocks::Block;
use crate::blocks::block_ids::Counters;
use crate::caller::CallId;
use crate::erasure_coding::TableChange;
use crate::move_in::hdfs_tokens::TokenEdit;
use crate::quota::storage_type::StorageType;
use crate::xattr::XAttrName;

/// Edits with consecutive transaction ids.
///
/// Those that the cluster has already are skipped. A follower that starts sends the last of them
/// again, so that the cluster compares its checksum.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Edits {
    /// Identifies the HDFS; see [`crate::blocks::BlockPool::namespace_id`].
    pub namespace_id: u32,
    /// Of the first edit. Without edits: the first one that the follower could send.
    pub first_txid: u64,
    /// The highest transaction id that the follower has seen.
    pub known_txid: u64,
    pub capture: Capture,
    pub edits: Vec<Edit>,
}

/// When a snapshot stops growing with a file that was open when it was taken. No edit shows that.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Capture {
    /// When the file is closed, or anything but its blocks is set.
    #[default]
    AtChange,
    /// The same, but `dfs.namenode.snapshot.skip.capture.accesstime-only-change` is set.
    NotAtRead,
    /// `dfs.namenode.snapshot.capture.openfiles` is set.
    AtOnce,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Edit {
    /// The CRC-32 of its record; 0 if that has a secret.
    pub checksum: u32,
    /// The call that made it. A client may repeat that after the takeover.
    pub call: Option<CallId>,
    pub change: Change,
    /// The address of the client, if the edit opens a file.
    #[serde(default, with = "metafs_format::tail::in_text_only")]
    pub host: Option<IpAddr>,
    /// It applies instead of `change` if the cluster has imported the erasure coding policies.
    #[serde(default = "CodingEdit::unread", with = "metafs_format::tail::in_text_only")]
    pub coding: Option<Box<CodingEdit>>,
}

/// An edit that concerns erasure coding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CodingEdit {
    /// The follower is of a release that skips such edits, so this may be one.
    Unread,
    /// A new policy gets the next id, as it does in HDFS.
    Table(TableChange),
    /// HDFS has given out the groups up to this number.
    Counter(u64),
    /// Sets or removes the policy of a directory.
    Scheme {
        path: String,
        name: Option<String>,
    },
    Create {
        path: String,
        file: Box<NewInode>,
        policy: u8,
    },
}

impl CodingEdit {
    fn unread() -> Option<Box<Self>> {
        Some(Box::new(Self::Unread))
    }
}

impl Edit {
    /// Whether it changes the key of an encryption zone or of a file.
    pub(crate) fn sets_key(&self) -> bool {
        let is_key = |name: &XAttrName| name.holds_key_of().is_some();
        match &self.change {
            Change::At(_, Action::Create(new)) => new.xattrs.iter().any(|(name, _)| is_key(name)),
            Change::At(_, Action::Set(Attribute::XAttrs(all))) => {
                all.iter().any(|(name, _)| is_key(name))
            }
            _ => false,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// It concerns nothing that metafs stores.
    None,
    /// metafs cannot do the same, for this reason. The following stops.
    Unsupported(String),
    /// HDFS has given out block ids and generation stamps up to these.
    Counters(Counters),
    /// Changes the inode at a path.
    At(String, Action),
    Token(TokenEdit),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Action {
    Create(Box<NewInode>),
    Delete {
        time: i64,
    },
    Rename {
        to: String,
        /// Whether a directory at `to` becomes the new parent. Otherwise `to` is replaced.
        enters: bool,
        time: i64,
    },
    /// Opens a file.
    Append {
        holder: String,
        new_block: bool,
    },
    /// Commits the last block, if there is one, and adds a block.
    AddBlock {
        previous: Option<Block>,
        block: Block,
    },
    /// Replaces all blocks of an open file.
    SetBlocks(Vec<Block>),
    /// Takes a file from its writer. A [`Self::Close`] ends the recovery.
    Recover,
    Close {
        blocks: Vec<Block>,
        mtime: i64,
        atime: i64,
    },
    Truncate {
        length: u64,
        /// The block that is cut, or its copy. The file then stays open until a [`Self::Close`].
        block: Option<Block>,
        time: i64,
    },
    Concat {
        sources: Vec<String>,
        time: i64,
    },
    Set(Attribute),
    Snapshot {
        change: SnapshotChange,
        /// `None`: the edit has none, so the cluster's time applies.
        time: Option<i64>,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewInode {
    pub id: u64,
    pub owner: String,
    pub group: String,
    pub permission: u16,
    pub mtime: i64,
    pub atime: i64,
    /// See [`Attribute::Acl`].
    pub acl: Vec<AclEntry>,
    pub xattrs: Vec<(XAttrName, Bytes)>,
    pub storage_policy: u8,
    /// `None`: a directory.
    pub file: Option<NewFile>,
}

/// A file that is open, and has no blocks yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewFile {
    pub replication: u16,
    pub block_size: u64,
    pub holder: String,
    /// Whether it may replace a file.
    pub overwrites: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Attribute {
    Permission(u16),
    /// `None` changes nothing.
    Owner {
        owner: Option<String>,
        group: Option<String>,
    },
    /// `None` changes nothing.
    Times {
        mtime: Option<i64>,
        atime: Option<i64>,
    },
    Replication(u16),
    /// See [`crate::inode::Inode::storage_policy`].
    StoragePolicy(u8),
    /// `None`: there is no such quota.
    Quotas {
        names: Option<u64>,
        space: Option<u64>,
    },
    TypeQuota(StorageType, Option<u64>),
    /// The whole ACL, with the entries that the mode bits hold. Empty: the inode has none.
    Acl(Vec<AclEntry>),
    /// `None` removes an attribute.
    XAttrs(Vec<(XAttrName, Option<Bytes>)>),
}

/// A new snapshot gets the next id, as it does in HDFS.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SnapshotChange {
    Allow,
    Disallow,
    Create(String),
    Rename { old: String, new: String },
    Delete(String),
}
