//! The framing of Hadoop RPC (`org.apache.hadoop.ipc.Server`, `RpcWritable`). Pure.
//!
//! A connection starts with a header of seven bytes. Frames follow. A frame starts with its length
//! in four bytes, and each message in it with its length as a varint. The server uses this
//! module too.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use metafs_hadoop_proto::common::rpc_request_header_proto::OperationProto;
use metafs_hadoop_proto::common::{
    RequestHeaderProto, RpcKindProto, RpcRequestHeaderProto, RpcResponseHeaderProto,
};
use prost::Message;

/// The first bytes of a connection.
pub const MAGIC: [u8; 4] = *b"hrpc";
/// The version of Hadoop RPC.
pub const VERSION: u8 = 9;
/// Length of the connection header: magic, version, service class, authentication method.
pub const HEADER_LEN: usize = 7;
/// The authentication method of a client without SASL.
pub const AUTH_NONE: u8 = 0;
/// The authentication method of a client that starts with SASL (-33).
pub const AUTH_SASL: u8 = 0xDF;

/// The call id of the connection context.
pub const CONTEXT_CALL: i32 = -3;
/// The call id of a ping.
pub const PING_CALL: i32 = -4;
/// The call id of SASL messages.
pub const SASL_CALL: i32 = -33;
/// The call id of an error that belongs to no call.
pub const NO_CALL: i32 = -1;

/// Why a message cannot be decoded.
#[derive(Debug, thiserror::Error)]
pub enum WireError {
    #[error("a message is truncated")]
    Truncated,
    /// The decoded message would need far more memory than its bytes.
    #[error("a message has more than {MAX_FIELDS} fields")]
    TooManyFields,
    #[error("a message has a field of an unknown type")]
    InvalidField,
    #[error(transparent)]
    Decode(#[from] prost::DecodeError),
}

/// Maximum number of fields of a message, repeated fields included.
///
/// An empty field has two bytes on the wire and about fifty when decoded. A concat has most fields:
/// one for each of up to `MAX_CONCAT_SOURCES` files.
const MAX_FIELDS: usize = 2 << 10;

/// Decodes a message.
pub fn decode<M: Message + Default>(message: impl Buf + AsRef<[u8]>) -> Result<M, WireError> {
    check_fields(message.as_ref())?;
    Ok(M::decode(message)?)
}

/// Counts the fields. Groups are errors: the decoder would skip them, and Hadoop has none.
#[inline]
fn check_fields(mut rest: &[u8]) -> Result<(), WireError> {
    let mut fields = 0;
    // A field has at least two bytes. So a short message has few enough, and most are short.
    while rest.len() > 2 * (MAX_FIELDS - fields) {
        take_field(&mut rest)?;
        fields += 1;
        if fields > MAX_FIELDS {
            return Err(WireError::TooManyFields);
        }
    }
    Ok(())
}

/// Splits an encoded message into its fields, as [`take_field`] returns them.
pub fn split(mut message: &[u8]) -> Result<Vec<(usize, &[u8])>, WireError> {
    let mut fields = Vec::new();
    while !message.is_empty() {
        if fields.len() == MAX_FIELDS {
            return Err(WireError::TooManyFields);
        }
        fields.push(take_field(&mut message)?);
    }
    Ok(fields)
}

/// Removes the first field of an encoded message. Returns its number, and its content: a string,
/// bytes, a message, or an encoded number.
#[inline]
pub fn take_field<'a>(message: &mut &'a [u8]) -> Result<(usize, &'a [u8]), WireError> {
    let key = take_length(message)?;
    let length = match key & 7 {
        0 => {
            let mut rest = *message;
            take_length(&mut rest)?;
            message.len() - rest.len()
        }
        1 => 8,
        2 => take_length(message)?,
        5 => 4,
        _ => return Err(WireError::InvalidField),
    };
    Ok((key >> 3, message.split_off(..length).ok_or(WireError::Truncated)?))
}

#[inline]
fn take_length(bytes: &mut &[u8]) -> Result<usize, WireError> {
    match **bytes {
        [small @ ..0x80, ref rest @ ..] => {
            *bytes = rest;
            Ok(small.into())
        }
        _ => Ok(prost::decode_length_delimiter(bytes)?),
    }
}

/// Like [`take`], for borrowed bytes.
#[inline]
pub fn take_slice<'a>(frame: &mut &'a [u8]) -> Result<&'a [u8], WireError> {
    let length = take_length(frame)?;
    frame.split_off(..length).ok_or(WireError::Truncated)
}

/// Removes the first length-delimited message from `frame`, and returns its bytes.
#[inline]
pub fn take(frame: &mut Bytes) -> Result<Bytes, WireError> {
    let mut rest = &frame[..];
    let length = take_slice(&mut rest)?.len();
    frame.advance(frame.len() - rest.len() - length);
    Ok(frame.split_to(length))
}

/// Removes the first length-delimited message from `frame`, and decodes it.
pub fn take_message<M: Message + Default>(frame: &mut Bytes) -> Result<M, WireError> {
    decode(take(frame)?)
}

/// Like [`take_message`], for borrowed bytes. The message does not keep their buffer alive.
#[inline]
pub fn take_copy<M: Message + Default>(frame: &mut &[u8]) -> Result<M, WireError> {
    decode(take_slice(frame)?)
}

/// Returns the size of `length` bytes together with their length.
#[inline]
fn delimited_len(length: usize) -> usize {
    length + prost::length_delimiter_len(length)
}

fn put(out: &mut impl BufMut, message: &impl Message) {
    // It fails only without room, and the buffers grow.
    let _ = message.encode_length_delimited(out);
}

/// Appends the frame of a response. `body` is the encoded message, unless the response is an error.
#[inline]
pub fn put_response(out: &mut Vec<u8>, header: &RpcResponseHeaderProto, body: Option<&[u8]>) {
    let body_len = body.map_or(0, |body| delimited_len(body.len()));
    let length = delimited_len(header.encoded_len()) + body_len;
    out.reserve(4 + length);
    // Responses are pages, so the length always fits.
    out.put_u32(u32::try_from(length).unwrap_or(u32::MAX));
    put(out, header);
    if let Some(body) = body {
        let _ = prost::encode_length_delimiter(body.len(), out);
        out.put_slice(body);
    }
}

/// Returns the header of a call.
pub fn call_header(client: &[u8], call: i32, retry: i32) -> RpcRequestHeaderProto {
    RpcRequestHeaderProto {
        rpc_kind: Some(RpcKindProto::RpcProtocolBuffer.into()),
        rpc_op: Some(OperationProto::RpcFinalPacket.into()),
        call_id: call,
        client_id: Bytes::copy_from_slice(client),
        retry_count: Some(retry),
        ..RpcRequestHeaderProto::default()
    }
}

/// Appends the frame of a request: the header, then the messages in `parts`.
pub fn put_request(out: &mut BytesMut, header: &RpcRequestHeaderProto, parts: &[&[u8]]) {
    let parts_len: usize = parts.iter().map(|part| delimited_len(part.len())).sum();
    let length = delimited_len(header.encoded_len()) + parts_len;
    out.reserve(4 + length);
    out.put_u32(u32::try_from(length).unwrap_or(u32::MAX));
    put(out, header);
    for part in parts {
        let _ = prost::encode_length_delimiter(part.len(), out);
        out.put_slice(part);
    }
}

/// Appends the frame of a call of `method` in `protocol`.
pub fn put_call(
    out: &mut BytesMut,
    header: &RpcRequestHeaderProto,
    protocol: &str,
    method: &str,
    request: &[u8],
) {
    let call = RequestHeaderProto {
        method_name: method.to_owned(),
        declaring_class_protocol_name: protocol.to_owned(),
        client_protocol_version: 1,
    };
    put_request(out, header, &[&call.encode_to_vec(), request]);
}

/// Returns the connection header of a client without SASL.
pub fn connection_header() -> [u8; HEADER_LEN] {
    let [a, b, c, d] = MAGIC;
    [a, b, c, d, VERSION, 0, AUTH_NONE]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn encoded_frames_are_decoded() {
        let mut out = BytesMut::new();
        let header = call_header(&[1; 16], 7, 0);
        put_call(&mut out, &header, "p", "m", b"request");
        let mut frame = out.freeze();
        let length = frame.get_u32() as usize;
        assert_eq!(length, frame.len());
        assert_eq!(take_message::<RpcRequestHeaderProto>(&mut frame).unwrap(), header);
        let call: RequestHeaderProto = take_message(&mut frame).unwrap();
        assert_eq!((call.method_name.as_str(), call.client_protocol_version), ("m", 1));
        assert_eq!(take(&mut frame).unwrap(), "request");
        assert!(frame.is_empty());
    }

    #[test]
    fn messages_with_too_many_fields_are_rejected_before_decoding() {
        // An empty field with the tag 2, as in getXAttrs and in ACLs.
        let empty = |count: usize| Bytes::from([0x12, 0].repeat(count));
        let decode = |bytes| decode::<RequestHeaderProto>(bytes);
        assert!(decode(empty(MAX_FIELDS)).is_ok());
        assert!(matches!(decode(empty(MAX_FIELDS + 1)), Err(WireError::TooManyFields)));
        assert!(matches!(decode(empty(4 << 20)), Err(WireError::TooManyFields)));
        // One long field is allowed.
        let long = RequestHeaderProto { method_name: "m".repeat(4 << 20), ..Default::default() };
        assert_eq!(decode(long.encode_to_vec().into()).unwrap(), long);
        // An empty group does not end the count.
        let grouped = [&[0x7b, 0x7c][..], &empty(4 << 20)].concat();
        assert!(matches!(decode(grouped.into()), Err(WireError::InvalidField)));
        for byte in [3, 7, 0xff] {
            let error = decode(vec![byte; 4 << 20].into()).unwrap_err();
            assert!(
                matches!(error, WireError::Decode(_) | WireError::InvalidField),
                "{byte}: {error}"
            );
        }
    }

    #[test]
    fn truncated_messages_are_errors() {
        for bytes in [&b""[..], b"\x05abcd", b"\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff"] {
            assert!(take(&mut Bytes::copy_from_slice(bytes)).is_err());
        }
    }
}
