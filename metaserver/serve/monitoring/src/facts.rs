//! What a server tells this crate about itself.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::BoxFuture;
use metafs_datanodes::slow::Slowest;
use metafs_datanodes::{BlockRisks, BlocksStatus, DatanodeInfo};
use metafs_frontend::{Role, Space};
use metafs_load::Load;
use metafs_namespace::blocks::BlockPool;
use metafs_namespace::reply::Totals;
use metafs_namespace::snapshots::SnapshotCounts;
use metafs_namespace::{FsError, Restrictions, Settings};
use metafs_rpc::RpcMetrics;

use crate::snapshots::SnapshotLists;

/// Reads the state of a server, without asking the leader.
pub trait Source: Send + Sync {
    fn role(&self) -> Role;

    /// # Errors
    /// The cluster is not formed, or the server has stopped serving.
    fn settings(&self) -> Result<Arc<Settings>, FsError>;

    fn addresses(&self) -> Addresses;

    /// What clients must know of the server's security, under Hadoop's names. It has no secret.
    fn security(&self) -> Vec<(&'static str, String)>;

    /// Whether this user may see who causes the load, and the paths of snapshots.
    fn shows_users_to<'a>(&'a self, user: &'a str) -> BoxFuture<'a, bool>;

    /// This may block.
    fn facts(&self, shows_users: bool) -> Facts;
}

pub struct Addresses {
    /// The name of this server.
    pub name: String,
    pub host: String,
    pub rpc_port: u16,
    /// The address of WebHDFS by member.
    pub web: BTreeMap<String, String>,
}

impl Addresses {
    pub fn rpc(&self) -> String {
        format!("{}:{}", self.host, self.rpc_port)
    }
}

/// The state of a server at one moment. What it does not know is `None`.
pub struct Facts {
    pub addresses: Addresses,
    pub commit: &'static str,
    pub role: Role,
    /// Clients must authenticate.
    pub is_secure: bool,
    pub started_ms: i64,
    pub state_id: u64,
    pub restrictions: Option<Restrictions>,
    pub totals: Option<Totals>,
    pub snapshot_counts: Option<SnapshotCounts>,
    /// The number of encryption zones, unless they are too many to count for each request.
    pub zones: Option<usize>,
    /// `None` also if the visitor may not see them.
    pub snapshot_lists: Option<SnapshotLists>,
    pub pool: Option<BlockPool>,
    pub space: Space,
    pub datanodes: Vec<DatanodeInfo>,
    pub slowest: Slowest,
    /// It includes the groups.
    pub total_blocks: u64,
    pub total_groups: u64,
    pub enabled_ec_policies: Option<Vec<String>>,
    pub excess_replicas: usize,
    pub blocks: Option<(BlocksStatus, BlockRisks)>,
    pub rpc: RpcMetrics,
    pub waiting_calls: u64,
    /// `None`: the visitor may not see it.
    pub load: Option<Arc<Load>>,
}
