//! Replicates the namespace between the members of a cluster with Raft (openraft).
//!
//! The server crate runs one [`Node`]. Each node keeps the Raft log in files, and the state machine
//! in RocksDB, on one volume. The rules of the file system are in `metafs-namespace`: this crate
//! passes it the committed commands and stores the changed rows that it returns.
//!
//! - [`types`], [`codec`]: the replicated types and their encoding on disk and on the wire.
//! - [`identity`], [`space`]: a volume's node id, cluster id, directory layout and free space.
//! - [`log`]: the Raft log, with group commit: one fsync for all waiting writes.
//! - [`state`]: the state machine, its caches and its readers.
//! - [`snapshot`]: transfer of RocksDB checkpoints to members that are too far behind.
//! - [`high_water`]: detection of members that have lost confirmed log entries.
//! - [`net`]: the protocol between members.
//! - [`fatal`], [`supervise`]: errors and panics after which the server must stop.
//! - [`node`]: puts these parts together. Start reading here; `node/write.rs` proposes commands.

// Unit tests share helpers with the integration tests in `tests/`, which use this name.
#[cfg(test)]
extern crate self as metafs_consensus;

pub mod codec;
pub mod fatal;
pub mod high_water;
pub mod identity;
pub mod log;
pub mod metrics;
pub mod net;
pub mod node;
pub mod snapshot;
pub mod space;
pub mod state;
pub mod supervise;
pub mod types;

pub use fatal::FatalReason;
pub use metafs_cluster_key::{KeyError, KeyFile};
pub use net::PROTOCOL as PROTOCOL_VERSION;
pub use node::{
    Applied, ClusterError, LogLimits, Member, Node, NodeConfig, PeerProgress, ProposeError,
    RaftRole, RoleState, StartError, Status, Timings, TransferProgress, purge_stopped,
};
pub use space::Space;
pub use state::options::CacheSizes;
pub use state::rows::SnapshotRows;
pub use types::Peer;

/// File descriptors that a server reserves for connections between members, including those that
/// have not finished the handshake.
pub const CONNECTIONS: usize = 64;

/// Maximum number of files that the databases of a server keep open.
pub const OPEN_FILES: usize =
    (log::MAX_OPEN_FILES + state::options::MAX_OPEN_FILES).unsigned_abs() as usize;
