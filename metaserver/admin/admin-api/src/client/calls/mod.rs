//! The calls of the client, by subject.

mod backup;
mod datanodes;
mod members;
mod move_in;
mod move_out;
mod namespace;
mod server;
mod settings;
