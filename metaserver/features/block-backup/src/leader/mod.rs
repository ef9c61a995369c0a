//! The leader's duties for the block backup. The block manager plans the jobs, and these duties do
//! the I/O.
//!
//! - `dispatch`, `worker_pool`: send the jobs to workers.
//! - `verification`, `checks`, `sweep`: compare the marks with the store, regularly and after
//!   damage.
//! - `saved_checks`, `archiving`: keep the results in the store for the next leader.
//! - `witnesses`: notices a store that was set back.
//! - `garbage`: deletes the objects that no restore needs.
//! - `homes`: adopts the objects at a new address of the store.
//! - `drain`: stops writes until the backup has everything.
//! - `tiers`: passes changed storage policies on to the rows of blocks.

mod archiving;
mod checks;
pub(crate) mod dispatch;
pub(crate) mod drain;
mod drain_point;
mod drain_waits;
pub(crate) mod garbage;
pub(crate) mod homes;
mod marked_objects;
pub(crate) mod saved_checks;
mod sweep;
pub(crate) mod tiers;
pub(crate) mod verification;
pub(crate) mod witnesses;
mod worker_pool;

/// The pause between the steps of these tasks.
const INTERVAL: std::time::Duration = std::time::Duration::from_millis(200);
