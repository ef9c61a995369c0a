//! Applies the edits that concern erasure coding.

use super::{check_number, misfit};
use crate::batch::Batch;
use crate::erasure_coding::TableChange;
use crate::error::{Failure, RowsError};
use crate::keys::EC_POLICIES_KEY;
use crate::move_in::follow::CodingEdit;
use crate::path::resolve::lookup_path;
use crate::reply::Reply;
use crate::rows::Rows;

impl<R: Rows + ?Sized> Batch<'_, R> {
    /// Whether the import has brought the policies of HDFS. Without them, the id of a policy in an
    /// edit could mean another one.
    pub(crate) fn follows_coding(&mut self) -> Result<bool, RowsError> {
        Ok(self.overlay.raw(EC_POLICIES_KEY)?.is_some())
    }

    pub(super) fn follow_coding(&mut self, edit: &CodingEdit) -> Result<Reply, Failure> {
        match edit {
            CodingEdit::Unread => {
                return misfit("this metactl skips erasure coding. Follow with that of the import");
            }
            CodingEdit::Table(change) => self.follow_table(change)?,
            CodingEdit::Counter(number) => self.count_group(*number)?,
            CodingEdit::Scheme { path, name } => {
                let scheme = match name {
                    None => None,
                    Some(name) => match self.ec_policies()?.scheme(name) {
                        None => return misfit(format!("{path} gets the unknown policy {name}")),
                        known => known,
                    },
                };
                let path = self.path_of_edit(path)?;
                let at = lookup_path(self, &path)?;
                at.directory()?;
                self.store_scheme(at.existing()?.id, &path, scheme)?;
            }
            CodingEdit::Create { path, file, policy } => {
                let Some(policy) = self.ec_policies()?.get(*policy).map(|it| it.policy) else {
                    return misfit(format!("{path} has the unknown policy {policy}"));
                };
                let path = self.path_of_edit(path)?;
                let at = lookup_path(self, &path)?;
                return self.follow_create(at, file, Some(policy));
            }
        }
        Ok(Reply::Done)
    }

    fn follow_table(&mut self, change: &TableChange) -> Result<(), Failure> {
        use TableChange::{Disable, Enable, Remove};
        if let Enable(name) | Disable(name) | Remove(name) = change
            && self.ec_policies()?.named(name).is_none()
        {
            // The import has left out a policy that metafs cannot use.
            return Ok(());
        }
        self.change_ec_policies(change)
    }

    pub(super) fn count_group(&mut self, number: u64) -> Result<(), Failure> {
        check_number("number of a group", number)?;
        let mut pool = self.block_pool()?;
        pool.count_hdfs_group(number);
        Ok(self.set_block_pool(&pool)?)
    }
}
