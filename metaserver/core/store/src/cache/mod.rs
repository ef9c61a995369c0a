//! Keeps rows in memory, in the forms that reads need.
//!
//! [`Cached`] puts a [`Cache`] in front of any rows, and answers exactly as they would. One rule
//! keeps it so: **a batch replaces or drops all that is cached under the key of a row that it
//! changes, and at the place of that row.** A place is a directory and a name. Only
//! [`Cache::publish`] applies the rule; the tables know nothing of batches. See
//! `docs/adr/0036-path-caches.md`.

mod admission;
mod entries;
mod pages;
mod paths;
mod read;
mod slots;
mod tables;
#[cfg(test)]
mod testing;
mod weight;

pub(crate) use read::{Access, Cached};
pub(crate) use tables::Cache;
