//! Safe mode for calls that report it, or that write in HDFS but need no mutation here.

use std::fmt::Display;

use metafs_namespace::{Failure, Restrictions};

use crate::backend::{Backend, CommittedView};

/// The restrictions for which this server reports safe mode as on.
pub fn causes(backend: &dyn Backend) -> Restrictions {
    backend.restrictions().unwrap_or_default().safe_modes()
}

/// Checks that safe mode is off. `failure` is the first sentence of HDFS's message.
///
/// # Errors
/// SafeMode.
pub fn check_off(view: &CommittedView<'_>, failure: impl Display) -> Result<(), Failure> {
    let cause = view.restrictions()?.safe_modes().first();
    cause.map_or(Ok(()), |cause| Err(cause.safe_mode_error(failure).into()))
}
