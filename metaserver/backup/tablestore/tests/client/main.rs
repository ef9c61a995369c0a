//! Tests the client over a transport that follows a script.

mod batch;
mod common;
mod operations;
mod range;
mod retry;
