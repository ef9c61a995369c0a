//! The file-system namespace of HDFS, as pure functions over rows.
//!
//! Commands go in; changed rows and replies come out. Queries read the same rows. This crate does
//! no I/O, reads no clock, and knows neither Raft nor RocksDB.
//!
//! # The core
//!
//! - [`Batch`] applies [`Command`]s to committed [`Rows`] and collects the [`Changes`]. There is no
//!   other way to change the namespace. The store crate uses it.
//! - [`command`] defines the commands. `ops` dispatches the mutations, and implements those of
//!   plain files and directories.
//! - [`View`] answers queries. The frontends use it.
//! - [`inode`] defines the tree, [`path`] resolves paths in it, and [`permission`] checks them.
//! - [`state`] has the counters of the namespace, and [`settings`] the replicated settings.
//! - [`restrictions`] says what a cluster must not do in safe mode, in a restore, and so on.
//! - [`keys`] defines the keys of rows, `forms` the encoding of values and commands, and
//!   [`features`] what needs which format version. [`format_1`] reads the first release's rows.
//!
//! # One directory for each feature
//!
//! In a directory, `mod.rs` defines the rows, `ops` adds the commands to [`Batch`], and `view` adds
//! the queries to [`View`].
//!
//! | directory | feature |
//! |---|---|
//! | [`acl`], [`xattr`] | ACLs and extended attributes |
//! | `quota` | quotas and recursive counts |
//! | [`user_limits`] | what one user or directory may take of the common pools |
//! | [`subtree`], [`differences`] | permissions of whole trees, and marks that save the walk |
//! | [`policies`] | policies that allow and deny access by path |
//! | [`tokens`] | delegation tokens, and the keys that sign tokens |
//! | [`blocks`], [`striping`] | files on DataNodes, and the geometry of their groups |
//! | [`block_backup`], [`tiers`] | copies of blocks in an object store, and storage policies |
//! | [`erasure_coding`] | erasure coding policies |
//! | [`undelete`] | deleted trees that can be brought back |
//! | [`snapshots`] | snapshots of directories |
//! | [`zones`] | encryption zones |
//! | [`events`] | the stream of changes |
//! | [`backup`] | the progress of the backup, and the restore |
//! | [`export`] | export and import |
//! | [`move_in`], [`move_out`] | the migration from HDFS, and the way back |

pub mod acl;
pub mod backup;
mod batch;
pub mod block_backup;
pub mod blocks;
pub mod caller;
pub mod command;
pub mod differences;
pub mod erasure_coding;
pub mod error;
pub mod events;
pub mod export;
pub mod features;
pub mod format_1;
mod forms;
pub mod inode;
pub mod keys;
pub mod losses;
pub mod move_in;
pub mod move_out;
mod ops;
pub mod path;
pub mod permission;
pub mod policies;
mod quota;
pub mod reply;
pub mod restrictions;
pub mod rows;
pub mod settings;
pub mod snapshots;
pub mod state;
pub mod striping;
pub mod subtree;
pub mod tiers;
pub mod tokens;
pub mod undelete;
pub mod user_limits;
mod view;
pub mod xattr;
pub mod zones;

pub use batch::Batch;
pub use batch::checksum::Checksums;
pub use batch::ended::Ended;
pub use batch::layer::{Layer, Layered};
pub use caller::{CallId, Caller};
pub use command::{Command, Mutation, Op};
pub use error::{ErrorKind, Failure, FsError, RowsError};
pub use inode::layout::Layout;
pub use metafs_format::{Feature, Format};
pub use reply::Reply;
pub use restrictions::{Action, Restriction, Restrictions};
pub use rows::changes::{RowChange, RowChanges};
pub use rows::map::RowMap;
pub use rows::memory::MemoryRows;
pub use rows::metered::MeteredRows;
pub use rows::{
    Changes, Children, Rows, read_child, read_children, read_dentry, read_entries, read_inode,
    read_page, read_settings, read_state,
};
pub use settings::Settings;
pub use subtree::listable::ListCheck;
pub use view::{Page, View};

// Parts of features that other crates import by a short path.
pub use backup::admission;
pub use blocks::block_ids;
pub use differences::survey;
pub use move_in::{build, follow, hdfs_tokens};
pub use permission::{access, principal};
pub use quota::storage_type;
pub use rows::memory;
pub use state::time_jumps;
pub use tiers::storage_policy;
pub use tokens::token_keys;
