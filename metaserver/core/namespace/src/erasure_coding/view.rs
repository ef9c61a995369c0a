//! Reads the table, and the policy of a path.

use super::{EcPolicy, PolicyTable};
use crate::caller::Caller;
use crate::error::{ErrorKind, Failure, RowsError};
use crate::features::ERASURE_CODING;
use crate::keys::EC_POLICIES_KEY;
use crate::ops::fail;
use crate::path::reserved;
use crate::rows::{Rows, read_row};
use crate::view::View;

impl<R: Rows + ?Sized> View<'_, R> {
    /// The table is empty in a format without erasure coding.
    ///
    /// # Errors
    /// If the row cannot be read.
    pub fn ec_policies(&self) -> Result<PolicyTable, RowsError> {
        if !self.format().has(ERASURE_CODING) {
            return Ok(PolicyTable { entries: Vec::new() });
        }
        Ok(read_row(self.rows, EC_POLICIES_KEY)?.unwrap_or_default())
    }

    /// Finds a policy in any state. A built-in one needs no row.
    ///
    /// # Errors
    /// If the row cannot be read.
    pub fn ec_policy(&self, id: u8) -> Result<Option<EcPolicy>, RowsError> {
        match EcPolicy::built_in(id) {
            None => Ok(self.ec_policies()?.get(id).map(|entry| entry.policy)),
            found => Ok(found),
        }
    }

    /// `getErasureCodingPolicy`: the policy of a file, or the one in force at a directory.
    ///
    /// # Errors
    /// FileNotFound; AccessControl.
    pub fn ec_policy_at(&self, caller: &Caller, path: &str) -> Result<Option<EcPolicy>, Failure> {
        if path == reserved::TOP {
            return Ok(None);
        }
        match self.readable(caller, path)? {
            Some(inode) => Ok(inode.ec_policy()),
            None => fail(ErrorKind::FileNotFound, format!("Path not found: {path}")),
        }
    }
}
