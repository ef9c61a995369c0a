//! Large reports, and the list of files whose blocks are in no report.

use std::time::Instant;

use bytes::BytesMut;
use metafs_frontend::Backend as _;
use metafs_ports::Capacity;
use metafs_rpc::proto::hdfs::{
    ListCorruptFileBlocksRequestProto, ListCorruptFileBlocksResponseProto,
};
use metafs_rpc::{Limits, wire};
use prost::Message as _;

use super::*;
use crate::common::start_with_capacity;

/// Returns a report of `count` replicas with 12 bytes each.
fn report(datanode: &Datanode, count: u64) -> BlockReportRequestProto {
    let mut list = Vec::new();
    for number in (0..count).flat_map(|index| [((1 << 30) + index) << 1, 128 << 20, 1001, 0]) {
        prost::encoding::encode_varint(number, &mut list);
    }
    BlockReportRequestProto {
        registration: datanode.registration.clone(),
        block_pool_id: datanode.pool.clone(),
        reports: vec![StorageBlockReportProto {
            storage: datanode.storage(),
            blocks: Vec::new(),
            number_of_blocks: Some(count),
            blocks_buffers: list.chunks(64 << 10).map(|part| part.to_vec().into()).collect(),
        }],
        context: None,
    }
}

#[test]
fn only_reports_exceed_the_frame_limit_and_they_need_memory() {
    let limits = Limits { max_report: 20 << 20, ..Limits::default() };
    let server = start_with_capacity(limits, Capacity { connections: 10, memory: 40 << 20 });
    server.backend.apply(Op::SetSettings(Box::default())).unwrap();
    let mut datanode = Datanode::start(&server, "a");
    datanode.client.stream.set_read_timeout(Some(std::time::Duration::from_secs(120))).unwrap();
    let mut request = report(&datanode, 1_000_000);
    let mut call = |method, request: &_| datanode.client.call_protocol(DATANODE, method, request);
    assert_eq!(call("blockReport", &request).message::<BlockReportResponseProto>().cmd, None);
    assert_eq!(server.backend.datanodes().datanodes(Instant::now())[0].replicas, 1_000_000);
    assert!(call("sendHeartbeat", &request).exception().1.ends_with("RPC length 8388608"));
    request.reports[0].blocks = vec![1];
    assert!(call("blockReport", &request).exception().1.contains("must have buffers"));
    request.reports[0].blocks_buffers.push(vec![0; 6 << 20].into());
    assert_eq!(call("blockReport", &request).exception().0, "RetriableException");
    request.reports[0].blocks_buffers.push(vec![0; 6 << 20].into());
    assert!(call("blockReport", &request).exception().1.ends_with("RPC length 20971520"));
}

/// Returns an incremental report of `count` new replicas with 20 bytes each.
fn events(datanode: &Datanode, count: u64) -> BlockReceivedAndDeletedRequestProto {
    let event = |index| ReceivedDeletedBlockInfoProto {
        block: BlockProto {
            block_id: (1 << 30) + index,
            gen_stamp: 1001,
            num_bytes: Some(1 << 27),
        },
        status: BlockStatus::Received.into(),
        delete_hint: None,
    };
    BlockReceivedAndDeletedRequestProto {
        registration: datanode.registration.clone(),
        block_pool_id: datanode.pool.clone(),
        blocks: vec![StorageReceivedDeletedBlocksProto {
            storage_uuid: datanode.storage().storage_uuid,
            blocks: (0..count).map(event).collect(),
            storage: Some(datanode.storage()),
        }],
    }
}

#[test]
fn incremental_reports_exceed_the_frame_limit_and_need_only_their_size_in_memory() {
    let capacity = Capacity { connections: 10, memory: 10 << 20 };
    let server = start_with_capacity(Limits::default(), capacity);
    server.backend.apply(Op::SetSettings(Box::default())).unwrap();
    let mut datanode = Datanode::start(&server, "a");
    datanode.client.stream.set_read_timeout(Some(std::time::Duration::from_secs(120))).unwrap();
    let request = events(&datanode, 450_000);
    assert!(request.encoded_len() > Limits::default().max_frame);
    datanode.client.call_protocol(DATANODE, "blockReceivedAndDeleted", &request).message::<()>();
    assert_eq!(server.backend.datanodes().datanodes(Instant::now())[0].replicas, 450_000);
    assert_eq!(datanode.heartbeat().cmds, []);
}

/// On a busy server, each further turn would wait for those of all other DataNodes.
#[test]
fn a_small_incremental_report_of_many_disks_is_applied_in_one_turn() {
    let server = start();
    let mut datanode = Datanode::start(&server, "a");
    let mut received = events(&datanode, 12);
    let on_own_disk = |event: ReceivedDeletedBlockInfoProto| StorageReceivedDeletedBlocksProto {
        storage_uuid: format!("DS-{}", event.block.block_id),
        blocks: vec![event],
        storage: None,
    };
    received.blocks = received.blocks.remove(0).blocks.into_iter().map(on_own_disk).collect();
    // This report finds the replica of the last disk only if the first one has not paused.
    let mut deleted = received.clone();
    deleted.blocks.drain(..11);
    deleted.blocks[0].blocks[0].status = BlockStatus::Deleted.into();

    let mut calls = BytesMut::new();
    for (id, report) in [(100, received), (101, deleted)] {
        let header = wire::call_header(&datanode.client.id, id, 0);
        let report = report.encode_to_vec();
        wire::put_call(&mut calls, &header, DATANODE, "blockReceivedAndDeleted", &report);
    }
    datanode.client.send(&calls);
    for _ in 0..2 {
        datanode.client.receive().unwrap().message::<()>();
    }
    assert_eq!(server.backend.datanodes().datanodes(Instant::now())[0].replicas, 11);
}

#[test]
fn incremental_report_without_memory_is_replaced_by_a_full_one() {
    let limits = Limits { max_frame: 64 << 10, max_report: 1 << 20, ..Limits::default() };
    let server = start_with_capacity(limits, Capacity { connections: 10, memory: 256 << 10 });
    server.backend.apply(Op::SetSettings(Box::default())).unwrap();
    let mut datanode = Datanode::start(&server, "a");
    let mut send = |count| {
        let request = events(&datanode, count);
        datanode.client.call_protocol(DATANODE, "blockReceivedAndDeleted", &request)
    };
    let is_reported = || server.backend.datanodes().datanodes(Instant::now())[0].is_reported;
    assert!(send(60_000).exception().1.ends_with("RPC length 1048576"));
    send(50_000).message::<()>();
    assert!(!is_reported());
    // The connection and the first answer may be lost.
    for _ in 0..2 {
        datanode.client = Client::new(&server, "any-user");
        assert_eq!(datanode.heartbeat().cmds[0].cmd_type(), CommandType::RegisterCommand);
    }
    datanode.register();
    assert_eq!(datanode.heartbeat().cmds, []);
    datanode.full_report(&[]);
    assert!(is_reported());
}

#[test]
fn corrupt_files_are_listed_after_the_cookie_and_only_for_superusers() {
    let server = start();
    let mut datanode = Datanode::start(&server, "a");
    let [good, ..] = ["/d/good", "/d/a/lost", "/d/lost", "/lost"].map(|path| {
        let mut writer = Writer::create(&server, path);
        let block = ExtendedBlockProto { num_bytes: Some(9), ..writer.add_block(None).b };
        datanode.has_received(&block);
        assert!(writer.complete(Some(&block)));
        block
    });
    datanode.full_report(&[&good]);
    let call = |user, cookie: &str| {
        let request =
            ListCorruptFileBlocksRequestProto { path: "/d".into(), cookie: Some(cookie.into()) };
        Client::new(&server, user).call("listCorruptFileBlocks", &request)
    };
    let list =
        |cookie| call("hdfs", cookie).message::<ListCorruptFileBlocksResponseProto>().corrupt;
    let all = list("");
    assert_eq!(all.files, ["/d/a/lost", "/d/lost"]);
    assert_eq!(list("/d/a/lost").files, ["/d/lost"]);
    assert!(list(&all.cookie).files.is_empty());
    assert_eq!(call("mallory", "").exception().0, "AccessControlException");
}
