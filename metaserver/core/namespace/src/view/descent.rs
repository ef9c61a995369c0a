//! Lets a walk descend from inode to inode. If it resolved the path of each directory, its cost
//! would grow with the square of the depth.

use std::sync::Arc;

use super::{Page, View};
use crate::caller::Caller;
use crate::error::Failure;
use crate::inode::Inode;
use crate::permission::access::Access;
use crate::permission::{Checks, Subject, find_denial};
use crate::rows::Rows;

impl<R: Rows + ?Sized> View<'_, R> {
    /// The root and the inode of each name of the real path, with their policies in force.
    ///
    /// # Errors
    /// AccessControl.
    pub fn inodes_along(
        &self,
        caller: &Caller,
        path: &str,
    ) -> Result<Vec<Option<Arc<Inode>>>, Failure> {
        self.at(caller, path, |resolved| {
            let (mut chain, mut policy, mut zone) = (Vec::new(), 0, None);
            let mut scheme = None;
            for inode in &resolved.inodes {
                let inode = inode.inheriting(if inode.is_dot_snapshot() { 0 } else { policy });
                let inode =
                    self.with_encryption(inode.under_scheme(scheme), zone.as_ref(), path)?;
                scheme = inode.scheme().or(scheme);
                zone = inode.encryption.as_ref().map(|it| it.zone.clone());
                policy = inode.storage_policy;
                chain.push(Some(inode));
            }
            chain.resize(resolved.names.len() + 1, None);
            Ok(chain)
        })
    }

    /// Like [`View::page`], for a directory that the caller has found at `path` in this view.
    ///
    /// # Errors
    /// AccessControl.
    pub fn page_in(
        &self,
        caller: &Caller,
        (path, directory): (&str, &Inode),
        after: &str,
        limit: usize,
    ) -> Result<Page, Failure> {
        self.check_found(caller, path, directory)?;
        let count = directory.directory().map_or(0, |body| body.children);
        let page = self.read_page(
            directory,
            (count, directory.storage_policy),
            Some(after.as_bytes()),
            limit,
        )?;
        let page = page.under_scheme(directory.scheme());
        self.with_keys(page, directory.encryption.as_ref().map(|it| &it.zone), path)
    }

    /// Checks the permission to list such a directory. The error omits the real path, which may be
    /// hidden.
    pub(crate) fn check_found(
        &self,
        caller: &Caller,
        path: &str,
        inode: &Inode,
    ) -> Result<(), Failure> {
        let (checker, list) = (self.checker(caller)?, Access::READ_EXECUTE);
        if checker.has_policies() {
            // A policy may have led the walk through a directory whose mode closes this one.
            return self.check_access(caller, path, list.bits());
        }
        let subject =
            Subject::Inode { inode, path: &mut || Ok(self.real_path(path)?.into_owned()) };
        match find_denial(&checker, subject, Checks::on_target(list))? {
            None => Ok(()),
            Some(denied) => Err(denied.error(caller, inode, list, path).into()),
        }
    }
}
