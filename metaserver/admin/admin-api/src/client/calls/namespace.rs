//! Calls that read or change the namespace.

use std::time::Instant;

use bytes::Bytes;
use futures::stream::BoxStream;
use futures::{StreamExt as _, TryStreamExt as _};
use metafs_types::{
    DeletedTree, DeletionSearch, Deletions, ReleaseRequest, Released, UndeleteRequest,
};
use reqwest::Method;

use crate::Done;
use crate::client::error::with_cause;
use crate::client::limits::{MAX_RESPONSE, STREAM_TIMEOUT};
use crate::client::signing::Call;
use crate::client::{Client, ClientError};
use crate::events::{Events, EventsRequest};
use crate::relay::{RelayRequest, Relayed};

impl Client {
    /// Gets a page of the deletions that are kept.
    pub async fn search_deletions(&self, which: &DeletionSearch) -> Result<Deletions, ClientError> {
        self.call(Method::POST, "/v1/deletions/search", Some(which)).await
    }

    /// Brings a deleted tree back.
    pub async fn undelete(&self, request: &UndeleteRequest) -> Result<DeletedTree, ClientError> {
        self.call(Method::POST, "/v1/deletions/undelete", Some(request)).await
    }

    /// Removes kept trees for good.
    pub async fn release_deletions(&self, which: ReleaseRequest) -> Result<Released, ClientError> {
        self.call(Method::POST, "/v1/deletions/release", Some(&which)).await
    }

    /// Gets a page of the event log.
    pub async fn events(&self, request: &EventsRequest) -> Result<Events, ClientError> {
        self.call(Method::POST, "/v1/events", Some(request)).await
    }

    /// Lets the leader finish the request of another server's client.
    pub async fn relay(&self, request: &RelayRequest) -> Result<Relayed, ClientError> {
        self.call(Method::POST, "/v1/relay", Some(request)).await
    }

    /// Starts an export of the namespace and returns its content.
    pub async fn export(
        &self,
    ) -> Result<BoxStream<'static, Result<Bytes, ClientError>>, ClientError> {
        let deadline = Instant::now() + STREAM_TIMEOUT;
        let call = Call { method: &Method::GET, path: "/v1/export" };
        let response = self.send(call, None, deadline).await?;
        let address = self.address.clone();
        let invalid = move |error| ClientError::InvalidResponse {
            address: address.clone(),
            reason: with_cause(&error),
        };
        Ok(response.content().map_err(invalid).boxed())
    }

    /// Imports an export into an empty namespace.
    pub async fn import(&self, body: reqwest::Body) -> Result<Done, ClientError> {
        let deadline = Instant::now() + STREAM_TIMEOUT;
        let call = Call { method: &Method::POST, path: "/v1/import" };
        let response = self.send_stream(call, body, deadline).await?;
        self.read(response, MAX_RESPONSE).await
    }
}
