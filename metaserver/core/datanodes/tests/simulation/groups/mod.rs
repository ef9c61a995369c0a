//! Groups of erasure-coded blocks. `e2e/block-rules` takes each of their rules out in turn.

mod histories;
mod leaving;
mod locations;
pub mod model;
mod moves;
mod recovery;
mod repairs;
mod reserves;
mod surplus;
