//! What happens to objects when the settings name another address of their store, or a copy of it.
//!
//! The *home* of an era is its place together with the backup that may delete its objects.
//!
//! - [`Examination`]: finds the eras that a cluster can adopt, with the help of `markers`.
//! - `claims`: give the eras in a copy one owner.
//! - `original`: reads from a former place what the copy lacks.
//! - [`count_former`]: counts the objects that stay behind.

mod claims;
mod examination;
mod leftovers;
mod markers;
mod original;
#[cfg(test)]
mod tests;

pub use claims::objection;
pub use examination::{Examination, Finding};
pub use leftovers::{Leftovers, count_former};
pub use markers::{Marker, compare, compare_backups};
pub(crate) use original::Originals;
