//! What the client protocols, Hadoop RPC and WebHDFS, share.
//!
//! - [`Backend`] and [`HaService`]: the traits through which a frontend uses the replicated
//!   namespace. The server crate implements them over the consensus node.
//! - [`security`] and [`groups`]: the settings, keys and groups that a [`Backend`] provides.
//! - [`checksum`], [`erasure_coding`], [`safe_mode`], [`snapshots`], [`storage_policy`], [`walk`]:
//!   rules that both protocols need.
//! - [`data_transfer`]: moves inline files to DataNodes.

mod backend;
pub mod checksum;
pub mod counts;
pub mod data_transfer;
mod datanodes;
pub mod erasure_coding;
mod favored;
pub mod groups;
mod ha;
mod host_names;
pub mod safe_mode;
pub mod security;
pub mod snapshots;
pub mod storage_policy;
mod superuser;
pub mod undelete;
pub mod walk;

pub use backend::{Backend, CommittedView, Freshness, Space, client_error};
pub use datanodes::{check_reported, has_datanodes, is_corrupt, locate};
pub use favored::FavoredNodes;
pub use ha::{HaError, HaService};
pub use host_names::HostNames;
pub use metafs_types::{Role, SafeMode};
pub use security::Security;
pub use superuser::require_superuser;
