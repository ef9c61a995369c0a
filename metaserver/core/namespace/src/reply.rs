//! Replies of commands and results of queries, in the terms of HDFS's protocol.
//!
//! The frontends encode them.

use bytes::Bytes;

use serde::{Deserialize, Serialize};

use crate::acl::AclEntry;
use crate::blocks::{AddedBlock, FileBlock};
use crate::erasure_coding::{EcPolicy, Scheme};
use crate::error::{ErrorKind, FsError};
use crate::inode::layout::Layout;
use crate::inode::{FileBody, Inode, Kind, Usage};
use crate::quota::storage_type::{StorageType, TypeQuotas};
use crate::snapshots::{FileRef, SnapshotRef};
use crate::xattr::XAttr;
use crate::zones::Encryption;

/// The reply of an applied command. The retry cache stores it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// Success without a result.
    Done,
    /// The boolean result that the protocol has for the operation.
    Bool(bool),
    /// The file that was created or opened.
    Opened(Box<FileStatus>),
    /// The progress of a housekeeping step.
    Progress {
        /// Number of inodes or files handled.
        done: u32,
        /// Whether there is more to do.
        more: bool,
    },
    /// Nothing was removed: the tree is too large to check its permissions at once.
    ///
    /// Only the leader sees this reply, and starts the check. See [`crate::subtree`].
    SubtreeCheckRequired {
        /// The id of the check, if the command registered one.
        check: Option<u64>,
    },
    /// The block that was added to a file, or that a retry gets again.
    BlockAdded(Box<AddedBlock>),
    /// A new generation stamp.
    GenerationStamp(u64),
    /// The path of a new snapshot.
    Path(String),
}

impl Reply {
    /// Returns the status of the file that a mutation has created or opened.
    ///
    /// # Errors
    /// This is the reply to another mutation.
    pub fn into_opened(self) -> Result<FileStatus, FsError> {
        match self {
            Self::Opened(status) => Ok(*status),
            _ => Err(FsError::new(ErrorKind::Io, "The file was opened without a status")),
        }
    }
}

/// `HdfsFileStatus`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileStatus {
    /// Inode id.
    pub inode: u64,
    pub kind: Kind,
    /// Name within the parent; empty for the path of the request.
    pub name: String,
    /// Bytes.
    pub length: u64,
    /// Mode bits.
    pub permission: u16,
    pub owner: String,
    pub group: String,
    /// ms since the epoch.
    pub mtime: i64,
    /// ms since the epoch.
    pub atime: i64,
    /// 0 for directories.
    pub replication: u16,
    /// Bytes; 0 for directories.
    pub block_size: u64,
    /// Entries of a directory; 0 for files.
    pub children: u32,
    pub has_acl: bool,
    /// Whether a client has the file open for writing.
    pub under_construction: bool,
    /// HDFS's id of the storage policy, its own or an inherited one; 0: none is set.
    #[serde(skip)]
    pub storage_policy: u8,
    /// Whether it is a directory that allows snapshots.
    #[serde(skip)]
    pub is_snapshottable: bool,
    /// The snapshot that it was read from.
    #[serde(skip)]
    pub snapshot: Option<SnapshotRef>,
    /// Set in an encryption zone.
    #[serde(skip)]
    pub encryption: Option<Box<Encryption>>,
    /// The erasure coding policy of a file, or the one in force at a directory.
    #[serde(skip)]
    pub ec_policy: Option<EcPolicy>,
}

impl FileStatus {
    pub fn of(inode: &Inode, name: &str) -> Self {
        let file = inode.file();
        Self {
            inode: inode.id,
            kind: inode.kind(),
            name: name.to_owned(),
            length: file.map_or(0, |f| f.length),
            permission: inode.permission,
            owner: inode.owner.to_string(),
            group: inode.group.to_string(),
            mtime: inode.mtime,
            atime: inode.atime,
            replication: file.map_or(0, |f| f.replication),
            block_size: file.map_or(0, |f| f.block_size),
            children: inode.directory().map_or(0, |d| d.children),
            has_acl: inode.acl.is_some(),
            under_construction: file.is_some_and(|f| f.lease.is_some()),
            storage_policy: inode.storage_policy,
            is_snapshottable: inode.is_snapshottable(),
            snapshot: inode.snapshot(),
            encryption: inode.encryption.clone(),
            ec_policy: inode.ec_policy(),
        }
    }

    pub fn file_ref(&self) -> FileRef {
        FileRef { inode: self.inode, snapshot: self.snapshot }
    }
}

/// The end of a file, which the leader inspects before it proposes to add a block or to close the
/// file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileEnd {
    pub file: FileBody,
    pub layout: Layout,
    /// The access time, ms since the epoch.
    pub atime: i64,
    /// The block before the last one.
    pub penultimate: Option<FileBlock>,
    pub last: Option<FileBlock>,
}

/// One page of a listing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listing {
    /// Entries in byte order of their names.
    pub entries: Vec<FileStatus>,
    /// Number of entries that follow. Exact on the first page, else at most 1: clients only
    /// compare it with 0.
    pub remaining: u32,
}

/// Counts of a tree; for a file those of the file. They include what only snapshots keep.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ContentSummary {
    /// Directories, with the one of the request.
    pub directories: u64,
    pub files: u64,
    /// Bytes.
    pub length: u64,
    /// Bytes times replication. A block that is being written counts as a full one.
    pub space_consumed: u64,
    /// Namespace quota.
    pub quota: Option<u64>,
    pub space_quota: Option<u64>,
    pub type_quotas: TypeQuotas,
    /// The space that counts for each of [`StorageType::ALL`].
    pub consumed_by_type: [u64; 5],
    /// The part of the counts that has been deleted or moved, and that snapshots keep.
    pub in_snapshots: Usage,
    /// That of a striped file, or the one in force at a directory.
    pub scheme: Option<Scheme>,
}

impl ContentSummary {
    /// The space that counts against the quota of a storage type.
    pub fn consumed(&self, storage_type: StorageType) -> u64 {
        self.consumed_by_type[storage_type as usize]
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AclStatus {
    pub owner: String,
    pub group: String,
    /// Mode bits as `getPermission` returns them, with the mask in the group bits.
    pub permission: u16,
    /// The extended entries. Like HDFS, it omits `user::` and `other::` of the access ACL.
    pub entries: Vec<AclEntry>,
}

impl AclStatus {
    pub(crate) fn of(inode: &Inode) -> Self {
        Self {
            owner: inode.owner.to_string(),
            group: inode.group.to_string(),
            permission: inode.permission,
            entries: inode.acl.as_deref().unwrap_or_default().to_vec(),
        }
    }
}

/// A part of a file's content.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Content {
    /// The file.
    pub status: FileStatus,
    /// The bytes from the requested offset on.
    pub data: Bytes,
}

/// The xattrs of an inode that the caller may see.
pub type XAttrs = Vec<XAttr>;

/// Counts of the whole namespace.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Totals {
    /// Directories, with the root.
    pub directories: u64,
    pub files: u64,
    /// Bytes of content.
    pub length: u64,
    /// Checksum of all rows; see [`crate::state::State::checksum`].
    pub checksum: u128,
    /// Whether deleted trees still have rows.
    pub reap_pending: bool,
    /// Files open for writing.
    pub open_files: u64,
}
