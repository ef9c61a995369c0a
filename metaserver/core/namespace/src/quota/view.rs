//! Reads the counts and quotas of a tree.

use std::sync::Arc;

use crate::caller::Caller;
use crate::erasure_coding::nearest;
use crate::error::{ErrorKind, Failure};
use crate::inode::Inode;
use crate::path::resolve::not_found;
use crate::permission::access::Access;
use crate::quota::usage::{Delta, consumed_by_type};
use crate::reply::ContentSummary;
use crate::rows::Rows;
use crate::view::View;

impl<R: Rows + ?Sized> View<'_, R> {
    /// `getContentSummary`. It reads counters and does not walk the tree.
    ///
    /// So the caller needs the permission to list the directory itself. HDFS also checks the
    /// directories below.
    ///
    /// # Errors
    /// FileNotFound; AccessControl.
    pub fn content_summary(&self, caller: &Caller, path: &str) -> Result<ContentSummary, Failure> {
        self.at(caller, path, |resolved| {
            let Some(inode) = resolved.target().filter(|inode| !inode.is_dot_snapshot()) else {
                return Err(not_found("File", path).into());
            };
            if inode.is_directory() {
                self.check_target(caller, resolved, Access::READ_EXECUTE)?;
            }
            let scheme = nearest(&resolved.inodes);
            Ok(ContentSummary { scheme, ..summarize(inode, resolved.version()) })
        })
    }

    /// Like [`Self::content_summary`], for an inode that the caller has found at `path` in this
    /// view.
    ///
    /// # Errors
    /// AccessControl.
    pub fn summary_of(
        &self,
        caller: &Caller,
        path: &str,
        inode: &Arc<Inode>,
    ) -> Result<ContentSummary, Failure> {
        if inode.is_directory() {
            self.check_found(caller, path, inode)?;
        }
        Ok(summarize(inode, std::slice::from_ref(inode)))
    }

    /// `getQuotaUsage`.
    ///
    /// # Errors
    /// FileNotFound; AccessControl.
    pub fn quota_usage(&self, caller: &Caller, path: &str) -> Result<ContentSummary, Failure> {
        match self.content_summary(caller, path) {
            Err(Failure::Fs(error)) if error.kind == ErrorKind::FileNotFound => {
                Err(not_found("File/Directory", path).into())
            }
            other => other,
        }
    }
}

/// `chain` ends with `inode`, and decides its storage policy.
fn summarize(inode: &Inode, chain: &[Arc<Inode>]) -> ContentSummary {
    let usage = inode.usage().delta().plus(Delta::held_by(inode)).usage();
    let directory = inode.directory();
    ContentSummary {
        directories: usage.directories,
        files: usage.files,
        length: usage.length,
        space_consumed: usage.space,
        quota: directory.and_then(|d| d.quota),
        space_quota: directory.and_then(|d| d.space_quota),
        type_quotas: inode.type_quotas.all(),
        consumed_by_type: consumed_by_type(chain),
        in_snapshots: inode.snapshots.get().held.of_entries(),
        scheme: inode.scheme(),
    }
}
