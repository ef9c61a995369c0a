//! The body of an answer, which arrives in parts.

use std::time::Duration;

use bytes::Bytes;
use reqwest::{Response, Url};
use tokio::time::timeout;

use super::Error;

pub struct Body {
    url: Url,
    response: Response,
    limit: u64,
    received: u64,
    timeout: Duration,
}

impl Body {
    pub(super) fn new(url: Url, response: Response, limit: u64, timeout: Duration) -> Self {
        Self { url, response, limit, received: 0, timeout }
    }

    pub fn header(&self, name: &str) -> Option<&str> {
        self.response.headers().get(name)?.to_str().ok()
    }

    /// The size that the daemon has announced, bytes.
    pub fn length(&self) -> Option<u64> {
        self.header("content-length")?.parse().ok()
    }

    /// Returns the next part, or `None` at the end. A body below its announced size is an error.
    pub async fn chunk(&mut self) -> Result<Option<Bytes>, Error> {
        let chunk = timeout(self.timeout, self.response.chunk())
            .await
            .map_err(|_| Error::late(&self.url, self.timeout))?
            .map_err(|error| Error::caused(&self.url, &error.without_url()))?;
        self.received += chunk.as_ref().map_or(0, |chunk| chunk.len() as u64);
        if self.received > self.limit {
            let problem = format!("the answer is longer than {} bytes", self.limit);
            return Err(Error::new(&self.url, problem));
        }
        Ok(chunk)
    }

    /// Returns all remaining parts. The time limit holds for all of them together.
    pub async fn bytes(mut self) -> Result<Vec<u8>, Error> {
        let (limit, late) = (self.timeout, Error::late(&self.url, self.timeout));
        timeout(limit, self.collect()).await.unwrap_or(Err(late))
    }

    async fn collect(&mut self) -> Result<Vec<u8>, Error> {
        let mut all = Vec::new();
        while let Some(chunk) = self.chunk().await? {
            all.extend_from_slice(&chunk);
        }
        Ok(all)
    }
}
