//! Decodes responses. Pure.

use std::io;

use metafs_hadoop_proto::common::RpcResponseHeaderProto;
use metafs_hadoop_proto::common::rpc_response_header_proto::RpcStatusProto;
use prost::Message;

/// An exception in a response.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{class}: {message}")]
pub struct Exception {
    /// The full name of the Java class.
    pub class: String,
    pub message: String,
}

impl Exception {
    /// The name of the class without its package.
    pub fn name(&self) -> &str {
        self.class.rsplit(['.', '$']).next().unwrap_or(&self.class)
    }
}

/// Keeps the first line of the message. A stack trace follows it.
impl From<Exception> for io::Error {
    fn from(exception: Exception) -> Self {
        let line = exception.message.lines().next().unwrap_or_default();
        Self::other(format!("{}: {line}", exception.name()))
    }
}

/// The answer to a call.
#[derive(Debug)]
pub struct Response<M> {
    pub call_id: i32,
    /// The state id of the server.
    pub state_id: Option<i64>,
    pub result: Result<M, Exception>,
}

impl<M: Message + Default> Response<M> {
    pub(super) fn decode(mut frame: &[u8]) -> io::Result<Self> {
        let header = RpcResponseHeaderProto::decode_length_delimited(&mut frame)?;
        let result = match header.status == i32::from(RpcStatusProto::Success) {
            true => Ok(M::decode_length_delimited(frame)?),
            false => Err(Exception {
                class: header.exception_class_name.unwrap_or_default(),
                message: header.error_msg.unwrap_or_default(),
            }),
        };
        Ok(Self { call_id: header.call_id.cast_signed(), state_id: header.state_id, result })
    }
}
