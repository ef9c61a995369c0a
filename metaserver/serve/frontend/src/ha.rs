//! High availability as `haadmin` sees it (`HAServiceProtocol`). The HA state of a server is its
//! [`Role`].

use async_trait::async_trait;
use metafs_namespace::FsError;
use metafs_types::Role;

/// Why a transition failed, or why a server is unhealthy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HaError {
    /// `org.apache.hadoop.ha.ServiceFailedException`.
    Failed(String),
    /// `org.apache.hadoop.ha.HealthCheckFailedException`.
    Unhealthy(String),
    /// The request was refused before the transition began.
    Refused(FsError),
}

/// Implements `HAServiceProtocol` for this server.
#[async_trait]
pub trait HaService: Send + Sync + 'static {
    /// Returns why this server cannot become active now. `None`: it can.
    fn not_ready_reason(&self) -> Option<String>;

    /// Checks the health of this server, independent of its HA state.
    ///
    /// # Errors
    /// [`HaError::Unhealthy`].
    fn health(&self) -> Result<(), HaError>;

    /// Moves this server to the state `to`.
    ///
    /// `forced` allows it although another program manages the roles (`haadmin -forcemanual`).
    ///
    /// # Errors
    /// The transition was refused or failed.
    async fn transition(&self, to: Role, forced: bool) -> Result<(), HaError>;
}
