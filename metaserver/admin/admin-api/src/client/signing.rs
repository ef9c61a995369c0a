//! Signs requests with the server's challenge, and verifies the signatures of responses.

use std::time::Instant;

use bytes::Bytes;
use futures::{Stream, TryStreamExt as _};
use http_body_util::BodyExt as _;
use metafs_cluster_key::{ClusterKey, Purpose};
use reqwest::{Method, header};
use serde::de::DeserializeOwned;

use super::error::with_cause;
use super::limits::{MAX_RESPONSE, collect};
use super::{Client, ClientError};
use crate::body::{CODING, Chain, sign_stream, verify_stream};
use crate::signature::{RequestLine, is_token, sign};
use crate::{ApiError, CHALLENGE_HEADER, ErrorCode, VERSION, VERSION_HEADER};

/// Method and path of a request.
#[derive(Clone, Copy)]
pub(super) struct Call<'a> {
    pub method: &'a Method,
    pub path: &'a str,
}

/// A signed response whose body is not verified yet.
pub(super) struct SignedResponse {
    response: reqwest::Response,
    chain: Chain,
}

impl Client {
    /// Sends a request, and repeats it if the server has replaced its challenge.
    pub(super) async fn send(
        &self,
        call: Call<'_>,
        body: Option<Vec<u8>>,
        deadline: Instant,
    ) -> Result<SignedResponse, ClientError> {
        let known = self.challenge.lock().clone();
        let challenge = match known {
            Some(challenge) => challenge,
            None => self.fetch_challenge(deadline).await?,
        };
        let body = |signature: &str| {
            let json = body.as_deref()?;
            Some(Chain::of_request(&self.secret, signature).encode(json).into())
        };
        let first = self.attempt(call, body, &challenge, deadline).await;
        let latest = self.challenge.lock().clone().unwrap_or_default();
        match &first {
            Err(ClientError::Api { error, .. })
                if error.code == ErrorCode::Unauthorized && latest != challenge =>
            {
                self.attempt(call, body, &latest, deadline).await
            }
            _ => first,
        }
    }

    /// Sends a request whose body is a stream.
    pub(super) async fn send_stream(
        &self,
        call: Call<'_>,
        body: reqwest::Body,
        deadline: Instant,
    ) -> Result<SignedResponse, ClientError> {
        // The body can be sent only once, so the challenge must be valid.
        let challenge = self.fetch_challenge(deadline).await?;
        let body = |signature: &str| {
            let chain = Chain::of_request(&self.secret, signature);
            Some(reqwest::Body::wrap_stream(sign_stream(body.into_data_stream(), chain)))
        };
        self.attempt(call, body, &challenge, deadline).await
    }

    /// Gets the server's challenge with an unsigned request, which the server rejects.
    async fn fetch_challenge(&self, deadline: Instant) -> Result<String, ClientError> {
        let timeout = self.timeout.min(deadline.saturating_duration_since(Instant::now()));
        let request = self.http.get(format!("{}://{}/v1/status", self.scheme, self.address));
        let response = request.timeout(timeout).send().await;
        let response = response.map_err(|source| self.transport(source))?;
        self.remember_challenge(&response).ok_or_else(|| {
            self.invalid(
                "the response has no challenge: this is not the admin API of a metafs server",
            )
        })
    }

    fn remember_challenge(&self, response: &reqwest::Response) -> Option<String> {
        let challenge = response.headers().get(CHALLENGE_HEADER)?.to_str().ok()?;
        let challenge = is_token(challenge).then(|| challenge.to_owned())?;
        *self.challenge.lock() = Some(challenge.clone());
        Some(challenge)
    }

    async fn attempt(
        &self,
        Call { method, path }: Call<'_>,
        body: impl FnOnce(&str) -> Option<reqwest::Body>,
        challenge: &str,
        deadline: Instant,
    ) -> Result<SignedResponse, ClientError> {
        let request = self
            .http
            .request(method.clone(), format!("{}://{}{path}", self.scheme, self.address))
            .timeout(deadline.saturating_duration_since(Instant::now()))
            .header(VERSION_HEADER, VERSION)
            .header(header::CONTENT_TYPE, "application/json")
            .header(header::CONTENT_ENCODING, CODING);
        let mut request = request.build().map_err(|source| self.transport(source))?;
        // Sign the path as it is sent: the URL parser may have escaped parts of it.
        let url = request.url();
        let target = match url.query() {
            Some(query) => format!("{}?{query}", url.path()),
            None => url.path().to_owned(),
        };
        let (authorization, signature) =
            sign(&self.secret, RequestLine { method: method.as_str(), target: &target }, challenge);
        let authorization = authorization.parse().map_err(|error| self.invalid(error))?;
        request.headers_mut().insert(header::AUTHORIZATION, authorization);
        *request.body_mut() = body(&signature);

        let response = self.http.execute(request).await.map_err(|source| self.transport(source))?;
        self.remember_challenge(&response);
        let status = response.status();
        let coding = response.headers().get(header::CONTENT_ENCODING);
        if coding.is_none_or(|coding| coding != CODING) {
            return Err(self.unsigned_error(response).await);
        }
        let chain = Chain::of_response(&self.secret, &signature, status.as_u16());
        let response = SignedResponse { response, chain };
        if status.is_success() {
            return Ok(response);
        }
        let error: ApiError = self.read(response, MAX_RESPONSE).await?;
        Err(self.api_error(error))
    }

    /// Returns the error for a response without a signature. The client believes such a response
    /// only if the server rejects the key, as it then has no common key to sign with.
    async fn unsigned_error(&self, response: reqwest::Response) -> ClientError {
        let status = response.status();
        let body = response.bytes_stream().map_err(std::io::Error::other);
        let error = collect(body, MAX_RESPONSE).await.ok();
        let error = error.and_then(|body| serde_json::from_slice::<ApiError>(&body).ok());
        match error {
            Some(error) if matches!(error.code, ErrorCode::Unauthorized | ErrorCode::Internal) => {
                self.api_error(ApiError { leader: None, ..error })
            }
            _ => self.invalid(format!(
                "the response (HTTP {}) is not signed with the cluster's key: another program than \
                 a server of this cluster listens there",
                status.as_u16()
            )),
        }
    }

    pub(super) async fn read<A: DeserializeOwned>(
        &self,
        response: SignedResponse,
        limit: usize,
    ) -> Result<A, ClientError> {
        let body = collect(response.content(), limit).await;
        let body = body.map_err(|error| self.invalid(with_cause(&error)))?;
        serde_json::from_slice(&body).map_err(|error| self.invalid(error))
    }
}

impl SignedResponse {
    pub(super) fn content(self) -> impl Stream<Item = std::io::Result<Bytes>> + Send + 'static {
        verify_stream(self.response.bytes_stream().map_err(reqwest::Error::without_url), self.chain)
    }
}

/// Signs a request for another HTTP client than [`Client`]. Returns the value of the header
/// `Authorization` and the signed body.
///
/// `challenge` is the value of [`CHALLENGE_HEADER`] in the server's last response.
pub fn sign_request(
    key: &ClusterKey,
    method: &str,
    target: &str,
    challenge: &str,
    body: &[u8],
) -> (String, Vec<u8>) {
    let secret = key.secret(Purpose::Admin);
    let (authorization, signature) = sign(&secret, RequestLine { method, target }, challenge);
    (authorization, Chain::of_request(&secret, &signature).encode(body))
}
