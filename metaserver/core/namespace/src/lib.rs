//! The file-system namespace of HDFS, as pure functions over rows.
//!
//! Commands go in; changed rows and replies come out. Queries read the same rows. This crate does
//! no I/O, reads no clock, and knows neither Raft nor RocksDB.
//!
//! - [`Batch`] applies [`Command`]s to committed [`Rows`] and collects the [`Changes`]. There is no
//!   other way to change the namespace. The store crate uses it.
//! - [`command`] defines the commands. `ops` implements them, one file for each family.
//! - [`View`] answers queries. The frontends use it.
//! - [`keys`] defines the keys of rows, `forms` the encoding of values and commands, and
//!   [`features`] what needs which format version.
//! - [`Layout`] says where the bytes of a file are.
//! - [`block_backup`] says which blocks have a copy in an object store.
//! - [`tokens`] has the delegation tokens, and [`token_keys`] the keys that sign tokens.
//! - [`undelete`] has the records of deleted trees that can be brought back.
//! - [`snapshots`] has the snapshots of directories, and [`events`] the stream of changes.
//! - [`move_in`] has the record of a move from HDFS, and [`move_out`] that of the way back.
//! - [`build`] computes the rows of a tree that comes from another file system.
//! - [`format_1`] reads what the first release stored.

pub mod access;
pub mod acl;
pub mod admission;
pub mod backup;
mod batch;
pub mod block_backup;
pub mod block_ids;
pub mod blocks;
pub mod build;
pub mod caller;
mod checksum;
pub mod command;
pub mod differences;
pub mod error;
pub mod events;
pub mod export;
pub mod features;
pub mod follow;
pub mod format_1;
mod forms;
pub mod hdfs_tokens;
mod hidden_names;
pub mod inode;
mod journal;
mod kept_trees;
pub mod keys;
mod layout;
pub mod memory;
pub mod move_in;
pub mod move_out;
mod ops;
mod overlay;
pub mod path;
pub mod permission;
pub mod principal;
pub mod reply;
mod reserved;
mod resolve;
mod retry_cache;
mod row_changes;
mod row_map;
pub mod rows;
pub mod settings;
pub mod snapshots;
pub mod state;
pub mod storage_policy;
pub mod storage_type;
pub mod subtree;
pub mod survey;
#[cfg(test)]
mod test_inodes;
pub mod tiers;
pub mod time_jumps;
pub mod token_keys;
pub mod tokens;
pub mod undelete;
mod usage;
mod view;
pub mod xattr;

pub use batch::Batch;
pub use caller::{CallId, Caller};
pub use command::{Command, Mutation, Op};
pub use error::{ErrorKind, Failure, FsError, RowsError};
pub use layout::Layout;
pub use memory::MemoryRows;
pub use metafs_format::{Feature, Format};
pub use reply::Reply;
pub use row_changes::{RowChange, RowChanges};
pub use row_map::RowMap;
pub use rows::{
    Changes, Children, Rows, read_child, read_children, read_dentry, read_inode, read_page,
    read_settings, read_state,
};
pub use settings::Settings;
pub use view::{ListCheck, Page, View};
