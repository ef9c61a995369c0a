//! Talks to Hadoop's daemons. It knows neither the namespace, nor where replicas are.
//!
//! DataNodes know no users. They share keys with the servers, and serve a client that shows a token
//! for the block. docs/adr/0061-block-tokens.md has the decisions.
//!
//! - [`transfer`]: reads and writes blocks, with the data transfer protocol.
//! - [`rpc`]: the client of Hadoop RPC.
//! - [`http`]: reads from the web servers of NameNodes and JournalNodes.
//! - [`visible_length`]: asks a DataNode how much of a block its writer has flushed.
//! - [`token`]: signs and verifies block tokens. Pure.
//! - [`credentials`]: the names and passwords of a handshake. Pure.
//! - [`checksum`] and [`block_digest`]: the checksums of chunks, blocks and files. Pure.
//! - [`group_digest`]: the checksums of erasure-coded groups. Pure.

pub mod block_digest;
pub mod checksum;
pub mod credentials;
pub mod group_digest;
pub mod http;
pub mod rpc;
#[cfg(test)]
mod tests;
pub mod token;
pub mod transfer;
pub mod visible_length;
