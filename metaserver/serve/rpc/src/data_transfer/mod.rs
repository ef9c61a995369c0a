//! Hadoop's data transfer protocol, which gives `hdfs://` clients access to inline files.
//!
//! To a client, an inline file has blocks whose DataNode is the server that answers. The server
//! serves them on its RPC port. docs/adr/0026-inline-files-as-blocks.md has the reasons.
//!
//! - [`locations`]: describes an inline file as blocks.
//! - [`token`]: proves that a client may read such a block.
//! - [`retained`]: keeps located contents for their readers.
//! - [`content`]: finds the bytes that a token stands for.
//! - [`reads`]: answers READ_BLOCK and BLOCK_CHECKSUM.
//! - [`short_circuit`]: declines to name a local file for such a block.
//! - [`objects`]: answers them for the blocks that only an object store has.
//! - [`worker_port`]: serves those blocks in a separate worker.

mod content;
pub(crate) mod locations;
mod objects;
pub(crate) mod reads;
pub(crate) mod retained;
pub(crate) mod short_circuit;
pub(crate) mod token;
pub(crate) mod worker_port;
