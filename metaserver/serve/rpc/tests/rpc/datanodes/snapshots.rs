//! Files on DataNodes that are in directory snapshots.

use std::time::{Duration, Instant};

use metafs_datanodes::{Manager, Progress};
use metafs_frontend::Backend;
use metafs_namespace::blocks::BlockChanges;
use metafs_namespace::{Format, Mutation, View};
use metafs_rpc::proto::hdfs::datanode::CommitBlockSynchronizationRequestProto;
use metafs_rpc::proto::hdfs::{
    ConcatRequestProto, ListCorruptFileBlocksResponseProto, TruncateRequestProto,
    TruncateResponseProto,
};

use super::*;
use crate::inline::{self, mutate};
use crate::snapshots::take;

const FILE: &str = "/.snapshot/s/f";

/// Returns a server whose snapshot `s` has a file of 5 bytes, its DataNode, and the block.
fn start_with_snapshot() -> (Server, Datanode, ExtendedBlockProto) {
    let server = start();
    server.backend.apply(Op::RaiseFormat(Format::NEWEST)).unwrap();
    let mut datanode = Datanode::start(&server, "a");
    let block = write_file(&server, &mut datanode, "/f", 5);
    take(&server, "/", "s");
    (server, datanode, block)
}

/// Checks that each call which locates the file in the snapshot returns it closed, with `block`.
#[track_caller]
fn assert_located(server: &Server, block: &ExtendedBlockProto) {
    let mut client = Client::new(server, "joe");
    let request = GetLocatedFileInfoRequestProto { src: Some(FILE.into()), ..Default::default() };
    let info: GetFileInfoResponseProto = client.call("getLocatedFileInfo", &request).message();
    let (src, start_after) = ("/.snapshot/s".into(), Vec::new());
    let request = GetListingRequestProto { src, start_after, need_location: true };
    let listing: GetListingResponseProto = client.call("getListing", &request).message();
    let statuses = [info.fs.unwrap(), listing.dir_list.unwrap().partial_listing.remove(0)];
    let others = statuses.map(|status| *status.locations.unwrap());
    for file in others.into_iter().chain([locations(&mut client, FILE, 0, u64::MAX)]) {
        assert_eq!(file.file_length, block.num_bytes());
        assert!(file.is_last_block_complete && !file.under_construction);
        let all = file.blocks.iter().chain(&file.last_block).map(|one| (&one.b, one.locs.len()));
        assert_eq!(Vec::from_iter(all), [(block, 1); 2]);
    }
}

#[test]
fn a_snapshot_keeps_its_length_during_and_after_an_append() {
    let (server, mut datanode, block) = start_with_snapshot();
    let (mut client, client_name) = (Client::new(&server, "hdfs"), Writer::HOLDER.to_owned());
    let request =
        AppendRequestProto { src: "/f".into(), client_name: client_name.clone(), flag: None };
    let opened: AppendResponseProto = client.call("append", &request).message();
    assert_located(&server, &block);

    let request = UpdateBlockForPipelineRequestProto {
        block: block.clone(),
        client_name: client_name.clone(),
    };
    let next: UpdateBlockForPipelineResponseProto =
        client.call("updateBlockForPipeline", &request).message();
    let stamped =
        ExtendedBlockProto { generation_stamp: next.block.b.generation_stamp, ..block.clone() };
    let request = UpdatePipelineRequestProto {
        client_name,
        old_block: block,
        new_block: stamped.clone(),
        new_nodes: vec![datanode.registration.datanode_id.clone()],
        storage_ids: vec![datanode.storage().storage_uuid],
    };
    client.call("updatePipeline", &request).message::<()>();
    assert_located(&server, &stamped);

    let longer = ExtendedBlockProto { num_bytes: Some(900), ..stamped.clone() };
    datanode.has_received(&longer);
    let mut writer = Writer { client, path: "/f".into(), inode: opened.stat.unwrap().file_id };
    assert!(writer.complete(Some(&longer)));
    assert_located(&server, &stamped);
    assert_eq!(locations(&mut writer.client, "/f", 0, 1).blocks[0].b, longer);
    assert!(locations(&mut writer.client, FILE, 5, 1).blocks.is_empty());
    mutate(&server, Mutation::Delete { path: "/f".into(), recursive: false });
    assert_located(&server, &stamped);
}

#[test]
fn a_truncation_makes_the_datanode_copy_a_block_of_a_snapshot() {
    let (server, mut datanode, block) = start_with_snapshot();
    let mut client = Client::new(&server, "hdfs");
    let request = TruncateRequestProto { src: "/f".into(), new_length: 2, client_name: "c".into() };
    assert!(!client.call("truncate", &request).message::<TruncateResponseProto>().result);
    assert_located(&server, &block);

    let backend: &dyn Backend = &*server.backend;
    let mut manager = Manager::new(server.backend.shared_datanodes(), 1, Instant::now());
    let mut recoveries = (1..20).filter_map(|seconds| {
        let progress = Progress { applied: backend.state_id(), backed_up: None };
        let now = Instant::now() + Duration::from_secs(seconds);
        let rows = server.backend.copy_of_rows();
        let step = manager.step(&View::new(&rows).unwrap(), BlockChanges::default(), progress, now);
        for op in step.unwrap().proposals {
            server.backend.apply(Op::Blocks(op)).unwrap();
        }
        datanode.heartbeat().cmds.into_iter().find_map(|command| command.recovery_cmd)
    });
    let recovery = recoveries.next().unwrap().blocks.remove(0);
    let copy = recovery.truncate_block.unwrap();
    assert_eq!(recovery.block.b, block);
    assert!(copy.block_id > block.block_id);
    assert_eq!((copy.gen_stamp, copy.num_bytes()), (recovery.new_gen_stamp, 2));

    let copy = ExtendedBlockProto {
        block_id: copy.block_id,
        generation_stamp: copy.gen_stamp,
        num_bytes: copy.num_bytes,
        ..block.clone()
    };
    // The commit names the replica, whose report the DataNode may hold back.
    let request = CommitBlockSynchronizationRequestProto {
        new_taragets: vec![datanode.registration.datanode_id.clone()],
        new_target_storages: vec![datanode.storage().storage_uuid],
        block: block.clone(),
        new_gen_stamp: copy.generation_stamp,
        new_length: 2,
        close_file: true,
        ..Default::default()
    };
    datanode.client.call_protocol(DATANODE, "commitBlockSynchronization", &request).message::<()>();
    // The DataNode may have lost the response.
    datanode.client.call_protocol(DATANODE, "commitBlockSynchronization", &request);
    let present = locations(&mut client, "/f", 0, 5);
    assert_eq!((present.under_construction, &present.blocks[0].b), (false, &copy));
    assert_eq!(present.blocks[0].locs.len(), 1);
    assert_located(&server, &block);
}

#[test]
fn a_write_below_a_snapshot_is_refused_before_anything_moves() {
    let (server, ..) = start_with_snapshot();
    inline::put(&server, 100, 1024);
    take(&server, "/", "inline");
    server.backend.datanodes().mark_failed("uuid-a");
    let _datanode = Datanode::start(&server, "b");
    let (before, mut client) = (server.backend.state_id(), Client::new(&server, "hdfs"));
    for src in [FILE, "/.snapshot/inline/f"].map(String::from) {
        let append = AppendRequestProto { src: src.clone(), client_name: "c".into(), flag: None };
        let concat = ConcatRequestProto { trg: src.clone(), srcs: vec![format!("{src}2")] };
        let truncate = TruncateRequestProto { src, new_length: 1, client_name: "c".into() };
        let responses = [
            client.call("append", &append),
            client.call("concat", &concat),
            client.call("truncate", &truncate),
        ];
        for response in responses {
            assert_eq!(response.exception().0, "SnapshotAccessControlException");
        }
    }
    for method in ["unsetErasureCodingPolicy", "satisfyStoragePolicy"] {
        let (class, _) = client.call(method, &"/.snapshot/s".to_owned()).exception();
        assert_eq!(class, "SnapshotAccessControlException", "{method}");
    }
    assert!(server.backend.state_id() <= before + 7, "only the refused calls were proposed");
}

#[test]
fn a_lost_block_is_listed_in_a_snapshot_once_its_file_is_deleted() {
    let (server, mut datanode, block) = start_with_snapshot();
    datanode.report(&block, BlockStatus::Deleted);
    let list = || {
        let response = Client::new(&server, "hdfs").call("listCorruptFileBlocks", &"/".to_owned());
        response.message::<ListCorruptFileBlocksResponseProto>().corrupt.files
    };
    assert_eq!(list(), ["/f"]);
    mutate(&server, Mutation::Delete { path: "/f".into(), recursive: false });
    assert_eq!(list(), [FILE]);
}
