//! Logs, probes and metrics.

pub(crate) mod datanode_metrics;
pub mod health;
mod log_repeats;
pub(crate) mod log_writer;
pub mod logging;
pub(crate) mod server_metrics;
pub(crate) mod verifier_metrics;
