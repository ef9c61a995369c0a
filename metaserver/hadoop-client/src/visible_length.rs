//! Asks a DataNode how much of a block its writer has flushed.
//!
//! This is one call of Hadoop RPC, on a connection that authenticates with the token of the block.
//! In an open cluster that token is empty, and the connection has no SASL.

use std::io;

use bytes::Bytes;
use metafs_hadoop_proto::common::rpc_response_header_proto::RpcStatusProto;
use metafs_hadoop_proto::common::rpc_sasl_proto::SaslState;
use metafs_hadoop_proto::common::{
    IpcConnectionContextProto, RequestHeaderProto, RpcKindProto, RpcRequestHeaderProto,
    RpcResponseHeaderProto, RpcSaslProto, TokenProto, UserInformationProto,
};
use metafs_hadoop_proto::hdfs::{
    ExtendedBlockProto, GetReplicaVisibleLengthRequestProto, GetReplicaVisibleLengthResponseProto,
};
use metafs_sasl::{Layer, Protection, digest};
use prost::Message;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

use crate::credentials::Credentials;

const PROTOCOL: &str = "org.apache.hadoop.hdfs.protocol.ClientDatanodeProtocol";

/// The headers of a connection of version 9, without and with SASL.
const PLAIN_HEADER: &[u8] = b"hrpc\x09\x00\x00";
const SASL_HEADER: &[u8] = b"hrpc\x09\x00\xDF";
const SASL_CALL: i32 = -33;
const CONTEXT_CALL: i32 = -3;

/// Maximum size of a response in bytes. An error contains a stack trace.
const MAX_RESPONSE: u32 = 32 << 10;

/// The DataNode's configuration decides. The call contains no path and no content.
const ANY_PROTECTION: &[Protection] =
    &[Protection::Privacy, Protection::Integrity, Protection::Authentication];

/// Returns the length that readers may see. The caller limits the time.
///
/// # Errors
/// The kind is `NotFound` if the DataNode has no replica.
pub async fn ask(
    mut stream: impl AsyncRead + AsyncWrite + Unpin,
    block: ExtendedBlockProto,
    token: &TokenProto,
) -> io::Result<u64> {
    let (layer, user_info) = if token.identifier.is_empty() {
        stream.write_all(PLAIN_HEADER).await?;
        (
            None,
            Some(UserInformationProto { effective_user: Some("metafs".into()), real_user: None }),
        )
    } else {
        (authenticate(&mut stream, token.into()).await?, None)
    };
    let context = IpcConnectionContextProto { user_info, protocol: Some(PROTOCOL.into()) };
    let method = RequestHeaderProto {
        method_name: "getReplicaVisibleLength".into(),
        declaring_class_protocol_name: PROTOCOL.into(),
        client_protocol_version: 1,
    };
    let mut call = method.encode_length_delimited_to_vec();
    GetReplicaVisibleLengthRequestProto { block }.encode_length_delimited(&mut call)?;
    let mut frames = frame(CONTEXT_CALL, &context.encode_length_delimited_to_vec());
    frames.extend(frame(0, &call));
    let response: GetReplicaVisibleLengthResponseProto = match layer {
        None => {
            stream.write_all(&frames).await?;
            receive(&mut stream).await?
        }
        Some(mut layer) => {
            let token = Some(layer.wrap(&frames).map_err(io::Error::other)?);
            let wrapped = exchange(&mut stream, sasl(SaslState::Wrap, token)).await?;
            let plain = layer.unwrap(wrapped.token()).map_err(io::Error::other)?;
            receive(&mut plain.as_slice()).await?
        }
    };
    // A replica that waits for its recovery has the length -1.
    match response.length.cast_signed() {
        0.. => Ok(response.length),
        _ => Err(io::Error::other("the replica waits for its recovery")),
    }
}

async fn authenticate(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    Credentials { name, password }: Credentials,
) -> io::Result<Option<Layer>> {
    stream.write_all(SASL_HEADER).await?;
    let offer = exchange(stream, sasl(SaslState::Negotiate, None)).await?;
    let auth = offer.auths.into_iter().find(|auth| auth.method == "TOKEN");
    let mut auth = auth.ok_or_else(|| io::Error::other("the DataNode accepts no block tokens"))?;
    let challenge = auth.challenge.take().unwrap_or_default();
    let (protocol, server, password) = (auth.protocol(), auth.server_id(), password.as_bytes());
    let (client, response) =
        digest::Client::respond(protocol, server, ANY_PROTECTION, &name, password, &challenge)
            .map_err(io::Error::other)?;
    let initiate = RpcSaslProto { auths: vec![auth], ..sasl(SaslState::Initiate, Some(response)) };
    let success = exchange(stream, initiate).await?;
    client.finish(success.token()).map_err(io::Error::other)
}

fn sasl(state: SaslState, token: Option<Vec<u8>>) -> RpcSaslProto {
    RpcSaslProto { state: state.into(), token, ..RpcSaslProto::default() }
}

async fn exchange(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    message: RpcSaslProto,
) -> io::Result<RpcSaslProto> {
    stream.write_all(&frame(SASL_CALL, &message.encode_length_delimited_to_vec())).await?;
    receive(stream).await
}

fn frame(call_id: i32, body: &[u8]) -> Vec<u8> {
    let header = RpcRequestHeaderProto {
        rpc_kind: Some(RpcKindProto::RpcProtocolBuffer.into()),
        rpc_op: Some(0),
        call_id,
        client_id: Bytes::from_static(&[0; 16]),
        ..RpcRequestHeaderProto::default()
    }
    .encode_length_delimited_to_vec();
    [&((header.len() + body.len()) as u32).to_be_bytes()[..], &header, body].concat()
}

async fn receive<M: Message + Default>(input: &mut (impl AsyncRead + Unpin)) -> io::Result<M> {
    let length = input.read_u32().await?;
    if length > MAX_RESPONSE {
        return Err(io::Error::other(format!("the response of the DataNode has {length} bytes")));
    }
    let mut frame = vec![0; length as usize];
    input.read_exact(&mut frame).await?;
    let mut rest = frame.as_slice();
    let header = RpcResponseHeaderProto::decode_length_delimited(&mut rest)?;
    if header.status == i32::from(RpcStatusProto::Success) {
        return Ok(M::decode_length_delimited(rest)?);
    }
    let kind = match header.exception_class_name().ends_with(".ReplicaNotFoundException") {
        true => io::ErrorKind::NotFound,
        false => io::ErrorKind::Other,
    };
    Err(io::Error::new(kind, header.error_msg().lines().next().unwrap_or_default()))
}
