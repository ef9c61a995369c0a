//! The changes that readers of HDFS's inotify see. Commands emit them while
//! [`crate::Settings::events`] is set; see [`crate::Batch::take_events`].

pub mod log;
pub(crate) mod ops;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::acl::AclEntry;
use crate::xattr::XAttrName;

/// A change of the namespace. Paths are real ones, and times are ms since the epoch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Event {
    Create {
        path: String,
        is_directory: bool,
        time_ms: i64,
        owner: String,
        group: String,
        permission: u16,
        /// 0 for a directory, as the next field.
        replication: u16,
        block_size: u64,
        /// Whether the client has allowed to replace a file.
        overwrite: bool,
    },
    Close {
        path: String,
        /// `None` after a concat.
        length: Option<u64>,
        time_ms: i64,
    },
    Append {
        path: String,
        new_block: bool,
    },
    Rename {
        path: String,
        destination: String,
        time_ms: i64,
    },
    /// One for a whole tree.
    Unlink {
        path: String,
        time_ms: i64,
    },
    Truncate {
        path: String,
        length: u64,
        time_ms: i64,
    },
    /// `None`: that time stays.
    Times {
        path: String,
        mtime: Option<i64>,
        atime: Option<i64>,
    },
    Replication {
        path: String,
        replication: u16,
    },
    /// `None`: that name stays.
    Owner {
        path: String,
        owner: Option<String>,
        group: Option<String>,
    },
    Permission {
        path: String,
        permission: u16,
    },
    Acl {
        path: String,
        /// The whole ACL; none if it was removed.
        entries: Vec<AclEntry>,
    },
    XAttr {
        path: String,
        name: XAttrName,
        /// `None`: it was removed.
        value: Option<Bytes>,
    },
}

impl Event {
    /// The path that has changed; of a rename, the former one.
    pub fn path(&self) -> &str {
        let (Self::Create { path, .. }
        | Self::Close { path, .. }
        | Self::Append { path, .. }
        | Self::Rename { path, .. }
        | Self::Unlink { path, .. }
        | Self::Truncate { path, .. }
        | Self::Times { path, .. }
        | Self::Replication { path, .. }
        | Self::Owner { path, .. }
        | Self::Permission { path, .. }
        | Self::Acl { path, .. }
        | Self::XAttr { path, .. }) = self;
        path
    }
}
