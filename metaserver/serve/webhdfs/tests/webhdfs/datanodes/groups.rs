//! fsck for striped files.

use metafs_datanodes::STALE_AFTER;
use metafs_namespace::settings::{DatanodeSettings, HostSettings, Service};

use super::*;

const CELL: u64 = 1 << 20;

/// Starts a server with the file `/d/f`, whose group has two data blocks. None is reported.
fn with_group() -> (Server, Block) {
    let names = ["a", "b", "c", "d", "e", "f", "g", "h", "i"];
    let server = start_with_datanodes(&names);
    server.backend.apply(Op::RaiseFormat(Format::NEWEST)).unwrap();
    server.put("/d?op=MKDIRS").expect(200);
    mutate(
        &server,
        Mutation::SetEcPolicy { path: "/d".into(), policy: Some("RS-6-3-1024k".into()) },
    );
    let inode = create_with(&server, "/d/f", CELL);
    let pipeline = names.map(|name| Target { datanode: name.into(), storage: name.into() }).into();
    let (path, holder) = ("/d/f".into(), "c".into());
    let add = Mutation::AddBlock { path, inode, holder, previous: None, pipeline };
    let Reply::BlockAdded(added) = mutate(&server, add) else { panic!("no group was added") };
    let last = Some(Block { length: 2 * CELL, ..added.block });
    mutate(
        &server,
        Mutation::CompleteBlocks { path: "/d/f".into(), inode, holder: "c".into(), last },
    );
    (server, added.block)
}

fn report(server: &Server, group: Block, name: &str, index: u64, length: u64) {
    let (Block { id, generation_stamp, .. }, state) = (group, ReplicaState::Finalized);
    let replica = Replica { block: id + index, generation_stamp, length, state };
    let events = [(replica, ReplicaEvent::Received)];
    server.backend.datanodes().incremental_report(name, name, StorageKind::Disk, &events).unwrap();
}

#[test]
fn fsck_judges_a_group_by_its_distinct_indices() {
    let (server, group) = with_group();
    let report = |name, index| report(&server, group, name, index, CELL);
    let signed = group.id.cast_signed();

    report("a", 1);
    report("b", 1);
    fsck(
        &server,
        "path=/",
        &["MISSING BLOCK GROUPS:\t1\n", " Missing blocks:\t\t0\n"],
        "is CORRUPT",
    );
    fsck(&server, "listcorruptfileblocks=1", &[&format!("blk_{signed}\t/d/f")], "CORRUPT files");

    report("g", 6);
    let location = format!("blk_{}:DatanodeInfoWithStorage[10.0.0.7:", signed + 6);
    let parts = [
        "erasure-coded: policy=RS-6-3-1024k, 1 block(s):  Under replicated",
        " Missing internal blocks:\t3 (60.0 %)\n",
        location.as_str(),
    ];
    fsck(&server, "path=/&files=1&blocks=1&locations=1&delete=1", &parts, "is HEALTHY");
    fsck(&server, "listcorruptfileblocks=1", &[], "has no CORRUPT files");
    fsck(&server, &format!("blockId=blk_{}", signed + 6), &["to: /d/f"], "is HEALTHY");
    let located = server.get("/d/f?op=GET_BLOCK_LOCATIONS").expect(200).json();
    assert_eq!(located["LocatedBlocks"]["lastLocatedBlock"]["block"]["blockId"], signed);
}

#[test]
fn fsck_does_not_call_a_file_healthy_that_needs_a_datanode_stopped_for_maintenance() {
    let (server, group) = with_group();
    write(&server, "/replicated", &[&["a"]]);
    report(&server, group, "a", 0, CELL);
    report(&server, group, "b", 1, CELL);
    report(&server, group, "g", 6, CELL - 1);
    let known = server.backend.datanodes();
    let hosts = [("a".into(), HostSettings { service: Service::Maintenance, rack: None })].into();
    known.configure(DatanodeSettings { hosts, ..Default::default() });
    fsck(&server, "path=/", &[], "is HEALTHY");

    let storages = vec![StorageReport { storage: "a".into(), ..Default::default() }];
    let long_ago = Instant::now().checked_sub(STALE_AFTER).unwrap();
    known.heartbeat("a", Heartbeat { storages, ..Default::default() }, long_ago).unwrap();
    let advice = "Start them again";
    fsck(&server, "path=/d", &["CORRUPT BLOCK GROUPS:\t1\n", advice], "is CORRUPT");
    fsck(&server, "path=/replicated", &["MISSING BLOCKS:\t1\n", advice], "is CORRUPT");
    fsck(
        &server,
        "path=/d&delete=1",
        &["/d/f was not deleted: The file needs DataNodes"],
        "FAILED",
    );

    report(&server, group, "h", 7, CELL);
    fsck(&server, "path=/d", &[" Missing internal blocks:\t2 "], "is HEALTHY");
}
