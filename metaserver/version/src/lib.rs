//! The version and the commit that the programs were built from.
//!
//! Each commit compiles this crate again, and all that depends on it. So only programs use it.

/// Such as `0.2.0`.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The abbreviated commit; `unknown` for a build without git and without `METAFS_COMMIT`.
pub const COMMIT: &str = env!("METAFS_BUILT_FROM");

/// Both, as `--version` shows them.
pub const LONG: &str = concat!(env!("CARGO_PKG_VERSION"), " (", env!("METAFS_BUILT_FROM"), ")");
