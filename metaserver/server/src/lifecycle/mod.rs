//! Starts and stops a server.

mod halt;
pub(crate) mod metrics;
pub mod run;
pub(crate) mod run_error;
pub(crate) mod shutdown;
pub(crate) mod signals;
mod space;
mod start;
mod supervise;
