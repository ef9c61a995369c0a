//! Authenticates the requests of a secure cluster.
//!
//! - `routes`: which paths need credentials.
//! - `credentials`: finds them in a request. `verify` checks them.
//! - `signed`: the cookie after SPNEGO, and the pass with which the web page acts for a visitor.
//! - `session`: the cookies, and signing in to the web page.

pub(crate) mod credentials;
pub(crate) mod routes;
pub(crate) mod session;
pub(crate) mod signed;
pub(crate) mod verify;
