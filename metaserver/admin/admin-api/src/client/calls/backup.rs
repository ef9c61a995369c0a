//! Calls about the backups of the namespace and of blocks.

use reqwest::Method;

use crate::block_catalog::{CatalogReply, CatalogRequest};
use crate::block_jobs::{WorkReply, WorkRequest};
use crate::client::limits::STREAM_TIMEOUT;
use crate::client::{Client, ClientError};
use crate::{Done, StoredBackup};

impl Client {
    /// Lets the server look for the complete backup in its store. It needs no leader.
    pub async fn stored_backup(&self) -> Result<Option<StoredBackup>, ClientError> {
        self.get_truncated("/v1/backup").await
    }

    /// Lets the leader verify the backup now. The status has the progress, and then the result.
    pub async fn verify_backup(&self) -> Result<Done, ClientError> {
        self.call(Method::POST, "/v1/backup/verify", None::<&()>).await
    }

    /// Starts or cancels a drain. The status shows its progress.
    ///
    /// # Errors
    /// If the server does not lead, or the backup could not become complete.
    pub async fn set_draining(&self, drains: bool) -> Result<Done, ClientError> {
        let method = if drains { Method::PUT } else { Method::DELETE };
        self.call(method, "/v1/backup/drain", None::<&()>).await
    }

    /// Lets the server do jobs of the block backup, and waits for as long as they take.
    ///
    /// # Errors
    /// If the server cannot work now.
    pub async fn work(&self, request: &WorkRequest) -> Result<WorkReply, ClientError> {
        let timeout = if request.jobs.is_empty() { self.timeout } else { STREAM_TIMEOUT };
        Self { timeout, ..self.clone() }.call(Method::POST, "/v1/blocks/work", Some(request)).await
    }

    /// Announces a separate worker to the leader, and asks about blocks.
    pub async fn catalog(&self, request: &CatalogRequest) -> Result<CatalogReply, ClientError> {
        self.call(Method::POST, "/v1/blocks/catalog", Some(request)).await
    }
}
