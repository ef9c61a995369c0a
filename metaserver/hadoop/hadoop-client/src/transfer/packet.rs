//! The packets in which blocks travel to and from DataNodes.

use std::io;

use bytes::Bytes;
use metafs_hadoop_proto::hdfs::{ChecksumProto, ChecksumTypeProto, PacketHeaderProto};
use prost::Message as _;
use tokio::io::{AsyncRead, AsyncReadExt as _};

use super::framing::{CHECKSUM, PACKET_DATA};
use crate::checksum::{BYTES_PER_CRC, append_crcs};

/// The number of a packet that only keeps the connection open.
pub(super) const HEARTBEAT: i64 = -1;

/// A DataNode sends packets of its `io.file.buffer.size`, or of 64 KiB.
const MAX_BYTES: usize = 2 << 20;

/// Data of a block, as a DataNode has sent it.
pub(super) struct Packet {
    pub offset: u64,
    crcs: Bytes,
    pub data: Bytes,
}

impl Packet {
    pub async fn read(input: &mut (impl AsyncRead + Unpin)) -> io::Result<Self> {
        let invalid = || io::Error::other("a packet has an invalid length");
        // The first length counts itself, but not the header.
        let payload = (input.read_u32().await? as usize).checked_sub(4);
        let payload = payload.filter(|bytes| *bytes <= MAX_BYTES).ok_or_else(invalid)?;
        let header = usize::from(input.read_u16().await?);
        let mut bytes = vec![0; header + payload];
        input.read_exact(&mut bytes).await?;
        let mut data = Bytes::from(bytes);
        let header = PacketHeaderProto::decode(data.split_to(header)).map_err(io::Error::other)?;
        let crcs = usize::try_from(header.data_len).ok().and_then(|n| payload.checked_sub(n));
        let crcs = data.split_to(crcs.ok_or_else(invalid)?);
        let offset = u64::try_from(header.offset_in_block).map_err(|_| invalid())?;
        Ok(Self { offset, crcs, data })
    }

    pub fn is_intact(&self, checksum: &ChecksumProto) -> bool {
        let mut crcs = Vec::new();
        append_crcs(checksum, &self.data, &mut crcs);
        crcs == self.crcs || checksum.r#type() == ChecksumTypeProto::ChecksumNull
    }
}

/// Encodes a packet. An empty one ends the block, unless it is a [`HEARTBEAT`].
///
/// With `sync`, a DataNode acknowledges the packet only when the block is on its disk.
pub fn encode(number: i64, offset: u64, data: &[u8], sync: bool) -> Vec<u8> {
    encode_as(&CHECKSUM, number, offset, data, sync)
}

/// Like [`encode`], for any kind of CRC.
pub(super) fn encode_as(
    kind: &ChecksumProto,
    number: i64,
    offset: u64,
    data: &[u8],
    sync: bool,
) -> Vec<u8> {
    let is_last = data.is_empty() && number != HEARTBEAT;
    let header = PacketHeaderProto {
        offset_in_block: offset as i64,
        seqno: number,
        last_packet_in_block: is_last,
        data_len: data.len() as i32,
        sync_block: sync.then_some(true),
    }
    .encode_to_vec();
    let mut crcs = Vec::new();
    append_crcs(kind, data, &mut crcs);
    let payload = ((4 + crcs.len() + data.len()) as u32).to_be_bytes();
    [&payload[..], &(header.len() as u16).to_be_bytes(), &header, &crcs, data].concat()
}

/// Encodes the answer to a read: `data`, which begins at `offset` of its block, and the end.
pub fn encode_all(data: &[u8], offset: usize) -> impl Iterator<Item = Vec<u8>> {
    (0..=data.len().div_ceil(PACKET_DATA)).map(move |number| {
        let start = data.len().min(number * PACKET_DATA);
        let part = &data[start..data.len().min(start + PACKET_DATA)];
        encode(number as i64, (offset + start) as u64, part, false)
    })
}

/// Returns the size of the next packet of a block that has `length` bytes.
///
/// After an append, a DataNode takes only the rest of the last chunk at first.
pub fn next_size(length: u64, block_size: u64) -> usize {
    let size = match (length % BYTES_PER_CRC as u64) as usize {
        0 => PACKET_DATA,
        used => BYTES_PER_CRC - used,
    };
    block_size.saturating_sub(length).clamp(1, size as u64) as usize
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use proptest::prelude::*;

    use super::super::framing::CHECKSUM;
    use super::*;

    fn read(mut bytes: &[u8]) -> io::Result<Packet> {
        Packet::read(&mut bytes).now_or_never().unwrap()
    }

    proptest! {
        #[test]
        fn a_changed_byte_never_gives_other_data(at in 0..700_usize, mask in 1..=255_u8) {
            let data = [7; 700];
            let mut bytes = encode(3, 512, &data, false);
            prop_assert!(read(&bytes).unwrap().is_intact(&CHECKSUM));
            bytes[at] ^= mask;
            if let Ok(packet) = read(&bytes) {
                prop_assert!(!packet.is_intact(&CHECKSUM) || packet.data[..] == data);
            }
        }
    }

    #[test]
    fn packets_end_with_an_open_chunk_and_with_the_block() {
        let sizes = [0, 500, 512, (1 << 20) - 1024].map(|length| next_size(length, 1 << 20));
        assert_eq!(sizes, [PACKET_DATA, 12, PACKET_DATA, 1024]);
    }
}
