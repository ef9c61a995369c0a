//! Reads what release c32c2f0 stored, which is format 1.
//!
//! - [`heads`] decodes the values that have gained fields since.
//! - `replay` applies the commands in its log by its rules.
//! - [`crate::acl::row`] leaves its large ACLs in the rows of their inodes.

pub mod heads;
mod replay;
