//! Applies the edits that change attributes.

use bytes::Bytes;

use super::misfit;
use crate::acl::row::StoredAcl;
use crate::acl::{AclChange, AclEntry, storage};
use crate::batch::Batch;
use crate::error::{Failure, RowsError};
use crate::inode::Inode;
use crate::move_in::follow::Attribute;
use crate::ops::create::verify_replication;
use crate::ops::ids;
use crate::path::resolve::ResolvedPath;
use crate::permission::access::PERMISSION_MASK;
use crate::permission::principal::check_name;
use crate::quota::usage::{Delta, verify_total};
use crate::rows::Rows;
use crate::settings::MAX_XATTR_SIZE;
use crate::tiers::storage_policy::StoragePolicy;
use crate::xattr::{self, XAttrName};

pub(super) fn check_policy(id: u8) -> Result<(), Failure> {
    if id == 0 || StoragePolicy::of(id).id() == id {
        return Ok(());
    }
    misfit(format!("there is no storage policy {id}"))
}

/// Checks xattrs, each with the length of its value, for an inode that has `present` ones.
pub(super) fn check_xattrs<'n>(
    present: u16,
    mut xattrs: impl ExactSizeIterator<Item = (&'n XAttrName, usize)>,
) -> Result<(), Failure> {
    if usize::from(present) + xattrs.len() > usize::from(u16::MAX) {
        return misfit("it would have too many xattrs");
    }
    Ok(xattrs.try_for_each(|(name, length)| xattr::check_size(name, length, MAX_XATTR_SIZE))?)
}

/// Computes the mode bits and the stored entries for a whole ACL.
pub(super) fn with_acl(
    inode: &Inode,
    acl: &[AclEntry],
    path: &str,
) -> Result<(u16, Option<StoredAcl>), Failure> {
    if acl.is_empty() {
        return Ok(storage::apply_change(inode, &AclChange::Remove, path)?);
    }
    let change = AclChange::Set(acl.to_vec());
    change.check()?;
    // A client's ACL without default entries would keep the present ones.
    Ok(storage::apply_change(&Inode { acl: None, ..inode.clone() }, &change, path)?)
}

impl<R: Rows + ?Sized> Batch<'_, R> {
    pub(super) fn follow_attribute(
        &mut self,
        at: &ResolvedPath<'_>,
        attribute: &Attribute,
    ) -> Result<(), Failure> {
        let inode = at.existing()?;
        let (id, above) = (inode.id, ids(at.ancestors()));
        match attribute {
            Attribute::Permission(mode) => {
                self.overlay.edit(id)?.permission = mode & PERMISSION_MASK;
                self.mark_changed(at)?;
            }
            Attribute::Owner { owner, group } => {
                owner.iter().chain(group).try_for_each(|name| check_name(name))?;
                let changed = self.overlay.edit(id)?;
                changed.owner = owner.as_ref().map_or_else(|| inode.owner.clone(), Into::into);
                changed.group = group.as_ref().map_or_else(|| inode.group.clone(), Into::into);
                self.mark_changed(at)?;
            }
            Attribute::Acl(acl) => {
                let stored = with_acl(inode, acl, at.path)?;
                let changed = self.overlay.edit(id)?;
                (changed.permission, changed.acl) = stored;
                self.mark_changed(at)?;
            }
            Attribute::Times { mtime, atime } => {
                let changed = self.overlay.edit(id)?;
                changed.mtime = mtime.unwrap_or(inode.mtime);
                // An image has no access time for a directory.
                changed.atime = atime.filter(|_| !inode.is_directory()).unwrap_or(inode.atime);
            }
            Attribute::Replication(replication) => self.follow_replication(at, *replication)?,
            Attribute::StoragePolicy(policy) => {
                check_policy(*policy)?;
                self.change_policy(&above, inode, *policy)?;
            }
            Attribute::Quotas { names, space } => {
                at.directory()?;
                let directory = self.overlay.edit(id)?.directory_mut()?;
                (directory.quota, directory.space_quota) = (*names, *space);
            }
            Attribute::TypeQuota(storage_type, quota) => {
                at.directory()?;
                self.overlay.edit(id)?.type_quotas.set(*storage_type, *quota);
            }
            Attribute::XAttrs(xattrs) => {
                let length = |value: &Option<Bytes>| value.as_ref().map_or(0, Bytes::len);
                check_xattrs(inode.xattrs, xattrs.iter().map(|(name, it)| (name, length(it))))?;
                for (name, value) in xattrs {
                    self.store_xattr(id, name, value.as_ref())?;
                }
            }
        }
        Ok(())
    }

    fn follow_replication(&mut self, at: &ResolvedPath<'_>, factor: u16) -> Result<(), Failure> {
        verify_replication(at.path, factor)?;
        let before = at.file()?;
        if before.striping().is_some() {
            return Ok(());
        }
        let mut after = Inode::clone(before);
        after.file_mut()?.replication = factor;
        let delta = Delta::of(&after).plus(Delta::of(before).negated());
        verify_total(at.ancestors(), delta)?;
        self.add_usage(&ids(at.ancestors()), delta)?;
        self.block_changes.files.push(before.id);
        *self.overlay.edit(before.id)? = after;
        Ok(())
    }

    pub(super) fn change_policy(
        &mut self,
        above: &[u64],
        inode: &Inode,
        policy: u8,
    ) -> Result<(), RowsError> {
        if policy == inode.storage_policy {
            return Ok(());
        }
        self.store_policy(above, inode, policy)?;
        self.list_tree(inode, policy)?;
        self.queue_policy(inode.id, policy)
    }
}
