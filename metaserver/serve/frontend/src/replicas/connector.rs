//! Reaches the replicas of a long transfer, while the block keys rotate.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use metafs_datanodes::{Datanodes, Location};
use metafs_hadoop_client::token::Mode;
use metafs_hadoop_client::transfer::Link;
use metafs_namespace::blocks::Block;
use tokio::time::timeout;

use super::access::BlockAccess;
use crate::Backend;

/// Time for one step of a DataNode. The client waits for 60 s, which leaves time for another one.
const TIMEOUT: Duration = Duration::from_secs(25);

/// Connects to DataNodes in the name of a user, whose permission the caller has checked.
#[derive(Clone)]
pub struct Connector {
    pub backend: Arc<dyn Backend>,
    pub user: String,
    /// The id of the block pool.
    pub pool: String,
}

impl Connector {
    pub(super) fn datanodes(&self) -> &Datanodes {
        self.backend.datanodes()
    }

    pub async fn connect(&self, location: &Location, block: Block, mode: Mode) -> io::Result<Link> {
        // Again for each block, because the keys change.
        let access = BlockAccess::of(&*self.backend).map_err(io::Error::other)?;
        access.connect(&self.user, &self.pool, block, location, mode).await
    }
}

/// Limits the time of a step, and names the DataNode in its error.
pub async fn step<T>(
    location: &Location,
    work: impl Future<Output = io::Result<T>>,
) -> Result<T, String> {
    step_at(&location.datanode.registration.host_name, work).await
}

/// Like [`step`], for the DataNode with this name.
pub async fn step_at<T>(
    host: &str,
    work: impl Future<Output = io::Result<T>>,
) -> Result<T, String> {
    let result = timeout(TIMEOUT, work).await.unwrap_or_else(|late| Err(late.into()));
    result.map_err(|error| format!("{host}: {error}"))
}
