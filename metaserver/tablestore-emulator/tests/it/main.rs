//! Tests of the service in the same process and over sockets.
//!
//! Rows are encoded and decoded by the client's own codec, so the two codecs check each other.

mod access;
mod client;
mod common;
mod faults;
mod indexes;
mod program;
mod ranges;
mod rows;
mod socket;
mod tables;
mod transactions;
