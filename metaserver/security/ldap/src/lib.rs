//! Finds the groups of users in an LDAP server.
//!
//! A [`Directory`] searches, with the [`filter`]s of the configuration. A [`GroupCache`] keeps the
//! results, and bounds the time and the memory that searches take. A user whose search fails has
//! unknown groups, which grant nothing. [`Symptoms`] show settings that do not fit the directory.

mod cache;
mod directory;
pub mod filter;
mod search;
mod symptoms;

pub use cache::{GroupCache, Lifetimes};
pub use directory::{Bind, Directory, Membership};
pub use symptoms::Symptoms;
