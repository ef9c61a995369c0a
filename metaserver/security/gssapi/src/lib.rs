//! Kerberos, through the GSSAPI library of the system.
//!
//! MIT's library is loaded when it is first needed. So builds need no headers, and servers without
//! Kerberos no library. See `docs/adr/0059-sasl-and-kerberos.md`.
//!
//! - [`Acceptor`]: checks the tickets of clients against a keytab, for RPC and for SPNEGO.
//! - [`Context`]: the session with one peer, which signs and encrypts messages.
//! - [`Identity`]: gets the tickets of a client.
//! - [`keytab`]: lists the principals of a keytab.
//! - `binding`: the calls of the library. It has all unsafe code of metafs.

mod acceptor;
#[allow(unsafe_code)]
mod binding;
mod error;
pub mod keytab;
mod keytab_copy;

pub use acceptor::{Acceptor, AcceptorConfig, Lockout};
pub use binding::{Accepted, Context, Identity, use_config};
pub use error::{Error, ErrorKind};
