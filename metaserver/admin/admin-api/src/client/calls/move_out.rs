//! Calls of the move back to HDFS.

use reqwest::Method;

use crate::Done;
use crate::client::limits::SCAN_TIMEOUT;
use crate::client::{Client, ClientError};
use crate::move_out::{CancelRequest, HandOverRequest, MoveOutStatus, StopRequest, Stopped};

impl Client {
    /// Returns a client for calls that read many rows, or wait for the store.
    pub(super) fn for_scans(&self) -> Self {
        Self { timeout: self.timeout.max(SCAN_TIMEOUT), ..self.clone() }
    }

    /// Returns how far the way back to HDFS is.
    pub async fn move_out(&self) -> Result<MoveOutStatus, ClientError> {
        self.for_scans().call(Method::GET, "/v1/move-out", None::<&()>).await
    }

    /// Makes the leader move all bytes to DataNodes.
    pub async fn prepare_move_out(&self) -> Result<Done, ClientError> {
        self.call(Method::POST, "/v1/move-out/prepare", None::<&()>).await
    }

    /// Makes all servers standbys, so that an image can be written. The error lists all obstacles.
    pub async fn stop_for_move_out(&self, request: &StopRequest) -> Result<Stopped, ClientError> {
        self.for_scans().call(Method::POST, "/v1/move-out/stop", Some(request)).await
    }

    /// Retires the cluster for good.
    pub async fn hand_over(&self, request: &HandOverRequest) -> Result<Done, ClientError> {
        self.for_scans().call(Method::POST, "/v1/move-out/hand-over", Some(request)).await
    }

    /// Makes the cluster serve as before. It fails after the hand-over.
    pub async fn cancel_move_out(&self, request: &CancelRequest) -> Result<Done, ClientError> {
        self.call(Method::POST, "/v1/move-out/cancel", Some(request)).await
    }
}
