//! Tests the reader and the writer with a DataNode whose answers are fixed.

use std::ops::Range;

use bytes::Buf as _;
use metafs_hadoop_proto::hdfs::{
    BlockOpResponseProto, ExtendedBlockProto, OpWriteBlockProto, PacketHeaderProto,
    PipelineAckProto, ReadOpChecksumInfoProto, Status,
};
use prost::Message as _;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;

use super::framing::CHECKSUM;
use super::packet::{self, HEARTBEAT};
use super::{BlockReader, BlockWriter, Durability, Link, ReadError};

/// Accepts a request for a block of 500 bytes. The task returns what the client has sent.
async fn datanode(answers: Vec<u8>) -> (Link, JoinHandle<Vec<u8>>) {
    let port = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let stream = TcpStream::connect(port.local_addr().unwrap()).await.unwrap();
    let task = tokio::spawn(async move {
        let (mut stream, mut received) = (port.accept().await.unwrap().0, Vec::new());
        let info = Some(ReadOpChecksumInfoProto { checksum: CHECKSUM, chunk_offset: 0 });
        let response = BlockOpResponseProto { read_op_checksum_info: info, ..Default::default() };
        // A client that fails resets the connection.
        let _ =
            stream.write_all(&[response.encode_length_delimited_to_vec(), answers].concat()).await;
        let _ = stream.read_to_end(&mut received).await;
        received
    });
    let block = ExtendedBlockProto { num_bytes: Some(500), ..Default::default() };
    (Link::open(stream, None, block, Default::default()).await.unwrap(), task)
}

fn acks(numbers: &[i64], status: Status) -> Vec<u8> {
    let ack = |seqno| PipelineAckProto { seqno, reply: vec![status.into()], ..Default::default() };
    numbers.iter().flat_map(|number| ack(*number).encode_length_delimited_to_vec()).collect()
}

/// Returns the offset and length of each packet of a write, and whether it asks for a sync.
fn packets(received: &[u8]) -> Vec<(i64, i32, bool)> {
    let (mut rest, mut all) = (&received[3..], Vec::new());
    OpWriteBlockProto::decode_length_delimited(&mut rest).unwrap();
    while !rest.is_empty() {
        let (payload, length) = (rest.get_u32() as usize - 4, usize::from(rest.get_u16()));
        let header = PacketHeaderProto::decode(&rest[..length]).unwrap();
        all.push((header.offset_in_block, header.data_len, header.sync_block()));
        rest.advance(length + payload);
    }
    all
}

#[tokio::test]
async fn a_writer_fills_an_open_chunk_first_and_syncs_only_on_request() {
    for (new_stamp, durability, expected) in [
        (None, Durability::Synced, [(0, 32768, false), (32768, 2, false), (32770, 0, true)]),
        (Some(9), Durability::Flushed, [(500, 12, false), (512, 32758, false), (33270, 0, false)]),
    ] {
        let (link, received) = datanode(acks(&[0, HEARTBEAT, 1, 2], Status::Success)).await;
        let mut writer = BlockWriter::open(link, "storage", 1, new_stamp).await.unwrap();
        writer.write(&[7; 32770]).await.unwrap();
        writer.finish(durability).await.unwrap();
        drop(writer);
        assert_eq!(packets(&received.await.unwrap()), expected);
    }
}

#[tokio::test]
async fn a_write_fails_unless_its_last_packet_is_acknowledged() {
    for last in [acks(&[1], Status::Error), acks(&[2], Status::Success)] {
        let (link, _) = datanode([acks(&[0], Status::Success), last].concat()).await;
        let mut writer = BlockWriter::open(link, "storage", 1, None).await.unwrap();
        writer.write(b"data").await.unwrap();
        let error = writer.finish(Durability::Synced).await.unwrap_err();
        assert_eq!(error.to_string(), "packet 1 was not acknowledged");
    }
}

async fn read(packets: &[u8], range: Range<u64>) -> Result<Vec<u8>, ReadError> {
    let mut reader = BlockReader::open(datanode(packets.to_vec()).await.0, range).await?;
    let mut all = Vec::new();
    loop {
        match reader.read().await? {
            bytes if bytes.is_empty() => return Ok(all),
            bytes => all.extend(bytes),
        }
    }
}

#[tokio::test]
async fn a_reader_returns_exactly_its_range_or_an_error() {
    let data: Vec<u8> = (0..40_000).map(|at| (at % 251) as u8).collect();
    let mut packets: Vec<u8> = packet::encode_all(&data[512..], 512).flatten().collect();
    assert_eq!(read(&packets, 600..39_990).await.unwrap(), data[600..39_990]);
    let short = read(&packets, 600..40_001).await.unwrap_err();
    assert_eq!(short.to_string(), "the replica ends too early");
    packets[39_000] ^= 1;
    assert!(matches!(read(&packets, 600..39_990).await, Err(ReadError::Corrupt)));
}
