//! Sends requests and reads responses as JSON.

use std::time::Instant;

use reqwest::Method;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::limits::{response_limit, truncate_texts};
use super::signing::Call;
use super::{Client, ClientError};

impl Client {
    pub(super) async fn call<B: Serialize, A: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Option<&B>,
    ) -> Result<A, ClientError> {
        let deadline = Instant::now() + self.timeout;
        let body = body.map(serde_json::to_vec).transpose().map_err(|error| self.invalid(error))?;
        let response = self.send(Call { method: &method, path }, body, deadline).await?;
        self.read(response, response_limit(path)).await
    }

    pub(super) async fn get_truncated<A: DeserializeOwned>(
        &self,
        path: &str,
    ) -> Result<A, ClientError> {
        let mut status: Value = self.call(Method::GET, path, None::<&()>).await?;
        truncate_texts(&mut status);
        serde_json::from_value(status).map_err(|error| self.invalid(error))
    }
}
