//! Maps ACLs to inodes, and computes the ACL that a new child inherits.
//!
//! The mode bits hold the entries of the owner and of others. The group bits hold the group's entry
//! or, with an access ACL, the mask. The field `acl` holds the other entries, sorted: named entries
//! and the group's own, then the default ACL.
//!
//! Rules and messages come from `AclStorage`, `FSDirAclOp` and `FSDirectory.copyINodeDefaultAcl` of
//! HDFS 3.4.

use super::row::StoredAcl;
use super::{AclChange, AclEntry, AclScope, AclType, at_path, transform};
use crate::error::{ErrorKind, FsError};
use crate::inode::Inode;
use crate::permission::access::{PERMISSION_MASK, STICKY};

/// An inode's mode bits and stored entries.
type Stored = (u16, Option<StoredAcl>);

/// Number of entries in an ACL that mode bits can express.
const MINIMAL: usize = 3;

/// Computes the mode bits and entries of `inode` after `change`. `path` is for messages.
pub(crate) fn apply_change(
    inode: &Inode,
    change: &AclChange,
    path: &str,
) -> Result<Stored, FsError> {
    let changed = match change {
        AclChange::Modify(spec) => transform::merge(complete(inode), spec),
        AclChange::RemoveEntries(spec) => transform::remove(complete(inode), spec),
        AclChange::RemoveDefault => transform::remove_default(complete(inode)),
        AclChange::Set(spec) if !spec.is_empty() => transform::replace(complete(inode), spec),
        AclChange::Set(_) | AclChange::Remove => return Ok(without_acl(inode)),
    };
    let acl = changed.map_err(|error| at_path(error, path))?;
    let has_default = acl.iter().any(|e| e.scope == AclScope::Default);
    if has_default && !inode.is_directory() {
        // HDFS repeats the path, too.
        let message = format!("Invalid ACL: only directories may have a default ACL. Path: {path}");
        return Err(at_path(FsError::new(ErrorKind::Acl, message), path));
    }
    Ok(store(acl, inode.permission))
}

/// Estimates the bytes that a new directory in `parent` inherits. The directory gets the default
/// ACL twice: as access ACL and as default ACL.
pub(crate) fn inherited_size(parent: &Inode) -> usize {
    let (_, defaults) = stored(parent);
    defaults.iter().map(AclEntry::size).sum::<usize>() * 2
}

/// Computes the mode bits and entries of a new child of `parent`.
///
/// `permission` is the mode after the client's umask, and `unmasked` the mode before it. If the
/// parent has a default ACL, `unmasked` counts (HDFS-6962,
/// `dfs.namenode.posix.acl.inheritance.enabled`).
pub(crate) fn inherit(
    parent: &Inode,
    permission: u16,
    unmasked: Option<u16>,
    directory: bool,
) -> Stored {
    let (_, defaults) = stored(parent);
    if defaults.is_empty() {
        return (permission & PERMISSION_MASK, None);
    }
    let mode = unmasked.unwrap_or(permission) & PERMISSION_MASK;
    let minimal = defaults.len() == MINIMAL;
    let mut acl: Vec<AclEntry> = defaults
        .iter()
        .map(|entry| {
            // The mode limits the entries of the owner and of others, and the mask or, without
            // one, the group's entry.
            let filter = match (entry.kind, &entry.name) {
                (AclType::User, None) => bits(mode, 6),
                (AclType::Group, _) if minimal => bits(mode, 3),
                (AclType::Mask, _) => bits(mode, 3),
                (AclType::Other, _) => bits(mode, 0),
                _ => 7,
            };
            AclEntry {
                scope: AclScope::Access,
                permission: entry.permission & filter,
                ..entry.clone()
            }
        })
        .collect();
    if directory {
        acl.extend_from_slice(defaults);
    }
    store(acl, mode)
}

/// Computes the mode bits and entries after chmod. The entries stay: with an access ACL the group
/// bits are the mask.
pub(crate) fn with_permission(inode: &Inode, permission: u16) -> Stored {
    (permission & PERMISSION_MASK, inode.acl.clone())
}

/// Splits the stored entries into those of the access ACL and those of the default ACL.
fn stored(inode: &Inode) -> (&[AclEntry], &[AclEntry]) {
    let entries = inode.acl.as_deref().unwrap_or_default();
    entries.split_at(entries.partition_point(|e| e.scope == AclScope::Access))
}

/// The complete ACL of an inode, sorted, with the entries from the mode bits
/// (`readINodeLogicalAcl`).
pub(crate) fn complete(inode: &Inode) -> Vec<AclEntry> {
    let (access, defaults) = stored(inode);
    let mode = inode.permission;
    let base = |kind, shift| AclEntry {
        scope: AclScope::Access,
        kind,
        name: None,
        permission: bits(mode, shift),
    };
    let mut acl = Vec::with_capacity(access.len() + defaults.len() + MINIMAL);
    acl.push(base(AclType::User, 6));
    if access.is_empty() {
        acl.push(base(AclType::Group, 3));
    } else {
        acl.extend_from_slice(access);
        acl.push(base(AclType::Mask, 3));
    }
    acl.push(base(AclType::Other, 0));
    acl.extend_from_slice(defaults);
    acl
}

/// Splits a complete ACL into mode bits and stored entries (`updateINodeAcl`). Of the `former`
/// mode only the sticky bit stays.
fn store(mut acl: Vec<AclEntry>, former: u16) -> Stored {
    let mut mode = former & STICKY;
    let access = acl.partition_point(|e| e.scope == AclScope::Access);
    let extended = access > MINIMAL;
    acl.retain(|entry| {
        if entry.scope == AclScope::Default {
            return true;
        }
        let shift = match (entry.kind, &entry.name) {
            (AclType::User, None) => 6,
            (AclType::Other, _) => 0,
            (AclType::Mask, _) => 3,
            (AclType::Group, None) if !extended => 3,
            _ => return true,
        };
        mode |= u16::from(entry.permission & 7) << shift;
        false
    });
    let entries = (!acl.is_empty()).then(|| acl.into());
    (mode, entries)
}

/// Computes the mode bits without an ACL: the group's own entry replaces the mask
/// (`removeINodeAcl`).
fn without_acl(inode: &Inode) -> Stored {
    let (access, _) = stored(inode);
    let group = access.iter().find(|e| e.kind == AclType::Group && e.name.is_none());
    let mode = match group {
        Some(group) => inode.permission & !0o070 | u16::from(group.permission & 7) << 3,
        None => inode.permission,
    };
    (mode & PERMISSION_MASK, None)
}

/// Extracts three bits rwx from a mode.
fn bits(mode: u16, shift: u16) -> u8 {
    (mode >> shift & 7) as u8
}
