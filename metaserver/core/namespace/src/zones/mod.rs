//! Encryption zones: directories whose files the clients encrypt.
//!
//! A zone names a key of the KMS. Each of its files has a key of its own, which the KMS has wrapped
//! with that one. Both are stored in the xattrs that HDFS uses, and count only with
//! [`Inode::has_key`]. The table [`crate::keys::table::ZONE`] lists the zones.
//!
//! A query by path returns inodes, statuses and blocks with their [`Encryption`]. One by inode id,
//! such as [`crate::View::inode_blocks`], does not: its caller takes that from the status.
//!
//! The log keeps rejected commands. So the leader calls [`crate::View::zone_for_write`] before it
//! proposes inline content.

mod ops;
pub(crate) mod rules;
mod values;
mod view;

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

pub use self::rules::no_inline_content;
use crate::inode::{Inode, Kind};
pub use crate::path::reserved::is_raw;
use crate::xattr::{XAttrName, XAttrNamespace};

/// The xattr with a [`ZoneKey`], without its prefix `raw.`.
pub const ZONE_XATTR: &str = "hdfs.crypto.encryption.zone";
/// The xattr with a [`FileKey`], without its prefix `raw.`.
pub const FILE_XATTR: &str = "hdfs.crypto.file.encryption.info";

/// `AES/CTR/NoPadding` in `CipherSuiteProto`.
pub const AES_CTR: i32 = 2;
/// `SM4/CTR/NoPadding` in `CipherSuiteProto`.
pub const SM4_CTR: i32 = 3;
/// The only version in `CryptoProtocolVersionProto`. All zones have it.
pub const PROTOCOL_VERSION: i32 = 2;

/// The key of a zone, which only the KMS has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ZoneKey {
    /// [`AES_CTR`] or [`SM4_CTR`].
    pub suite: i32,
    pub name: String,
}

/// The wrapped key of a file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileKey {
    pub wrapped: Bytes,
    pub iv: Bytes,
    /// The version of the zone's key that has wrapped it, such as `one@0`.
    pub version: String,
}

/// What the leader puts into [`crate::Mutation::Create`].
///
/// In a zone with another key, the command fails with [`crate::ErrorKind::RetryStartFile`], as one
/// without a key does. Outside zones and below `/.reserved/raw`, the key is ignored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewKey {
    /// See [`ZoneKey::name`].
    pub name: String,
    pub file: FileKey,
}

/// What clients learn about a zone's directory, and about all that is below it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Encryption {
    pub zone: ZoneKey,
    /// `None`: it is a directory, a file without a key, or named by `/.reserved/raw`.
    pub file: Option<FileKey>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Zone {
    /// The inode id of its directory.
    pub id: u64,
    pub path: String,
    pub key: ZoneKey,
}

/// A step through the live zones, sorted by id.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ZonePage {
    /// It can be empty although more follow. Hadoop's client would stop at such a page.
    pub zones: Vec<Zone>,
    /// The id after which the next step continues; `None`: this is the last one.
    pub next: Option<u64>,
}

/// The xattr in which an inode of this kind has its key.
pub fn key_xattr(kind: Kind) -> XAttrName {
    let name = if kind == Kind::Directory { ZONE_XATTR } else { FILE_XATTR };
    XAttrName { namespace: XAttrNamespace::Raw, name: name.into() }
}

impl XAttrName {
    /// The kind of inode that has its key in this xattr.
    pub fn holds_key_of(&self) -> Option<Kind> {
        match (self.namespace, self.name.as_str()) {
            (XAttrNamespace::Raw, ZONE_XATTR) => Some(Kind::Directory),
            (XAttrNamespace::Raw, FILE_XATTR) => Some(Kind::File),
            _ => None,
        }
    }
}

impl Inode {
    /// Whether it is the top of an encryption zone.
    #[inline]
    pub fn is_zone(&self) -> bool {
        self.has_key && self.is_directory()
    }
}

/// The innermost zone among the inodes of a path.
#[inline]
pub(crate) fn nearest(inodes: &[Arc<Inode>]) -> Option<&Arc<Inode>> {
    inodes.iter().rfind(|inode| inode.is_zone())
}
