//! What the client protocols, Hadoop RPC and WebHDFS, share.
//!
//! - [`Backend`] and [`HaService`]: the traits through which a frontend uses the replicated
//!   namespace. The server crate implements them over the consensus node.
//! - [`Identity`] and [`Impersonation`]: who a client is, and for whom it may act.
//! - [`security`]: how the server authenticates, delegation tokens, and the keys of tokens.
//! - [`audit`]: the audit log.
//! - [`checksum`], [`erasure_coding`], [`safe_mode`], [`snapshots`], [`storage_policy`], [`walk`]:
//!   rules that both protocols need.
//! - [`data_transfer`]: moves inline files to DataNodes.
//! - [`memory_backend`]: an implementation of the traits for the frontends' tests.

pub mod audit;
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
mod identity;
mod impersonation;
pub mod memory_backend;
pub mod safe_mode;
pub mod security;
pub mod snapshots;
pub mod storage_policy;
mod superuser;
pub mod undelete;
mod visitor;
pub mod walk;

pub use backend::{Backend, CommittedView, Freshness, Space, client_error};
pub use datanodes::{check_reported, has_datanodes, is_corrupt, locate};
pub use favored::FavoredNodes;
pub use ha::{HaError, HaService};
pub use identity::{AuthMethod, Identity};
pub use impersonation::{Impersonation, ImpersonationError};
pub use metafs_types::{Role, SafeMode};
pub use security::Security;
pub use superuser::require_superuser;
pub use visitor::Visitor;
