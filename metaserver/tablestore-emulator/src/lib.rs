//! A local server that speaks Tablestore's protocol, for development, tests and demos.
//!
//! - [`Service`]: the emulated service, which handles requests without sockets. [`LocalTransport`]
//!   connects a client in the same process.
//! - [`server`]: the HTTP server and the control API.
//! - [`program`], [`config`]: the command line and the configuration file.
//! - [`engine`]: the rules for rows, as pure functions.
//! - [`store`]: storage of rows.

pub mod config;
pub mod engine;
pub mod error;
pub mod program;
pub mod server;
pub mod service;
pub mod store;
pub mod transport;

pub use service::{Reply, Service, Settings};
pub use transport::LocalTransport;
