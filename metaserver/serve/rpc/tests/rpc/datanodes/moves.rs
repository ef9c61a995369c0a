//! Inline files that move to a DataNode.

use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::time::Duration;

use metafs_frontend::Backend as _;
use metafs_hadoop_client::transfer::{framing, packet};
use metafs_namespace::blocks::Block;
use metafs_namespace::command::{Adoption, content_digest};
use metafs_namespace::inode::ROOT;
use metafs_namespace::{Format, Mutation, Op, Settings};
use metafs_rpc::proto::hdfs::datanode::received_deleted_block_info_proto::BlockStatus;
use metafs_rpc::proto::hdfs::{
    AppendRequestProto, AppendResponseProto, BlockOpResponseProto, OpWriteBlockProto,
    PipelineAckProto, ReadOpChecksumInfoProto, Status,
};
use prost::Message as _;

use super::{BLOCK_SIZE, Datanode, Writer, written};
use crate::common::{Client, Server, start};
use crate::inline;

fn with_data_port(server: &Server) -> (Datanode, TcpListener) {
    let data_port = TcpListener::bind("127.0.0.1:0").unwrap();
    let mut datanode = Datanode::start(server, "a");
    datanode.registration.datanode_id.xfer_port = data_port.local_addr().unwrap().port().into();
    datanode.register();
    datanode.full_report(&[]);
    (datanode, data_port)
}

/// Sends an append to `/f`. Returns the server's connection to the data port too.
fn begin_append(server: &Server) -> (Client, Datanode, TcpStream) {
    let (datanode, data_port) = with_data_port(server);
    let (accepted, connection) = std::sync::mpsc::channel();
    std::thread::spawn(move || accepted.send(data_port.accept().unwrap().0));
    let mut client = Client::new(server, "hdfs");
    let request = AppendRequestProto { src: "/f".into(), client_name: "c".into(), flag: None };
    client.send_call("org.apache.hadoop.hdfs.protocol.ClientProtocol", "append", &request);
    (client, datanode, connection.recv_timeout(Duration::from_secs(30)).unwrap())
}

#[test]
fn inline_file_with_blocks_below_the_minimum_is_sent_to_a_datanode() {
    let server = start();
    inline::put(&server, 2000, 512);
    let settings = Settings { min_block_size: Some(BLOCK_SIZE), ..Settings::default() };
    server.backend.apply(Op::RaiseFormat(Format::V4)).unwrap();
    server.backend.apply(Op::SetSettings(Box::new(settings))).unwrap();
    let (mut client, _datanode, connection) = begin_append(&server);
    drop(connection);
    let (_, message) = client.receive().unwrap().exception();
    assert!(message.contains("A DataNode has not stored it"), "{message}");
}

#[test]
fn move_waits_while_its_replica_is_reported_as_unfinished() {
    let server = start();
    inline::put(&server, 2000, BLOCK_SIZE);
    let (mut client, mut datanode, mut connection) = begin_append(&server);
    // The version and the operation come before the request.
    connection.read_exact(&mut [0; 3]).unwrap();
    let mut received = Vec::new();
    let block = loop {
        assert_eq!((&connection).take(1).read_to_end(&mut received).unwrap(), 1);
        if let Ok(request) = OpWriteBlockProto::decode_length_delimited(received.as_slice()) {
            break request.header.base_header.block;
        }
    };
    datanode.report(&block, BlockStatus::Receiving);
    let status = Status::Success.into();
    let response = BlockOpResponseProto { status, ..Default::default() };
    connection.write_all(&response.encode_length_delimited_to_vec()).unwrap();
    for seqno in [0, 1] {
        let ack = PipelineAckProto { seqno, reply: vec![status], ..Default::default() };
        connection.write_all(&ack.encode_length_delimited_to_vec()).unwrap();
    }
    connection.read_to_end(&mut received).unwrap();

    let usual = client.stream.read_timeout().unwrap();
    client.stream.set_read_timeout(Some(Duration::from_millis(100))).unwrap();
    assert!(client.stream.peek(&mut [0]).is_err(), "an answer before the replica is complete");
    client.stream.set_read_timeout(usual).unwrap();
    datanode.has_received(&block);
    let last = client.receive().unwrap().message::<AppendResponseProto>().block.unwrap();
    assert_eq!((last.b, last.locs.len()), (block, 1));
}

/// Moves `/f` to a DataNode as the leader does. Returns the DataNode's data port.
fn moved(server: &Server, content: &[u8]) -> TcpListener {
    let (mut datanode, data_port) = with_data_port(server);
    let mut writer = Writer::create(server, "/temporary");
    let length = content.len() as u64;
    let block = written(&writer.add_block(None), length);
    datanode.has_received(&block);
    let adoption = Adoption {
        path: "/f".into(),
        inode: ROOT + 1,
        digest: content_digest(content),
        temporary: writer.inode.unwrap(),
        holder: Writer::HOLDER.into(),
        last: Block { id: block.block_id, generation_stamp: block.generation_stamp, length },
    };
    inline::mutate(server, Mutation::AdoptBlocks(Box::new(adoption)));
    data_port
}

/// Answers one READ_BLOCK with `data`.
fn serve_once(data_port: TcpListener, data: Vec<u8>) {
    std::thread::spawn(move || {
        let (mut connection, _) = data_port.accept().unwrap();
        let info = ReadOpChecksumInfoProto { checksum: framing::CHECKSUM, chunk_offset: 0 };
        let response =
            BlockOpResponseProto { read_op_checksum_info: Some(info), ..Default::default() };
        connection.write_all(&response.encode_length_delimited_to_vec()).unwrap();
        packet::encode_all(&data, 0).for_each(|packet| connection.write_all(&packet).unwrap());
        connection.read_to_end(&mut Vec::new())
    });
}

#[test]
fn a_reader_of_a_moved_and_rotated_file_gets_its_bytes_from_the_datanode_or_an_error() {
    let server = inline::start_with_key();
    let content = inline::put(&server, 2000, BLOCK_SIZE);
    let block = inline::blocks(&server, 0, 2000).remove(0);
    let data_port = moved(&server, &content);
    inline::rotate(&server);
    let read = |server: &Server| inline::Reader::new(server).read(&block, 0, 2000);
    assert_eq!(read(&server).as_ref(), Ok(&content));
    let server = server.restarted();
    serve_once(data_port.try_clone().unwrap(), content.clone());
    assert_eq!(read(&server), Ok(content));
    serve_once(data_port, vec![0; 2000]);
    assert_eq!(read(&server), Err(Status::Error));
    server.backend.datanodes().mark_failed("uuid-a");
    assert_eq!(read(&server), Err(Status::Error));
}
