//! Files that change, or lose blocks, while a client has them open.

use std::time::Duration;

use metafs_datanodes::{Manager, Progress};
use metafs_namespace::View;
use metafs_namespace::blocks::BlockChanges;

use super::*;

const FIRST_BLOCK: u64 = (1 << 30) + 1;

fn rotate(server: &Server) {
    server.put("/f?op=RENAME&destination=/old").expect(200);
    server.create_file("/f", "other");
}

#[test]
fn a_location_stays_with_its_inline_file() {
    let server = start();
    server.create_file("/f", "first");
    let location = server.location("GET", "/f?op=OPEN");
    let seek = || server.get(&format!("{location}&offset=2"));
    rotate(&server);
    assert_eq!(server.get(&location).expect(200).text(), "first");
    assert_eq!(seek().expect(200).text(), "rst");
    server.put("/old?op=SETPERMISSION&permission=0").expect(200);
    seek().expect(403);
    server.call("DELETE", "/old?op=DELETE").expect(200);
    seek().expect(404);
    // The path has had a file at all times, so a download of all of it does not fail.
    assert_eq!(server.get(&location).expect(200).text(), "other");
}

#[test]
fn a_seek_to_the_start_of_an_overwritten_file_fails() {
    let server = start();
    server.create_file("/f", "first");
    let [stream, download] =
        ["/f?op=OPEN", "/f?op=OPEN&offset=0"].map(|to| server.location("GET", to));
    let seek = || server.get(&format!("{stream}&offset=0"));
    assert_eq!(seek().expect(200).text(), "first");
    server.call("DELETE", "/f?op=DELETE").expect(200);
    server.create_file("/f", "other");
    seek().expect(404);
    assert_eq!(server.get(&download).expect(200).text(), "other");
}

#[test]
fn an_append_is_retried_while_the_datanode_of_its_block_may_still_register() {
    let (server, now) = (start(), Instant::now());
    let early = start_with_datanodes(&["a"]).backend.datanodes().datanodes(now).remove(0);
    let then = now.checked_sub(Duration::from_secs(31)).unwrap();
    server.backend.datanodes().register(early.registration, then).unwrap();
    let server = with_datanodes(server, &[]);
    write(&server, "/f", &[&[]]);
    let answer = server.post("/f?op=APPEND").json();
    assert_eq!(answer["RemoteException"]["exception"], "RetriableException");
}

#[test]
fn hadoops_stream_is_sent_to_a_datanode_with_the_id_of_its_file() {
    let server = start_with_datanodes(&["a"]);
    write(&server, "/f", &[&["a"]]);
    let id = &server.get("/f?op=GETFILESTATUS").json()["FileStatus"]["fileId"];
    for (agent, path) in [("Java/17", format!("/.reserved/.inodes/{id}")), ("curl/8", "/f".into())]
    {
        let target = "/webhdfs/v1/f?op=OPEN&user.name=joe&buffersize=4096";
        let response = server.send("GET", target, &format!("user-agent: {agent}\r\n"), b"");
        let location = &response.expect(307).headers["location"];
        assert!(location.starts_with(&format!("http://a:9864/webhdfs/v1{path}?")), "{location}");
    }
}

#[test]
fn fsck_shows_the_blocks_of_an_open_file_that_the_leader_counts_as_missing() {
    let server = start_with_datanodes(&["a"]);
    write(&server, "/f", &[&[], &[]]);
    mutate(&server, Mutation::Truncate { path: "/f".into(), length: BLOCK_SIZE + 5 });
    server.backend.datanodes().expect_block(FIRST_BLOCK, &[], 0);
    fsck(&server, "path=/", &[], "is HEALTHY");
    let (backend, now): (&dyn Backend, _) = (&*server.backend, Instant::now());
    let mut manager = Manager::new(server.backend.shared_datanodes(), 1, now);
    let progress = Progress { applied: 1, backed_up: None };
    for later in [40, 60].map(|seconds| now + Duration::from_secs(seconds)) {
        let rows = server.backend.copy_of_rows();
        manager.step(&View::new(&rows).unwrap(), BlockChanges::default(), progress, later).unwrap();
    }
    for query in ["path=/", "openforwrite=1"] {
        fsck(&server, query, &["MISSING 2 blocks", "give-up-block"], "is CORRUPT");
    }
    fsck(&server, "listcorruptfileblocks=1", &["blk_1073741826\t/f"], "no more CORRUPT files");
    assert_eq!(backend.datanodes().blocks_status().unwrap().missing, 2);
}

#[test]
fn fsck_shows_an_open_file_whose_finished_block_no_datanode_has_reported_to_a_new_leader() {
    let server = start_with_datanodes(&["a"]);
    write(&server, "/f", &[&[], &["a"]]);
    mutate(&server, Mutation::Truncate { path: "/f".into(), length: BLOCK_SIZE + 5 });
    fsck(&server, "path=/", &["MISSING 1 blocks"], "is CORRUPT");
    fsck(&server, "listcorruptfileblocks=1", &["blk_1073741825\t/f"], "no more CORRUPT files");

    // An append has given the block a new stamp, and its report is on the way.
    let state = ReplicaState::Finalized;
    let older = Replica { block: FIRST_BLOCK, generation_stamp: 1000, length: 1, state };
    let events = [(older, ReplicaEvent::Received)];
    server.backend.datanodes().incremental_report("a", "a", StorageKind::Disk, &events).unwrap();
    fsck(&server, "path=/", &[], "is HEALTHY");
}
