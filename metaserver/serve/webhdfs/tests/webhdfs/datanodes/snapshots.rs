//! Files on DataNodes that are in directory snapshots.

use std::io::{Read as _, Write as _};
use std::net::TcpListener;

use metafs_hadoop_client::checksum::{FileChecksum, block_md5};
use metafs_hadoop_client::transfer::{framing, packet};
use metafs_hadoop_proto::hdfs::{
    BlockOpResponseProto, OpBlockChecksumProto, OpBlockChecksumResponseProto,
    ReadOpChecksumInfoProto,
};
use prost::Message as _;

use super::*;
use crate::snapshots::{take, with_root};

const FILE: &str = "/d/.snapshot/s/f";

/// Takes the snapshot `s` while `/d/f` is open with 5 bytes. Then the file grows to 900.
fn take_while_writing(server: &Server) {
    let (path, inode, holder) = (|| "/d/f".into(), create(server, "/d/f"), || "c".into());
    let pipeline = vec![Target { datanode: "a".into(), storage: "a".into() }];
    let add =
        Mutation::AddBlock { path: path(), inode, holder: holder(), previous: None, pipeline };
    mutate(server, add);
    let sync = |length| {
        mutate(server, Mutation::SyncBlock { path: path(), inode, holder: holder(), length })
    };
    sync(5);
    take(server, "s");
    sync(900);
}

#[test]
fn a_file_that_was_open_has_a_complete_last_block_of_its_length_in_the_snapshot() {
    let server = with_root(start_with_datanodes(&["a"]));
    take_while_writing(&server);
    let json = server.get(&format!("{FILE}?op=GET_BLOCK_LOCATIONS")).json();
    let file = &json["LocatedBlocks"];
    assert!(file["isLastBlockComplete"] == true && file["isUnderConstruction"] == false, "{file}");
    assert_eq!([&file["fileLength"], &file["lastLocatedBlock"]["block"]["numBytes"]], [5, 5]);
    let json = server.get(&format!("{FILE}?op=GETFILEBLOCKLOCATIONS")).json();
    assert_eq!(json["BlockLocations"]["BlockLocation"][0]["length"], 5);
    fsck(&server, "path=/d/.snapshot/s", &[" Total size:\t5 B"], "is HEALTHY");
    fsck(&server, "listcorruptfileblocks=1&includeSnapshots=1", &[], "has no CORRUPT files");
}

/// Answers two requests as a DataNode whose replica has `data`.
fn serve_replica(listener: &TcpListener, data: &[u8]) {
    for mut connection in listener.incoming().take(2).flatten() {
        let mut head = [0; 4];
        connection.read_exact(&mut head).unwrap();
        let mut request = vec![0; head[3].into()];
        connection.read_exact(&mut request).unwrap();
        let mut response = BlockOpResponseProto::default();
        if head[2] == framing::BLOCK_CHECKSUM {
            let length =
                OpBlockChecksumProto::decode(&request[..]).unwrap().header.block.num_bytes();
            response.checksum_response = Some(OpBlockChecksumResponseProto {
                bytes_per_crc: 512,
                block_checksum: block_md5(&data[..length as usize]).into(),
                crc_type: Some(framing::CHECKSUM.r#type),
                ..Default::default()
            });
        } else {
            response.read_op_checksum_info =
                Some(ReadOpChecksumInfoProto { checksum: framing::CHECKSUM, chunk_offset: 0 });
        }
        connection.write_all(&response.encode_length_delimited_to_vec()).unwrap();
        if head[2] == framing::READ_BLOCK {
            // A DataNode sends whole chunks.
            packet::encode_all(&data[..512], 0).for_each(|one| connection.write_all(&one).unwrap());
        }
        let _ = connection.read_to_end(&mut Vec::new());
    }
}

#[test]
fn a_relay_sends_and_sums_no_byte_that_was_written_after_the_snapshot() {
    let limits = metafs_webhdfs::Limits { relay_contents: true, ..common::limits() };
    let server = with_root(with_datanodes(common::start_with(settings(), limits), &["a"]));
    let (listener, datanodes) =
        (TcpListener::bind("127.0.0.1:0").unwrap(), server.backend.datanodes());
    let (own, known) =
        (listener.local_addr().unwrap(), datanodes.datanodes(Instant::now()).remove(0));
    let moved = Registration { ip: own.ip(), data_port: own.port().into(), ..known.registration };
    datanodes.register(moved, Instant::now()).unwrap();
    assert_eq!(datanodes.datanodes(Instant::now())[0].registration.ip, own.ip());
    std::thread::spawn(move || serve_replica(&listener, &[b'x'; 900]));
    take_while_writing(&server);
    assert_eq!(server.download(&format!("{FILE}?op=OPEN")).expect(200).text(), "xxxxx");
    let expected = FileChecksum::of(b"xxxxx", BLOCK_SIZE).bytes();
    let expected = String::from_iter(expected.iter().map(|byte| format!("{byte:02x}")));
    let checksum = server.download(&format!("{FILE}?op=GETFILECHECKSUM")).expect(200).json();
    assert_eq!(checksum["FileChecksum"]["bytes"], expected);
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
