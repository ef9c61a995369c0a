//! The servers' side of a migration from HDFS, and of the way back.
//!
//! `metactl move-in` and `move-out` drive both, and the namespace records each phase. This crate
//! takes their steps, and refuses one that would lose data.
//!
//! - `routes`: takes the edits and tokens of HDFS, the cutover, and the steps of the way back.
//! - `cutover`: the facts on which a cutover rests: seals, DataNodes, policies and zones.
//! - `former_name_nodes`: reports a NameNode that runs again after the takeover.
//! - `inline_files`: moves inline files to DataNodes, because HDFS has none.

mod cutover;
mod duties;
mod former_name_nodes;
mod inline_files;
mod routes;
mod state;

pub use duties::start_with_backend;
pub use routes::move_in::status as move_in_status;
pub use routes::router;
pub use state::{MigrationState, SecurityFacts};
