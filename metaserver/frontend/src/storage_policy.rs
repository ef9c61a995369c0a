//! Storage policies. Every file has HDFS's default policy HOT, so nothing is stored.

use metafs_namespace::access::Access;
use metafs_namespace::{Caller, ErrorKind, Failure, FsError};

use crate::backend::CommittedView;

pub const HOT: &str = "HOT";
pub const HOT_ID: u8 = 7;

/// Checks that the caller may give `path` this policy.
///
/// # Errors
/// Unsupported for other policies than HOT; FileNotFound; AccessControl.
pub fn check(
    view: &CommittedView<'_>,
    caller: &Caller,
    path: &str,
    policy: &str,
) -> Result<(), Failure> {
    check_name(policy)?;
    view.check_access(caller, path, Access::WRITE.bits())
}

/// Checks that a policy is supported.
///
/// # Errors
/// Unsupported for other policies than HOT.
pub fn check_name(policy: &str) -> Result<(), FsError> {
    if policy.eq_ignore_ascii_case(HOT) {
        return Ok(());
    }
    let message =
        format!("Storage policy {policy:.64} is not supported: the only storage policy is HOT");
    Err(FsError::new(ErrorKind::Unsupported, message))
}
