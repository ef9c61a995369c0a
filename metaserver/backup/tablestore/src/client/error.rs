//! Errors of requests and of single rows. They show whether the request may have taken effect.

use crate::credentials::CredentialsError;
use crate::error::{ErrorCode, Retry, ServiceError};
use crate::operation::Operation;
use crate::plain_buffer::PlainBufferError;
use crate::response::ResponseError;
use crate::transport::TransportError;

/// The cause of an error: what failed in the last attempt, or before the first one.
#[derive(Debug, Clone, thiserror::Error)]
#[non_exhaustive]
pub enum ErrorKind {
    /// The service returned an error.
    #[error(transparent)]
    Service(#[from] ServiceError),
    /// The request exceeds a limit of the service; nothing was sent.
    #[error(transparent)]
    Limit(#[from] LimitError),
    /// The request is invalid; nothing was sent.
    #[error("{0}")]
    Invalid(&'static str),
    /// There are no credentials; nothing was sent.
    #[error(transparent)]
    Credentials(#[from] CredentialsError),
    /// The request or its response was lost.
    #[error("{0}")]
    Transport(std::sync::Arc<TransportError>),
    /// There was no response within the timeout of an attempt.
    #[error("no response in time")]
    Timeout,
    /// The response is damaged, or does not come from the service.
    #[error(transparent)]
    Response(#[from] ResponseError),
    /// A row in the response is damaged.
    #[error("invalid row in the response: {0}")]
    Row(#[from] PlainBufferError),
    /// The response does not match the request.
    #[error("the response {0}")]
    UnexpectedResponse(&'static str),
}

/// A request exceeds a limit of the service; see [`crate::limits`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("{what}: {found} is over the limit of {limit}")]
pub struct LimitError {
    /// The limited quantity.
    pub what: &'static str,
    /// The limit.
    pub limit: usize,
    /// The quantity in the request.
    pub found: usize,
}

/// A request, or a row of a batch, failed.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{operation} failed after {attempts} attempts{}: {kind}", unknown(.earlier_unknown))]
pub struct Error {
    /// The operation that failed.
    pub operation: Operation,
    /// Number of attempts. Requests that could not be sent count, too.
    pub attempts: u32,
    /// An attempt before the last one may have taken effect, as its result is unknown.
    pub earlier_unknown: bool,
    /// The cause of the last failure.
    #[source]
    pub kind: ErrorKind,
}

fn unknown(earlier: &bool) -> &'static str {
    if *earlier { ", and an earlier one may have taken effect" } else { "" }
}

impl Error {
    /// An error before the first attempt.
    pub(crate) fn before(operation: Operation, kind: impl Into<ErrorKind>) -> Self {
        Self { operation, attempts: 0, earlier_unknown: false, kind: kind.into() }
    }

    /// The service's error code, if it returned one.
    #[must_use]
    pub fn code(&self) -> Option<ErrorCode> {
        if let ErrorKind::Service(error) = &self.kind { Some(error.code) } else { None }
    }

    /// Whether the condition of a write does not hold. If [`Error::may_have_applied`], the cause
    /// may be an earlier attempt of the same request.
    #[must_use]
    pub fn is_condition_failed(&self) -> bool {
        self.code() == Some(ErrorCode::ConditionCheckFail)
    }

    /// Whether the request may have taken effect in spite of the error, or may still do so.
    #[must_use]
    pub fn may_have_applied(&self) -> bool {
        self.earlier_unknown || self.kind.is_unknown()
    }
}

impl ErrorKind {
    /// Whether another attempt can succeed.
    pub(crate) fn retry(&self) -> Retry {
        match self {
            Self::Service(error) => error.retry(),
            Self::Transport(error) => match error.as_ref() {
                TransportError::NotSent(_) => Retry::Always { throttled: false },
                TransportError::NoResponse(_) => Retry::IfIdempotent,
                TransportError::ResponseTooLarge { .. } => Retry::Never,
            },
            // The provider may just be replacing them.
            Self::Credentials(_) => Retry::Always { throttled: false },
            Self::Timeout | Self::Response(_) => Retry::IfIdempotent,
            Self::Limit(_) | Self::Invalid(_) | Self::Row(_) | Self::UnexpectedResponse(_) => {
                Retry::Never
            }
        }
    }

    /// Whether the failed attempt may have taken effect.
    pub(crate) fn is_unknown(&self) -> bool {
        match self {
            Self::Service(error) => error.retry() == Retry::IfIdempotent,
            Self::Transport(error) => !matches!(error.as_ref(), TransportError::NotSent(_)),
            Self::Timeout | Self::Response(_) | Self::Row(_) | Self::UnexpectedResponse(_) => true,
            Self::Limit(_) | Self::Invalid(_) | Self::Credentials(_) => false,
        }
    }
}
