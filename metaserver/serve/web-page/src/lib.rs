//! The web page, which every server shows on the port of WebHDFS.
//!
//! The page itself is in `assets/`: modules of JavaScript that need no build step. This crate
//! serves them, and answers their requests below `ui/api/`. That API is private to the page.
//!
//! - `routes`: from a request to its answer. `assets` has the files, `error` the failures.
//! - `files`: reads the namespace from snapshots, in steps of bounded size.
//! - `cluster`: the members, their calls, the DataNodes, and the problems.
//! - `snapshots`: lists and compares directory snapshots.
//! - `deleted`: undelete, for superusers.
//! - `relay`: passes changes and contents on to the leader and to DataNodes, over WebHDFS.
//!
//! The server crate implements [`Host`], and gives [`router`] to the WebHDFS frontend.

mod assets;
mod cluster;
mod deleted;
mod error;
mod files;
mod host;
mod json;
mod relay;
mod routes;
mod snapshots;

pub use cluster::activity::Activity;
pub use host::{Host, Leader, Scan};
pub use routes::router;
