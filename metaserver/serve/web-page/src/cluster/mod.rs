//! The state of the cluster. It has no paths, and every visitor may see it, as at a NameNode.

pub(crate) mod activity;
pub(crate) mod connection;
pub(crate) mod load;
mod member;
pub(crate) mod overview;
pub(crate) mod storage;
