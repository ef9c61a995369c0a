//! The ways around a damaged row. Each gives the same state as the intact backup would.
//!
//! Where there is none, [`last_good`] finds the time that the user can choose instead.

pub mod bases;
pub mod last_good;
pub mod metadata;
pub mod parity;
pub mod unreadable;
