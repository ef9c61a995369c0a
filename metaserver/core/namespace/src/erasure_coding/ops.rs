//! Changes the table and the schemes of directories, and chooses the policy of a new file.

use super::{EcPolicy, PolicyTable, Scheme, TableChange, nearest, policy_xattr};
use crate::batch::{Actor, Batch};
use crate::error::{ErrorKind, Failure, RowsError};
use crate::events::Event;
use crate::keys::{self, EC_POLICIES_KEY};
use crate::ops::fail;
use crate::path::resolve::{ResolvedPath, Tree, resolve_path};
use crate::permission::access::Access;
use crate::permission::{Checks, check_access};
use crate::reply::Reply;
use crate::rows::Rows;

impl<R: Rows + ?Sized> Batch<'_, R> {
    pub(crate) fn ec_policies(&mut self) -> Result<PolicyTable, RowsError> {
        Ok(self.row(EC_POLICIES_KEY)?.unwrap_or_default())
    }

    /// It checks no permission.
    pub(crate) fn change_ec_policies(&mut self, change: &TableChange) -> Result<(), Failure> {
        let mut table = self.ec_policies()?;
        table.apply(change)?;
        Ok(self.overlay.set_raw(EC_POLICIES_KEY, Some(keys::encode(&table)?))?)
    }

    pub(crate) fn set_ec_policy(
        &mut self,
        actor: &Actor<'_>,
        path: &str,
        name: Option<&str>,
    ) -> Result<Reply, Failure> {
        let table = self.ec_policies()?;
        let scheme = name.map(|name| table.choose(name)).transpose()?;
        let resolved = resolve_path(self, actor.effective, path, false)?;
        check_access(actor.effective, &resolved, Checks::on_target(Access::WRITE))?;
        let Some(inode) = resolved.target() else {
            return fail(ErrorKind::FileNotFound, format!("Path not found: {path}"));
        };
        if !inode.is_directory() {
            let problem = match scheme {
                Some(_) => "Attempt to set an erasure coding policy for a file",
                None => "Cannot unset an erasure coding policy on a file",
            };
            return fail(ErrorKind::Io, format!("{problem} {path}"));
        }
        if scheme.or(inode.scheme()).is_none() {
            let message = format!("No erasure coding policy explicitly set on {path}");
            return fail(ErrorKind::NoEcPolicySet, message);
        }
        self.store_scheme(inode.id, path, scheme)?;
        Ok(Reply::Done)
    }

    /// Sets or removes the scheme of the directory `id`.
    pub(crate) fn store_scheme(
        &mut self,
        id: u64,
        path: &str,
        scheme: Option<Scheme>,
    ) -> Result<(), RowsError> {
        self.overlay.edit(id)?.directory_mut()?.scheme = scheme.into();
        self.emit(|_| Event::XAttr {
            path: path.into(),
            name: policy_xattr(),
            value: scheme.map(Scheme::to_xattr),
        });
        Ok(())
    }

    /// The policy of a new file. `chosen`: the `ec_policy` of [`crate::Mutation::Create`].
    #[inline]
    pub(crate) fn ec_policy_of_new(
        &mut self,
        at: &ResolvedPath<'_>,
        chosen: Option<u8>,
        block_size: u64,
    ) -> Result<Option<EcPolicy>, Failure> {
        let scheme = match chosen {
            None => nearest(at.ancestors()),
            Some(0) => None,
            Some(id) => {
                let table = self.ec_policies()?;
                let name = table.get(id).map_or(id.to_string(), |entry| entry.policy.to_string());
                Some(table.choose(&name)?)
            }
        };
        match scheme.and_then(Scheme::policy) {
            Some(policy) if block_size < u64::from(policy.striping.cell) => fail(
                ErrorKind::Io,
                format!(
                    "Specified block size ({block_size}) is less than the cell size ({}) of the \
                     erasure coding policy ({policy}).",
                    policy.striping.cell
                ),
            ),
            policy => Ok(policy),
        }
    }
}
