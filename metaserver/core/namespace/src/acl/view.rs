//! Reads ACLs.

use crate::caller::Caller;
use crate::error::Failure;
use crate::reply::AclStatus;
use crate::rows::Rows;
use crate::view::View;

impl<R: Rows + ?Sized> View<'_, R> {
    /// `getAclStatus`.
    ///
    /// # Errors
    /// FileNotFound; AccessControl.
    pub fn acl_status(&self, caller: &Caller, path: &str) -> Result<AclStatus, Failure> {
        self.at(caller, path, |resolved| Ok(AclStatus::of(resolved.existing()?)))
    }
}
