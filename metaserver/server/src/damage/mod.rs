//! Finds damage of a volume, and decides what still runs and how the cluster goes on.

pub(crate) mod halted;
pub(crate) mod mode;
pub(crate) mod remains;
pub(crate) mod salvage;
pub(crate) mod succession;
pub mod verifier;
