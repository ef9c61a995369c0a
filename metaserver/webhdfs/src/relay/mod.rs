//! Takes the place of a DataNode's WebHDFS, for clients that cannot use that.
//!
//! A DataNode without Kerberos ignores tokens, and one may lack the port for HTTP or for HTTPS.
//! Then the server redirects to itself, and transfers the blocks as an `hdfs://` client would.
//!
//! - `operations`: OPEN, GETFILECHECKSUM, CREATE and APPEND.
//! - `reader`, `writer`, `block_writer`: the transfers. They know the server only through `link`.
//! - `packet`: what travels.

mod block_writer;
mod link;
mod operations;
mod packet;
mod reader;
mod writer;

pub(crate) use operations::{download, upload};
