//! A server's settings of security, and the replicated keys that sign its tokens.
//!
//! - [`Security`]: the server's settings. Frontends get it from [`crate::Backend::security`].
//! - [`Keyring`] opens the replicated keys, and [`housekeeping`] rotates them.

pub mod housekeeping;
mod keyring;
pub mod policy;
pub(crate) mod settings;

pub use keyring::Keyring;
pub use keyring::keys;
pub use metafs_namespace::token_keys::{Key, KeySet, Keys};
pub use settings::{BlockTokenPolicy, Security, ServiceAccounts, TokenPolicy, millis};
