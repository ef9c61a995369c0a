//! The objects of blocks in an object store, and the worker that moves their bytes.
//!
//! The leader's block manager decides what is to be done. docs/internals/block-backup.md has the
//! rules.
//!
//! - `layout`: the names and the bytes of objects. Pure.
//! - [`Buckets`] and [`Shelf`]: the requests to the stores, with timeouts and retries.
//! - `reader` and `writer`: read and write one object. `multipart` sends a large one.
//! - `finder` and `contents`: find the pieces of a block, and read it from them.
//! - [`inventory`]: compares the marks in a backup with the store.
//! - [`checks`]: which checks follow damage. Pure.
//! - [`garbage`]: deletes the objects that are no longer needed.
//! - [`homes`]: other addresses of a store, and copies of it.
//! - [`ObjectServer`]: reads objects for clients.
//! - [`StoreProbe`]: whether a worker sees the leader's store.
//! - [`Worker`]: does the leader's jobs, within the bandwidth of its `pacer`.

pub mod checks;
mod contents;
mod finder;
pub mod garbage;
pub mod homes;
pub mod inventory;
mod layout;
mod multipart;
mod pacer;
mod reader;
mod serving;
mod shelf;
mod sight;
#[cfg(test)]
mod store_faults;
#[cfg(test)]
mod tests;
mod worker;
mod writer;

pub use layout::stored_size;
pub use serving::ObjectServer;
pub use shelf::{Buckets, Shelf};
pub use sight::StoreProbe;
pub use worker::Worker;
