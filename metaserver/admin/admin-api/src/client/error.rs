//! The errors of the client.

use super::Client;
use super::limits::truncate;
use crate::{ApiError, ContinueRequest};

/// Why a call failed.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// The server answered with an error.
    #[error("{address}: {error}")]
    Api {
        /// Address of the server.
        address: String,
        /// The error.
        error: Box<ApiError>,
    },
    /// The server did not answer, or not with HTTP.
    #[error("{address}: {}", explain(source))]
    Transport {
        /// Address of the server.
        address: String,
        /// The error of the HTTP client.
        source: reqwest::Error,
    },
    /// The response is invalid.
    #[error("{address}: {reason}")]
    InvalidResponse {
        /// Address of the server.
        address: String,
        /// What is wrong with the response.
        reason: String,
    },
}

/// The text of the HTTP client does not say that TLS has failed, or why.
fn explain(error: &reqwest::Error) -> String {
    metafs_tls::cause(error)
        .map_or_else(|| error.to_string(), |cause| format!("TLS fails: {cause}"))
}

impl ClientError {
    /// Whether the answer is [`ContinueRequest::VERIFYING`].
    pub fn is_verifying(&self) -> bool {
        self.api_error().is_some_and(|error| error.message.starts_with(ContinueRequest::VERIFYING))
    }

    /// The error that the server answered with.
    pub fn api_error(&self) -> Option<&ApiError> {
        match self {
            ClientError::Api { address: _, error } => Some(error),
            ClientError::Transport { .. } | ClientError::InvalidResponse { .. } => None,
        }
    }
}

impl Client {
    pub(super) fn api_error(&self, mut error: ApiError) -> ClientError {
        truncate(&mut error.message);
        ClientError::Api { address: self.address.clone(), error: Box::new(error) }
    }

    pub(super) fn transport(&self, source: reqwest::Error) -> ClientError {
        ClientError::Transport { address: self.address.clone(), source: source.without_url() }
    }

    pub(super) fn invalid(&self, reason: impl ToString) -> ClientError {
        ClientError::InvalidResponse { address: self.address.clone(), reason: reason.to_string() }
    }
}

/// Formats an error with its cause, which its own text often lacks.
pub(super) fn with_cause(error: &std::io::Error) -> String {
    match error.get_ref().and_then(std::error::Error::source) {
        Some(cause) => format!("{error}: {cause}"),
        None => error.to_string(),
    }
}
