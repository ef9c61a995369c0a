//! Helpers for tests of whole nodes.

pub mod cluster;
pub mod subject;
pub mod words;
