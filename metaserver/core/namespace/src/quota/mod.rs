//! Quotas, and the recursive counts of directories that they limit.

mod ops;
pub mod storage_type;
pub(crate) mod usage;
mod view;
