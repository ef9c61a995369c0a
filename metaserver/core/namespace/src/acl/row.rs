//! Decides where the ACL of an inode is stored.
//!
//! A small ACL is part of the inode's row. A large one has a row of its own: an inode's row is
//! written at each change of the inode, and that of a directory at each creation below it.
//!
//! Format 1 has large ACLs in the inode's row, too. Such an ACL stays there until a client sets it
//! again, because moving it would change the checksum.

use std::ops::Deref;
use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::AclEntry;

/// An ACL with more bytes than this, roughly, is large.
const LARGE: usize = 512;

/// The entries that an inode stores, and where it stores them. Clones share the entries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredAcl {
    entries: Arc<[AclEntry]>,
    has_own_row: bool,
}

impl StoredAcl {
    /// The entries if they have a row of their own.
    #[inline]
    pub(crate) fn own_row(&self) -> Option<&Arc<[AclEntry]>> {
        self.has_own_row.then_some(&self.entries)
    }

    /// Whether it is stored as only format 1 does.
    pub(crate) fn is_large_in_inode(&self) -> bool {
        !self.has_own_row && is_large(self)
    }

    /// Stores the entries where format 1 does, or else where the later formats do.
    pub(crate) fn placed(self, in_format_1: bool) -> Self {
        Self { has_own_row: !in_format_1 && is_large(&self), ..self }
    }
}

fn is_large(acl: &[AclEntry]) -> bool {
    let size = |entry: &AclEntry| 4 + entry.name.as_ref().map_or(0, String::len);
    acl.iter().map(size).sum::<usize>() > LARGE
}

impl Deref for StoredAcl {
    type Target = [AclEntry];

    #[inline]
    fn deref(&self) -> &[AclEntry] {
        &self.entries
    }
}

impl From<Vec<AclEntry>> for StoredAcl {
    fn from(entries: Vec<AclEntry>) -> Self {
        Self { has_own_row: is_large(&entries), entries: entries.into() }
    }
}

impl FromIterator<AclEntry> for StoredAcl {
    fn from_iter<I: IntoIterator<Item = AclEntry>>(entries: I) -> Self {
        Vec::from_iter(entries).into()
    }
}

/// In the inode's row, an empty list stands for an ACL with a row of its own.
impl Serialize for StoredAcl {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let in_inode: &[AclEntry] = if self.has_own_row { &[] } else { self };
        in_inode.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for StoredAcl {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Self { entries: Arc::deserialize(deserializer)?, has_own_row: false })
    }
}
