//! Erasure coding policies. The only one is `replication`, which means no erasure coding.
//!
//! MapReduce sets it on the staging directory of every job. All files are replicated anyway, and
//! HDFS never shows this policy, so nothing is stored.

use metafs_namespace::access::Access;
use metafs_namespace::{Caller, ErrorKind, Failure, FsError};

use crate::backend::CommittedView;

const REPLICATION: &str = "replication";

/// What a request without a name asks for (`dfs.namenode.ec.system.default.policy`).
const DEFAULT: &str = "RS-6-3-1024k";

/// Checks that a policy is supported.
///
/// # Errors
/// Unsupported for other policies than `replication`.
pub fn check_name(policy: &str) -> Result<(), FsError> {
    if policy.eq_ignore_ascii_case(REPLICATION) {
        return Ok(());
    }
    let message = format!(
        "Policy {policy:.64} is not supported: this file system has no erasure coding, and its \
         only policy is {REPLICATION}"
    );
    Err(FsError::new(ErrorKind::Unsupported, message))
}

/// Checks that the caller may give `path` this policy.
///
/// # Errors
/// As [`check_name`] and [`check_unset`].
pub fn check_set(
    view: &CommittedView<'_>,
    caller: &Caller,
    path: &str,
    policy: Option<&str>,
) -> Result<(), Failure> {
    check_name(policy.unwrap_or(DEFAULT))?;
    check_directory(view, caller, path, "Attempt to set an erasure coding policy for a file")
}

/// Checks that the caller may remove the policy of `path`.
///
/// # Errors
/// FileNotFound; AccessControl; Io for a file.
pub fn check_unset(view: &CommittedView<'_>, caller: &Caller, path: &str) -> Result<(), Failure> {
    check_directory(view, caller, path, "Cannot unset an erasure coding policy on a file")
}

fn check_directory(
    view: &CommittedView<'_>,
    caller: &Caller,
    path: &str,
    error_for_file: &str,
) -> Result<(), Failure> {
    view.check_access(caller, path, Access::WRITE.bits())?;
    if view.find(caller, path)?.is_some_and(|inode| inode.file().is_some()) {
        return Err(FsError::new(ErrorKind::Io, format!("{error_for_file} {path}")).into());
    }
    Ok(())
}
