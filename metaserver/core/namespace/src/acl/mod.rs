//! POSIX ACLs as HDFS has them: entries, their text form, and requests to change them.
//!
//! `transform.rs` changes a list of entries; `storage.rs` maps the list to an inode. The text form
//! follows `AclEntry.toStringStable` and `AclEntry.parseAclSpec` of Hadoop 3.4.

mod ops;
pub mod row;
pub(crate) mod storage;
mod transform;
mod view;

#[cfg(test)]
mod tests;

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::error::{ErrorKind, FsError};
use crate::permission::access::Access;

pub use transform::MAX_ENTRIES;

/// Which ACL an entry belongs to (`AclEntryScope`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum AclScope {
    /// The ACL of the inode itself.
    Access,
    /// The ACL that new children of a directory inherit.
    Default,
}

/// `AclEntryType`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum AclType {
    /// A user; without a name the owner.
    User,
    /// A group; without a name the inode's group.
    Group,
    Mask,
    Other,
}

/// One entry, such as `default:user:joe:r-x`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct AclEntry {
    pub scope: AclScope,
    pub kind: AclType,
    /// The user or the group.
    pub name: Option<String>,
    /// Three bits rwx.
    pub permission: u8,
}

/// A request to change an ACL, named as in `ClientProtocol`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AclChange {
    /// `modifyAclEntries`.
    Modify(Vec<AclEntry>),
    /// `removeAclEntries`; the permissions of the entries do not matter.
    RemoveEntries(Vec<AclEntry>),
    /// `removeDefaultAcl`.
    RemoveDefault,
    /// `removeAcl`.
    Remove,
    /// `setAcl`.
    Set(Vec<AclEntry>),
}

impl AclChange {
    /// Checks all that does not depend on the present ACL.
    ///
    /// # Errors
    /// Acl; HadoopIllegalArgument for a name.
    pub(crate) fn check(&self) -> Result<(), FsError> {
        match self {
            Self::Modify(spec) | Self::Set(spec) => transform::check_spec(spec, true),
            Self::RemoveEntries(spec) => transform::check_spec(spec, false),
            Self::RemoveDefault | Self::Remove => Ok(()),
        }
    }
}

impl AclEntry {
    /// Identifies the entry within an ACL, and sorts entries in HDFS's order.
    fn key(&self) -> (AclScope, AclType, Option<&str>) {
        (self.scope, self.kind, self.name.as_deref())
    }

    /// Estimates the bytes in memory.
    pub(crate) fn size(&self) -> usize {
        size_of::<Self>() + self.name.as_ref().map_or(0, String::len)
    }
}

impl AclType {
    fn as_str(self) -> &'static str {
        match self {
            Self::User => "user",
            Self::Group => "group",
            Self::Mask => "mask",
            Self::Other => "other",
        }
    }
}

impl fmt::Display for AclEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.scope == AclScope::Default {
            f.write_str("default:")?;
        }
        write!(
            f,
            "{}:{}:{}",
            self.kind.as_str(),
            self.name.as_deref().unwrap_or_default(),
            Access::from_bits(self.permission).symbol()
        )
    }
}

/// Adds the path of the request to an ACL error.
pub(crate) fn at_path(error: FsError, path: &str) -> FsError {
    FsError { message: format!("{} Path: {path}", error.message), ..error }
}

/// Parses a comma-separated list of entries, such as `user:joe:rwx,default:group::r-x,mask::rwx`.
///
/// Requests to remove entries have no permissions (`user:joe,mask`). Their entries get no rights.
///
/// # Errors
/// HadoopIllegalArgument; the message names the entry.
pub fn parse_acl_spec(spec: &str, with_permissions: bool) -> Result<Vec<AclEntry>, FsError> {
    spec.split(',')
        .filter(|entry| !entry.is_empty())
        .map(|entry| parse_entry(entry, with_permissions))
        .collect()
}

fn parse_entry(text: &str, with_permissions: bool) -> Result<AclEntry, FsError> {
    let invalid = |reason: &str| {
        Err(FsError::new(ErrorKind::HadoopIllegalArgument, format!("{reason}{text}")))
    };
    // Like Java's split, which ignores empty parts at the end.
    let mut parts = text.trim_end_matches(':').split(':').peekable();
    if text.trim_end_matches(':').is_empty() {
        return invalid("Invalid <aclSpec> : ");
    }
    let scope = match parts.next_if_eq(&"default") {
        Some(_) => AclScope::Default,
        None => AclScope::Access,
    };
    let Some(kind) = parts.next() else {
        return invalid("Invalid <aclSpec> : ");
    };
    let kind = match kind.to_ascii_lowercase().as_str() {
        "user" => AclType::User,
        "group" => AclType::Group,
        "mask" => AclType::Mask,
        "other" => AclType::Other,
        _ => return invalid("Invalid type of acl in <aclSpec> :"),
    };
    let name = parts.next().filter(|n| !n.is_empty()).map(Into::into);
    let permission = match (with_permissions, parts.next()) {
        (true, Some(symbol)) => {
            let found = (0..8).find(|bits| Access::from_bits(*bits).symbol() == symbol);
            match found {
                Some(bits) => bits,
                None => return invalid("Invalid permission in <aclSpec> : "),
            }
        }
        (false, None) => 0,
        _ => return invalid("Invalid <aclSpec> : "),
    };
    if parts.next().is_some() {
        return invalid("Invalid <aclSpec> : ");
    }
    Ok(AclEntry { scope, kind, name, permission })
}
