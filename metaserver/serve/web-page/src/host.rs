//! What the page needs from its server. It has no way to the admin API's changes.

use std::sync::Arc;

use futures::future::BoxFuture;
use metafs_auth::Visitor;
use metafs_client_config::ClientConfig;
use metafs_datanodes::Datanodes;
use metafs_frontend::groups::GroupSource;
use metafs_frontend::{CommittedView, Role, Security};
use metafs_namespace::{Caller, Failure, FsError, Mutation, Reply, Settings};
use metafs_tls::Tls;
use metafs_types::{Status, Top};

/// The member that leads.
#[derive(Clone, Debug)]
pub enum Leader {
    /// It is reached at the address that the visitor has used.
    ThisServer,
    /// The address of its WebHDFS.
    Other(String),
}

/// Reads from the namespace.
pub type Scan<'a> = Box<dyn FnOnce(&CommittedView<'_>) -> Result<(), Failure> + 'a>;

/// The server that shows the page.
pub trait Host: Send + Sync + 'static {
    /// # Errors
    /// Standby or Retriable until the cluster is formed.
    fn settings(&self) -> Result<Arc<Settings>, FsError>;

    fn security(&self) -> &Security;

    fn groups(&self) -> Option<&dyn GroupSource>;

    /// For connections to the web ports of members; `None`: they are in clear.
    fn tls(&self) -> Option<&Tls>;

    fn role(&self) -> Role;

    fn leader(&self) -> Option<Leader>;

    fn datanodes(&self) -> &Datanodes;

    /// Returns the status of this server; `None` while it starts.
    fn status(&self) -> BoxFuture<'_, Option<Status>>;

    /// Returns the status of the member with this admin address; `None` if it does not answer.
    fn status_of<'a>(&'a self, admin: &'a str) -> BoxFuture<'a, Option<Status>>;

    /// Returns what the visitor's Hadoop clients need.
    fn client_config<'a>(
        &'a self,
        visitor: &'a Visitor,
    ) -> BoxFuture<'a, Result<ClientConfig, FsError>>;

    /// Returns the id of the cluster, and the one that DataNodes know.
    fn cluster_ids(&self) -> [Option<String>; 2];

    /// Returns each member's name, and its load in the last `minutes` if it answers.
    fn loads(&self, minutes: u32) -> BoxFuture<'_, Vec<(String, Option<Top>)>>;

    /// Waits until this server has applied every write that was acknowledged before.
    fn catch_up(&self) -> BoxFuture<'_, Result<(), FsError>>;

    /// Replicates a mutation with the rights of `caller`, through the leader.
    fn mutate<'a>(
        &'a self,
        caller: &'a Caller,
        mutation: Mutation,
    ) -> BoxFuture<'a, Result<Reply, FsError>>;

    /// Runs `scan` on a snapshot. It blocks the thread, but not the state machine.
    ///
    /// # Errors
    /// The error of `scan`; Retriable if the storage fails.
    fn scan(&self, scan: Scan<'_>) -> Result<(), FsError>;
}
