//! Failures, in the JSON of WebHDFS. So the page reads relayed ones in the same way.

use axum::Json;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use metafs_namespace::{ErrorKind, FsError};
use serde_json::json;

pub(crate) fn invalid(message: impl Into<String>) -> FsError {
    FsError::new(ErrorKind::IllegalArgument, message)
}

/// Nothing was changed, so the page may send the request again.
pub(crate) fn not_now(message: impl Into<String>) -> FsError {
    FsError::new(ErrorKind::Standby, message)
}

pub(crate) fn missing(path: &str) -> FsError {
    FsError::new(ErrorKind::FileNotFound, format!("{path} does not exist."))
}

pub(crate) fn response(error: FsError) -> Response {
    let status = match error.kind {
        ErrorKind::FileNotFound => StatusCode::NOT_FOUND,
        ErrorKind::IllegalArgument | ErrorKind::InvalidPath => StatusCode::BAD_REQUEST,
        ErrorKind::Standby | ErrorKind::Retriable => StatusCode::SERVICE_UNAVAILABLE,
        _ => StatusCode::FORBIDDEN,
    };
    let exception = error.kind.java_class().rsplit('.').next();
    let body = json!({"RemoteException": {"exception": exception, "message": error.message}});
    (status, Json(body)).into_response()
}
