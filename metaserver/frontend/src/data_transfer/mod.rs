//! Hadoop's data transfer protocol, in which blocks travel.
//!
//! - [`mover`], `writer`: move the content of an inline file to DataNodes.
//! - [`framing`]: requests and packets.

pub mod framing;
pub mod mover;
mod writer;
