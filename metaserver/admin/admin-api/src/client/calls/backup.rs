//! Calls about the backups of the namespace and of blocks.

use std::time::Duration;

use metafs_namespace::Settings;
use reqwest::Method;

use super::knowing;
use crate::backup_move::TargetCheck;
use crate::block_catalog::{CatalogReply, CatalogRequest};
use crate::block_jobs::{WorkReply, WorkRequest};
use crate::client::limits::STREAM_TIMEOUT;
use crate::client::{Client, ClientError};
use crate::{Done, StoredBackup};

/// Each is longer than the time that the called server gives to the stores.
const CHECK_TIMEOUT: Duration = Duration::from_secs(8);
const MOVE_TIMEOUT: Duration = Duration::from_secs(26);

impl Client {
    /// Like [`Self::put_settings`]. From format 6 on, another location of the backup starts a move.
    ///
    /// # Errors
    /// Also if a server or a worker cannot use that location. Nothing has changed then.
    pub async fn put_settings_with_move(&self, settings: &Settings) -> Result<Done, ClientError> {
        let patient = Self { timeout: self.timeout.max(MOVE_TIMEOUT), ..self.clone() };
        patient.call(Method::PUT, &knowing("/v1/settings?move"), Some(settings)).await
    }

    /// Asks a server or a worker whether it can use the target of a move.
    pub async fn check_target(&self, check: &TargetCheck) -> Result<Done, ClientError> {
        let patient = Self { timeout: CHECK_TIMEOUT, ..self.clone() };
        patient.call(Method::POST, "/v1/backup/check", Some(check)).await
    }

    /// Lets the leader delete what moves have left behind. The status has the result.
    pub async fn delete_former_backups(&self) -> Result<Done, ClientError> {
        self.call(Method::DELETE, "/v1/backup/former", None::<&()>).await
    }

    /// Lets the server look for the complete backup in its store. It needs no leader.
    pub async fn stored_backup(&self) -> Result<Option<StoredBackup>, ClientError> {
        self.get_truncated("/v1/backup").await
    }

    /// Lets the leader verify the backup now. The status has the progress, and then the result.
    pub async fn verify_backup(&self) -> Result<Done, ClientError> {
        self.call(Method::POST, "/v1/backup/verify", None::<&()>).await
    }

    /// Like [`Self::verify_backup`], and all objects of blocks are read.
    pub async fn verify_backup_fully(&self) -> Result<Done, ClientError> {
        self.call(Method::POST, "/v1/backup/verify?full", None::<&()>).await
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
