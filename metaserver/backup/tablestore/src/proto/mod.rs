//! Tablestore's messages, for the client and for servers of the same protocol. `bytes` fields share
//! the buffer from which they were decoded.
//!
//! The types are generated from `metaserver/backup/tablestore/proto`: run `cargo run -p metafs-protogen`
//! after a change there.

#![allow(clippy::all, missing_docs, rustdoc::all)]

include!("tablestore.rs");
