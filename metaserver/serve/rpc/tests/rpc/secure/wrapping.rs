//! Integrity and privacy.

use std::io::Write as _;

use bytes::BytesMut;
use metafs_sasl::Protection::{Integrity, Privacy};
use prost::Message as _;

use super::*;
use crate::common::{CLIENT, wrap};

fn calls(count: i32) -> BytesMut {
    let mut out = BytesMut::new();
    for call in 0..count {
        let header = wire::call_header(&[], call, 0);
        wire::put_call(&mut out, &header, CLIENT, "getFileInfo", &root().encode_to_vec());
    }
    out
}

#[test]
fn a_piece_may_have_many_calls_or_a_part_of_one() {
    let server = start(&ALL);
    for protection in ALL {
        let mut client = client(&server, "joe", protection);
        for (count, size) in [(2, 1), (30, 131), (1100, usize::MAX)] {
            calls(count).chunks(size).for_each(|piece| client.send(piece));
            client.send(&[]);
            for _ in 0..count {
                let info: GetFileInfoResponseProto = client.receive().unwrap().message();
                assert!(info.fs.is_some());
            }
        }
    }
}

#[test]
fn an_unwrapped_altered_or_repeated_request_ends_the_connection() {
    let server = start(&ALL);
    for protection in [Integrity, Privacy] {
        for fault in ["unwrapped", "altered", "repeated"] {
            let mut client = client(&server, "victim", protection);
            let mut frame = wrap(client.layer.as_mut().unwrap(), &calls(1));
            match fault {
                "unwrapped" => frame = calls(1),
                "altered" => frame[60] ^= 1,
                _ => {
                    client.stream.write_all(&frame).unwrap();
                    client.receive().unwrap();
                }
            }
            client.stream.write_all(&frame).unwrap();
            assert_closed(&mut client);
        }
    }
    let mut client = log_in(&server, &token(&server, "victim"), Privacy).unwrap();
    let layer = client.layer.take();
    client.send_context("victim");
    client.layer = layer;
    assert!(client.receive().unwrap().exception().1.contains("has agreed on privacy"));
    await_denials("victim (auth:TOKEN)", 7);
}

#[test]
fn a_piece_above_the_limit_ends_the_connection_before_it_has_arrived() {
    let server = start(&ALL);
    let mut client = client(&server, "joe", Integrity);
    let (_, message) = client.call("getFileInfo", &vec![0_u8; 257 << 10]).exception();
    assert!(message.contains("longer than maximum"), "{message}");
    assert_works(&mut client);
    client.stream.write_all(&[&(1_u32 << 20).to_be_bytes()[..], &[0; 4096]].concat()).unwrap();
    assert_closed(&mut client);
}
