//! The order in which a busy server answers. The state id of a response counts the writes before it.

use std::sync::mpsc;

use bytes::BytesMut;
use metafs_namespace::{Format, Op, Settings};
use metafs_ports::Capacity;
use metafs_rpc::proto::hdfs::{
    GetXAttrsRequestProto, MkdirsRequestProto, SetXAttrRequestProto, XAttrProto,
};
use metafs_rpc::{Limits, wire};
use prost::Message;

use super::common::{CLIENT, Client, HA, Server, start_with_threads};

/// Calls on each connection of a flood.
const CALLS: i32 = 200;

fn start(memory: usize) -> Server {
    let server = start_with_threads(Limits::default(), Capacity { connections: 1000, memory }, 1);
    let user_weights = [("hbase".into(), 20)].into();
    let settings = Settings { user_weights, permissions_enabled: false, ..Settings::default() };
    server.backend.apply(Op::RaiseFormat(Format::NEWEST)).unwrap();
    server.backend.apply(Op::SetSettings(Box::new(settings))).unwrap();
    server
}

fn connect(server: &Server, user: &str, count: usize) -> Vec<Client> {
    let connect = |_| {
        let mut client = Client::new(server, user);
        client.stream.set_nodelay(true).unwrap();
        client.call("msync", &()).message::<()>();
        client
    };
    (0..count).map(connect).collect()
}

/// Keeps the server's only thread until the result is dropped.
fn pause(server: &Server) -> mpsc::SyncSender<()> {
    let (sender, receiver) = mpsc::sync_channel(0);
    server.spawn(async move { receiver.iter().for_each(drop) });
    sender.send(()).unwrap();
    sender
}

fn flood(clients: &mut [Client], method: &str, request: &impl Message) {
    for client in clients {
        let mut calls = BytesMut::new();
        for call in 100..100 + CALLS {
            let header = wire::call_header(&client.id, call, 0);
            wire::put_call(&mut calls, &header, CLIENT, method, &request.encode_to_vec());
        }
        client.send(&calls);
    }
}

fn mkdirs() -> MkdirsRequestProto {
    MkdirsRequestProto { src: "/d".into(), ..Default::default() }
}

#[test]
fn calls_pass_one_of_their_connection_that_waits_for_the_disk() {
    let server = start(64 << 20);
    let mut client = Client::new(&server, "ann");
    let disk = server.backend.hold_next_query();
    let cold = client.send_call(CLIENT, "msync", &());
    disk.send(()).unwrap();
    client.call("msync", &()).message::<()>();
    client.call("mkdirs", &mkdirs()).message::<()>();
    drop(disk);
    writes_before(&mut client, cold);
}

fn writes_before(client: &mut Client, call: i32) -> i64 {
    loop {
        let response = client.receive().unwrap();
        response.message::<()>();
        if response.header.call_id == call.cast_unsigned() {
            return response.header.state_id.unwrap();
        }
    }
}

#[test]
fn renewals_health_checks_and_datanodes_pass_the_flood_on_their_own_connection() {
    let server = start(512 << 20);
    let mut etl = connect(&server, "etl", 200);
    let paused = pause(&server);
    flood(&mut etl, "mkdirs", &mkdirs());
    let datanode = "org.apache.hadoop.hdfs.server.protocol.DatanodeProtocol";
    let calls = [
        etl[0].send_call(CLIENT, "renewLease", &"holder".to_owned()),
        etl[1].send_call(HA, "getServiceStatus", &()),
        etl[2].send_call(datanode, "versionRequest", &()),
    ];
    drop(paused);
    for (client, call) in etl.iter_mut().zip(calls) {
        let before = writes_before(client, call);
        assert!(before < 10_000, "{before} of 40000");
    }
}

#[test]
fn a_user_with_a_higher_weight_finishes_the_same_calls_first() {
    let server = start(512 << 20);
    let mut users = ["etl", "hbase"].map(|user| connect(&server, user, 100));
    let paused = pause(&server);
    users.iter_mut().for_each(|clients| flood(clients, "mkdirs", &mkdirs()));
    drop(paused);
    let mut ends =
        Vec::from_iter(users[1].iter_mut().map(|client| writes_before(client, 99 + CALLS)));
    ends.sort_unstable();
    assert!(ends[50] < 30_000, "{ends:?} of 40000");
}

#[test]
fn a_job_that_reads_its_responses_late_causes_no_errors() {
    // All responses together have 160 MB.
    let server = start(8 << 20);
    let (mut etl, mut ann) = (connect(&server, "etl", 10), Client::new(&server, "ann"));
    for name in ["a", "b", "c", "d", "e"] {
        let x_attr =
            Some(XAttrProto { namespace: 0, name: name.into(), value: Some(vec![7; 16_000]) });
        ann.call("setXAttr", &SetXAttrRequestProto { src: "/".into(), x_attr, flag: Some(1) })
            .message::<()>();
    }
    let get = GetXAttrsRequestProto { src: "/".into(), x_attrs: vec![] };
    flood(&mut etl, "getXAttrs", &get);
    for client in &mut etl {
        ann.call("getXAttrs", &get).message::<()>();
        writes_before(client, 99 + CALLS);
    }
}
