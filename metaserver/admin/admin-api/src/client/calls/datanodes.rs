//! Calls about DataNodes and their blocks.

use metafs_namespace::settings::DatanodeSettings;
use reqwest::Method;

use crate::client::{Client, ClientError};
use crate::{
    DatanodesStatus, Done, GiveUpRequest, GivenUp, LossRequest, Losses, LostEnds, Orphans, SafeMode,
};

impl Client {
    /// Gets what the server knows about DataNodes and blocks. Long texts in it are truncated.
    pub async fn datanodes(&self) -> Result<DatanodesStatus, ClientError> {
        self.get_truncated("/v1/datanodes").await
    }

    /// Replaces the replicated settings about DataNodes.
    pub async fn put_datanode_settings(
        &self,
        settings: &DatanodeSettings,
    ) -> Result<Done, ClientError> {
        self.call(Method::PUT, "/v1/datanodes/settings", Some(settings)).await
    }

    /// Makes the leader read its host files and its topology again.
    pub async fn refresh_datanodes(&self) -> Result<Done, ClientError> {
        self.call(Method::POST, "/v1/datanodes/refresh", None::<&()>).await
    }

    /// Enters or leaves safe mode.
    pub async fn set_safe_mode(&self, action: SafeMode) -> Result<Done, ClientError> {
        self.call(Method::PUT, "/v1/safe-mode", Some(&action)).await
    }

    /// Lists the blocks that the former cluster wrote after its last backup.
    pub async fn orphans(&self) -> Result<Orphans, ClientError> {
        self.call(Method::GET, "/v1/orphans", None::<&()>).await
    }

    /// Lets the DataNodes delete these blocks.
    pub async fn delete_orphans(&self) -> Result<Done, ClientError> {
        self.call(Method::DELETE, "/v1/orphans", None::<&()>).await
    }

    /// Lists a page of losses. With `accepts`, accepts those that have no obstacle.
    pub async fn losses(
        &self,
        request: &LossRequest,
        accepts: bool,
    ) -> Result<Losses, ClientError> {
        let path = if accepts { "/v1/losses/accept" } else { "/v1/losses/search" };
        self.for_scans().call(Method::POST, path, Some(request)).await
    }

    /// Closes an open file without its last block, which must be missing.
    pub async fn give_up_block(&self, path: String) -> Result<GivenUp, ClientError> {
        self.call(Method::POST, "/v1/blocks/give-up", Some(&GiveUpRequest { path })).await
    }

    /// Lists the restored files whose unfinished last block is lost. With `cuts`, closes them.
    ///
    /// # Errors
    /// With `cuts`, if the cluster is read-only.
    pub async fn lost_ends(&self, cuts: bool) -> Result<LostEnds, ClientError> {
        let method = if cuts { Method::DELETE } else { Method::GET };
        self.call(method, "/v1/blocks/lost-ends", None::<&()>).await
    }
}
