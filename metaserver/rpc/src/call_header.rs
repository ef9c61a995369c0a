//! The header of a request, and the headers of its responses. Pure.
//!
//! Every call has them, so they do not go through the generated messages. Tests compare the two.

use smallvec::SmallVec;

use crate::encoder::Encoder;
use crate::error::RpcError;
use crate::proto::common::rpc_response_header_proto::RpcStatusProto as Status;
use crate::wire::{self, WireError};

/// Maximum length of a client id, because each response repeats it. Hadoop's ids have 16 bytes.
pub(crate) const MAX_CLIENT_ID_LEN: usize = 64;

/// The fields of an `RpcRequestHeaderProto` that the server uses.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct CallHeader {
    pub(crate) rpc_kind: Option<i32>,
    pub(crate) rpc_op: Option<i32>,
    pub(crate) call_id: i32,
    /// Has at most one byte more than [`MAX_CLIENT_ID_LEN`].
    pub(crate) client_id: SmallVec<[u8; 16]>,
    pub(crate) retry_count: i32,
    pub(crate) state_id: Option<i64>,
}

impl CallHeader {
    /// Returns a header that has only the id of a call.
    pub(crate) fn new(call_id: i32) -> Self {
        let client_id = SmallVec::new();
        Self { rpc_kind: None, rpc_op: None, call_id, client_id, retry_count: -1, state_id: None }
    }

    /// Removes the header from the front of `frame`.
    pub(crate) fn take(frame: &mut &[u8]) -> Result<Self, WireError> {
        let (mut message, mut header) = (wire::take_slice(frame)?, Self::new(0));
        wire::check_fields(message)?;
        while !message.is_empty() {
            let (field, mut content) = wire::take_field(&mut message)?;
            let mut number = || wire::take_varint(&mut content);
            match field {
                1 => header.rpc_kind = Some(number()? as i32),
                2 => header.rpc_op = Some(number()? as i32),
                3 => header.call_id = from_zigzag(number()? as u32),
                4 => {
                    let length = content.len().min(MAX_CLIENT_ID_LEN + 1);
                    header.client_id = SmallVec::from_slice(&content[..length]);
                }
                5 => header.retry_count = from_zigzag(number()? as u32),
                8 => header.state_id = Some(number()? as i64),
                _ => {}
            }
        }
        Ok(header)
    }

    /// Appends the frame of the response: the encoded message, or an error.
    pub(crate) fn put_response(
        &self,
        out: &mut Vec<u8>,
        result: Result<&[u8], &RpcError>,
        state_id: u64,
    ) {
        /// Enough for the length and the header of a success.
        const HEADER_SIZE: usize = 64 + MAX_CLIENT_ID_LEN;
        out.reserve(HEADER_SIZE + result.map_or(0, <[u8]>::len));
        let frame = out.len();
        out.extend_from_slice(&[0; 4]);
        let mut encoder = Encoder(out);
        let header = encoder.begin_delimited();
        self.put_response_header(&mut encoder, result.err(), state_id);
        encoder.end_message(header);
        if let Ok(body) = result {
            encoder.delimited(body);
        }
        // Responses are pages, so the length always fits.
        let length = u32::try_from(out.len() - frame - 4).unwrap_or(u32::MAX);
        out[frame..frame + 4].copy_from_slice(&length.to_be_bytes());
    }

    /// Appends the fields of an `RpcResponseHeaderProto`.
    fn put_response_header(&self, out: &mut Encoder<'_>, error: Option<&RpcError>, state_id: u64) {
        let status = match error {
            None => Status::Success,
            Some(RpcError { fatal: false, .. }) => Status::Error,
            Some(RpcError { fatal: true, .. }) => Status::Fatal,
        };
        out.number(1, self.call_id.cast_unsigned().into());
        out.number(2, status as u64);
        out.number(3, wire::VERSION.into());
        if let Some(error) = error {
            out.bytes(4, error.class.as_bytes());
            out.bytes(5, error.message.as_bytes());
            out.number(6, error.code as u64);
        }
        out.bytes(7, &self.client_id);
        out.number(8, to_zigzag(self.retry_count).into());
        out.number(9, state_id.min(i64::MAX.cast_unsigned()));
    }
}

/// Decodes a `sint32`.
fn from_zigzag(number: u32) -> i32 {
    (number >> 1).cast_signed() ^ -(number & 1).cast_signed()
}

/// Encodes a `sint32`.
fn to_zigzag(number: i32) -> u32 {
    ((number << 1) ^ (number >> 31)).cast_unsigned()
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;
    use prost::Message as _;

    use super::*;
    use crate::proto::common::{
        RpcCallerContextProto, RpcRequestHeaderProto, RpcResponseHeaderProto,
    };

    prop_compose! {
        fn request_header()(
            (rpc_kind, rpc_op, retry_count) in any::<(Option<i32>, Option<i32>, Option<i32>)>(),
            (call_id, state_id) in any::<(i32, Option<i64>)>(),
            (context, router_federated_state) in any::<(Option<String>, Option<Vec<u8>>)>(),
            client_id in vec(any::<u8>(), 0..=MAX_CLIENT_ID_LEN),
        ) -> RpcRequestHeaderProto {
            let caller_context =
                context.map(|context| RpcCallerContextProto { context, signature: None });
            let (client_id, trace_info) = (client_id.into(), None);
            RpcRequestHeaderProto {
                rpc_kind, rpc_op, call_id, client_id, retry_count, trace_info, caller_context,
                state_id, router_federated_state,
            }
        }
    }

    fn decoded(request: &RpcRequestHeaderProto) -> CallHeader {
        let frame = [&request.encode_length_delimited_to_vec(), &b"rest"[..]].concat();
        let mut rest = &frame[..];
        let header = CallHeader::take(&mut rest).unwrap();
        assert_eq!(rest, b"rest");
        header
    }

    proptest! {
        #[test]
        fn header_has_the_fields_of_the_generated_message(request in request_header()) {
            let RpcRequestHeaderProto { rpc_kind, rpc_op, call_id, state_id, .. } = request;
            let (client_id, retry_count) = (request.client_id[..].into(), request.retry_count());
            let expected =
                CallHeader { rpc_kind, rpc_op, call_id, client_id, retry_count, state_id };
            prop_assert_eq!(decoded(&request), expected);
        }

        #[test]
        fn response_has_the_bytes_of_the_generated_message(
            request in request_header(),
            state_id: u64,
            body in vec(any::<u8>(), 0..300),
            error in proptest::option::of((".{0,300}", any::<bool>())),
        ) {
            let error = error
                .map(|(message, fatal)| RpcError { fatal, ..RpcError::invalid_header(message) });
            let status = |error: &RpcError| if error.fatal { Status::Fatal } else { Status::Error };
            let header = RpcResponseHeaderProto {
                call_id: request.call_id.cast_unsigned(),
                status: error.as_ref().map_or(Status::Success, status).into(),
                server_ipc_version_num: Some(wire::VERSION.into()),
                exception_class_name: error.as_ref().map(|error| error.class.to_owned()),
                error_msg: error.as_ref().map(|error| error.message.clone()),
                error_detail: error.as_ref().map(|error| error.code.into()),
                client_id: Some(request.client_id.clone()),
                retry_count: Some(request.retry_count()),
                state_id: Some(i64::try_from(state_id).unwrap_or(i64::MAX)),
                ..RpcResponseHeaderProto::default()
            };
            let result = error.as_ref().map_or(Ok(&body[..]), Err);
            let (mut expected, mut actual) = (b"before".to_vec(), b"before".to_vec());
            wire::put_response(&mut expected, &header, result.ok());
            decoded(&request).put_response(&mut actual, result, state_id);
            prop_assert_eq!(actual, expected);
        }

        #[test]
        fn arbitrary_bytes_cause_no_panic(message in vec(any::<u8>(), 0..40)) {
            let frame = [&[message.len() as u8], &message[..]].concat();
            let _ = CallHeader::take(&mut &frame[..]);
        }
    }
}
