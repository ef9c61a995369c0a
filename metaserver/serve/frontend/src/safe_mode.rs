//! Safe mode for calls that write in HDFS, but need no mutation here.

use std::fmt::Display;

use metafs_namespace::{ErrorKind, Failure, FsError};

use crate::backend::CommittedView;

/// Checks that safe mode is off. `failure` is the first sentence of HDFS's message.
///
/// # Errors
/// SafeMode.
pub fn check_off(view: &CommittedView<'_>, failure: impl Display) -> Result<(), Failure> {
    if !view.is_in_safe_mode()? {
        return Ok(());
    }
    let message = format!(
        "{failure}. Name node is in safe mode.\nIt was turned on manually. Use \"hdfs dfsadmin \
         -safemode leave\" to turn safe mode off."
    );
    Err(FsError::new(ErrorKind::SafeMode, message).into())
}
