//! Changes quotas, with the rules of `FSDirAttrOp.setQuota`, and reserves space under them.
//!
//! Like in HDFS, a quota may be below the present usage. Then it only prevents growth.

use crate::batch::{Actor, Batch};
use crate::blocks::FileBlock;
use crate::command::QuotaChange;
use crate::error::{ErrorKind, Failure, RowsError};
use crate::features::{CLEARED_ROOT_QUOTA, RESERVED_SPACE};
use crate::inode::{FileBody, ROOT};
use crate::keys;
use crate::ops::fail;
use crate::path::resolve::resolve_path;
use crate::permission;
use crate::quota::storage_type::StorageType;
use crate::quota::usage::Delta;
use crate::reply::Reply;
use crate::rows::Rows;

/// The largest quota. HDFS's quotas are signed numbers.
const MAX_QUOTA: u64 = i64::MAX as u64;

impl QuotaChange {
    fn apply(self, present: Option<u64>) -> Option<u64> {
        match self {
            Self::Keep => present,
            Self::Clear => None,
            Self::Set(quota) => Some(quota),
        }
    }
}

impl<R: Rows + ?Sized> Batch<'_, R> {
    pub(crate) fn set_quota(
        &mut self,
        actor: &Actor<'_>,
        path: &str,
        namespace: QuotaChange,
        space: QuotaChange,
    ) -> Result<Reply, Failure> {
        let id = self.quota_directory(actor, path, &[namespace, space])?;
        if id == ROOT
            && namespace == QuotaChange::Clear
            && !self.state.format.has(CLEARED_ROOT_QUOTA)
        {
            let message = "Cannot clear namespace quota on root.".into();
            return fail(ErrorKind::IllegalArgument, message);
        }
        let directory = self.overlay.edit(id)?.directory_mut()?;
        directory.quota = match namespace {
            QuotaChange::Clear if id == ROOT => Some(MAX_QUOTA),
            change => change.apply(directory.quota),
        };
        directory.space_quota = space.apply(directory.space_quota);
        Ok(Reply::Done)
    }

    pub(crate) fn set_type_quota(
        &mut self,
        actor: &Actor<'_>,
        path: &str,
        storage_type: StorageType,
        quota: QuotaChange,
    ) -> Result<Reply, Failure> {
        let id = self.quota_directory(actor, path, &[quota])?;
        let quotas = &mut self.overlay.edit(id)?.type_quotas;
        quotas.set(storage_type, quota.apply(quotas.get(storage_type)));
        Ok(Reply::Done)
    }

    /// Checks a request to change quotas. Returns the id of its directory.
    fn quota_directory(
        &mut self,
        actor: &Actor<'_>,
        path: &str,
        changes: &[QuotaChange],
    ) -> Result<u64, Failure> {
        permission::check_superuser(actor.effective, None)?;
        let resolved = resolve_path(self, actor.effective, path, false)?;
        for change in changes {
            if matches!(change, QuotaChange::Set(quota) if *quota > MAX_QUOTA) {
                let message = format!("Illegal value for nsQuota or ssQuota : {change:?}");
                return fail(ErrorKind::IllegalArgument, message);
            }
        }
        Ok(resolved.directory()?.id)
    }

    /// The bytes to reserve for a block that is being written, of which its file counts `length`.
    pub(crate) fn rest_of_block(&self, file: &FileBody, length: u64) -> u64 {
        if self.state.format.has(RESERVED_SPACE) { file.rest_of_block(length) } else { 0 }
    }

    /// Adds up the parity of a file's groups, and updates the counts of the directories `above`.
    pub(crate) fn recount_parity(&mut self, above: &[u64], id: u64) -> Result<(), RowsError> {
        let Some(file) = self.overlay.inode(id)?.filter(|file| file.striping().is_some()) else {
            return Ok(());
        };
        let (prefix, mut parity) = (keys::block_prefix(id), 0_u64);
        for (key, value) in self.overlay.scan_raw(&prefix, file.block_count() as usize)? {
            parity = parity.saturating_add(keys::decode::<FileBlock>(&key, &value)?.parity_bytes());
        }
        self.add_usage(above, Delta::parity(&file, parity))?;
        self.overlay.edit(id)?.set_parity(parity);
        Ok(())
    }

    /// Replaces the reserved bytes of a file, and updates the counts of the directories `above`.
    ///
    /// The file records them, so one that was opened before format 4 gives nothing back.
    pub(crate) fn reserve_space(
        &mut self,
        above: &[u64],
        id: u64,
        bytes: u64,
    ) -> Result<(), RowsError> {
        let changed = self.overlay.inode(id)?.filter(|file| file.reserved != bytes);
        if let Some(delta) = changed.map(|file| Delta::reserve(&file, bytes)) {
            self.add_usage(above, delta)?;
            self.overlay.edit(id)?.reserved = bytes;
        }
        Ok(())
    }
}
