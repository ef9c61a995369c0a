//! Why a connection closes.

use std::io;

use crate::error::RpcError;

#[derive(Debug, thiserror::Error)]
pub(super) enum CloseReason {
    /// The client closed the connection, or the server shuts down.
    #[error("closed")]
    Closed,
    /// The socket failed or timed out.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The client got an error that closes the connection.
    #[error("{}", .0.message)]
    Fatal(RpcError),
    /// The client does not speak Hadoop RPC, or violates it so that no error can be sent.
    #[error("{0}")]
    Malformed(&'static str),
}

impl CloseReason {
    /// Returns whether a message did not have the protection that was agreed on.
    pub(super) fn is_unprotected(&self) -> bool {
        matches!(self, Self::Io(error) if error.kind() == io::ErrorKind::PermissionDenied)
    }
}
