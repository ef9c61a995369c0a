//! Connects the log with the state that its commands change.
//!
//! [`StateMachine`] is all that this crate knows about that state. `tracked` records how much of
//! the log it has, `applier` runs it on a thread, and `adapter` presents it to openraft.

pub(crate) mod adapter;
pub(crate) mod applier;
mod interface;
pub(crate) mod tracked;
mod verifying;

pub use interface::{Observers, OnProgress, Pace, StateMachine, Verdict};
pub use verifying::spawn_verification;
