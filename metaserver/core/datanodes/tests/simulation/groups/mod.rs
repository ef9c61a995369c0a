//! Groups of erasure-coded blocks. `e2e/block-rules` takes each of their rules out in turn.

mod histories;
mod leaving;
pub mod model;
mod repairs;
mod surplus;
