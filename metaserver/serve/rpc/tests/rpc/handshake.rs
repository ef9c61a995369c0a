//! The start of a connection, and the errors for invalid ones.

use std::io::Read as _;

use metafs_namespace::settings::ProxyUser;
use metafs_namespace::{Format, Op, Settings};
use metafs_rpc::proto::common::rpc_response_header_proto::{
    RpcErrorCodeProto as Code, RpcStatusProto as Status,
};
use metafs_rpc::proto::common::rpc_sasl_proto::SaslState;
use metafs_rpc::proto::common::{IpcConnectionContextProto, RpcSaslProto, UserInformationProto};
use metafs_rpc::proto::hdfs::{GetFileInfoRequestProto, MkdirsRequestProto};
use metafs_rpc::wire;
use prost::Message as _;

use super::common::{CLIENT, Client, limits, start, start_with};

fn root_info() -> GetFileInfoRequestProto {
    GetFileInfoRequestProto { src: "/".into() }
}

#[test]
fn an_http_request_gets_hadoops_404() {
    let server = start();
    let mut client = Client::connect(&server);
    client.send(b"GET / HTTP/1.1\r\nHost: x\r\n\r\n");
    let mut text = String::new();
    let _ = client.stream.read_to_string(&mut text);
    assert!(text.starts_with("HTTP/1.1 404 Not Found\r\n"), "{text}");
    assert!(text.contains("Hadoop IPC port"), "{text}");
}

#[test]
fn a_newer_ipc_version_gets_a_version_mismatch() {
    let server = start();
    let mut client = Client::connect(&server);
    client.send(b"hrpc\x0a\x00\x00");
    let response = client.receive().unwrap();
    assert_eq!(response.header.status(), Status::Fatal);
    assert_eq!(response.header.error_detail(), Code::FatalVersionMismatch);
    assert_eq!(response.header.call_id, wire::NO_CALL.cast_unsigned());
    assert_eq!(
        response.exception(),
        (
            "VersionMismatch".into(),
            "Server IPC version 9 cannot communicate with client version 10".into()
        )
    );
    assert!(client.receive().is_none());
}

#[test]
fn older_ipc_versions_get_a_version_mismatch_in_their_format() {
    let server = start();
    let mut client = Client::connect(&server);
    client.send(b"hrpc\x07\x00\x00");
    let mut response = Vec::new();
    let _ = client.stream.read_to_end(&mut response);
    assert_eq!(&response[..8], &[0xff; 8]);
    let length = i32::from_be_bytes(response[8..12].try_into().unwrap()) as usize;
    assert_eq!(&response[12..12 + length], b"org.apache.hadoop.ipc.RPC$VersionMismatch");
}

#[test]
fn sasl_negotiation_continues_without_sasl() {
    let server = start();
    let mut client = Client::connect(&server);
    client.send(b"hrpc\x09\x00\xdf");
    let negotiate = RpcSaslProto { state: SaslState::Negotiate.into(), ..Default::default() };
    let header = wire::call_header(&[], wire::SASL_CALL, -1);
    client.send_request(&header, &[&negotiate.encode_to_vec()]);
    let response = client.receive().unwrap();
    assert_eq!(response.header.call_id, wire::SASL_CALL.cast_unsigned());
    assert_eq!(response.message::<RpcSaslProto>().state(), SaslState::Success);
    client.send_context("hdfs");
    assert_eq!(client.call("getFileInfo", &root_info()).header.status(), Status::Success);
}

#[test]
fn a_call_without_a_context_and_a_second_context_close_the_connection() {
    let server = start();
    let mut client = Client::connect(&server);
    client.send(&wire::connection_header());
    let response = client.call("getFileInfo", &root_info());
    assert_eq!(response.header.status(), Status::Fatal);
    assert_eq!(response.exception().1, "Connection context not established");
    assert!(client.receive().is_none());

    let mut client = Client::new(&server, "hdfs");
    client.send_context("hdfs");
    let response = client.receive().unwrap();
    assert_eq!(response.exception().1, "Connection context already processed");
    assert!(client.receive().is_none());
}

#[test]
fn impersonation_is_rejected() {
    let server = start();
    let mut client = Client::connect(&server);
    client.send(&wire::connection_header());
    let context = IpcConnectionContextProto {
        user_info: Some(UserInformationProto {
            effective_user: Some("joe".into()),
            real_user: Some("ann".into()),
        }),
        protocol: None,
    };
    let header = wire::call_header(&[], wire::CONTEXT_CALL, -1);
    client.send_request(&header, &[&context.encode_to_vec()]);
    let response = client.receive().unwrap();
    assert_eq!(response.header.error_detail(), Code::FatalUnauthorized);
    assert_eq!(
        response.exception(),
        ("AuthorizationException".into(), "User: ann is not allowed to impersonate joe".into())
    );
}

#[test]
fn a_proxy_user_gets_the_permissions_of_the_other_user_from_its_hosts_only() {
    let server = start_with(limits());
    let connect = || {
        let mut client = Client::connect(&server);
        client.send(&wire::connection_header());
        client.send_context_via("joe", Some("hdfs"));
        client
    };
    let allow_from = |host: &str| {
        let rules =
            ProxyUser { hosts: vec![host.into()], users: vec!["joe".into()], groups: Vec::new() };
        let settings =
            Settings { proxy_users: [("hdfs".into(), rules)].into(), ..Settings::default() };
        server.backend.apply(Op::SetSettings(Box::new(settings))).unwrap();
    };
    assert_eq!(connect().receive().unwrap().exception().0, "RetriableException");
    server.backend.apply(Op::SetSettings(Box::default())).unwrap();
    server.backend.apply(Op::RaiseFormat(Format::V4)).unwrap();
    for host in ["*", "127.0.0.0/8", "localhost"] {
        allow_from(host);
        let request = MkdirsRequestProto { src: "/d".into(), ..Default::default() };
        let (_, message) = connect().call("mkdirs", &request).exception();
        assert!(message.starts_with("Permission denied: user=joe,"), "{host}: {message}");
    }
    allow_from("127.0.0.2");
    let mut client = connect();
    let message = "Unauthorized connection for super-user: hdfs from IP /127.0.0.1";
    assert_eq!(
        client.receive().unwrap().exception(),
        ("AuthorizationException".into(), message.into())
    );
    assert!(client.receive().is_none());
}

#[test]
fn unknown_protocols_versions_and_methods_get_their_own_errors() {
    let server = start();
    let mut client = Client::new(&server, "hdfs");
    let response = client.call_protocol("org.example.Protocol", "x", &root_info());
    assert_eq!(response.header.error_detail(), Code::ErrorNoSuchProtocol);
    assert_eq!(response.exception().1, "Unknown protocol: org.example.Protocol");

    let response = client.call("getNothing", &root_info());
    assert_eq!(response.header.error_detail(), Code::ErrorNoSuchMethod);
    assert_eq!(
        response.exception().1,
        format!("Unknown method getNothing called on {CLIENT} protocol.")
    );

    let header = wire::call_header(&client.id, 77, 0);
    let request = metafs_rpc::proto::common::RequestHeaderProto {
        method_name: "getFileInfo".into(),
        declaring_class_protocol_name: CLIENT.into(),
        client_protocol_version: 2,
    };
    client.send_request(&header, &[&request.encode_to_vec(), &root_info().encode_to_vec()]);
    let response = client.receive().unwrap();
    assert_eq!(response.header.error_detail(), Code::ErrorRpcVersionMismatch);
    assert_eq!(
        response.exception().1,
        format!("Protocol {CLIENT} version mismatch. (client = 2, server = 1)")
    );
    // The connection stays open.
    assert_eq!(client.call("getFileInfo", &root_info()).header.status(), Status::Success);
}

#[test]
fn pings_are_ignored_and_all_concurrent_calls_are_answered() {
    let server = start();
    let mut client = Client::new(&server, "hdfs");
    let ping = wire::call_header(&client.id, wire::PING_CALL, -1);
    client.send_request(&ping, &[]);
    let sent: Vec<i32> =
        (0..200).map(|_| client.send_call(CLIENT, "getFileInfo", &root_info())).collect();
    client.send_request(&ping, &[]);
    let mut answered: Vec<i32> =
        sent.iter().map(|_| client.receive().unwrap().header.call_id.cast_signed()).collect();
    answered.sort_unstable();
    assert_eq!(answered, sent);
}

#[test]
fn another_rpc_kind_gets_an_error_and_the_connection_stays_open() {
    let server = start();
    let mut client = Client::new(&server, "hdfs");
    let mut header = wire::call_header(&client.id, 5, 0);
    header.rpc_kind = Some(1);
    client.send_request(&header, &[b"writable"]);
    let response = client.receive().unwrap();
    assert_eq!(response.header.status(), Status::Error);
    assert_eq!(client.call("getFileInfo", &root_info()).header.status(), Status::Success);
}
