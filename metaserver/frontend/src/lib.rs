//! What the client protocols, Hadoop RPC and WebHDFS, share.
//!
//! - [`Backend`] and [`HaService`]: the traits through which a frontend uses the replicated
//!   namespace. The server crate implements them over the consensus node.
//! - [`port`] and [`http`]: listening ports, and HTTP connections. The admin API uses them too.
//! - [`Connections`]: the limits of connections and memory for all clients together.
//! - [`audit`]: the audit log.
//! - [`memory_backend`]: an implementation of the traits for the frontends' tests.

pub mod audit;
mod backend;
mod connections;
pub mod deadline;
mod ha;
pub mod http;
pub mod memory_backend;
mod metrics;
pub mod port;
pub mod transfer_timeout;

pub use backend::{Backend, CommittedView, Freshness, Space};
pub use connections::{
    Capacity, Client, Connection, Connections, MAX_REQUEST_COPIES, MemoryReservation, RequestGuard,
    UNRESERVED_MEMORY,
};
pub use ha::{HaError, HaService};
pub use metafs_admin_api::{Role, SafeMode};
pub use metrics::{GaugeGuard, PortMetrics};
