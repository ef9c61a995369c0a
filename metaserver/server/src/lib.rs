//! One member of a cluster: all that the program `metaserver` runs.
//!
//! This crate connects the others: it starts the Raft node, the frontends and the backup, and
//! serves the admin API, health checks and metrics.
//!
//! - [`lifecycle`]: startup and shutdown of a server; [`dev`]: a server for trying things out.
//! - [`replica`]: joins the replicated log and the store.
//! - [`state`], [`clock`], [`roles`]: what all parts of a server share.
//! - [`serving`]: how the frontends use the namespace.
//! - [`leader`], [`backup`]: the leader's background work.
//! - [`security`]: loads the server's credentials, and keeps checking them.
//! - `ranger`: downloads Ranger's policies, and judges their health.
//! - [`damage`]: verification, the modes after damage, and continuing from one survivor.
//! - [`admin`], [`telemetry`]: the admin API; logs, health checks and metrics.
//! - [`system`]: threads, ports, memory and disk space.
//! - [`worker`]: a process that is no member, and only moves the bytes of the block backup.

pub mod admin;
pub mod backup;
pub mod clock;
mod cutover;
pub mod damage;
pub mod dev;
pub mod leader;
pub mod lifecycle;
mod ranger;
pub mod replica;
pub mod roles;
pub mod security;
pub mod serving;
pub mod state;
pub mod system;
pub mod telemetry;
pub mod worker;
mod zone_order;
