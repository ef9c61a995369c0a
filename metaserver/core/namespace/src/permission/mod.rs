//! Checks permissions along a resolved path, as HDFS does.
//!
//! Rules and messages come from `FSPermissionChecker`, `FSDirectory.checkTraverse`,
//! `FSDirectory.checkOwner` and `FSDirAttrOp.setOwner` of HDFS 3.4.

pub mod access;
pub(crate) mod hidden_names;
pub mod principal;
#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::sync::Arc;

use self::access::{Access, STICKY};
use crate::acl::{AclScope, AclType};
use crate::caller::{Caller, UNKNOWN_GROUPS};
use crate::command::Mutation;
use crate::error::{ErrorKind, FsError};
use crate::inode::Inode;
use crate::settings::Settings;

/// The existing part of a path (`INodesInPath`).
#[derive(Clone, Copy, Debug)]
pub struct PathChain<'a> {
    /// From the root to the last existing inode; never empty. A file ends the chain.
    pub inodes: &'a [Arc<Inode>],
    /// All components of the path; `names[i]` is the name of `inodes[i + 1]`.
    pub names: &'a [&'a str],
    pub path: &'a str,
}

impl<'a> PathChain<'a> {
    /// The path's own inode, if it exists.
    pub fn target(&self) -> Option<&'a Arc<Inode>> {
        self.inodes.get(self.names.len())
    }

    /// The parent directory, if it exists; `None` for the root.
    pub fn parent(&self) -> Option<&'a Arc<Inode>> {
        self.inodes.get(self.names.len().checked_sub(1)?)
    }

    /// Index of the deepest existing inode above the path; `None` for the root.
    fn ancestor_index(&self) -> Option<usize> {
        let below_root = self.names.len().checked_sub(1)?;
        Some(below_root.min(self.inodes.len().checked_sub(1)?))
    }

    /// The path of `inodes[index]`.
    pub fn path_of(&self, index: usize) -> String {
        if index == 0 {
            return "/".into();
        }
        let mut path = String::new();
        for name in self.names.iter().take(index) {
            path.push('/');
            path.push_str(name);
        }
        path
    }
}

/// What an operation needs besides traversal of all ancestors.
#[derive(Clone, Copy, Debug, Default)]
pub struct Checks {
    /// Rights on the deepest existing directory above the path.
    pub ancestor: Option<Access>,
    /// Rights on the parent directory.
    pub parent: Option<Access>,
    /// Rights on the inode itself, if it exists.
    pub target: Option<Access>,
    /// The operation removes the entry from its directory (delete, rename, concat), so the
    /// directory's sticky bit counts.
    pub sticky: bool,
    /// The caller must own the inode, which must exist.
    pub owner: bool,
    /// The operation creates the path (`DirOp.CREATE`). Then a file among the ancestors causes
    /// ParentNotDirectoryException instead of AccessControlException.
    pub create: bool,
}

/// Returns the caller for permission checks: a superuser if `permissions_enabled` is off.
///
/// chmod, chown, chgrp and changes of ACLs are exceptions. HDFS checks them "regardless of whether
/// permissions are on or off" (HDFS Permissions Guide). `operation` is `None` for a query.
///
/// Rules of xattr namespaces ([`crate::xattr`]) and the owner of new inodes need the original
/// caller.
pub fn effective_caller<'a>(
    caller: &'a Caller,
    settings: &Settings,
    operation: Option<&Mutation>,
) -> Cow<'a, Caller> {
    use Mutation::{ModifyAcl, SetOwner, SetPermission};
    let always =
        matches!(operation, Some(SetPermission { .. } | SetOwner { .. } | ModifyAcl { .. }));
    if caller.superuser || settings.permissions_enabled || always {
        Cow::Borrowed(caller)
    } else {
        Cow::Owned(Caller { superuser: true, ..caller.clone() })
    }
}

/// Checks everything in `want`, in HDFS's order.
///
/// # Errors
/// AccessControl; ParentNotDirectory (see [`Checks::create`]); FileNotFound if the caller must own
/// a path that does not exist.
pub fn check(caller: &Caller, chain: &PathChain<'_>, want: Checks) -> Result<(), FsError> {
    traverse(caller, chain, want.create)?;
    let target = chain.target();
    if want.owner && target.is_none() {
        return Err(FsError::new(
            ErrorKind::FileNotFound,
            format!("Directory/File does not exist {}", chain.path),
        ));
    }
    if caller.superuser {
        return Ok(());
    }
    let last = chain.names.len();
    if let (true, Some(parent), Some(target)) = (want.sticky, chain.parent(), target)
        && sticky_violated(caller, parent, target)
    {
        let (path, above) = (chain.path_of(last), chain.path_of(last - 1));
        return Err(sticky_error(caller, target, &path, parent, &above));
    }
    if let (Some(access), Some(index)) = (want.ancestor, chain.ancestor_index()) {
        check_at(caller, chain, index, access)?;
    }
    if let (Some(access), Some(index)) = (want.parent, last.checked_sub(1)) {
        check_at(caller, chain, index, access)?;
    }
    if let Some(access) = want.target {
        check_at(caller, chain, last, access)?;
    }
    match target {
        Some(inode) if want.owner => check_owner(caller, inode, || chain.path_of(last)),
        _ => Ok(()),
    }
}

/// Checks that each ancestor is a directory and grants EXECUTE
/// (`FSPermissionChecker.checkTraverse`). Superusers do not need EXECUTE.
///
/// # Errors
/// AccessControl. A file among the ancestors causes ParentNotDirectory if `create` is set, else
/// AccessControl with the same message, like `FSDirectory.resolvePath`.
pub fn traverse(caller: &Caller, chain: &PathChain<'_>, create: bool) -> Result<(), FsError> {
    let Some(last) = chain.ancestor_index() else {
        return Ok(());
    };
    for (index, inode) in chain.inodes.iter().enumerate().take(last + 1) {
        if !inode.is_directory() {
            let kind =
                if create { ErrorKind::ParentNotDirectory } else { ErrorKind::AccessControl };
            let path = chain.path_of(index);
            return Err(FsError::new(kind, format!("{path} (is not a directory)")));
        }
        if !caller.superuser {
            check_at(caller, chain, index, Access::EXECUTE)?;
        }
    }
    Ok(())
}

fn check_at(
    caller: &Caller,
    chain: &PathChain<'_>,
    index: usize,
    access: Access,
) -> Result<(), FsError> {
    match chain.inodes.get(index) {
        Some(inode) if !has_access(caller, inode, access) => {
            Err(denied(caller, inode, access, &chain.path_of(index)))
        }
        _ => Ok(()),
    }
}

/// Checks the rights on one inode. `path` is for the message.
///
/// # Errors
/// AccessControl.
pub fn check_inode_access(
    caller: &Caller,
    inode: &Inode,
    access: Access,
    path: &str,
) -> Result<(), FsError> {
    if caller.superuser || has_access(caller, inode, access) {
        Ok(())
    } else {
        Err(denied(caller, inode, access, path))
    }
}

/// Checks whether the sticky bit of `parent` lets the caller remove `child`.
///
/// # Errors
/// AccessControl.
pub fn check_sticky(
    caller: &Caller,
    parent: &Inode,
    parent_path: &str,
    child: &Inode,
    child_path: &str,
) -> Result<(), FsError> {
    if caller.superuser || !sticky_violated(caller, parent, child) {
        Ok(())
    } else {
        Err(sticky_error(caller, child, child_path, parent, parent_path))
    }
}

/// Checks that the caller owns `inode` or is a superuser. `path` is called only for the message.
///
/// # Errors
/// AccessControl.
pub fn check_owner<P: AsRef<str>>(
    caller: &Caller,
    inode: &Inode,
    path: impl FnOnce() -> P,
) -> Result<(), FsError> {
    if caller.superuser || *caller.user == *inode.owner {
        return Ok(());
    }
    Err(access_control(format!(
        "Permission denied. user={} is not the owner of inode={}",
        caller.user,
        path().as_ref()
    )))
}

/// Checks that the caller is a superuser. The message names `operation`.
///
/// # Errors
/// AccessControl.
pub fn check_superuser(caller: &Caller, operation: Option<&str>) -> Result<(), FsError> {
    if caller.superuser {
        return Ok(());
    }
    let user = &caller.user;
    let mut message = format!("Access denied for user {user}. Superuser privilege is required");
    if let Some(operation) = operation {
        message.push_str(" for operation ");
        message.push_str(operation);
    }
    Err(access_control(message + caller.note_on_groups()))
}

/// Checks the new owner and group (`FSDirAttrOp.setOwner`). [`Checks::owner`] checks ownership.
///
/// Only superusers may change the owner. Other callers may only choose a group of their own.
///
/// # Errors
/// AccessControl.
pub fn check_set_owner(
    caller: &Caller,
    owner: Option<&str>,
    group: Option<&str>,
) -> Result<(), FsError> {
    if caller.superuser {
        return Ok(());
    }
    let user = &caller.user;
    if owner.is_some_and(|owner| owner != user) {
        return Err(access_control(format!(
            "User {user} is not a super user (non-super user cannot change owner)."
        )));
    }
    match group {
        Some(group) if !in_group(caller, group) => Err(access_control(format!(
            "User {user} does not belong to {group}{}",
            caller.note_on_groups()
        ))),
        _ => Ok(()),
    }
}

/// Whether mode bits and access ACL grant `access` (`FSPermissionChecker.hasPermission`).
///
/// Ignores the privilege of superusers. A caller with unknown groups gets only what each possible
/// membership would grant.
pub(crate) fn has_access(caller: &Caller, inode: &Inode, access: Access) -> bool {
    let [user, group, other] = classes(inode.permission);
    let owner = *caller.user == *inode.owner;
    let entries = inode.acl.as_deref().unwrap_or_default();
    let extended = entries.first().is_some_and(|e| e.scope == AclScope::Access);
    if owner {
        return user.implies(access);
    }
    // An import has not brought the ACL yet. The mode bits may grant more than it does.
    if inode.lacks_large_acl() {
        return access == Access::NONE;
    }
    if !extended {
        if in_group(caller, &inode.group) {
            return group.implies(access);
        }
        return other.implies(access) && (group.implies(access) || !caller.has_unknown_groups());
    }
    // With an access ACL the group bits are the mask of its entries.
    let mask = group;
    let mut matched = false;
    for entry in entries.iter().take_while(|e| e.scope == AclScope::Access) {
        let granted = Access::from_bits(entry.permission).and(mask);
        match (entry.kind, entry.name.as_deref()) {
            (AclType::User, Some(name)) if name == caller.user => return granted.implies(access),
            (AclType::Group, name) if in_group(caller, name.unwrap_or(&inode.group)) => {
                if granted.implies(access) {
                    return true;
                }
                matched = true;
            }
            (AclType::Group, _) if caller.has_unknown_groups() => {
                matched |= !granted.implies(access);
            }
            _ => {}
        }
    }
    !matched && other.implies(access)
}

/// Splits mode bits into the rights of owner, group (or mask) and others.
fn classes(permission: u16) -> [Access; 3] {
    [6, 3, 0].map(|shift| Access::from_bits((permission >> shift & 7) as u8))
}

fn in_group(caller: &Caller, group: &str) -> bool {
    group != UNKNOWN_GROUPS && caller.groups.iter().any(|g| g == group)
}

/// Whether the sticky bit of `parent` prevents the caller from removing `child`.
///
/// Ignores the privilege of superusers.
pub(crate) fn sticky_violated(caller: &Caller, parent: &Inode, child: &Inode) -> bool {
    parent.permission & STICKY != 0 && *parent.owner != *caller.user && *child.owner != *caller.user
}

/// Formats mode bits like `FsPermission.toString`, such as `rwxr-xr-t`.
pub fn symbolic(permission: u16) -> String {
    let mut text: String = classes(permission).map(Access::symbol).concat();
    if permission & STICKY != 0 {
        let executable = text.pop() == Some('x');
        text.push(if executable { 't' } else { 'T' });
    }
    text
}

/// Describes an inode for messages, such as `hdfs:supergroup:drwxr-xr-x`.
fn describe(inode: &Inode) -> String {
    let kind = if inode.is_directory() { 'd' } else { '-' };
    format!("{}:{}:{kind}{}", inode.owner, inode.group, symbolic(inode.permission))
}

fn denied(caller: &Caller, inode: &Inode, access: Access, path: &str) -> FsError {
    access_control(format!(
        "Permission denied: user={}, access={access}, inode=\"{path}\":{}{}",
        caller.user,
        describe(inode),
        caller.note_on_groups()
    ))
}

fn sticky_error(
    caller: &Caller,
    child: &Inode,
    child_path: &str,
    parent: &Inode,
    parent_path: &str,
) -> FsError {
    access_control(format!(
        "Permission denied by sticky bit: user={}, path=\"{child_path}\":{}, \
         parent=\"{parent_path}\":{}",
        caller.user,
        describe(child),
        describe(parent)
    ))
}

fn access_control(message: String) -> FsError {
    FsError::new(ErrorKind::AccessControl, message)
}
