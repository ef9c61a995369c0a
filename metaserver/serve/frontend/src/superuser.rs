//! The check of calls that only administrators may make.

use metafs_namespace::{Caller, ErrorKind, FsError};

/// Checks that the caller is a superuser.
///
/// # Errors
/// AccessControl.
pub fn require_superuser(caller: &Caller) -> Result<(), FsError> {
    if caller.superuser {
        return Ok(());
    }
    let message = format!(
        "Access denied for user {}. Superuser privilege is required{}",
        caller.user,
        caller.note_on_groups()
    );
    Err(FsError::new(ErrorKind::AccessControl, message))
}
