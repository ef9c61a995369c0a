//! Hadoop's data transfer protocol, in which blocks travel. Callers limit the time of each step.
//!
//! - [`Link`]: a connection to a DataNode, for one operation on one replica.
//! - [`BlockReader`] and [`BlockWriter`]: read and write that replica. [`ReplicaSender`] copies one.
//! - [`handshake`]: SASL at the start of a connection. `codec` and [`Protected`] follow it.
//! - [`framing`] and [`packet`]: the encoding of requests and of data.
//!
//! A server answers reads of inline files with the same handshake, framing and packets.

mod codec;
pub mod framing;
pub mod handshake;
mod link;
pub mod packet;
mod protected;
mod reader;
mod sender;
#[cfg(test)]
mod tests;
mod writer;

pub use link::Link;
pub use protected::Protected;
pub use reader::{BlockReader, ReadError};
pub use sender::ReplicaSender;
pub use writer::{BlockWriter, Durability};
