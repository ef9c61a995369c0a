//! Errors that clients get, as Java exceptions.

use metafs_auth::ImpersonationError;
use metafs_frontend::HaError;
use metafs_namespace::{ErrorKind, FsError};
use metafs_sasl::SaslError;

use crate::proto::common::rpc_response_header_proto::RpcErrorCodeProto as Code;
use crate::wire::WireError;

/// The error response to a call or a connection.
#[derive(Clone, Debug)]
pub(crate) struct RpcError {
    /// The class of the Java exception.
    pub(crate) class: &'static str,
    pub(crate) message: String,
    pub(crate) code: Code,
    /// The server closes the connection after the error.
    pub(crate) fatal: bool,
    /// Set if the error came from the namespace.
    pub(crate) kind: Option<ErrorKind>,
}

pub(crate) const AUTHORIZATION: &str =
    "org.apache.hadoop.security.authorize.AuthorizationException";
const RPC_SERVER: &str = "org.apache.hadoop.ipc.RpcServerException";
const FATAL: &str = "org.apache.hadoop.ipc.Server$FatalRpcServerException";
const VERSION_MISMATCH: &str = "org.apache.hadoop.ipc.RPC$VersionMismatch";

impl RpcError {
    fn new(class: &'static str, message: String, code: Code) -> Self {
        Self { class, message, code, fatal: false, kind: None }
    }

    fn fatal(class: &'static str, message: String, code: Code) -> Self {
        Self { fatal: true, ..Self::new(class, message, code) }
    }

    /// An exception thrown by a method of a protocol.
    pub(crate) fn application(class: &'static str, message: impl Into<String>) -> Self {
        Self::new(class, message.into(), Code::ErrorApplication)
    }

    /// Sends a reader from an observer straight to the active server.
    pub(crate) fn retry_on_active(message: String) -> Self {
        Self::application("org.apache.hadoop.ipc.ObserverRetryOnActiveException", message)
    }

    /// `java.io.IOException`.
    pub(crate) fn io(message: impl Into<String>) -> Self {
        FsError::new(ErrorKind::Io, message).into()
    }

    /// There is no memory for a large request or response now. Hadoop's clients wait and retry.
    pub(crate) fn busy() -> Self {
        let message = "Server is too busy: there is no memory for large requests; try again";
        FsError::new(ErrorKind::Retriable, message).into()
    }

    /// Closes a connection beyond the limit. Hadoop's clients try the next server, and come back.
    /// After a `RetriableException` they would stay with this server, which may be a standby.
    pub(crate) fn too_many_connections(limit: usize) -> Self {
        let message = format!("Too many connections: the server's limit is {limit}; try again");
        Self::fatal(ErrorKind::Standby.java_class(), message, Code::FatalUnknown)
    }

    /// A request that exceeds the size limit.
    pub(crate) fn too_long(length: usize, limit: usize) -> Self {
        Self::io(format!(
            "Requested data length {length} is longer than maximum configured RPC length {limit}"
        ))
    }

    /// `java.lang.UnsupportedOperationException`.
    pub(crate) fn unsupported(message: impl Into<String>) -> Self {
        FsError::new(ErrorKind::Unsupported, message).into()
    }

    /// `org.apache.hadoop.HadoopIllegalArgumentException`.
    pub(crate) fn illegal_argument(message: impl Into<String>) -> Self {
        FsError::new(ErrorKind::HadoopIllegalArgument, message).into()
    }

    /// An invalid header of a request. Closes the connection.
    pub(crate) fn invalid_header(message: impl Into<String>) -> Self {
        Self::fatal(FATAL, message.into(), Code::FatalInvalidRpcHeader)
    }

    /// A user that the client may not act as. Closes the connection.
    pub(crate) fn unauthorized(message: impl Into<String>) -> Self {
        Self::fatal(AUTHORIZATION, message.into(), Code::FatalUnauthorized)
    }

    /// An error of the handshake. Hadoop's client passes it to its calls, which may then retry.
    pub(crate) fn unauthenticated(error: FsError) -> Self {
        Self { fatal: true, code: Code::FatalUnauthorized, ..error.into() }
    }

    /// A violation of SASL. Closes the connection.
    pub(crate) fn sasl(message: impl Into<String>) -> Self {
        Self::fatal("javax.security.sasl.SaslException", message.into(), Code::FatalUnauthorized)
    }

    /// Returns whether the caller lacks a permission or a valid token, or writes to a snapshot.
    pub(crate) fn is_denial(&self) -> bool {
        use ErrorKind::{AccessControl, InvalidToken, SnapshotAccessControl};
        matches!(self.kind, Some(AccessControl | SnapshotAccessControl | InvalidToken))
    }

    /// Another version of Hadoop RPC. Closes the connection.
    pub(crate) fn ipc_version_mismatch(client: u8) -> Self {
        let server = crate::wire::VERSION;
        let message =
            format!("Server IPC version {server} cannot communicate with client version {client}");
        Self::fatal(VERSION_MISMATCH, message, Code::FatalVersionMismatch)
    }

    /// A request that cannot be decoded.
    pub(crate) fn undecodable_request(error: &WireError) -> Self {
        let message = format!("IPC server unable to read call parameters: {error}");
        Self::new(RPC_SERVER, message, Code::FatalDeserializingRequest)
    }

    /// A serialization other than protocol buffers.
    pub(crate) fn unknown_rpc_kind(kind: i32) -> Self {
        let message = format!("Unknown rpc kind in rpc header{kind}");
        Self::new(RPC_SERVER, message, Code::FatalInvalidRpcHeader)
    }

    /// A protocol that the server does not offer.
    pub(crate) fn unknown_protocol(name: &str) -> Self {
        let class = "org.apache.hadoop.ipc.RpcNoSuchProtocolException";
        Self::new(class, format!("Unknown protocol: {name}"), Code::ErrorNoSuchProtocol)
    }

    /// A method that is not in the table of its protocol.
    pub(crate) fn unknown_method(method: &str, protocol: &str) -> Self {
        let class = "org.apache.hadoop.ipc.RpcNoSuchMethodException";
        let message = format!("Unknown method {method} called on {protocol} protocol.");
        Self::new(class, message, Code::ErrorNoSuchMethod)
    }

    /// Another version of a protocol.
    pub(crate) fn protocol_version_mismatch(name: &str, client: u64, server: u64) -> Self {
        let message =
            format!("Protocol {name} version mismatch. (client = {client}, server = {server})");
        Self::new(VERSION_MISMATCH, message, Code::ErrorRpcVersionMismatch)
    }
}

impl From<FsError> for RpcError {
    fn from(error: FsError) -> Self {
        let FsError { kind, message } = error;
        Self { kind: Some(kind), ..Self::application(kind.java_class(), message) }
    }
}

impl From<HaError> for RpcError {
    fn from(error: HaError) -> Self {
        match error {
            HaError::Failed(message) => {
                Self::application("org.apache.hadoop.ha.ServiceFailedException", message)
            }
            HaError::Unhealthy(message) => {
                Self::application("org.apache.hadoop.ha.HealthCheckFailedException", message)
            }
            HaError::Refused(error) => error.into(),
        }
    }
}

impl From<ImpersonationError> for RpcError {
    fn from(error: ImpersonationError) -> Self {
        match error {
            ImpersonationError::Denied(message) => Self::unauthorized(message),
            ImpersonationError::Unavailable(error) => Self::unauthenticated(error),
        }
    }
}

impl From<SaslError> for RpcError {
    fn from(error: SaslError) -> Self {
        let kind = match &error {
            SaslError::WrongPassword => ErrorKind::InvalidToken,
            SaslError::Kerberos(cause) if cause.kind == metafs_gssapi::ErrorKind::Busy => {
                ErrorKind::Retriable
            }
            // After a SaslException, Hadoop's client tries no other server.
            SaslError::Kerberos(cause) if cause.kind == metafs_gssapi::ErrorKind::LockedOut => {
                ErrorKind::Standby
            }
            SaslError::Kerberos(cause) => {
                return Self::sasl(format!("GSS initiate failed: {cause}"));
            }
            _ => return Self::sasl(error.to_string()),
        };
        Self::unauthenticated(FsError::new(kind, error.to_string()))
    }
}
