//! Inodes and directory entries, as they are stored. `forms.rs` defines their encoding.

pub(crate) mod layout;
mod striped;
#[cfg(test)]
pub(crate) mod test_inodes;

use std::net::IpAddr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use smallvec::SmallVec;
use smol_str::SmolStr;

pub use self::striped::Striped;
use crate::acl::AclEntry;
use crate::acl::row::StoredAcl;
use crate::blocks::{Blocks, MAX_BLOCKS};
use crate::erasure_coding::{EcPolicy, StoredScheme};
use crate::quota::storage_type::{StoredTypeCounts, StoredTypeQuotas};
use crate::settings::{MAX_INLINE_LIMIT, Settings};
use crate::snapshots::SnapshotFields;
use crate::zones::Encryption;

/// The inode id of the root directory, as in HDFS.
pub const ROOT: u64 = 16385;

/// Inodes from an import or a backup must have ids and counts below this, so that no sum of them
/// overflows.
pub(crate) const MAX_NUMBER: u64 = 1 << 60;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Kind {
    Directory,
    File,
}

/// The value of a directory entry. Its key consists of the parent's id and the name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dentry {
    /// The child's inode id.
    pub child: u64,
    pub kind: Kind,
}

/// The name of a changed directory entry. A short one needs no allocation.
pub type EntryName = SmallVec<u8, 23>;

/// Attributes of a file or a directory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Inode {
    pub id: u64,
    /// The parent's id; 0 for the root.
    pub parent: u64,
    /// Name within the parent; empty for the root.
    pub name: SmolStr,
    pub owner: SmolStr,
    pub group: SmolStr,
    /// Mode bits. With an access ACL the group bits are the mask, as in HDFS.
    pub permission: u16,
    /// ms since the epoch.
    pub mtime: i64,
    /// ms since the epoch.
    pub atime: i64,
    /// Extended ACL entries in HDFS's order; `None`: only mode bits. A large ACL is stored in a
    /// row of its own.
    pub acl: Option<StoredAcl>,
    /// Number of xattr rows.
    pub xattrs: u16,
    pub body: Body,
    /// HDFS's id of the storage policy; 0: that of the parent applies.
    #[serde(skip)]
    pub storage_policy: u8,
    /// Of a file whose last block is being written: the bytes that this block lacks to be full.
    /// They count as used space. For a group they include the parity.
    #[serde(skip)]
    pub reserved: u64,
    /// Of a directory: the space of the files that get a storage policy from an inode below it.
    #[serde(skip)]
    pub disk_below: u64,
    #[serde(skip)]
    pub type_quotas: StoredTypeQuotas,
    /// More counts of the files in `disk_below`, with the space that is not DISK.
    #[serde(skip)]
    pub types_below: StoredTypeCounts,
    /// Whether the `types_below` of the directories above include the files that get this inode's
    /// storage policy. They lack those of a policy that was set at format 4.
    #[serde(skip)]
    pub counts_by_type: bool,
    #[serde(skip)]
    pub snapshots: SnapshotFields,
    /// Whether its [`crate::zones::key_xattr`] is in force: it is a zone, or an encrypted file.
    #[serde(skip)]
    pub has_key: bool,
    /// Set in an inode that a query has found by a path in a zone. No row has it.
    #[serde(skip)]
    pub encryption: Option<Box<Encryption>>,
}

/// Attributes that only files or only directories have.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Body {
    /// An inline file, or any file without content.
    File(FileBody),
    Directory(DirectoryBody),
    /// A file whose blocks are on DataNodes.
    BlockFile(FileBody, Blocks),
}

/// Attributes of a file. Its content, or each of its blocks, is a row of its own.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileBody {
    /// Bytes.
    pub length: u64,
    /// Replication factor.
    pub replication: u16,
    /// Preferred block size, bytes.
    pub block_size: u64,
    /// Set while a client has the file open for writing.
    pub lease: Option<OpenFile>,
    /// Set if its blocks are groups.
    #[serde(skip)]
    pub striped: Option<Box<Striped>>,
}

/// Marks a file as open for writing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenFile {
    /// The lease holder: the name of a client.
    pub holder: Box<str>,
    /// Whether it was opened for append: then abandoning it keeps the file.
    pub append: bool,
    /// The address of the client that has opened it, if that is known.
    #[serde(skip)]
    pub host: Option<IpAddr>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DirectoryBody {
    /// Direct entries.
    pub children: u32,
    /// Usage of everything below, without this directory.
    pub below: Usage,
    /// Namespace quota: the limit of inodes below, plus this one, as HDFS counts.
    pub quota: Option<u64>,
    /// Space quota, bytes times replication.
    pub space_quota: Option<u64>,
    /// See [`Inode::scheme`].
    #[serde(skip)]
    pub scheme: StoredScheme,
}

/// Recursive counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Usage {
    pub directories: u64,
    pub files: u64,
    /// Bytes.
    pub length: u64,
    /// Bytes times replication, with [`Inode::reserved`] and parity.
    pub space: u64,
}

impl Inode {
    /// The root directory of a new namespace.
    pub(crate) fn root(settings: &Settings, mtime: i64) -> Self {
        Self {
            id: ROOT,
            parent: 0,
            name: SmolStr::default(),
            owner: settings.superuser.as_str().into(),
            group: settings.supergroup.as_str().into(),
            permission: 0o755,
            mtime,
            atime: 0,
            acl: None,
            xattrs: 0,
            storage_policy: 0,
            reserved: 0,
            disk_below: 0,
            type_quotas: Default::default(),
            types_below: Default::default(),
            counts_by_type: false,
            snapshots: Default::default(),
            has_key: false,
            encryption: None,
            body: Body::Directory(DirectoryBody {
                children: 0,
                below: Usage::default(),
                // The root of HDFS has this quota too. It is too large to matter.
                quota: Some(i64::MAX as u64),
                space_quota: None,
                scheme: Default::default(),
            }),
        }
    }

    /// The inode as clients see it below a directory with this storage policy.
    #[inline]
    pub(crate) fn inheriting(self: &Arc<Self>, storage_policy: u8) -> Arc<Self> {
        if storage_policy == 0 || self.storage_policy != 0 {
            return self.clone();
        }
        Arc::new(Self { storage_policy, ..Self::clone(self) })
    }

    /// Whether it has a policy without [`Self::counts_by_type`].
    pub(crate) fn has_uncounted_policy(&self) -> bool {
        self.storage_policy != 0 && !self.counts_by_type
    }

    pub fn kind(&self) -> Kind {
        match self.body {
            Body::File(_) | Body::BlockFile(..) => Kind::File,
            Body::Directory(_) => Kind::Directory,
        }
    }

    /// Whether the inode has this directory and name.
    #[inline]
    pub fn is_at(&self, parent: u64, name: &[u8]) -> bool {
        self.parent == parent && self.name.as_bytes() == name
    }

    pub fn is_directory(&self) -> bool {
        self.kind() == Kind::Directory
    }

    /// The file's attributes; `None` for a directory.
    pub fn file(&self) -> Option<&FileBody> {
        match &self.body {
            Body::File(file) | Body::BlockFile(file, _) => Some(file),
            Body::Directory(_) => None,
        }
    }

    /// The directory's attributes; `None` for a file.
    pub fn directory(&self) -> Option<&DirectoryBody> {
        match &self.body {
            Body::Directory(directory) => Some(directory),
            Body::File(_) | Body::BlockFile(..) => None,
        }
    }

    #[inline]
    pub(crate) fn has_subdirectories(&self) -> bool {
        self.directory().is_some_and(|body| body.below.directories > 0)
    }

    /// Usage of the tree below, this inode included.
    pub fn usage(&self) -> Usage {
        match &self.body {
            Body::File(file) | Body::BlockFile(file, _) => {
                let space = self
                    .space_of(file.length.saturating_add(self.reserved))
                    .saturating_add(file.parity());
                Usage { directories: 0, files: 1, length: file.length, space }
            }
            Body::Directory(directory) => {
                Usage { directories: directory.below.directories + 1, ..directory.below }
            }
        }
    }

    /// Estimates the bytes in memory, with all parts whose length a client chooses.
    #[inline]
    pub fn size(&self) -> usize {
        let Self { name, owner, group, acl, .. } = self;
        let entries = acl.as_deref().unwrap_or_default();
        let lease = self.file().and_then(|file| file.lease.as_ref());
        let holder = lease.map_or(0, |open| open.holder.len());
        size_of::<Self>()
            + name.len()
            + owner.len()
            + group.len()
            + holder
            + self.striping().map_or(0, |_| size_of::<Striped>())
            + self.snapshots.size()
            + entries.iter().map(AclEntry::size).sum::<usize>()
    }

    /// Whether a namespace can have produced these numbers. Checked for inodes from an import or a
    /// backup.
    pub(crate) fn is_plausible(&self) -> bool {
        let body = match &self.body {
            Body::File(file) => file.length <= u64::from(MAX_INLINE_LIMIT) && file.replication > 0,
            Body::BlockFile(file, Blocks { count }) => {
                (1..=MAX_BLOCKS).contains(count)
                    && self.usage().space < MAX_NUMBER
                    && file.replication > 0
            }
            Body::Directory(directory) => {
                let Usage { directories, files, length, space } = directory.below;
                directory.children < u32::MAX / 2
                    && self.ec_policy().is_none_or(EcPolicy::is_valid)
                    && [directories, files, length, space].iter().all(|count| *count < MAX_NUMBER)
            }
        };
        body && (self.reserved == 0 || self.block_count() > 0)
            && self.has_plausible_striping()
            && self.types_below.is_plausible()
            && self.snapshots.is_plausible()
            && self.encryption.is_none()
            && [self.id, self.parent, self.disk_below].iter().all(|number| *number < MAX_NUMBER)
    }

    /// The ACL if it is so large that it has a row of its own.
    #[inline]
    pub(crate) fn large_acl(&self) -> Option<&Arc<[AclEntry]>> {
        self.acl.as_ref()?.own_row()
    }

    /// Whether the inode has a large ACL whose row was not read yet.
    #[inline]
    pub(crate) fn lacks_large_acl(&self) -> bool {
        self.acl.as_deref().is_some_and(<[AclEntry]>::is_empty)
    }
}

impl Usage {
    pub fn inodes(&self) -> u64 {
        self.directories + self.files
    }
}
