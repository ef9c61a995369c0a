//! Reads the namespace with the rights of the visitor.
//!
//! `reader` takes the snapshot. The other modules are functions of it, without I/O of their own.

pub(crate) mod blocks;
pub(crate) mod entry;
pub(crate) mod findings;
pub(crate) mod listing;
pub(crate) mod reader;
#[cfg(test)]
pub(crate) mod tests;
