//! The leader's tasks for the block backup. The block manager plans the jobs.

mod archiving;
mod checks;
mod crew;
mod dispatch;
mod drain;
mod drain_point;
mod drain_waits;
mod garbage;
mod homes;
mod ledger;
mod marked_objects;
mod sweep;
mod tiers;
mod verification;

pub(super) use dispatch::Dispatch;
pub(super) use drain::Drain;
pub(super) use garbage::Garbage;
pub(super) use homes::Homes;
pub(super) use ledger::LedgerKeeper;
pub(super) use tiers::Tiers;
pub(super) use verification::ObjectVerification;

/// The pause between the steps of these tasks.
const INTERVAL: std::time::Duration = std::time::Duration::from_millis(200);
