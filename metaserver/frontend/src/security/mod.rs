//! How a server authenticates its clients, and the tokens and keys that it needs for that.
//!
//! - [`Security`]: the server's settings. Frontends get it from [`crate::Backend::security`].
//! - [`tokens`]: issues, verifies, renews and cancels delegation tokens.
//! - [`Keyring`] opens the replicated keys, and [`housekeeping`] rotates them.

pub mod housekeeping;
mod keyring;
pub(crate) mod settings;
#[cfg(test)]
mod tests;
pub mod tokens;

pub use keyring::Keyring;
pub use keyring::keys;
pub use metafs_namespace::token_keys::{Key, KeySet, Keys};
pub use metafs_types::token::{Identifier, Token};
pub use settings::{BlockTokenPolicy, Security, ServiceAccounts, TokenPolicy};
