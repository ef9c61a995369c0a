//! Calls that Hadoop's Router makes for its clients.

use bytes::BytesMut;
use metafs_namespace::settings::ProxyUser;
use metafs_namespace::{Format, Op, Settings};
use metafs_rpc::proto::common::{GetServiceStatusResponseProto, RpcCallerContextProto};
use metafs_rpc::proto::hdfs::{DeleteRequestProto, DeleteResponseProto, MkdirsRequestProto};
use metafs_rpc::wire;
use prost::Message as _;

use super::common::{CLIENT, Client, HA, Server, start};

/// Deletes `/d` over a new connection of `via`, which says that it forwards the call `number`.
fn delete(server: &Server, via: &str, number: i32) -> bool {
    let mut client = Client::connect(server);
    client.send(&wire::connection_header());
    client.send_context_via("hdfs", Some(via));
    let text = format!("clientIp:127.0.0.9,clientId:{:032x},clientCallId:{number},CLI", 77);
    let mut header = wire::call_header(&client.id, 1, 0);
    header.caller_context =
        Some(Box::new(RpcCallerContextProto { context: text.into(), signature: None }));
    let request = DeleteRequestProto { src: "/d".into(), recursive: false };
    let mut out = BytesMut::new();
    wire::put_call(&mut out, &header, CLIENT, "delete", &request.encode_to_vec());
    client.send(&out);
    client.receive().unwrap().message::<DeleteResponseProto>().result
}

#[test]
fn a_call_that_is_repeated_through_a_proxy_user_gets_its_first_answer() {
    let server = start();
    server.backend.apply(Op::RaiseFormat(Format::V4)).unwrap();
    let rules = ProxyUser { hosts: vec!["*".into()], users: vec!["*".into()], groups: Vec::new() };
    let settings =
        Settings { proxy_users: [("router".into(), rules)].into(), ..Settings::default() };
    server.backend.apply(Op::SetSettings(Box::new(settings))).unwrap();
    let request = MkdirsRequestProto { src: "/d".into(), ..Default::default() };
    Client::new(&server, "hdfs").call("mkdirs", &request).message::<()>();

    assert!(delete(&server, "router", 5));
    assert!(delete(&server, "router", 5), "the same call");
    assert!(!delete(&server, "router", 6), "the next call");
    assert!(!delete(&server, "hdfs", 5), "only a proxy user is believed");

    let top = server.load.top(1);
    let counted = [top.users, top.caller_contexts]
        .map(|list| Vec::from_iter(list.into_iter().map(|entry| (entry.name, entry.calls))));
    assert_eq!(
        counted,
        [[("hdfs".to_owned(), 5)], [("CLI".to_owned(), 4)]],
        "the end user and the job"
    );
}

#[test]
fn any_user_learns_the_state_and_the_version_of_a_server() {
    let server = start();
    let mut joe = Client::new(&server, "joe");
    joe.call_protocol(HA, "getServiceStatus", &()).message::<GetServiceStatusResponseProto>();
    let protocol = "org.apache.hadoop.hdfs.server.protocol.NamenodeProtocol";
    joe.call_protocol(protocol, "versionRequest", &()).message::<()>();
}
