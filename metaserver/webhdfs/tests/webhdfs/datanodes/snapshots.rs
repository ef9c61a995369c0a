//! Files on DataNodes that are in directory snapshots.

use super::*;
use crate::snapshots::{take, with_root};

const FILE: &str = "/d/.snapshot/s/f";

#[test]
fn a_file_that_was_open_has_a_complete_last_block_of_its_length_in_the_snapshot() {
    let server = with_root(start_with_datanodes(&["a"]));
    let (path, inode, holder) = (|| "/d/f".into(), create(&server, "/d/f"), || "c".into());
    let pipeline = vec![Target { datanode: "a".into(), storage: "a".into() }];
    let add =
        Mutation::AddBlock { path: path(), inode, holder: holder(), previous: None, pipeline };
    mutate(&server, add);
    let sync = |length| {
        mutate(&server, Mutation::SyncBlock { path: path(), inode, holder: holder(), length })
    };
    sync(5);
    take(&server, "s");
    sync(900);
    let json = server.get(&format!("{FILE}?op=GET_BLOCK_LOCATIONS")).json();
    let file = &json["LocatedBlocks"];
    assert!(file["isLastBlockComplete"] == true && file["isUnderConstruction"] == false, "{file}");
    assert_eq!([&file["fileLength"], &file["lastLocatedBlock"]["block"]["numBytes"]], [5, 5]);
    let json = server.get(&format!("{FILE}?op=GETFILEBLOCKLOCATIONS")).json();
    assert_eq!(json["BlockLocations"]["BlockLocation"][0]["length"], 5);
    fsck(&server, "path=/d/.snapshot/s", &[" Total size:\t5 B"], "is HEALTHY");
    fsck(&server, "listcorruptfileblocks=1&includeSnapshots=1", &[], "has no CORRUPT files");
}

#[test]
fn hadoops_stream_is_sent_to_a_datanode_with_the_path_of_the_snapshot() {
    let server = with_root(start_with_datanodes(&["a"]));
    write(&server, "/d/f", &[&["a"]]);
    take(&server, "s");
    let target = format!("/webhdfs/v1{FILE}?op=OPEN&user.name=joe&buffersize=4096");
    let response = server.send("GET", &target, "user-agent: Java/17\r\n", b"").expect(307);
    let location = &response.headers["location"];
    assert!(location.starts_with(&format!("http://a:9864/webhdfs/v1{FILE}?")), "{location}");
}

#[test]
fn fsck_finds_the_blocks_that_only_snapshots_have() {
    let server = with_root(start_with_datanodes(&["a", "b"]));
    write(&server, "/d/f", &[&[]]);
    write(&server, "/d/good", &[&["a", "b"]]);
    take(&server, "s");
    let (lost, list) = (&format!("blk_1073741825\t{FILE}\n"), "listcorruptfileblocks=1");
    assert!(!fsck(&server, list, &["blk_1073741825\t/d/f\n"], "CORRUPT files").contains(lost));
    fsck(&server, &format!("{list}&includeSnapshots=1"), &[lost, "\t/d/f\n"], "CORRUPT files");

    server.delete("/d/f?op=DELETE").expect(200);
    fsck(&server, list, &[lost], "no more CORRUPT files");
    fsck(&server, "path=/d", &[" Total files:\t1\n"], "is HEALTHY");
    let parts = [
        "/d/.snapshot <dir>\n",
        "/d/.snapshot/s/good 1024",
        "\n/d/good 1024",
        " Total files:\t3\n",
    ];
    fsck(&server, "path=/d&includeSnapshots=1&files=1", &parts, "is CORRUPT");
    let parts =
        [&format!("{FILE}: MISSING 1 blocks")[..], "not deleted, because it is in a snapshot"];
    fsck(&server, "path=/d/.snapshot&delete=1", &parts, "is CORRUPT");
    fsck(&server, "blockId=blk_1073741825", &[&format!("belongs to: {FILE}\n")], "is CORRUPT");
}
