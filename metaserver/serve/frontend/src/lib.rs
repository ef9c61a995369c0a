//! The replicated namespace, as both Hadoop RPC and WebHDFS use it.
//!
//! - [`Backend`] and [`HaService`]: the traits through which a frontend uses the replicated
//!   namespace. The server crate implements them over the consensus node.
//! - [`security`] and [`groups`]: the settings, keys and groups that a [`Backend`] provides.
//! - [`counts`], [`erasure_coding`], [`safe_mode`], [`snapshots`], [`storage_policy`], [`walk`]:
//!   rules that both protocols need.
//! - [`file_end`]: what readers get of the last block of a file.
//! - [`lost_blocks`]: lists the files that have lost a block.
//! - [`new_file`]: the one way to create a file.
//! - [`zones`]: gets the keys of encryption zones, and keeps plain text out of them.
//! - [`replicas`]: operations on the contents of files that are on DataNodes, or move there.
//! - [`block_backup`]: reads of blocks from the object store, and what workers need.

mod backend;
pub mod block_backup;
pub mod counts;
mod datanodes;
pub mod deciding_policy;
pub mod erasure_coding;
mod favored;
pub mod file_end;
pub mod groups;
mod ha;
mod held_memory;
mod host_names;
pub mod lost_blocks;
pub mod new_file;
pub mod replicas;
pub mod safe_mode;
pub mod security;
pub mod snapshots;
pub mod storage_policy;
mod superuser;
pub mod undelete;
pub mod walk;
pub mod zones;

pub use backend::{Backend, CommittedView, Freshness, Reach, Space, client_error};
pub use datanodes::{
    LATE_BLOCKS, LATE_REPORT_TIMEOUT, await_former_leaders_blocks, await_late_report,
    check_reported, has_datanodes, is_corrupt, is_report_due, lacks_locations, locate,
    needed_replicas, storage_type,
};
pub use favored::FavoredNodes;
pub use ha::{HaError, HaService};
pub use held_memory::hold_memory;
pub use host_names::HostNames;
pub use metafs_types::{Role, SafeMode};
pub use security::Security;
pub use superuser::require_superuser;
