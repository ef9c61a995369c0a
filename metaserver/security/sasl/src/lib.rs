//! The mechanisms of SASL that Hadoop uses, and the rules for principals' names.
//!
//! The mechanisms turn tokens into tokens, and use no socket.
//!
//! - [`gssapi`]: what follows the check of a Kerberos ticket (RFC 4752).
//! - [`digest`]: DIGEST-MD5 (RFC 2831), for delegation tokens and for data transfer.
//! - [`Layer`]: signs or encrypts messages afterwards, according to the [`Protection`].
//! - [`AuthToLocal`], [`Kerberos`]: which user a principal is, and whether it is a DataNode.

mod auth_to_local;
pub mod digest;
mod error;
pub mod gssapi;
mod kerberos;
mod layer;
mod protection;

pub use auth_to_local::{AuthToLocal, NameError};
pub use error::SaslError;
pub use kerberos::Kerberos;
pub use layer::{Layer, MAX_WRAPPED};
pub use metafs_gssapi::Acceptor;
pub use protection::Protection;
