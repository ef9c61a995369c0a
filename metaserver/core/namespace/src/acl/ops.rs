//! Changes ACLs, with the rules of `FSDirAclOp`. [`crate::acl`] computes the new ACL.

use crate::acl::{AclChange, storage};
use crate::batch::{Actor, Batch};
use crate::error::Failure;
use crate::events::Event;
use crate::ops::ids;
use crate::path::resolve::resolve_path;
use crate::permission::{Checks, check_access};
use crate::reply::Reply;
use crate::rows::Rows;

impl<R: Rows + ?Sized> Batch<'_, R> {
    pub(crate) fn modify_acl(
        &mut self,
        actor: &Actor<'_>,
        path: &str,
        change: &AclChange,
    ) -> Result<Reply, Failure> {
        let resolved = resolve_path(self, actor.effective, path, false)?;
        let owner = Checks { owner: true, ..Checks::default() };
        check_access(actor.effective, &resolved, owner)?;
        let inode = resolved.existing()?;
        let (permission, entries) = storage::apply_change(inode, change, path)?;
        let (inode_id, inode) = (inode.id, self.overlay.edit(inode.id)?);
        inode.permission = permission;
        inode.acl = entries.map(|acl| acl.placed(self.in_format_1));
        let is_removed = match change {
            AclChange::Set(entries) => entries.is_empty(),
            other => *other == AclChange::Remove,
        };
        self.emit_for(inode_id, |path, inode, _| Event::Acl {
            path,
            entries: if is_removed { Vec::new() } else { storage::complete(inode) },
        })?;
        self.mark_changed(&resolved)?;
        self.access_changed(&ids(&resolved.inodes))?;
        Ok(Reply::Done)
    }
}
