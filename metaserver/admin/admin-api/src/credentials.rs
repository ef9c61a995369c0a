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
    /// `None`: the server is of version 0.2.0, which does not report it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub authentication: Option<Authentication>,
}

/// How a server authenticates its clients.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Authentication {
    /// Whether it accepts Kerberos tickets.
    pub kerberos: bool,
    /// Whether it accepts the tokens of ServiceAccounts.
    pub service_accounts: bool,
    /// The KDC has proven that new tickets for RPC fail at this server.
    pub rpc_tickets_fail: bool,
    /// The KDC has proven that new tickets for SPNEGO fail at this server.
    pub http_tickets_fail: bool,
    /// It has block tokens, although it does not authenticate.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub only_block_tokens: bool,
}

impl Authentication {
    /// Whether the server believes the user name that a client states.
    pub fn is_open(self) -> bool {
        !self.kerberos && !self.service_accounts
    }

    /// The methods, with their names in the configuration.
    pub fn methods(self) -> &'static str {
        match (self.kerberos, self.service_accounts) {
            (true, true) => "kerberos+serviceAccounts",
            (true, false) => "kerberos",
            (false, true) => "serviceAccounts",
            (false, false) if self.only_block_tokens => "blockTokens",
            (false, false) => "none",
        }
    }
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
