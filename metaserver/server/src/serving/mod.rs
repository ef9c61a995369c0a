//! Connects the frontends and the web UI to the replicated namespace.

pub mod access_times;
pub mod backend;
pub(crate) mod client_config;
mod external;
pub(crate) mod frontends;
pub mod ha;
pub(crate) mod handover;
pub(crate) mod monitoring;
pub mod read_wait_queue;
pub(crate) mod relay;
pub mod subtree_removal;
pub(crate) mod web_page;
pub(crate) mod write_cost;
