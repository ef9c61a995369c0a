//! Reads the edit log of a NameNode, also while it is written.
//!
//! The log consists of *segments*: files with consecutive transactions. The last one is in
//! progress. [`Tail`] reads their [`Record`]s, and [`Fields`] the values in a record.

mod downloaded;
mod fields;
mod segment;
mod tail;
#[cfg(test)]
mod tests;

use std::io;
use std::path::PathBuf;

pub use self::downloaded::Downloaded;
pub use self::fields::{FieldError, Fields};
pub use self::tail::{Next, Tail, last_txid};
use crate::directory::DirectoryError;

/// A transaction whose checksum is right.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    pub txid: u64,
    pub opcode: u8,
    /// CRC-32.
    pub checksum: u32,
    /// The layout version of its segment, which says what fields the body has.
    pub layout: i32,
    pub body: Vec<u8>,
}

#[derive(Debug, thiserror::Error)]
pub enum EditsError {
    #[error(transparent)]
    Directory(#[from] DirectoryError),
    #[error("cannot read {}: {cause}", path.display())]
    Io { path: PathBuf, cause: io::Error },
    #[error(
        "{} has the layout version {layout}; those of Hadoop 2.7 to 3.5 are -63 to -67",
        path.display()
    )]
    Layout { path: PathBuf, layout: i32 },
    #[error(
        "{} is damaged at byte {offset}, where the edit {txid} should begin: {problem}. Follow \
         another directory that has this edit",
        path.display()
    )]
    Damaged { path: PathBuf, offset: u64, txid: u64, problem: &'static str },
    #[error(
        "{} has no file current/VERSION. Pass a directory of dfs.namenode.edits.dir, or at a \
         JournalNode the directory of the nameservice within dfs.journalnode.edits.dir",
        .0.display()
    )]
    NoStorage(PathBuf),
    #[error("{} has no namespaceID", .0.display())]
    NoNamespace(PathBuf),
}
