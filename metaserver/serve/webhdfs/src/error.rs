//! Errors that clients get, as Java exceptions.

use http::StatusCode;
use metafs_auth::ImpersonationError;
use metafs_namespace::{ErrorKind, FsError};

/// Value of the header `Retry-After` in responses with status 503.
pub(crate) const RETRY_AFTER_SECONDS: u16 = 1;

/// The error response to a request.
///
/// Status and exception are those of `org.apache.hadoop.hdfs.web.resources.ExceptionHandler`.
#[derive(Debug)]
pub(crate) struct WebHdfsError {
    pub(crate) status: StatusCode,
    /// The class of the Java exception.
    pub(crate) class: &'static str,
    pub(crate) message: String,
    /// Set if the error came from the namespace.
    pub(crate) kind: Option<ErrorKind>,
}

impl WebHdfsError {
    fn new(status: StatusCode, class: &'static str, message: String) -> Self {
        Self { status, class, message, kind: None }
    }

    /// `java.lang.IllegalArgumentException`.
    pub(crate) fn illegal_argument(message: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, "java.lang.IllegalArgumentException", message.into())
    }

    /// An invalid value of a parameter, with the message of Hadoop's `ParamException`.
    pub(crate) fn parameter(name: &str, reason: impl std::fmt::Display) -> Self {
        Self::illegal_argument(format!("Invalid value for webhdfs parameter \"{name}\": {reason}"))
    }

    /// `java.lang.UnsupportedOperationException`.
    pub(crate) fn unsupported(message: impl Into<String>) -> Self {
        FsError::new(ErrorKind::Unsupported, message).into()
    }

    /// `java.io.IOException`.
    pub(crate) fn io(message: impl Into<String>) -> Self {
        FsError::new(ErrorKind::Io, message).into()
    }

    /// `java.io.EOFException`, for an offset beyond the end of a file.
    pub(crate) fn end_of_file() -> Self {
        Self::new(StatusCode::FORBIDDEN, "java.io.EOFException", "Cannot seek after EOF".into())
    }

    /// The request needs other credentials.
    pub(crate) fn unauthenticated(message: impl Into<String>) -> Self {
        let error = FsError::new(ErrorKind::AccessControl, message);
        Self { status: StatusCode::UNAUTHORIZED, ..error.into() }
    }

    /// Wraps InvalidToken as a NameNode does. Hadoop's client parses this, and fetches a new token.
    pub(crate) fn wrapping_token(self) -> Self {
        if self.kind != Some(ErrorKind::InvalidToken) {
            return self;
        }
        let Self { class, message, .. } = &self;
        let message = format!("Failed to obtain user group information: {class}: {message}");
        Self { class: "java.lang.SecurityException", message, ..self }
    }

    /// An HTTP method without operations.
    pub(crate) fn method_not_allowed(message: impl Into<String>) -> Self {
        Self { status: StatusCode::METHOD_NOT_ALLOWED, ..Self::unsupported(message) }
    }

    /// Connections or memory have run out. Hadoop's clients wait and retry.
    pub(crate) fn busy(message: impl Into<String>) -> Self {
        let error = FsError::new(ErrorKind::Retriable, message);
        Self { status: StatusCode::SERVICE_UNAVAILABLE, ..error.into() }
    }

    /// There is no memory for a large request or response now.
    pub(crate) fn no_memory() -> Self {
        Self::busy("The server has no memory for more large requests; try again")
    }
}

impl From<FsError> for WebHdfsError {
    fn from(error: FsError) -> Self {
        Self {
            status: status_of(error.kind),
            class: error.kind.java_class(),
            message: error.message,
            kind: Some(error.kind),
        }
    }
}

impl From<ImpersonationError> for WebHdfsError {
    fn from(error: ImpersonationError) -> Self {
        match error {
            ImpersonationError::Denied(message) => {
                let class = "org.apache.hadoop.security.authorize.AuthorizationException";
                Self::new(StatusCode::FORBIDDEN, class, message)
            }
            ImpersonationError::Unavailable(error) => error.into(),
        }
    }
}

/// Returns the HTTP status of an exception.
///
/// FileNotFoundException has 404, and other IOExceptions have 403. IllegalArgumentException and its
/// subclass InvalidPathException have 400, and so has UnsupportedOperationException.
fn status_of(kind: ErrorKind) -> StatusCode {
    match kind {
        ErrorKind::FileNotFound => StatusCode::NOT_FOUND,
        ErrorKind::InvalidPath
        | ErrorKind::HadoopIllegalArgument
        | ErrorKind::IllegalArgument
        | ErrorKind::Unsupported => StatusCode::BAD_REQUEST,
        _ => StatusCode::FORBIDDEN,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn statuses_are_those_of_hadoops_exception_handler() {
        for (kind, status) in [
            (ErrorKind::FileNotFound, 404),
            (ErrorKind::AccessControl, 403),
            (ErrorKind::Standby, 403),
            (ErrorKind::Retriable, 403),
            (ErrorKind::InvalidPath, 400),
            (ErrorKind::Unsupported, 400),
        ] {
            assert_eq!(WebHdfsError::from(FsError::new(kind, "x")).status.as_u16(), status);
        }
        assert_eq!(WebHdfsError::busy("x").status.as_u16(), 503);
        assert_eq!(
            WebHdfsError::parameter("op", "X is not a valid GET operation.").message,
            "Invalid value for webhdfs parameter \"op\": X is not a valid GET operation."
        );
    }
}
