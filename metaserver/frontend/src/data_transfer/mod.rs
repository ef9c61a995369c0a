//! Hadoop's data transfer protocol, in which blocks travel.
//!
//! - [`BlockAccess`]: tokens for blocks, their keys, and connections to DataNodes.
//! - [`mover`], `writer`: move the content of an inline file to DataNodes.
//! - [`reader`], [`link`]: read blocks from DataNodes.
//! - [`framing`], [`packet`]: requests and packets.

mod access;
mod client;
pub mod framing;
pub mod link;
pub mod mover;
pub mod packet;
pub mod reader;
mod writer;

pub use access::BlockAccess;
pub use client::Stream;
pub use metafs_block_tokens::token::Mode;
