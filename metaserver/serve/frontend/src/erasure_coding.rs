//! Erasure coding policies. The only one is `replication`, which means no erasure coding.
//!
//! MapReduce sets it on the staging directory of every job. All files are replicated anyway, and
//! HDFS never shows this policy, so nothing is stored.

use metafs_namespace::access::Access;
use metafs_namespace::reply::ContentSummary;
use metafs_namespace::{Caller, ErrorKind, Failure, FsError};

use crate::backend::CommittedView;
use crate::safe_mode;
use crate::superuser::require_superuser;

const REPLICATION: &str = "replication";

/// What a request without a name asks for (`dfs.namenode.ec.system.default.policy`).
const DEFAULT: &str = "RS-6-3-1024k";

/// The policies that every HDFS knows. All of them are disabled here.
const BUILT_IN: [&str; 5] =
    [DEFAULT, "RS-3-2-1024k", "RS-10-4-1024k", "RS-LEGACY-6-3-1024k", "XOR-2-1-1024k"];

/// Returns the name of the policy in a content summary, which `hadoop fs -ls -e` shows.
pub fn name_in(summary: &ContentSummary) -> &'static str {
    if summary.directories == 0 { "Replicated" } else { "" }
}

/// Checks that the caller may ask for the policy of `path`.
///
/// # Errors
/// FileNotFound; AccessControl.
pub fn check_get(view: &CommittedView<'_>, caller: &Caller, path: &str) -> Result<(), Failure> {
    match path {
        "/.reserved" => Ok(()),
        _ => view.check_access(caller, path, Access::READ.bits()),
    }
}

/// Checks that the caller may disable a policy.
///
/// # Errors
/// AccessControl; SafeMode; HadoopIllegalArgument for an unknown policy.
pub fn check_disable(
    view: &CommittedView<'_>,
    caller: &Caller,
    policy: &str,
) -> Result<(), Failure> {
    require_superuser(caller)?;
    safe_mode::check_off(view, format_args!("Cannot disable erasure coding policy {policy:.64}"))?;
    if BUILT_IN.contains(&policy) {
        return Ok(());
    }
    let message = format!("The policy name {policy:.64} does not exist");
    Err(FsError::new(ErrorKind::HadoopIllegalArgument, message).into())
}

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
    safe_mode::check_off(view, format_args!("Cannot set erasure coding policy on {path}"))?;
    check_name(policy.unwrap_or(DEFAULT))?;
    check_directory(view, caller, path, "Attempt to set an erasure coding policy for a file")
}

/// Checks that the caller may remove the policy of `path`.
///
/// # Errors
/// SafeMode; FileNotFound; AccessControl; Io for a file.
pub fn check_unset(view: &CommittedView<'_>, caller: &Caller, path: &str) -> Result<(), Failure> {
    safe_mode::check_off(view, format_args!("Cannot unset erasure coding policy on {path}"))?;
    check_directory(view, caller, path, "Cannot unset an erasure coding policy on a file")
}

fn check_directory(
    view: &CommittedView<'_>,
    caller: &Caller,
    path: &str,
    error_for_file: &str,
) -> Result<(), Failure> {
    crate::snapshots::check_changeable(path)?;
    view.check_access(caller, path, Access::WRITE.bits())?;
    if view.find(caller, path)?.is_some_and(|inode| inode.file().is_some()) {
        return Err(FsError::new(ErrorKind::Io, format!("{error_for_file} {path}")).into());
    }
    Ok(())
}
