//! Decides which replicas an operation uses, and with which token.
//!
//! [`metafs_hadoop_client`] transfers their bytes.
//!
//! - [`BlockAccess`] and [`Connector`]: tokens for blocks, and connections that show them.
//! - [`flushed`]: asks DataNodes how much of the open blocks is flushed.
//! - [`mover`]: moves the content of an inline file to DataNodes.
//! - [`reader`]: reads a file from the replicas that work.

mod access;
mod client;
mod connector;
pub mod flushed;
pub mod mover;
pub mod reader;
mod source;

pub use access::BlockAccess;
pub use connector::{Connector, step, step_at};
pub use source::verify;
