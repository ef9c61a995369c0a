//! Sends requests to the service.
//!
//! [`HttpTransport`] does it over HTTP. Tests use transports that inject faults, or that call a
//! server in the same process.

use std::error::Error;
use std::fmt;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures::future::BoxFuture;

/// Why there is no response.
#[derive(Debug, thiserror::Error)]
pub enum TransportError {
    /// The request was not sent, so it has no effect.
    #[error("the request was not sent: {}", Causes(.0.as_ref()))]
    NotSent(Box<dyn Error + Send + Sync>),
    /// The request may have arrived. It may have taken effect, or may still do so.
    #[error("no response: {}", Causes(.0.as_ref()))]
    NoResponse(Box<dyn Error + Send + Sync>),
    /// The response is too large.
    #[error("the response has more than {limit} bytes")]
    ResponseTooLarge {
        /// The maximum size in bytes.
        limit: usize,
    },
}

/// Shows an error with its causes. The outermost HTTP error alone does not explain the problem.
struct Causes<'a>(&'a (dyn Error + 'static));

impl fmt::Display for Causes<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)?;
        let mut error = self.0;
        while let Some(cause) = error.source() {
            write!(f, ": {cause}")?;
            error = cause;
        }
        Ok(())
    }
}

/// Sends one request to the service. The client does retries, signatures and timeouts.
pub trait Transport: Send + Sync + 'static {
    /// Sends a request and waits for the complete response. Dropping the future cancels it.
    fn send(
        &self,
        request: http::Request<Bytes>,
    ) -> BoxFuture<'_, Result<http::Response<Bytes>, TransportError>>;
}

/// Settings of [`HttpTransport`].
#[derive(Clone, Debug)]
pub struct HttpSettings {
    /// Timeout for establishing a connection.
    pub connect_timeout: Duration,
    /// Maximum number of idle connections.
    pub idle_connections: usize,
    /// Idle connections are closed after this time.
    pub idle_timeout: Duration,
    /// Maximum size of a response body in bytes.
    pub max_response: usize,
    /// Root certificates (PEM) for HTTPS, in addition to those of the system.
    pub root_certificates: Vec<Bytes>,
}

impl Default for HttpSettings {
    fn default() -> Self {
        Self {
            connect_timeout: Duration::from_secs(5),
            idle_connections: 64,
            idle_timeout: Duration::from_secs(60),
            max_response: 64 << 20,
            root_certificates: Vec::new(),
        }
    }
}

/// Sends requests over HTTP or HTTPS, with a pool of connections.
#[derive(Clone, Debug)]
pub struct HttpTransport {
    client: reqwest::Client,
    max_response: usize,
}

impl HttpTransport {
    /// Creates the pool. It does not connect yet.
    pub fn new(settings: &HttpSettings) -> Result<Self, reqwest::Error> {
        let mut builder = metafs_tls::http_client()
            .tls_certs_merge(metafs_tls::public_authorities())
            .connect_timeout(settings.connect_timeout)
            .pool_max_idle_per_host(settings.idle_connections)
            .pool_idle_timeout(settings.idle_timeout)
            .tcp_nodelay(true)
            .redirect(reqwest::redirect::Policy::none())
            .http1_only();
        for certificate in &settings.root_certificates {
            builder = builder.tls_certs_merge([reqwest::Certificate::from_pem(certificate)?]);
        }
        Ok(Self { client: builder.build()?, max_response: settings.max_response })
    }

    async fn exchange(
        &self,
        request: http::Request<Bytes>,
    ) -> Result<http::Response<Bytes>, TransportError> {
        let request =
            reqwest::Request::try_from(request).map_err(|e| TransportError::NotSent(e.into()))?;
        let received = self.client.execute(request).await.map_err(classify)?;
        let mut response = http::Response::new(Bytes::new());
        *response.status_mut() = received.status();
        response.headers_mut().clone_from(received.headers());
        *response.body_mut() = self.body(received).await?;
        Ok(response)
    }

    async fn body(&self, mut received: reqwest::Response) -> Result<Bytes, TransportError> {
        let limit = self.max_response;
        let content_length = received.content_length().unwrap_or(0);
        let content_length = usize::try_from(content_length).unwrap_or(usize::MAX);
        check_size(content_length, limit)?;
        let no_response = |e: reqwest::Error| TransportError::NoResponse(e.without_url().into());
        let Some(first) = received.chunk().await.map_err(no_response)? else {
            return Ok(Bytes::new());
        };
        // A small response has a single chunk, which needs no copying.
        let Some(second) = received.chunk().await.map_err(no_response)? else {
            return check_size(first.len(), limit).map(|()| first);
        };
        let mut body = BytesMut::with_capacity(content_length.max(first.len() + second.len()));
        body.extend_from_slice(&first);
        let mut next = Some(second);
        while let Some(chunk) = next {
            check_size(body.len() + chunk.len(), limit)?;
            body.extend_from_slice(&chunk);
            next = received.chunk().await.map_err(no_response)?;
        }
        Ok(body.freeze())
    }
}

fn check_size(length: usize, limit: usize) -> Result<(), TransportError> {
    if length > limit { Err(TransportError::ResponseTooLarge { limit }) } else { Ok(()) }
}

/// Classifies an error. Only if there was no connection is it certain that nothing was sent.
fn classify(error: reqwest::Error) -> TransportError {
    let unsent = error.is_connect() || error.is_builder();
    let error = error.without_url().into();
    if unsent { TransportError::NotSent(error) } else { TransportError::NoResponse(error) }
}

impl Transport for HttpTransport {
    fn send(
        &self,
        request: http::Request<Bytes>,
    ) -> BoxFuture<'_, Result<http::Response<Bytes>, TransportError>> {
        Box::pin(self.exchange(request))
    }
}
