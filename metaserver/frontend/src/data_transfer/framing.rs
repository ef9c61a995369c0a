//! The framing of the data transfer protocol.
//!
//! A request has the version, an operation, and a message with its length as a varint. Data travels
//! in packets with checksums.

use bytes::BufMut as _;
pub use metafs_block_tokens::read_message;
use metafs_hadoop_proto::hdfs::{ChecksumProto, ChecksumTypeProto, PacketHeaderProto};
use prost::Message as _;

use crate::checksum::{BYTES_PER_CRC, chunk_crcs};

/// The first bytes of each request.
pub const VERSION: [u8; 2] = 28_u16.to_be_bytes();

pub const WRITE_BLOCK: u8 = 80;
pub const READ_BLOCK: u8 = 81;
pub const BLOCK_CHECKSUM: u8 = 85;

/// Maximum number of bytes of data in a packet.
pub const PACKET_DATA: usize = 32 << 10;

/// The checksums of all packets.
pub const CHECKSUM: ChecksumProto = ChecksumProto {
    r#type: ChecksumTypeProto::ChecksumCrc32c as i32,
    bytes_per_checksum: BYTES_PER_CRC as u32,
};

/// Encodes `data`, which begins at `offset` of its block. An empty packet marks the end.
///
/// With `sync`, a DataNode acknowledges that packet only when the block is on its disk.
pub fn packets(data: &[u8], offset: usize, sync: bool) -> impl Iterator<Item = Vec<u8>> {
    (0..=data.len().div_ceil(PACKET_DATA)).map(move |number| {
        let start = data.len().min(number * PACKET_DATA);
        let part = &data[start..data.len().min(start + PACKET_DATA)];
        let header = PacketHeaderProto {
            offset_in_block: (offset + start) as i64,
            seqno: number as i64,
            last_packet_in_block: part.is_empty(),
            data_len: part.len() as i32,
            sync_block: (sync && part.is_empty()).then_some(true),
        }
        .encode_to_vec();
        let crcs = chunk_crcs(part);
        let mut lengths = Vec::new();
        // The first length counts itself, but not the header.
        lengths.put_u32((4 + crcs.len() + part.len()) as u32);
        lengths.put_u16(header.len() as u16);
        [&lengths, &header, &crcs, part].concat()
    })
}
