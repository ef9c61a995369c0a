//! Takes the place of a DataNode's WebHDFS, for clients that cannot use that.
//!
//! A DataNode without Kerberos ignores tokens, and one may lack the port for HTTP or for HTTPS.
//! Then the server redirects to itself, and transfers the blocks as an `hdfs://` client would.
//!
//! - `operations`: OPEN, GETFILECHECKSUM, CREATE and APPEND.
//! - `writer`, `fan_out`: uploads. They know the server only through `cluster`.

mod cluster;
mod fan_out;
mod operations;
mod writer;

pub(crate) use operations::{download, upload};
