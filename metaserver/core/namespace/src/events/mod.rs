//! The changes that readers of HDFS's inotify see. Commands emit them while
//! [`crate::Settings::events`] is set; see [`crate::Batch::take_events`].

pub mod log;
pub(crate) mod ops;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::acl::AclEntry;
use crate::xattr::XAttrName;

/// A change of the namespace. Times are ms since the epoch. Paths are real ones, unless
/// [`crate::user_limits`] has replaced a very long one.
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
        /// Whether it is an erasure-coded file.
        #[serde(skip)]
        is_striped: bool,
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

/// The path of an event, for both kinds of reference.
macro_rules! path_of {
    ($event:expr) => {{
        let (Event::Create { path, .. }
        | Event::Close { path, .. }
        | Event::Append { path, .. }
        | Event::Rename { path, .. }
        | Event::Unlink { path, .. }
        | Event::Truncate { path, .. }
        | Event::Times { path, .. }
        | Event::Replication { path, .. }
        | Event::Owner { path, .. }
        | Event::Permission { path, .. }
        | Event::Acl { path, .. }
        | Event::XAttr { path, .. }) = $event;
        path
    }};
}

impl Event {
    /// The path that has changed; of a rename, the former one.
    pub fn path(&self) -> &str {
        path_of!(self)
    }

    fn path_mut(&mut self) -> &mut String {
        path_of!(self)
    }

    /// Whether its path is only a name below the path of the previous event. Whole paths would grow
    /// with the square of a `mkdirs`. No reader gets such an event.
    pub(crate) fn is_relative(&self) -> bool {
        matches!(self, Self::Create { path, .. } if !path.starts_with('/'))
    }

    /// The bytes that its paths, names and values take in the log, after an event of the same
    /// command with the path `previous`.
    pub(crate) fn variable_bytes(&self, previous: &str) -> usize {
        let others = match self {
            Self::Create { owner, group, .. } => owner.len() + group.len(),
            Self::Owner { owner, group, .. } => owner.iter().chain(group).map(String::len).sum(),
            Self::XAttr { name, value, .. } => {
                name.name.len() + value.as_ref().map_or(0, Bytes::len)
            }
            Self::Rename { destination, .. } => destination.len(),
            Self::Acl { entries, .. } => {
                entries.iter().map(|entry| 6 + entry.name.as_ref().map_or(0, String::len)).sum()
            }
            _ => 0,
        };
        self.path().len() - shared_length(previous, self.path()) + others
    }
}

/// Gives the relative events of a command their whole paths.
fn with_whole_paths(mut events: Vec<Event>) -> Vec<Event> {
    for at in 1..events.len() {
        if events[at].is_relative() {
            let whole = [events[at - 1].path(), events[at].path()].join("/");
            *events[at].path_mut() = whole;
        }
    }
    events
}

/// The bytes of the characters with which both paths start.
fn shared_length(previous: &str, path: &str) -> usize {
    if path.starts_with(previous) {
        return previous.len();
    }
    let same = previous.chars().zip(path.chars()).take_while(|(one, other)| one == other);
    same.map(|(one, _)| one.len_utf8()).sum()
}
