//! Whether a cluster leaves its clients and DataNodes to HDFS.

use metafs_admin_api::{Action, Restriction, Status};

use super::View;

/// Why all servers are standbys. The leader then changes no file, and gives no command to a
/// DataNode.
pub fn cause(server: &Status) -> Option<Restriction> {
    server.restrictions().forbidding(Action::Serve).first()
}

impl View {
    /// `None`: the leader serves clients, or there is none.
    pub fn passive(&self) -> Option<Restriction> {
        cause(self.leader()?.status)
    }
}
