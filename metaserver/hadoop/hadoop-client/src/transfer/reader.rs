//! Reads a range of one replica (READ_BLOCK).

use std::io;
use std::ops::Range;

use bytes::Bytes;
use metafs_hadoop_proto::hdfs::{
    ChecksumProto, ChecksumTypeProto, ClientReadStatusProto, OpReadBlockProto, Status,
};
use prost::Message as _;

use super::framing::READ_BLOCK;
use super::link::Link;
use super::packet::Packet;

/// Why a replica gives no more bytes.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// The bytes do not match their checksums.
    #[error("the replica is corrupt")]
    Corrupt,
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// Holds one packet at a time. Drop it after an error or a cancelled read.
pub struct BlockReader {
    link: Link,
    checksum: ChecksumProto,
    rest: Range<u64>,
}

impl BlockReader {
    /// Asks the DataNode for `range` of the block.
    pub async fn open(mut link: Link, range: Range<u64>) -> io::Result<Self> {
        let (offset, len) = (range.start, range.end.saturating_sub(range.start));
        let header = link.client_header();
        let request = OpReadBlockProto { header, offset, len, ..Default::default() };
        let info = link.call(READ_BLOCK, request).await?.read_op_checksum_info;
        let info = info.ok_or_else(|| io::Error::other("the answer has no checksum"))?;
        Ok(Self { link, checksum: info.checksum, rest: range })
    }

    /// The kind of CRC that the replica has.
    pub fn checksum(&self) -> ChecksumProto {
        self.checksum
    }

    /// A DataNode also sends a replica whose file of checksums is lost.
    pub fn has_checksums(&self) -> bool {
        self.checksum.r#type() != ChecksumTypeProto::ChecksumNull
    }

    /// Returns the next bytes, which match their checksums. They are empty after the range.
    pub async fn read(&mut self) -> Result<Bytes, ReadError> {
        if self.rest.is_empty() {
            return Ok(Bytes::new());
        }
        let packet = Packet::read(&mut self.link.stream).await?;
        if !packet.is_intact(&self.checksum) {
            return Err(ReadError::Corrupt);
        }
        // A DataNode sends whole chunks.
        let sent = packet.offset..packet.offset + packet.data.len() as u64;
        if !sent.contains(&self.rest.start) {
            return Err(io::Error::other("the replica ends too early").into());
        }
        let (start, end) = (self.rest.start, self.rest.end.min(sent.end));
        self.rest.start = end;
        if self.rest.is_empty() && Packet::read(&mut self.link.stream).await.is_ok() {
            // Otherwise the DataNode counts a network error.
            let done = ClientReadStatusProto { status: Status::ChecksumOk.into() };
            let _ = self.link.send(&done.encode_length_delimited_to_vec()).await;
        }
        Ok(packet.data.slice((start - sent.start) as usize..(end - sent.start) as usize))
    }
}
