//! What the user sees of the backup, and of a restore from it.

#[cfg(test)]
mod block_tests;
pub mod blocks;
pub mod conditions;
pub mod events;
pub mod fields;
#[cfg(test)]
pub(crate) mod tests;
mod verification;
