//! DIGEST-MD5 (RFC 2831), as Java has it.
//!
//! The server sends a challenge. The client's response proves that it knows the password, and the
//! server's `rspauth` proves the same. Hadoop's names and passwords are ASCII, so the RFC's
//! conversion to ISO 8859-1 is left out.

mod client;
mod directives;
mod exchange;
mod server;
mod session;
#[cfg(test)]
mod tests;

pub use client::Client;
pub use server::{Claim, Server};
