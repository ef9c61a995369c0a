//! Sets and removes extended attributes, with the rules of `FSDirXAttrOp` and [`crate::xattr`].

use std::sync::Arc;

use bytes::Bytes;

use crate::batch::{Actor, Batch};
use crate::error::{Failure, RowsError};
use crate::events::Event;
use crate::inode::Inode;
use crate::keys;
use crate::path::resolve::{ResolvedPath, resolve_path};
use crate::permission::{Checks, check_access};
use crate::reply::Reply;
use crate::rows::Rows;
use crate::xattr::{self, ChangeAccess, Scope, XAttrName};

impl<R: Rows + ?Sized> Batch<'_, R> {
    pub(crate) fn set_xattr(
        &mut self,
        actor: &Actor<'_>,
        path: &str,
        name: &XAttrName,
        value: &Bytes,
        create: bool,
        replace: bool,
    ) -> Result<Reply, Failure> {
        let scope = Scope::new(actor.caller, actor.is_raw);
        xattr::check_set_request(scope, name, value.len(), actor.settings)?;
        let resolved = resolve_path(self, actor.effective, path, false)?;
        let inode = self.resolve_for_change(actor, &resolved, name)?;
        xattr::check_kind(name, &inode)?;
        let key = keys::xattr(inode.id, name);
        let exists = self.overlay.raw(&key)?.is_some();
        let count = self.count_xattrs(&inode)?;
        xattr::check_set(scope, name, value.len(), exists, create, replace, count, actor.settings)?;
        self.overlay.set_raw(&key, Some(keys::encode_raw(value)))?;
        self.emit(|_| Event::XAttr {
            path: path.into(),
            name: name.clone(),
            value: Some(value.clone()),
        });
        if !exists {
            let inode = self.overlay.edit(inode.id)?;
            inode.xattrs = inode.xattrs.saturating_add(1);
        }
        Ok(Reply::Done)
    }

    pub(crate) fn remove_xattr(
        &mut self,
        actor: &Actor<'_>,
        path: &str,
        name: &XAttrName,
    ) -> Result<Reply, Failure> {
        let scope = Scope::new(actor.caller, actor.is_raw);
        xattr::check_name(scope, name)?;
        let resolved = resolve_path(self, actor.effective, path, false)?;
        let inode = self.resolve_for_change(actor, &resolved, name)?;
        let key = keys::xattr(inode.id, name);
        let exists = self.overlay.raw(&key)?.is_some();
        xattr::check_remove(scope, name, exists)?;
        self.overlay.set_raw(&key, None)?;
        self.emit(|_| Event::XAttr { path: path.into(), name: name.clone(), value: None });
        let inode = self.overlay.edit(inode.id)?;
        inode.xattrs = inode.xattrs.saturating_sub(1);
        Ok(Reply::Done)
    }

    /// Returns the path's inode, if the caller may change the attribute.
    fn resolve_for_change(
        &mut self,
        actor: &Actor<'_>,
        resolved: &ResolvedPath<'_>,
        name: &XAttrName,
    ) -> Result<Arc<Inode>, Failure> {
        let inode = resolved.existing()?;
        let want = match xattr::change_access(name, inode) {
            ChangeAccess::Owner => Checks { owner: true, ..Checks::default() },
            ChangeAccess::Target(access) => Checks { target: Some(access), ..Checks::default() },
            ChangeAccess::Nothing => Checks::default(),
        };
        check_access(actor.effective, resolved, want)?;
        Ok(inode.clone())
    }

    /// Counts the attributes for the inode's limit.
    ///
    /// `security.hdfs.unreadable.by.superuser` does not count.
    fn count_xattrs(&self, inode: &Inode) -> Result<usize, RowsError> {
        if inode.xattrs == 0 {
            return Ok(0);
        }
        let key = keys::xattr(inode.id, &XAttrName::unreadable_by_superuser());
        let unreadable = self.overlay.peek_raw(&key)?.is_some();
        Ok(usize::from(inode.xattrs) - usize::from(unreadable))
    }
}
