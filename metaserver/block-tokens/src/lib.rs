//! Block tokens, and the protection of data transfer.
//!
//! DataNodes know no users. They share keys with the servers, and serve a client that shows a token
//! for the block. docs/adr/0061-block-tokens.md has the decisions.
//!
//! - [`token`]: signs and verifies block tokens. Pure.
//! - [`credentials`]: the names and passwords of a handshake. Pure.
//! - [`handshake`]: SASL at the start of a connection, as a client and as a server.
//! - `codec`, [`Protected`]: the bytes after the handshake.
//! - [`visible_length`]: asks a DataNode how much of a block its writer has flushed.

mod codec;
pub mod credentials;
pub mod handshake;
mod message;
mod protected;
#[cfg(test)]
mod tests;
pub mod token;
pub mod visible_length;

pub use message::read_message;
pub use protected::Protected;
