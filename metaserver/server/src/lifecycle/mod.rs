//! Starts and stops a server.

pub mod run;
pub(crate) mod run_error;
pub(crate) mod shutdown;
