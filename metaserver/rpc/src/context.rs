//! The context of a connection: its user and address.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

/// Identifies the client of a connection. The user comes from Hadoop's `IpcConnectionContextProto`.
#[derive(Clone, Debug)]
pub(crate) struct ConnectionContext {
    pub(crate) user: Arc<str>,
    pub(crate) ip: IpAddr,
    /// The address at which the client has reached this server.
    pub(crate) local: SocketAddr,
}
