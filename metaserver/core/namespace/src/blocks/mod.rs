//! The blocks of files, as the namespace replicates them.
//!
//! DataNodes store the data. The namespace stores which blocks a file has, and their versions and
//! lengths. Which DataNode has a replica is known from their reports. Only for a block that is
//! being written the namespace stores its pipeline, so that every server knows it at once.
//!
//! A file's length is the sum of the lengths of its blocks. While a block is being written, its
//! length is what the client has recorded of it so far, for example with `hflush`. While a
//! block is being truncated, it has its new length, and the file still counts the former one.

pub mod block_ids;
pub mod damaged;
pub mod given_up;
pub(crate) mod groups;
pub(crate) mod ops;
pub mod roster;
pub(crate) mod scan;
mod view;

use std::collections::BTreeMap;
use std::fmt;
use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use crate::block_backup::{Dropped, Line, Mark};
use crate::erasure_coding::EcPolicy;
use crate::error::{ErrorKind, FsError};
use crate::inode::layout::Layout;
use crate::snapshots::Sharing;
use crate::striping::Striping;
use crate::tiers::storage_policy::StoragePolicy;
use crate::zones::Encryption;

/// The limit of blocks of one file (`dfs.namenode.fs-limits.max-blocks-per-file`).
pub const MAX_BLOCKS: u32 = 10_000;

/// The blocks of a file with at most so many are read one by one, which a cache can answer.
pub const FEW_BLOCKS: u32 = 8;

/// The limit of a file's replication (`dfs.replication.max`).
pub const MAX_REPLICATION: u16 = 512;

/// The id before the first block (`SequentialBlockIdGenerator`).
pub const LAST_RESERVED_BLOCK: u64 = 1 << 30;

/// The generation stamp before the first block (`GenerationStamp`).
pub const LAST_RESERVED_STAMP: u64 = 1000;

/// Has the lease of all files whose last block is being recovered.
pub const RECOVERY_HOLDER: &str = "HDFS_NameNode";

/// A version of a block.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Block {
    pub id: u64,
    /// Grows when a client recovers from a failed DataNode, or appends. Replicas with a smaller one
    /// are outdated.
    pub generation_stamp: u64,
    /// Bytes.
    pub length: u64,
}

impl Block {
    /// Whether both are the same version of the same block (`Block.matchingIdAndGenStamp`).
    pub fn is_same_version(&self, other: &Self) -> bool {
        (self.id, self.generation_stamp) == (other.id, other.generation_stamp)
    }
}

/// Formats a block like HDFS, such as `blk_1073741825_1001`.
impl fmt::Display for Block {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "blk_{}_{}", self.id.cast_signed(), self.generation_stamp)
    }
}

/// A storage of a DataNode that a client writes to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Target {
    /// The DataNode's UUID.
    pub datanode: String,
    /// The id of its storage.
    pub storage: String,
}

/// A block of a file: the value of a row.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileBlock {
    pub block: Block,
    /// The pipeline of a block that is being written; `None`: its length is final.
    ///
    /// Only the last block of an open file can have one. It is empty after an append until the
    /// client has built a pipeline (`updatePipeline`). Until then all replicas are finalized.
    pub pipeline: Option<Vec<Target>>,
    /// Set until the DataNodes have agreed on the block's length.
    pub recovery: Option<Recovery>,
    /// Set once bytes of the block were uploaded. [`Self::set_pieces`] changes it.
    #[serde(skip)]
    pub mark: Option<Mark>,
    /// The storage policy of its file. It follows a change of that within a short time.
    #[serde(skip)]
    pub tier: StoragePolicy,
    #[serde(skip)]
    pub sharing: Sharing,
    /// A NameNode has chosen the pipeline, which its edits do not contain. So `pipeline` is empty,
    /// and any DataNode may have data of the block.
    #[serde(skip)]
    pub has_unknown_pipeline: bool,
    /// What the block backup records besides the mark.
    #[serde(skip)]
    pub line: Option<Box<Line>>,
    /// A person has accepted the loss of the bytes from here on, also of those that only snapshots
    /// have recorded; see [`crate::losses`].
    #[serde(skip)]
    pub lost_from: Option<u64>,
    /// Set in a group. Its length is that of its data, and a known pipeline has a target or a
    /// [hole](Target::hole) for each index.
    #[serde(skip)]
    pub striping: Option<Striping>,
}

impl FileBlock {
    /// Returns a block whose length is final.
    pub fn committed(block: Block) -> Self {
        let (tier, sharing, has_unknown_pipeline) = Default::default();
        Self {
            block,
            pipeline: None,
            lost_from: None,
            recovery: None,
            mark: None,
            tier,
            sharing,
            has_unknown_pipeline,
            line: None,
            striping: None,
        }
    }

    /// Returns a block that a client writes.
    pub fn written(block: Block, pipeline: Vec<Target>) -> Self {
        Self { pipeline: Some(pipeline), ..Self::committed(block) }
    }

    /// Returns a block that a client of HDFS writes.
    pub fn written_in_hdfs(block: Block) -> Self {
        Self { has_unknown_pipeline: true, ..Self::written(block, Vec::new()) }
    }

    pub fn is_being_written(&self) -> bool {
        self.pipeline.is_some()
    }

    /// Whether a client has a pipeline for the block, so that its replicas may have changed.
    pub fn has_targets(&self) -> bool {
        self.has_unknown_pipeline
            || self.pipeline.as_ref().is_some_and(|pipeline| !pipeline.is_empty())
    }
}

/// The recovery of a block.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recovery {
    /// The generation stamp of the latest attempt. Only this attempt can commit its result.
    pub stamp: Option<u64>,
    /// Whether the replicas are cut to the block's length. Otherwise they determine the length.
    pub truncates: bool,
}

/// Where a block is in the namespace: the value of a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BlockOwner {
    /// The inode id of its file.
    pub file: u64,
    /// Its position among the file's blocks.
    pub index: u32,
}

/// A block that was found by its id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredBlock {
    /// The inode id of its file.
    pub file: u64,
    pub replication: u16,
    pub block: FileBlock,
    /// It is one of the last two blocks of an open file, so it may not be reported yet.
    pub is_recent: bool,
}

/// The blocks that commands have changed. The leader checks their replicas.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BlockChanges {
    /// Ids of blocks that were changed or removed.
    pub blocks: Vec<u64>,
    /// Inode ids of files with another replication.
    pub files: Vec<u64>,
    /// Those of the `blocks` that have lost bytes before their upload, in the order of the commands.
    pub dropped: Vec<Dropped>,
    /// Deleted files were brought back. Their blocks are not listed.
    pub has_undeleted: bool,
    /// There were too many changes to list.
    pub overflowed: bool,
}

impl BlockChanges {
    const MAX: usize = 1 << 20;

    /// Adds later changes.
    pub fn extend(&mut self, later: Self) {
        self.blocks.extend(later.blocks);
        self.files.extend(later.files);
        self.dropped.extend(later.dropped);
        self.has_undeleted |= later.has_undeleted;
        // A row takes more memory than an id.
        let size = self.blocks.len() + self.files.len() + 8 * self.dropped.len();
        if later.overflowed || size > Self::MAX {
            *self = Self { overflowed: true, ..Self::default() };
        }
    }
}

/// What the inode of a file on DataNodes stores about its blocks. They are rows of their own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Blocks {
    /// At least 1.
    pub count: u32,
}

/// What identifies the cluster for DataNodes, and the counters of its blocks.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BlockPool {
    /// Positive.
    pub namespace_id: u32,
    /// `CID-` and a UUID.
    pub cluster_id: String,
    /// `BP-<number>-<IPv4 address>-<ms>`: DataNodes recognise their directories by this form.
    pub pool_id: String,
    pub last_block: u64,
    pub last_generation_stamp: u64,
    /// Block ids that were skipped because a former cluster may have used them, or that were given
    /// up. Such blocks are *orphans*: no file has them, but only an administrator deletes them.
    /// A group appears with its [number](crate::striping::block_number).
    pub gaps: Vec<RangeInclusive<u64>>,
    /// The `cTime` of the HDFS that has created the pool, or 0. DataNodes reject a lower one.
    #[serde(skip)]
    pub creation_time: u64,
    /// The last block id of the HDFS from which the cluster has taken over, until the move is
    /// finalized; otherwise 0.
    #[serde(skip)]
    pub held_through: u64,
    /// HDFS counts its groups from 1. This is the last number up to [`LAST_RESERVED_BLOCK`] that it
    /// has given out. `last_block` covers the higher ones.
    #[serde(skip)]
    pub last_hdfs_group: u64,
}

impl BlockPool {
    /// Whether a block must stay on the DataNodes, even if no file has it or it has an object.
    pub fn holds(&self, block: u64) -> bool {
        self.held_through != 0 && crate::striping::block_number(block) <= self.held_through
    }

    /// Whether `last_block` may stand for both counters of HDFS. Then one of them has not given
    /// out all numbers below it.
    pub fn has_merged_counters(&self) -> bool {
        self.last_hdfs_group == LAST_RESERVED_BLOCK
    }

    /// Records that HDFS has given out the groups up to this number.
    pub fn count_hdfs_group(&mut self, number: u64) {
        self.last_hdfs_group = self.last_hdfs_group.max(number.min(LAST_RESERVED_BLOCK));
        self.last_block = self.last_block.max(number);
    }
}

/// A block that was added to a file, for the client that writes it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddedBlock {
    pub block: Block,
    /// Where it begins in the file.
    pub offset: u64,
    pub pipeline: Vec<Target>,
}

/// The blocks of a file, or of a part of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileBlocks {
    pub layout: Layout,
    pub ec_policy: Option<EcPolicy>,
    /// Length of the file without a block that is being written.
    pub length: u64,
    pub under_construction: bool,
    /// With the offset of each. A snapshot has their present rows, because replicas are found by
    /// those. So readers get only what [`Self::clip`] returns.
    pub blocks: Vec<(u64, FileBlock)>,
    /// By offset, the lengths in a snapshot of the blocks that the live file has appended to since.
    /// After a truncation, that can be any block of the snapshot.
    pub appended: BTreeMap<u64, u64>,
    /// The last block of the file, if it has blocks.
    pub last: Option<(u64, FileBlock)>,
    /// See [`crate::inode::Inode::encryption`]. A query by inode id does not set it.
    pub encryption: Option<Box<Encryption>>,
}

impl FileBlocks {
    /// Returns the part of the block at `offset` that belongs to this file.
    #[inline]
    pub fn clip(&self, offset: u64, stored: &FileBlock) -> Block {
        let limit = match self.appended.get(&offset) {
            Some(length) => *length,
            None if self.under_construction => u64::MAX,
            None => self.length.saturating_sub(offset),
        };
        Block { length: stored.block.length.min(limit), ..stored.block }
    }

    /// Whether the file has content, and the namespace stores it.
    pub fn has_inline_content(&self) -> bool {
        self.layout.is_inline() && self.length > 0
    }
}

/// The block pool that clients see for inline files.
pub const INLINE_POOL: &str = "metafs-inline";

/// The error of operations that need the content of a file whose blocks are on DataNodes.
pub(crate) fn on_datanodes(path: &str) -> FsError {
    let message =
        format!("{path} is stored on DataNodes. Repeat the request to be redirected to one");
    FsError::new(ErrorKind::Unsupported, message)
}
