//! Configuration of a client.

use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;

use crate::credentials::CredentialsProvider;
use crate::observer::{NoObserver, Observer};
use crate::retry::RetryPolicy;
use crate::sign::SignatureVersion;
use crate::transport::HttpSettings;

/// A clock for the date in requests and responses. Pauses and timeouts use tokio's clock.
pub trait Clock: Send + Sync + 'static {
    /// The current time.
    fn now(&self) -> Timestamp;
}

/// The clock of this machine.
#[derive(Clone, Copy, Debug, Default)]
pub struct SystemClock;

impl Clock for SystemClock {
    fn now(&self) -> Timestamp {
        Timestamp::now()
    }
}

/// Why a configuration is invalid.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// The endpoint is not a URL of the form `http://host`.
    #[error("the endpoint {0:?} is not http://host or https://host")]
    Endpoint(String),
    /// The name of the instance is empty or has invalid characters.
    #[error("the instance name {0:?} must consist of letters, digits and '-'")]
    Instance(String),
    /// The HTTP client cannot be created, for example because of an invalid certificate.
    #[error("cannot create the HTTP client: {0}")]
    Http(#[from] reqwest::Error),
}

/// Configuration of a client. Create it with [`Config::new`], and then change fields if necessary.
#[derive(Clone)]
pub struct Config {
    /// The URL of the service: `https://instance.region.ots.aliyuncs.com`.
    pub endpoint: String,
    /// The name of the instance.
    pub instance: String,
    /// The source of the access key.
    pub credentials: Arc<dyn CredentialsProvider>,
    /// The signature version of requests.
    pub signature: SignatureVersion,
    /// Timeout of one attempt.
    pub attempt_timeout: Duration,
    /// When and how often a request is retried.
    pub retry: RetryPolicy,
    /// Bodies of at least this size in bytes are compressed; `None`: never.
    pub compress_requests_from: Option<usize>,
    /// Whether the service may compress responses.
    pub compress_responses: bool,
    /// Settings of the HTTP connections.
    pub http: HttpSettings,
    /// Receives the results of requests, for metrics.
    pub observer: Arc<dyn Observer>,
    /// The clock for dates in requests and responses.
    pub clock: Arc<dyn Clock>,
}

impl Config {
    /// Signature v2, 30 s per attempt, default retries, no compression.
    pub fn new(
        endpoint: impl Into<String>,
        instance: impl Into<String>,
        credentials: impl CredentialsProvider,
    ) -> Self {
        Self {
            endpoint: endpoint.into(),
            instance: instance.into(),
            credentials: Arc::new(credentials),
            signature: SignatureVersion::V2,
            attempt_timeout: Duration::from_secs(30),
            retry: RetryPolicy::default(),
            compress_requests_from: None,
            compress_responses: false,
            http: HttpSettings::default(),
            observer: Arc::new(NoObserver),
            clock: Arc::new(SystemClock),
        }
    }

    /// Validates the names, and removes trailing slashes from the endpoint.
    pub(crate) fn checked(mut self) -> Result<Self, ConfigError> {
        let trimmed = self.endpoint.trim().trim_end_matches('/').to_owned();
        let uri: Option<http::Uri> = trimmed.parse().ok();
        let usable = uri.is_some_and(|uri| {
            matches!(uri.scheme_str(), Some("http" | "https"))
                && uri.host().is_some_and(|host| !host.is_empty())
                && uri.path() == "/"
                && uri.query().is_none()
        });
        if !usable {
            return Err(ConfigError::Endpoint(self.endpoint));
        }
        let name = &self.instance;
        if name.is_empty() || !name.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-') {
            return Err(ConfigError::Instance(self.instance));
        }
        self.endpoint = trimmed;
        Ok(self)
    }
}

impl std::fmt::Debug for Config {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Config")
            .field("endpoint", &self.endpoint)
            .field("instance", &self.instance)
            .field("signature", &self.signature)
            .finish_non_exhaustive()
    }
}
