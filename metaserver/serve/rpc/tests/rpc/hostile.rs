//! Invalid input and slow clients: no panic, bounded memory, and other clients are still served.

use std::io::Write as _;
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use bytes::BytesMut;
use metafs_ports::Capacity;
use metafs_rpc::proto::hdfs::{
    GetFileInfoRequestProto, GetListingRequestProto, GetListingResponseProto,
};
use metafs_rpc::wire;
use proptest::prelude::*;
use prost::Message as _;

use super::common::{CLIENT, Client, Server, limits, start, start_with, start_with_capacity};

fn root_info() -> GetFileInfoRequestProto {
    GetFileInfoRequestProto { src: "/".into() }
}

/// Returns what a valid client sends: header, context, a ping and two calls.
fn valid_session() -> Vec<u8> {
    let mut out = BytesMut::from(&wire::connection_header()[..]);
    let context = metafs_rpc::proto::common::IpcConnectionContextProto {
        user_info: Some(metafs_rpc::proto::common::UserInformationProto {
            effective_user: Some("hdfs".into()),
            real_user: None,
        }),
        protocol: Some(CLIENT.into()),
    };
    let id = [9; 16];
    let header = |call| wire::call_header(&id, call, 0);
    wire::put_request(&mut out, &header(wire::CONTEXT_CALL), &[&context.encode_to_vec()]);
    wire::put_request(&mut out, &header(wire::PING_CALL), &[]);
    for call in 0..2 {
        wire::put_call(
            &mut out,
            &header(call),
            CLIENT,
            "getFileInfo",
            &root_info().encode_to_vec(),
        );
    }
    out.to_vec()
}

fn shared_server() -> &'static Server {
    static SERVER: OnceLock<Server> = OnceLock::new();
    SERVER.get_or_init(|| {
        let server = start_with(metafs_rpc::Limits {
            handshake_timeout: Duration::from_millis(50),
            frame_timeout: Duration::from_millis(50),
            idle_timeout: Duration::from_millis(50),
            ..limits()
        });
        let op = metafs_namespace::Op::SetSettings(Box::default());
        server.backend.apply(op).unwrap();
        server
    })
}

/// Sends `bytes`, and waits until the server closes the connection.
fn send_raw(server: &Server, bytes: &[u8]) {
    let mut client = Client::connect(server);
    let _ = client.stream.write_all(bytes);
    let mut sink = Vec::new();
    let _ = std::io::Read::read_to_end(&mut client.stream, &mut sink);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, ..ProptestConfig::default() })]

    #[test]
    fn invalid_sessions_end_and_other_clients_are_served(
        flips in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 0..6),
        cut in prop::option::of(any::<prop::sample::Index>()),
        more in prop::collection::vec(any::<u8>(), 0..40),
    ) {
        let mut bytes = valid_session();
        for (at, value) in flips {
            let at = at.index(bytes.len());
            bytes[at] = value;
        }
        if let Some(cut) = cut {
            bytes.truncate(cut.index(bytes.len()));
        }
        bytes.extend(more);
        let server = shared_server();
        send_raw(server, &bytes);
        let mut other = Client::new(server, "hdfs");
        let response = other.call("getFileInfo", &root_info());
        prop_assert!(response.header.exception_class_name.is_none());
    }

    #[test]
    fn random_bytes_cause_no_panic(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
        let mut frame = bytes::Bytes::from(bytes);
        while wire::take(&mut frame).is_ok() && !frame.is_empty() {}
    }
}

#[test]
fn invalid_frame_lengths_close_the_connection() {
    let server = start();
    for length in [-5_i32, i32::MAX] {
        let mut client = Client::new(&server, "hdfs");
        client.send(&length.to_be_bytes());
        assert!(client.receive().is_none(), "{length}");
    }
    // An empty frame has no header.
    let mut client = Client::new(&server, "hdfs");
    client.send(&0_i32.to_be_bytes());
    assert_eq!(client.receive().unwrap().exception().0, "FatalRpcServerException");
}

#[test]
fn silent_clients_and_incomplete_requests_time_out() {
    let server = start_with(metafs_rpc::Limits {
        handshake_timeout: Duration::from_millis(500),
        frame_timeout: Duration::from_millis(500),
        ..limits()
    });
    let mut silent = Client::connect(&server);
    let mut incomplete = Client::new(&server, "hdfs");
    incomplete.send(&100_i32.to_be_bytes());
    incomplete.send(b"just a part");
    let start_time = Instant::now();
    assert!(silent.receive().is_none());
    assert!(incomplete.receive().is_none());
    assert!(start_time.elapsed() < Duration::from_secs(8));
}

#[test]
fn a_client_that_does_not_read_times_out_and_others_are_served() {
    let server = start_with(metafs_rpc::Limits {
        write_timeout: Duration::from_millis(300),
        max_calls: 64,
        ..limits()
    });
    server.backend.apply(metafs_namespace::Op::SetSettings(Box::default())).unwrap();
    let mut greedy = Client::new(&server, "hdfs");
    greedy.stream.set_write_timeout(Some(Duration::from_secs(10))).unwrap();
    // The error repeats the invalid path, so that even a slow server soon fills the socket.
    let request = GetFileInfoRequestProto { src: "x".repeat(2000) };
    assert!(greedy.call("getFileInfo", &request).header.encoded_len() > 1000);
    let mut out = BytesMut::new();
    for call in 0..200 {
        let header = wire::call_header(&greedy.id, call, 0);
        wire::put_call(&mut out, &header, CLIENT, "getFileInfo", &request.encode_to_vec());
    }
    // Responses fill the socket first, and then the server accepts no more calls.
    let start_time = Instant::now();
    while greedy.stream.write_all(&out).is_ok() {
        assert!(start_time.elapsed() < Duration::from_secs(60), "the connection never timed out");
    }
    let mut other = Client::new(&server, "hdfs");
    assert!(other.call("getFileInfo", &root_info()).header.exception_class_name.is_none());
}

/// Returns a getFileInfo call of about `length` bytes.
fn long_call(client: &mut Client, length: usize) -> Vec<u8> {
    client.last_call += 1;
    let header = wire::call_header(&client.id, client.last_call, 0);
    let request = GetFileInfoRequestProto { src: "x".repeat(length) };
    let mut out = BytesMut::new();
    wire::put_call(&mut out, &header, CLIENT, "getFileInfo", &request.encode_to_vec());
    out.to_vec()
}

fn is_served(client: &mut Client) -> bool {
    client.call("getFileInfo", &root_info()).header.exception_class_name.is_none()
}

/// Starts a server with `memory` bytes for large requests and responses.
fn start_with_memory(memory: usize, limits: metafs_rpc::Limits) -> Server {
    let server = start_with_capacity(limits, Capacity { connections: 200, memory });
    server.backend.apply(metafs_namespace::Op::SetSettings(Box::default())).unwrap();
    server
}

#[test]
fn a_request_above_the_limit_gets_an_error_and_the_connection_stays_open() {
    let server = start();
    let mut client = Client::new(&server, "hdfs");
    for length in [64 << 10, 5 << 20] {
        let request = long_call(&mut client, length);
        client.send(&request);
        let response = client.receive().expect("a response");
        assert_eq!(response.header.call_id, client.last_call.cast_unsigned());
        let (class, message) = response.exception();
        assert_eq!(class, "IOException");
        assert!(message.contains("longer than maximum configured RPC length 65536"), "{message}");
        assert!(is_served(&mut client));
    }
}

#[test]
fn incomplete_requests_use_no_more_than_the_shared_memory() {
    let limits = metafs_rpc::Limits { max_frame: 2 << 20, ..limits() };
    let server = start_with_memory(4 << 20, limits);
    let mut stuck: Vec<Client> = (0..20).map(|_| Client::new(&server, "hdfs")).collect();
    let mut rests = Vec::new();
    for client in &mut stuck {
        let mut request = long_call(client, 1 << 20);
        rests.push(request.split_off(1 << 20));
        client.send(&request);
    }
    // Other clients are served.
    let mut other = Client::new(&server, "hdfs");
    assert!(is_served(&mut other));
    let mut rejected = 0;
    for (client, rest) in stuck.iter_mut().zip(rests) {
        client.send(&rest);
        let (class, message) = client.receive().expect("a response").exception();
        match class.as_str() {
            "RetriableException" => rejected += 1,
            // The request was accepted, and its path is invalid.
            _ => assert!(!message.contains("memory"), "{class} {message}"),
        }
        assert!(is_served(client), "after {class}");
    }
    assert!((15..20).contains(&rejected), "{rejected} of 20 were rejected");
}

/// Creates a directory with `count` entries. Returns the request to list it, whose response has 260
/// bytes for each entry.
fn large_directory(server: &Server, count: usize) -> GetListingRequestProto {
    let name = "n".repeat(200);
    for index in 0..count {
        let path = format!("/d/{name}{index:03}");
        let mkdirs = metafs_namespace::Mutation::Mkdirs {
            path,
            permission: 0o755,
            unmasked: None,
            create_parent: true,
        };
        let caller = metafs_namespace::Settings::default().caller("hdfs");
        server.backend.apply(metafs_namespace::Op::Client(caller, mkdirs)).unwrap();
    }
    GetListingRequestProto { src: "/d".into(), start_after: vec![], need_location: false }
}

#[test]
fn responses_of_concurrent_calls_use_no_more_than_the_shared_memory() {
    const CALLS: usize = 1000;
    let server = start_with_memory(2 << 20, limits());
    // The responses have 15.6 MB. The server's socket buffers 4 MB of it, the client's very little.
    let listing = large_directory(&server, 60);
    let paused = server.backend.pause_queries();
    let mut slow = Client::new(&server, "hdfs");
    socket2::SockRef::from(&slow.stream).set_recv_buffer_size(64 << 10).unwrap();
    for _ in 0..CALLS {
        slow.send_call(CLIENT, "getListing", &listing);
    }
    server.wait_for_calls(CALLS);
    drop(paused);
    // All calls finish at once, and the client has read nothing yet.
    server.wait_for_calls(0);
    let mut rejected = 0;
    for _ in 0..CALLS {
        let response = slow.receive().expect("a response");
        if response.header.exception_class_name.is_some() {
            assert_eq!(response.exception().0, "RetriableException");
            rejected += 1;
        }
    }
    assert!((1..CALLS).contains(&rejected), "{rejected} of {CALLS} were rejected");
    let listed: GetListingResponseProto = slow.call("getListing", &listing).message();
    assert_eq!(listed.dir_list.unwrap().partial_listing.len(), 60);
}

#[test]
fn unread_responses_use_no_more_than_the_shared_memory() {
    let server = start_with_memory(2 << 20, limits());
    let listing = large_directory(&server, 1000);
    let mut reader = Client::new(&server, "hdfs");
    let mut slow = Vec::new();
    // Each client requests 30 MB and reads nothing, until the memory is exhausted.
    loop {
        let mut client = Client::new(&server, "hdfs");
        for _ in 0..100 {
            client.send_call(CLIENT, "getListing", &listing);
        }
        slow.push(client);
        assert!(slow.len() < 50, "the memory is never exhausted");
        let response = reader.call("getListing", &listing);
        if response.header.exception_class_name.is_some() {
            assert_eq!(response.exception().0, "RetriableException");
            break;
        }
    }
    assert!(is_served(&mut reader));
    drop(slow);
    let start_time = Instant::now();
    while reader.call("getListing", &listing).header.exception_class_name.is_some() {
        assert!(start_time.elapsed() < Duration::from_secs(20), "the memory was not released");
    }
    let listed: GetListingResponseProto = reader.call("getListing", &listing).message();
    assert_eq!(listed.dir_list.unwrap().partial_listing.len(), 1000);
}

#[test]
fn a_slow_client_with_steady_progress_is_served() {
    let server = start_with(metafs_rpc::Limits {
        frame_timeout: Duration::from_millis(600),
        write_timeout: Duration::from_millis(600),
        ..limits()
    });
    server.backend.apply(metafs_namespace::Op::SetSettings(Box::default())).unwrap();
    let mut client = Client::new(&server, "hdfs");
    let request = long_call(&mut client, 6000);
    // This takes 2 seconds, three times the maximum pause.
    for part in request.chunks(300) {
        client.send(part);
        std::thread::sleep(Duration::from_millis(100));
    }
    assert!(client.receive().is_some());
    // Single bytes are too slow.
    let request = long_call(&mut client, 6000);
    let start_time = Instant::now();
    for byte in request.chunks(1) {
        if client.stream.write_all(byte).is_err() {
            break;
        }
        assert!(start_time.elapsed() < Duration::from_secs(10), "the connection never timed out");
        std::thread::sleep(Duration::from_millis(100));
    }
}
