//! Redirects to DataNodes, and fsck.

mod groups;
mod late_reports;
mod open_files;
mod snapshots;
mod zones;

use std::time::Instant;

use metafs_datanodes::{
    Heartbeat, Registration, Replica, ReplicaEvent, ReplicaState, StorageKind, StorageReport,
};
use metafs_frontend::{Backend, Role};
use metafs_namespace::blocks::damaged::DamagedReplica;
use metafs_namespace::blocks::{Block, BlockPool, Target};
use metafs_namespace::command::{BlockOp, CreateOptions, IfExists};
use metafs_namespace::settings::ProxyUser;
use metafs_namespace::{Format, Mutation, Op, Reply, Settings};

use crate::common::{self, Response, Server, settings, start};

const BLOCK_SIZE: u64 = 1024;

/// Starts a server with DataNodes that have these names.
fn start_with_datanodes(names: &[&str]) -> Server {
    with_datanodes(start(), names)
}

fn registration(name: &str, number: u8) -> Registration {
    Registration {
        uuid: name.into(),
        ip: [10, 0, 0, number].into(),
        host_name: name.into(),
        data_port: 9866,
        http_port: 9864,
        https_port: 0,
        rpc_port: 9867,
        version: "3.4.2".into(),
    }
}

fn with_datanodes(server: Server, names: &[&str]) -> Server {
    let pool = BlockPool {
        namespace_id: 1,
        cluster_id: "CID-1".into(),
        pool_id: "BP-1".into(),
        last_block: 0,
        last_generation_stamp: 0,
        gaps: Vec::new(),
        ..Default::default()
    };
    server.backend.apply(Op::CreateBlockPool(Box::new(pool))).unwrap();
    let (datanodes, now) = (server.backend.datanodes(), Instant::now());
    for (number, &name) in (1..).zip(names) {
        datanodes.register(registration(name, number), now).unwrap();
        let (storage, capacity) = (name.into(), 1 << 30);
        let storage =
            StorageReport { storage, capacity, remaining: capacity, ..Default::default() };
        let heartbeat = Heartbeat { storages: vec![storage], ..Default::default() };
        datanodes.heartbeat(name, heartbeat, now).unwrap();
    }
    server
}

fn mutate(server: &Server, mutation: Mutation) -> Reply {
    server.backend.apply(Op::Client(settings().caller("joe"), mutation)).unwrap()
}

/// Opens a new file with two replicas, and returns its inode.
fn create(server: &Server, path: &str) -> u64 {
    create_with(server, path, BLOCK_SIZE)
}

fn create_with(server: &Server, path: &str, block_size: u64) -> u64 {
    let options = CreateOptions {
        permission: 0o640,
        unmasked: None,
        if_exists: IfExists::Fail,
        create_parent: true,
        replication: 2,
        block_size,
    };
    match mutate(
        server,
        Mutation::Create {
            path: path.into(),
            options,
            holder: "c".into(),
            host: None,
            key: None,
            ec_policy: None,
        },
    ) {
        Reply::Opened(status) => status.inode,
        other => panic!("{other:?}"),
    }
}

/// Writes a file. `blocks` has the DataNodes of each block.
fn write(server: &Server, path: &str, blocks: &[&[&str]]) {
    let (inode, mut last) = (create(server, path), None);
    for names in blocks {
        let pipeline = vec![Target { datanode: "a".into(), storage: "a".into() }];
        let (path, holder) = (path.into(), "c".into());
        let add = Mutation::AddBlock { path, inode, holder, previous: last, pipeline };
        let Reply::BlockAdded(added) = mutate(server, add) else { panic!("no block was added") };
        last = Some(Block { length: BLOCK_SIZE, ..added.block });
        let replica = Replica {
            block: added.block.id,
            generation_stamp: added.block.generation_stamp,
            length: BLOCK_SIZE,
            state: ReplicaState::Finalized,
        };
        for name in *names {
            let events = [(replica, ReplicaEvent::Received)];
            server
                .backend
                .datanodes()
                .incremental_report(name, name, StorageKind::Disk, &events)
                .unwrap();
        }
    }
    mutate(server, Mutation::CompleteBlocks { path: path.into(), inode, holder: "c".into(), last });
}

/// Returns the host and port of a redirect.
#[track_caller]
fn host(response: Response) -> String {
    response.expect(307).headers["location"].split('/').nth(2).unwrap().to_owned()
}

#[test]
fn a_server_that_relays_contents_names_no_datanode() {
    let limits = metafs_webhdfs::Limits { relay_contents: true, ..common::limits() };
    let server = with_datanodes(common::start_with(settings(), limits), &["a"]);
    write(&server, "/large", &[&["a"]]);
    for (method, target) in [
        ("PUT", "/new?op=CREATE"),
        ("POST", "/large?op=APPEND"),
        ("GET", "/large?op=OPEN"),
        ("GET", "/large?op=GETFILECHECKSUM"),
    ] {
        let location = server.location(method, target);
        assert!(location.contains("redirected=relay"), "{location}");
    }
    // The second step is not redirected again. Beyond the end, it fails without a DataNode.
    server.get("/large?op=OPEN&offset=2000&redirected=relay&data=true").expect(403);
}

#[test]
fn a_redirect_has_the_parameters_that_the_datanode_needs() {
    let server = start_with_datanodes(&["a"]);
    let query = "op=create&OverWrite=true&namenoderpcaddress=other&noredirect=true&replication=2";
    assert_eq!(
        server.put(&format!("/a+b%20%25?{query}")).expect(200).json()["Location"],
        "http://a:9864/webhdfs/v1/a%2Bb%20%25?op=CREATE&user.name=joe&namenoderpcaddress=metafs\
         &replication=2&blocksize=134217728&overwrite=true"
    );
    assert_eq!(server.get("/?op=GETSTATUS").json()["FsStatus"]["capacity"], 1 << 30);
    server.backend.set_state(Role::Standby);
    server.put("/f?op=CREATE").expect_error(403, "org.apache.hadoop.ipc.StandbyException", "");
    assert_eq!(host(start_with_datanodes(&["x/?"]).put("/f?op=CREATE")), "10.0.0.1:9864");
    let retriable = "org.apache.hadoop.ipc.RetriableException";
    start_with_datanodes(&[]).put("/f?op=CREATE").expect_error(403, retriable, "not reported");
}

#[test]
fn redirects_and_fsck_keep_the_proxy_user_and_the_user_that_it_acts_for() {
    let server = start_with_datanodes(&["a"]);
    let rules = ProxyUser { hosts: vec!["*".into()], users: vec!["*".into()], groups: Vec::new() };
    let settings = Settings { proxy_users: [("joe".into(), rules)].into(), ..settings() };
    server.backend.apply(Op::RaiseFormat(Format::V4)).unwrap();
    server.backend.apply(Op::SetSettings(Box::new(settings))).unwrap();
    let location = &server.put("/f?op=CREATE&doAs=a%26b").expect(307).headers["location"];
    assert!(location.contains("&user.name=joe&doas=a%26b&"), "{location}");

    server.upload("PUT", "/f?op=CREATE&data=true&permission=600&doas=ann", b"text").expect(201);
    assert_eq!(server.download("/f?op=OPEN&doas=ann").text(), "text");
    server.get("/f?op=OPEN").expect(403);

    let fsck = |user| server.send("GET", &format!("/fsck?path=/&ugi={user}&doas=ann"), "", b"");
    assert!(fsck("joe").text().starts_with("FSCK started by ann "));
    fsck("bob").expect(403);
}

#[test]
fn data_of_a_known_length_stays_inline_up_to_the_limit() {
    let server = start_with_datanodes(&["a"]);
    let announce = |method, op, length| {
        let headers = format!("content-length: {length}\r\nexpect: 100-continue\r\n");
        host(server.send(method, &format!("/webhdfs/v1/f?op={op}"), &headers, b""))
    };
    assert_eq!(announce("PUT", "CREATE", 4096), server.addr.to_string());
    assert_eq!(announce("PUT", "CREATE", 4097), "a:9864");
    assert_eq!(announce("PUT", "CREATE&data=true", 4097), "a:9864");
    server.create_file("/f", "small");
    assert_eq!(announce("POST", "APPEND", 4091), server.addr.to_string());
    assert_eq!(announce("POST", "APPEND", 4092), "a:9864");
    assert_eq!(host(server.post("/f?op=APPEND")), "a:9864");
    server.upload_chunked("POST", "/f?op=APPEND", &[b"er"]).expect(200);
    assert_eq!(server.download("/f?op=OPEN").expect(200).text(), "smaller");
    assert_eq!(host(server.put("/g?op=CREATE&excludedatanodes=a")), server.addr.to_string());
}

#[test]
fn requests_for_blocks_go_to_a_replica_that_is_not_excluded() {
    let server = start_with_datanodes(&["a", "b"]);
    write(&server, "/f", &[&["a"], &[], &["b"]]);
    assert_eq!(host(server.get("/f?op=OPEN")), "a:9864");
    assert_eq!(host(server.get("/f?op=OPEN&offset=2048")), "b:9864");
    assert_eq!(host(server.get("/f?op=GETFILECHECKSUM")), "a:9864");
    assert_eq!(host(server.post("/f?op=APPEND")), "b:9864");
    for excluded in ["a", "x,a:9864", "10.0.0.1:9866"] {
        assert_eq!(host(server.get(&format!("/f?op=OPEN&excludedatanodes={excluded}"))), "b:9864");
    }
    assert_eq!(host(server.get("/f?op=OPEN&excludedatanodes=a,b")), "a:9864");
    for query in ["offset=1024", "offset=3072", "user.name=mallory"] {
        server.get(&format!("/f?op=OPEN&{query}")).expect(403);
    }
    let json = server.get("/f?op=GETFILEBLOCKLOCATIONS&offset=2048").json();
    let last = &json["BlockLocations"]["BlockLocation"][0];
    assert_eq!(last["offset"], 2048);
    assert_eq!(last["topologyPaths"][0], "/default-rack/10.0.0.2:9866");
    let json = server.get("/f?op=GET_BLOCK_LOCATIONS&length=1").json();
    assert_eq!(json["LocatedBlocks"]["locatedBlocks"][0]["block"]["blockPoolId"], "BP-1");
    assert_eq!(json["LocatedBlocks"]["lastLocatedBlock"]["locations"][0]["hostName"], "b");
}

#[test]
fn no_block_is_shown_as_missing_while_the_server_waits_for_a_datanode() {
    let server = start_with_datanodes(&["a"]);
    let uuid = "b".into();
    let name = "b:9866".into();
    let expected = metafs_types::ExpectedDatanode { uuid, name, absent_seconds: 0 };
    server.backend.datanodes().expect(vec![expected], Instant::now());
    write(&server, "/awaited", &[&["a"], &[]]);
    write(&server, "/reported", &[&["a"]]);
    for op in ["GETFILEBLOCKLOCATIONS", "GET_BLOCK_LOCATIONS"] {
        let retriable = "org.apache.hadoop.ipc.RetriableException";
        server.get(&format!("/awaited?op={op}")).expect_error(403, retriable, "not reported");
        server.get(&format!("/reported?op={op}")).expect(200);
    }
    for query in ["path=/", "path=/&files=1&blocks=1", "blockId=blk_1073741826"] {
        let report = fsck(&server, query, &["/awaited cannot be checked yet"], "FAILED");
        assert!(!report.contains("MISSING") && !report.contains("CORRUPT"), "{report}");
    }
    fsck(&server, "path=/reported", &[], "is HEALTHY");

    server.backend.datanodes().stop_expecting();
    fsck(&server, "path=/", &["/awaited: MISSING 1 blocks"], "is CORRUPT");
}

#[test]
fn a_block_is_corrupt_when_all_its_replicas_are() {
    let server = start_with_datanodes(&["a", "b"]);
    write(&server, "/f", &[&["a", "b"]]);
    let located = || {
        let json = server.get("/f?op=GET_BLOCK_LOCATIONS").json();
        json["LocatedBlocks"]["lastLocatedBlock"].clone()
    };
    let number = |name: &str| located()["block"][name].as_u64().unwrap();
    let (id, generation_stamp) = (number("blockId"), number("generationStamp"));
    let block = Block { id, generation_stamp, length: BLOCK_SIZE };
    for (name, is_corrupt) in [("a", false), ("b", true)] {
        assert!(server.backend.datanodes().mark_damaged(name, &block, Instant::now()));
        assert_eq!(located()["isCorrupt"], is_corrupt);
        let json = server.get("/f?op=GETFILEBLOCKLOCATIONS").json();
        assert_eq!(json["BlockLocations"]["BlockLocation"][0]["corrupt"], is_corrupt);
    }
}

#[test]
fn fsck_knows_the_recorded_damage_before_the_block_manager_has_started() {
    let reports = [
        ("path=/", "CORRUPT blockpool", "is CORRUPT"),
        ("listcorruptfileblocks=1", "blk_1073741825\t/f", "no more CORRUPT files"),
        ("blockId=blk_1073741825", "No. of corrupted Replica: 1", ""),
    ];
    for (is_open, (query, part, end)) in
        reports.into_iter().flat_map(|it| [(false, it), (true, it)])
    {
        let server = start_with_datanodes(&["a"]);
        server.backend.apply(Op::RaiseFormat(Format::NEWEST)).unwrap();
        write(&server, "/f", &[&["a"], &["a"]]);
        if is_open {
            mutate(&server, Mutation::Truncate { path: "/f".into(), length: BLOCK_SIZE + 5 });
        }
        let block = Block { id: (1 << 30) + 1, generation_stamp: 1001, length: BLOCK_SIZE };
        let recorded = vec![DamagedReplica { block, datanode: "a".into() }];
        server.backend.apply(Op::Blocks(BlockOp::SetDamaged(recorded))).unwrap();
        fsck(&server, query, &[part], end);
    }
}

#[test]
fn only_the_storage_policy_hot_is_accepted() {
    let server = start();
    server.create_file("/f", "");
    server.put("/f?op=SETSTORAGEPOLICY&storagepolicy=HOT").expect(200);
    server.put("/f?op=SATISFYSTORAGEPOLICY").expect(200);
    server.post("/f?op=UNSETSTORAGEPOLICY").expect(200);
    server.post("/f?op=UNSETSTORAGEPOLICY&user.name=mallory").expect(403);
    server.post("/none?op=UNSETSTORAGEPOLICY").expect(404);
    let unsupported = "java.lang.UnsupportedOperationException";
    server.put("/f?op=SETSTORAGEPOLICY&storagepolicy=PROVIDED").expect_error(
        400,
        unsupported,
        "PROVIDED",
    );
}

#[test]
fn storage_policies_are_stored_and_inherited_from_format_4_on() {
    let server = start();
    server.put("/d?op=MKDIRS&permission=755").expect(200);
    server.create_file("/d/f", "");
    let expect = |id: u8| {
        assert_eq!(server.get("/d/f?op=GETFILESTATUS").json()["FileStatus"]["storagePolicy"], id);
        let listing = server.get("/d?op=LISTSTATUS").json();
        assert_eq!(listing["FileStatuses"]["FileStatus"][0]["storagePolicy"], id);
    };
    let set = "/d?op=SETSTORAGEPOLICY&storagepolicy=HOT";
    server.put(set).expect(200);
    server.backend.apply(Op::RaiseFormat(Format::V4)).unwrap();
    expect(0);
    server.put(set).expect(200);
    server.put("/d?op=SATISFYSTORAGEPOLICY").expect(200);
    server.post("/d?op=UNSETSTORAGEPOLICY&user.name=mallory").expect(403);
    server.post("/none?op=UNSETSTORAGEPOLICY").expect(404);
    expect(7);
    server.post("/d?op=UNSETSTORAGEPOLICY").expect(200);
    expect(0);
}

/// Runs fsck as the superuser unless `query` names a user. Checks parts of the report, and its end.
#[track_caller]
fn fsck(server: &Server, query: &str, parts: &[&str], end: &str) -> String {
    let response = server.send("GET", &format!("/fsck?{query}&ugi=hdfs"), "", b"").expect(200);
    let text = response.text();
    for part in parts {
        assert!(text.contains(part), "no {part:?} in {text}");
    }
    assert!(text.lines().last().unwrap().ends_with(end), "{text}");
    text.to_owned()
}

#[test]
fn fsck_shows_files_blocks_and_their_problems() {
    let server = start_with_datanodes(&["a", "b"]);
    write(&server, "/d/f", &[&["a", "b"], &["b"]]);
    write(&server, "/lost", &[&[]]);
    server.create_file("/d/inline", "small");
    create(&server, "/d/open");
    let parts = [
        "/d/inline 5 bytes, inline: replication=3, 0 block(s):  OK\n",
        "2 block(s):  Under replicated BP-1:blk_1073741826_1002.",
        "len=1024 Live_repl=1  [DatanodeInfoWithStorage[10.0.0.2:9866,b,DISK]]\n",
        " Under-replicated blocks:\t1 (50.0 %)\n",
        " Total files:\t2 (Files currently being written: 1)\n",
    ];
    fsck(&server, "path=/d&files=1&blocks=1&locations=1", &parts, "'/d' is HEALTHY");
    fsck(
        &server,
        "path=/d/f&files=1&blocks=1&racks=1",
        &["[/default-rack/10.0.0.2:9866]"],
        "HEALTHY",
    );
    fsck(&server, "path=/d&openforwrite=1", &["OPENFORWRITE"], "is HEALTHY");
    fsck(&server, "path=/", &["/lost: MISSING 1 blocks of total size 1024 B."], "is CORRUPT");
    fsck(&server, "path=/none", &[], "does not exist");
    fsck(&server, "move=1", &["-move is not supported"], "FAILED");
    fsck(
        &server,
        "listcorruptfileblocks=1",
        &["\nblk_1073741827\t/lost\n"],
        "has no more CORRUPT files",
    );
    fsck(&server, "listcorruptfileblocks=1&path=/d", &[], "has no CORRUPT files");
    fsck(
        &server,
        "blockId=x+blk_1+blk_1073741826",
        &["format: x", "blk_1 does not", "to: /d/f"],
        "is HEALTHY",
    );
    fsck(&server, "blockId=blk_1073741827", &[], "is CORRUPT");
    server.put("/d/f?op=SETREPLICATION&replication=1").expect(200);
    let parts = ["live Replica: 1\n", "excess Replica: 1\n", "is EXCESS\n"];
    fsck(&server, "blockId=blk_1073741825", &parts, "is HEALTHY");
}

#[test]
fn fsck_checks_permissions() {
    let server = start_with_datanodes(&["a"]);
    write(&server, "/f", &[&["a"]]);
    server.put("/private?op=MKDIRS&permission=700").expect(200);
    fsck(&server, "ugi=joe", &[], "is HEALTHY");
    for query in ["path=/", "path=/f", "blockId=blk_1073741825"] {
        fsck(&server, &format!("ugi=mallory&{query}"), &["denied"], "FAILED");
    }
    fsck(&server, "ugi=joe&listcorruptfileblocks=1", &["\nAccess denied for user joe"], "FAILED");
    server.send("GET", "/fsck?ugi=hdfs&delete=1", "user-agent: Mozilla/5\r\n", b"").expect(400);
}

#[test]
fn fsck_deletes_nothing_before_the_datanodes_have_reported() {
    let server = start_with_datanodes(&[]);
    write(&server, "/f", &[&[]]);
    fsck(&server, "delete=1", &["/f was not deleted"], "FAILED");
    server.get("/f?op=GETFILESTATUS").expect(200);
}

#[test]
fn fsck_visits_each_file_of_a_large_tree_once_in_several_steps() {
    let server = start();
    let mut paths: Vec<_> =
        (0..3000).map(|n| format!("/t/{}/{}f{n}", n % 7, "d/".repeat(n % 3))).collect();
    paths.iter().for_each(|path| write(&server, path, &[]));
    write(&server, "/u", &[]);
    let queries = server.backend.queries();
    let report = fsck(&server, "path=/t&files=1", &[" Total dirs:\t\t\t22\n"], "is HEALTHY");
    assert!(server.backend.queries() > queries + 5);
    let listed = report.lines().filter_map(|line| Some(line.split_once(" 0 bytes")?.0));
    paths.sort();
    assert_eq!(listed.collect::<Vec<_>>(), paths);
}

#[test]
fn fsck_lists_a_file_that_a_lost_cluster_has_changed_before_and_after_it_is_cut_back() {
    let server = start_with_datanodes(&["a"]);
    server.backend.apply(Op::RaiseFormat(Format::V4)).unwrap();
    write(&server, "/f", &[&["a"]]);
    assert!(!fsck(&server, "path=/", &[], "is HEALTHY").contains("SUSPECT"));
    let block = Block { id: (1 << 30) + 1, generation_stamp: 1001, length: BLOCK_SIZE };
    let report_and_check = |length| {
        let state = ReplicaState::Finalized;
        let replica = Replica { block: block.id, generation_stamp: 1002, length, state };
        let events = [(replica, ReplicaEvent::Received)];
        server
            .backend
            .datanodes()
            .incremental_report("a", "a", StorageKind::Disk, &events)
            .unwrap();
        let parts = ["/f: SUSPECT block blk_1073741825 ", "SUSPECT BLOCKS:\t1\n"];
        fsck(&server, "path=/", &parts, "is CORRUPT");
    };
    report_and_check(BLOCK_SIZE + 1);
    let cut = Block { generation_stamp: 1002, ..block };
    for op in [BlockOp::StartRecovery(block), BlockOp::CommitRecovery(cut)] {
        server.backend.apply(Op::Blocks(op)).unwrap();
    }
    report_and_check(BLOCK_SIZE);
}
