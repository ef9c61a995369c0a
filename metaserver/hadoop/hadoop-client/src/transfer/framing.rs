//! The framing of the data transfer protocol.
//!
//! A request has the version, an operation, and a message with its length as a varint. Data travels
//! in packets with checksums.

use std::io;

use metafs_hadoop_proto::hdfs::{ChecksumProto, ChecksumTypeProto};
use prost::Message;
use tokio::io::{AsyncRead, AsyncReadExt as _};

use crate::checksum::BYTES_PER_CRC;

/// The first bytes of each request.
pub const VERSION: [u8; 2] = 28_u16.to_be_bytes();

pub const WRITE_BLOCK: u8 = 80;
pub const READ_BLOCK: u8 = 81;
pub const BLOCK_CHECKSUM: u8 = 85;
pub const BLOCK_GROUP_CHECKSUM: u8 = 90;

/// Maximum number of bytes of data in a packet.
pub const PACKET_DATA: usize = 32 << 10;

/// The checksums of all packets.
pub const CHECKSUM: ChecksumProto = ChecksumProto {
    r#type: ChecksumTypeProto::ChecksumCrc32c as i32,
    bytes_per_checksum: BYTES_PER_CRC as u32,
};

/// Reads a message. Its length must fit into two bytes of a varint, which limits it to 16 KiB.
pub async fn read_message<M: Message + Default>(
    input: &mut (impl AsyncRead + Unpin),
) -> io::Result<M> {
    let low = input.read_u8().await?;
    let high = if low < 0x80 { 0 } else { input.read_u8().await? };
    if high >= 0x80 {
        return Err(io::Error::other("a message of the data transfer protocol is too long"));
    }
    let mut message = vec![0; usize::from(high) << 7 | usize::from(low & 0x7f)];
    input.read_exact(&mut message).await?;
    M::decode(message.as_slice()).map_err(io::Error::other)
}
