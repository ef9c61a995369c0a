//! The loads of query engines: ordinary users, deep paths, and files with blocks.
//!
//! [`Tree`] names the files, [`Filler`] creates them, and [`Reader`] and [`Mix`] are the clients
//! that are measured.

mod mix;
mod reader;
mod tree;
mod writer;

pub use mix::{Mix, OUTPUT};
pub use reader::{Read, Reader, USERS};
pub use tree::Tree;
pub use writer::Filler;
