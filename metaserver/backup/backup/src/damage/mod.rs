//! The ways around a damaged row. Each gives the same state as the intact backup would.
//!
//! Where there is none, [`crate::last_good_ms`] finds the time that the user can choose instead.

pub mod bases;
pub mod metadata;
