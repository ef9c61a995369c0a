//! Tests the client with a server whose answers are fixed.

use std::io;

use metafs_hadoop_proto::common::RpcResponseHeaderProto;
use prost::Message as _;
use tokio::io::{AsyncReadExt as _, join, sink};

use super::{Connection, Login, Options, Response, wire};

fn frame(call_id: i32, result: Result<&str, &str>) -> Vec<u8> {
    let header = RpcResponseHeaderProto {
        call_id: call_id.cast_unsigned(),
        status: result.is_err().into(),
        exception_class_name: result.err().map(|_| "java.io.IOException".to_owned()),
        error_msg: result.err().map(str::to_owned),
        state_id: Some(5),
        ..RpcResponseHeaderProto::default()
    };
    let (mut out, body) = (Vec::new(), result.ok().map(|text| text.to_owned().encode_to_vec()));
    wire::put_response(&mut out, &header, body.as_deref());
    out
}

/// Returns the response to call 7, which arrives in two parts.
async fn receive(bytes: &[u8], split: usize) -> io::Result<Response<String>> {
    let (first, second) = bytes.split_at(split);
    let options = Options { max_response: 100, ..Options::new("p", &[0; 16], Login::Simple) };
    Connection::open(join(first.chain(second), sink()), options).await?.receive(7).await
}

#[tokio::test]
async fn a_response_may_arrive_in_parts_but_must_be_complete() {
    let bytes = frame(7, Ok("answer"));
    for split in 0..bytes.len() {
        let response = receive(&bytes, split).await.unwrap();
        assert_eq!((response.state_id, response.result), (Some(5), Ok("answer".to_owned())));
        let error = receive(&bytes[..split], 0).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::UnexpectedEof);
    }
}

#[tokio::test]
async fn only_an_exception_of_the_call_leaves_the_connection_usable() {
    let exception = receive(&frame(7, Err("why")), 0).await.unwrap().result.unwrap_err();
    assert_eq!((exception.name(), exception.message.as_str()), ("IOException", "why"));
    for (bytes, message) in [
        (frame(wire::CONTEXT_CALL, Err("why\n\tat Server")), "IOException: why"),
        (frame(8, Ok("answer")), "the response is for call 8, not 7"),
        (vec![0, 0, 0, 101], "a response has 101 bytes, and the limit is 100"),
    ] {
        assert_eq!(receive(&bytes, 0).await.unwrap_err().to_string(), message);
    }
}
