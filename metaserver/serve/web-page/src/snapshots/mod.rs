//! Lists directory snapshots, and compares them. `files` reads the paths in them like all others.

pub(crate) mod diff;
pub(crate) mod lists;
#[cfg(test)]
mod tests;
