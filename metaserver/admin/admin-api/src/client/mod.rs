//! A client of the admin API for the operator, `metactl` and the servers.
//!
//! Each instance calls one server. It does not follow [`crate::ErrorCode::NotLeader`].
//!
//! The client does not trust the server: it limits the time and size of responses, and follows no
//! redirects.

mod calls;
mod error;
mod limits;
mod signing;
mod silence;
mod transport;

use std::sync::Arc;
use std::time::Duration;

use metafs_cluster_key::{ClusterKey, Purpose, Secret};
use metafs_tls::Tls;
use parking_lot::Mutex;
use reqwest::redirect;

pub use error::ClientError;
pub use signing::sign_request;
pub use silence::Silence;

/// A client for one server. Its debug output does not show the key.
#[derive(Clone, Debug)]
pub struct Client {
    http: reqwest::Client,
    scheme: &'static str,
    address: String,
    secret: Secret,
    timeout: Duration,
    /// The last challenge from the server.
    challenge: Arc<Mutex<Option<String>>>,
}

impl Client {
    /// Creates a client for the server at `address` (`host:port`). `timeout` is for each call.
    ///
    /// # Errors
    /// The HTTP client cannot be created.
    pub fn new(
        address: impl Into<String>,
        key: impl Into<ClusterKey>,
        timeout: Duration,
    ) -> Result<Self, ClientError> {
        Self::with_tls(address, key, timeout, None)
    }

    /// Like [`Self::new`], but with mutual TLS if the mode of `tls` calls with it.
    ///
    /// # Errors
    /// The HTTP client cannot be created.
    pub fn with_tls(
        address: impl Into<String>,
        key: impl Into<ClusterKey>,
        timeout: Duration,
        tls: Option<&Tls>,
    ) -> Result<Self, ClientError> {
        let (address, builder) = (address.into(), metafs_tls::http_client());
        let (scheme, builder) = match tls.and_then(Tls::member_client) {
            Some(config) => ("https", builder.tls_backend_preconfigured(config)),
            None => ("http", builder),
        };
        // Members are reached directly, even if the environment sets a proxy.
        let http = builder
            .connect_timeout(timeout)
            // A server closes an idle connection after 20 s. A request at that moment would fail.
            .pool_idle_timeout(Duration::from_secs(10))
            .redirect(redirect::Policy::none())
            .no_proxy()
            .build()
            .map_err(|source| ClientError::of_setup(&address, source))?;
        let secret = key.into().secret(Purpose::Admin);
        Ok(Self { http, scheme, address, secret, timeout, challenge: Arc::default() })
    }

    /// Signs with another key, and keeps the connections.
    #[must_use]
    pub fn with_key(self, key: &ClusterKey) -> Self {
        Self { secret: key.secret(Purpose::Admin), ..self }
    }

    /// The server's address.
    pub fn address(&self) -> &str {
        &self.address
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn debug_output_does_not_show_the_key() {
        let client = Client::new("host:1", "0123456789abcdef", Duration::from_secs(1)).unwrap();
        let text = format!("{client:?}");
        assert!(text.contains("host:1") && !text.contains("0123456789abcdef"), "{text}");
    }
}
