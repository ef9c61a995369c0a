//! Encodes requests from prepared parts, without allocations.
//!
//! They contain the same as those of Hadoop's client. Only the order of the header's fields
//! differs.

use metafs_e2e::rpc::CLIENT_PROTOCOL;
use metafs_rpc::proto::common::RequestHeaderProto;
use metafs_rpc::wire;
use prost::Message;

/// The tag of `RpcRequestHeaderProto.callId`.
const CALL_ID: u8 = 3 << 3;
/// The tag of `RpcRequestHeaderProto.stateId`.
const STATE_ID: u8 = 8 << 3;

/// A method of ClientProtocol, and the parts of its requests that do not change.
#[derive(Clone, Debug)]
pub struct Method {
    name: &'static str,
    /// The encoded `RequestHeaderProto`, with its length.
    header: Vec<u8>,
    /// The encoded fields after the paths.
    rest: Vec<u8>,
}

impl Method {
    /// `request` has all fields but the paths. If its first field is a path, it must be empty.
    pub fn new(name: &'static str, request: &impl Message) -> Self {
        let header = RequestHeaderProto {
            method_name: name.to_owned(),
            declaring_class_protocol_name: CLIENT_PROTOCOL.to_owned(),
            client_protocol_version: 1,
        };
        let rest = request.encode_to_vec();
        // Removes the empty path: tag 1 with length 0.
        let rest = rest.strip_prefix(&[0x0A, 0]).map_or(rest.clone(), <[u8]>::to_vec);
        Self { name, header: header.encode_length_delimited_to_vec(), rest }
    }

    pub fn name(&self) -> &'static str {
        self.name
    }

    /// Appends the fields after the paths.
    pub fn put_rest(&self, request: &mut Vec<u8>) {
        request.extend_from_slice(&self.rest);
    }
}

/// Appends a string field. `write` appends its value. The tag is below 16.
pub fn put_text(request: &mut Vec<u8>, tag: u8, write: impl FnOnce(&mut Vec<u8>)) {
    request.push(tag << 3 | 2);
    let start = request.len();
    request.push(0);
    write(request);
    let length = request.len() - start - 1;
    if let Ok(short @ ..0x80) = u8::try_from(length) {
        request[start] = short;
    } else {
        let mut encoded = Vec::new();
        prost::encoding::encode_varint(length as u64, &mut encoded);
        request.splice(start..=start, encoded);
    }
}

/// Appends a number field. The tag is below 16.
pub fn put_number(request: &mut Vec<u8>, tag: u8, value: u64) {
    request.push(tag << 3);
    prost::encoding::encode_varint(value, request);
}

/// Encodes the calls of a client.
#[derive(Clone, Debug)]
pub struct RequestEncoder {
    client_id: [u8; 16],
    /// The encoded fields of `RpcRequestHeaderProto` that do not change.
    header: Vec<u8>,
}

impl Default for RequestEncoder {
    /// Encodes the calls of a new client.
    fn default() -> Self {
        let client_id = *uuid::Uuid::new_v4().as_bytes();
        let encoded = wire::call_header(&client_id, 0, 0).encode_to_vec();
        // Removes the call id: 2 bytes after the fields for kind and operation. It becomes the last
        // field.
        let header = [&encoded[..4], &encoded[6..]].concat();
        Self { client_id, header }
    }
}

impl RequestEncoder {
    pub fn client_id(&self) -> &[u8; 16] {
        &self.client_id
    }

    /// Appends a call. `call_id` must fit into 31 bits.
    pub fn put_call(
        &self,
        out: &mut Vec<u8>,
        call_id: u32,
        state_id: Option<i64>,
        method: &Method,
        request: &[u8],
    ) {
        let start = out.len();
        // The length of the frame, and that of the header, which is below 128.
        out.extend_from_slice(&[0; 5]);
        out.extend_from_slice(&self.header);
        put_varint_field(out, CALL_ID, u64::from(call_id) << 1);
        if let Some(state_id) = state_id {
            put_varint_field(out, STATE_ID, state_id.cast_unsigned());
        }
        let header = out.len() - start - 5;
        out[start + 4] = header.to_le_bytes()[0];
        out.extend_from_slice(&method.header);
        prost::encoding::encode_varint(request.len() as u64, out);
        out.extend_from_slice(request);
        let length = u32::try_from(out.len() - start - 4).unwrap_or(u32::MAX);
        out[start..start + 4].copy_from_slice(&length.to_be_bytes());
    }
}

fn put_varint_field(out: &mut Vec<u8>, tag: u8, value: u64) {
    out.push(tag);
    prost::encoding::encode_varint(value, out);
}

#[cfg(test)]
mod tests {
    use bytes::{Buf as _, Bytes};
    use metafs_rpc::proto::common::RpcRequestHeaderProto;
    use metafs_rpc::proto::hdfs::RenameRequestProto;

    use super::*;

    #[test]
    fn a_long_string_has_a_length_of_several_bytes() {
        let (mut request, text) = (Vec::new(), "a".repeat(128));
        put_text(&mut request, 1, |out| out.extend_from_slice(text.as_bytes()));
        assert_eq!(request, text.encode_to_vec());
    }

    #[test]
    fn a_call_has_the_same_content_as_one_encoded_by_prost() {
        let method = Method::new("rename", &RenameRequestProto::default());
        let encoder = RequestEncoder::default();
        let mut request = Vec::new();
        put_text(&mut request, 1, |out| out.extend_from_slice(b"/a"));
        put_text(&mut request, 2, |out| out.extend_from_slice(b"/b"));
        for (call_id, state_id) in [(0, None), (77, Some(i64::MIN)), (1 << 30, Some(123_456))] {
            let mut out = b"before".to_vec();
            encoder.put_call(&mut out, call_id, state_id, &method, &request);
            let mut frame = Bytes::from(out).split_off(6);
            assert_eq!(frame.get_u32() as usize, frame.len());
            let header: RpcRequestHeaderProto = wire::take_message(&mut frame).expect("a header");
            let call_id = i32::try_from(call_id).expect("small");
            let mut expected = wire::call_header(&encoder.client_id, call_id, 0);
            expected.state_id = state_id;
            assert_eq!(header, expected);
            let called: RequestHeaderProto = wire::take_message(&mut frame).expect("a method");
            assert_eq!(called.method_name, "rename");
            let request: RenameRequestProto = wire::take_message(&mut frame).expect("a request");
            assert_eq!((request.src.as_str(), request.dst.as_str()), ("/a", "/b"));
            assert!(frame.is_empty());
        }
    }
}
