//! Safe types around the C interface of RFC 2744, with MIT's credential stores.
//!
//! All that opens a keytab blocks. Wrapping and unwrapping only compute.

mod context;
mod credentials;
mod identity;
mod library;

pub use context::{Accepted, Context};
pub(crate) use credentials::{Credentials, Mechanisms};
pub use identity::Identity;
pub use library::use_config;
