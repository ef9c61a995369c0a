//! The program `metaserver`.
//!
//! This crate connects the others: it reads the configuration, starts the Raft node, the frontends
//! and the backup, and serves the admin API, health checks and metrics.
//!
//! - [`run`]: startup and shutdown of a server; [`dev`]: a server for trying things out.
//! - [`replica`]: joins the replicated log and the store.
//! - [`state`]: what all parts of a server share.
//! - [`backend`], [`ha`]: the traits through which the frontends use the namespace.
//! - [`security`], `certificates`: load the server's credentials, and keep checking them.
//! - [`admin`], [`health`]: the admin API; health checks and metrics.
//! - [`housekeeping`], [`block_manager`], [`backup`], [`roles`]: the tasks that run all the time.
//! - `monitoring`: `/jmx`, `/conf` and `/isActive`, for tools that expect a NameNode.
//! - [`verifier`]: looks for damage in the stored rows. `healing` replaces damaged members.
//! - `mode`, `halted`, `salvage`: how much of a damaged server still runs.
//! - `remains`, `succession`: continue from one survivor of a lost majority.

pub mod access_times;
pub mod admin;
pub mod backend;
pub mod backup;
mod block_ids;
pub mod block_manager;
mod certificates;
pub mod clock;
mod datanode_metrics;
pub mod dev;
pub mod disk;
mod frontends;
pub mod ha;
mod halted;
mod handover;
mod healing;
pub mod health;
pub mod housekeeping;
mod http_port;
mod listen;
mod live_backup;
mod log_writer;
pub mod logging;
mod mode;
mod monitoring;
mod notice;
mod peers;
pub mod process;
pub mod read_wait_queue;
mod relay;
mod remains;
pub mod replica;
mod resources;
pub mod roles;
pub mod run;
mod run_error;
mod salvage;
pub mod security;
mod security_problems;
mod server_metrics;
mod shutdown;
pub mod state;
pub mod subtree_removal;
mod succession;
mod survey;
mod tasks;
mod token_housekeeping;
mod trash;
pub mod verifier;
mod verifier_metrics;
mod web_page;
