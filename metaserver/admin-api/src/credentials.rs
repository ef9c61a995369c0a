//! Which keys and certificates a server has loaded. A change of them waits for this in each step.

use serde::{Deserialize, Serialize};

/// The response to `GET /v1/credentials`. It has only fingerprints, and no secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Credentials {
    /// The cluster keys that the server accepts. It signs with the first one.
    pub keys: Vec<String>,
    /// Whether the keys of tokens may still need a cluster key other than the first one.
    #[serde(default)]
    pub resealing: bool,
    /// `None` if the server has no certificate.
    pub tls: Option<TlsStatus>,
}

/// The TLS of a server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TlsStatus {
    /// `accept`, `prefer` or `require`.
    pub mode: String,
    /// The SHA-256 digest of the server's certificate, in hex digits.
    pub certificate: String,
    /// The same for each trusted authority.
    pub authorities: Vec<String>,
    /// When the certificate expires, in milliseconds since the epoch.
    pub expires_ms: i64,
}
