//! The headers of requests and responses, and the user in a connection context. Pure.

use bytes::{Buf as _, Bytes};
use metafs_auth::{AuthMethod, Identity};
use metafs_load::Lane;
use metafs_namespace::principal::short_name;
use metafs_namespace::{ErrorKind, FsError};
use metafs_sasl::AuthToLocal;

use crate::error::RpcError;
use crate::peer::Peer;
use crate::proto::common::rpc_request_header_proto::OperationProto;
use crate::proto::common::rpc_response_header_proto::RpcStatusProto as Status;
use crate::proto::common::{
    IpcConnectionContextProto, RequestHeaderProto, RpcRequestHeaderProto, RpcResponseHeaderProto,
};
use crate::protocols::Protocol;
use crate::wire;

/// Maximum length of a client id, because each response repeats it. Hadoop's ids have 16 bytes.
const MAX_CLIENT_ID_LEN: usize = 64;

/// The header of a request, and the rest of its frame.
type ParsedRequest = (RpcRequestHeaderProto, Bytes);

/// The error for an invalid header, and the header to answer.
type InvalidHeader = Box<(RpcRequestHeaderProto, RpcError)>;

/// Splits a frame into its header and the rest, and checks the header.
///
/// Does the same as `Connection.checkRpcHeaders`.
pub(super) fn parse_header(mut frame: Bytes) -> Result<ParsedRequest, InvalidHeader> {
    let mut rest = &frame[..];
    let mut header: RpcRequestHeaderProto = match wire::take_copy(&mut rest) {
        Ok(header) => header,
        Err(error) => {
            let message = format!("the rpc header cannot be read: {error}");
            let header = wire::call_header(&[], wire::NO_CALL, -1);
            return Err(Box::new((header, RpcError::invalid_header(message))));
        }
    };
    frame.advance(frame.len() - rest.len());
    if let Some(context) = &mut header.caller_context {
        crate::caller_context::shorten(context);
    }
    if header.client_id.len() > MAX_CLIENT_ID_LEN {
        header.client_id.clear();
        let message = format!("a client id has at most {MAX_CLIENT_ID_LEN} bytes");
        return Err(Box::new((header, RpcError::invalid_header(message))));
    }
    let problem = match header.rpc_op {
        None => Some("IPC Server: No rpc op in rpcRequestHeader".to_owned()),
        Some(op) if op != i32::from(OperationProto::RpcFinalPacket) => {
            Some(format!("IPC Server does not implement rpc header operation{op}"))
        }
        Some(_) if header.rpc_kind.is_none() => {
            Some("IPC Server: No rpc kind in rpcRequestHeader".to_owned())
        }
        Some(_) => None,
    };
    match problem {
        None => Ok((header, frame)),
        Some(message) => Err(Box::new((header, RpcError::invalid_header(message)))),
    }
}

/// The reports of DataNodes, which may be larger than other requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Report {
    Full,
    Incremental,
}

/// Returns which report the frame is that begins with `head`.
pub(super) fn report_in(head: Bytes) -> Option<Report> {
    let (_, mut rest) = parse_header(head).ok()?;
    let call: RequestHeaderProto = wire::take_message(&mut rest).ok()?;
    match (Protocol::find(&call.declaring_class_protocol_name)?, call.method_name.as_str()) {
        (Protocol::Datanode, "blockReport") => Some(Report::Full),
        (Protocol::Datanode, "blockReceivedAndDeleted") => Some(Report::Incremental),
        _ => None,
    }
}

/// Returns the lane of the call in `frame`, which follows its header.
///
/// It does not decode the `RequestHeaderProto`, so it knows only the encoding that clients use.
/// Any other could name a second method after the first.
pub(super) fn lane_of(mut frame: &[u8], peer: Peer) -> Lane {
    let mut names = || {
        let mut fields = wire::take_slice(&mut frame).ok()?.strip_prefix(&[1 << 3 | 2])?;
        let method = wire::take_slice(&mut fields).ok()?;
        fields = fields.strip_prefix(&[2 << 3 | 2])?;
        let protocol = wire::take_slice(&mut fields).ok()?;
        (fields.len() <= 2).then_some((method, Protocol::find(str::from_utf8(protocol).ok()?)?))
    };
    match names() {
        Some((_, Protocol::Datanode)) if peer.is_datanode() => Lane::Datanodes,
        // A lifeline must not wait behind the reports that may be holding up the heartbeats.
        Some((_, Protocol::Lifeline)) if peer.is_datanode() => Lane::Urgent,
        Some((b"renewLease", _) | (_, Protocol::HaService)) => Lane::Urgent,
        _ => Lane::Calls,
    }
}

/// Appends the frame of the response to `request`: the encoded message, or an error.
pub(super) fn put_response(
    out: &mut Vec<u8>,
    request: RpcRequestHeaderProto,
    result: Result<&[u8], &RpcError>,
    state_id: u64,
) {
    let error = result.err();
    let status = match error {
        None => Status::Success,
        Some(RpcError { fatal: false, .. }) => Status::Error,
        Some(RpcError { fatal: true, .. }) => Status::Fatal,
    };
    let header = RpcResponseHeaderProto {
        call_id: request.call_id.cast_unsigned(),
        status: status.into(),
        server_ipc_version_num: Some(wire::VERSION.into()),
        exception_class_name: error.map(|error| error.class.to_owned()),
        error_msg: error.map(|error| error.message.clone()),
        error_detail: error.map(|error| error.code.into()),
        retry_count: Some(request.retry_count()),
        client_id: Some(request.client_id),
        state_id: Some(i64::try_from(state_id).unwrap_or(i64::MAX)),
    };
    wire::put_response(out, &header, result.ok());
}

/// Returns the identity that a connection context claims.
pub(super) fn identity_of(context: &IpcConnectionContextProto) -> Result<Identity, RpcError> {
    fn name(principal: Option<&String>) -> Result<Option<&str>, RpcError> {
        match principal {
            Some(principal) if !principal.is_empty() => match short_name(principal) {
                Ok(name) => Ok(Some(name)),
                Err(error) => Err(RpcError::unauthorized(error.message)),
            },
            _ => Ok(None),
        }
    }
    let info = context.user_info.as_ref();
    let effective = name(info.and_then(|info| info.effective_user.as_ref()))?;
    let real = name(info.and_then(|info| info.real_user.as_ref()))?;
    let client = real.or(effective).ok_or_else(|| {
        RpcError::unauthorized(
            "the connection context names no user; SIMPLE authentication needs one",
        )
    })?;
    Ok(Identity::new(AuthMethod::Simple, client, effective))
}

/// Returns the user for whom the client wants to act.
pub(super) fn effective_user(context: &IpcConnectionContextProto) -> Option<&str> {
    context.user_info.as_ref()?.effective_user.as_deref().filter(|user| !user.is_empty())
}

/// Combines the client that SASL has authenticated with its context, whose real user is ignored.
pub(super) fn effective_identity(
    client: Identity,
    context: &IpcConnectionContextProto,
    rules: Option<&AuthToLocal>,
) -> Result<Identity, FsError> {
    let Some(claimed) = effective_user(context) else { return Ok(client) };
    let user = match (rules, &client.principal) {
        (Some(rules), Some(principal)) => {
            return Identity::kerberos(rules, principal, Some(claimed));
        }
        (Some(rules), None) => rules.short_name(claimed).ok(),
        (None, _) => Some(claimed.to_owned()),
    };
    if user.is_some_and(|user| user == client.user) {
        return Ok(client);
    }
    let message = format!("The token is for the user {}, not for {claimed:.255}", client.user);
    Err(FsError::new(ErrorKind::AccessControl, message))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proto::common::UserInformationProto;

    fn context(effective: Option<&str>, real: Option<&str>) -> IpcConnectionContextProto {
        IpcConnectionContextProto {
            user_info: Some(UserInformationProto {
                effective_user: effective.map(Into::into),
                real_user: real.map(Into::into),
            }),
            protocol: None,
        }
    }

    #[test]
    fn a_context_needs_valid_names_and_has_a_proxy_user_if_they_differ() {
        for (effective, real, proxy) in [
            (Some("joe"), None, None),
            (Some("joe/host@REALM"), None, None),
            (None, Some("joe"), None),
            (Some("joe"), Some("joe"), None),
            (Some("joe"), Some("ann@REALM"), Some("ann")),
        ] {
            let identity = identity_of(&context(effective, real)).unwrap();
            assert_eq!((&*identity.user, identity.real_user.as_deref()), ("joe", proxy));
        }
        assert!(identity_of(&context(None, None)).unwrap_err().fatal);
        let error = identity_of(&context(Some(&"n".repeat(7 << 20)), None)).unwrap_err();
        assert!(error.fatal && error.message.len() < 200, "{}", error.message);
        assert!(identity_of(&context(Some("joe\tip=/10.0.0.1"), None)).unwrap_err().fatal);
        assert!(identity_of(&context(Some("joe"), Some("/host@REALM"))).unwrap_err().fatal);
        assert!(identity_of(&IpcConnectionContextProto::default()).unwrap_err().fatal);
    }
}
