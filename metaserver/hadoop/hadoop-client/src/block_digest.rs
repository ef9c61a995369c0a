//! The checksums of a block that arrives in pieces, with the kind of CRC that its writer chose.

use crc_fast::CrcAlgorithm;
use md5::{Digest as _, Md5};
use metafs_hadoop_proto::hdfs::{
    BlockChecksumOptionsProto, BlockChecksumTypeProto, ChecksumProto, ChecksumTypeProto,
    OpBlockChecksumResponseProto,
};

use crate::checksum::{append_crcs, chunk_size};

/// All that a DataNode answers about the checksum of a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BlockSums {
    pub kind: ChecksumProto,
    /// The MD5 of the CRCs of the chunks.
    pub md5: [u8; 16],
    /// The CRC of all bytes.
    pub crc: u32,
}

impl BlockSums {
    /// The answer to BLOCK_CHECKSUM. `length` is that of the whole block, even if the sums are not.
    pub fn answer(
        &self,
        length: u64,
        options: BlockChecksumOptionsProto,
    ) -> OpBlockChecksumResponseProto {
        let has_crcs = self.kind.r#type() != ChecksumTypeProto::ChecksumNull;
        let chunks = length.div_ceil(chunk_size(&self.kind) as u64);
        OpBlockChecksumResponseProto {
            bytes_per_crc: self.kind.bytes_per_checksum,
            crc_per_block: if has_crcs { chunks } else { 0 },
            block_checksum: match options.block_checksum_type() {
                BlockChecksumTypeProto::Md5crc => self.md5.to_vec(),
                BlockChecksumTypeProto::CompositeCrc => self.crc.to_be_bytes().to_vec(),
            },
            crc_type: Some(self.kind.r#type),
            block_checksum_options: Some(options),
        }
    }
}

/// Computes [`BlockSums`].
pub struct BlockDigest {
    kind: ChecksumProto,
    /// The beginning of a chunk.
    rest: Vec<u8>,
    md5: Md5,
    crc: crc_fast::Digest,
}

impl BlockDigest {
    pub fn new(kind: ChecksumProto) -> Self {
        let algorithm = match kind.r#type() {
            ChecksumTypeProto::ChecksumCrc32 => CrcAlgorithm::Crc32IsoHdlc,
            _ => CrcAlgorithm::Crc32Iscsi,
        };
        Self { kind, rest: Vec::new(), md5: Md5::new(), crc: crc_fast::Digest::new(algorithm) }
    }

    pub fn update(&mut self, data: &[u8]) {
        self.crc.update(data);
        self.rest.extend_from_slice(data);
        self.digest(self.rest.len() - self.rest.len() % chunk_size(&self.kind));
    }

    /// Returns the CRC of the bytes since the last call.
    pub(crate) fn take_crc(&mut self) -> u32 {
        let crc = self.crc.finalize() as u32;
        self.crc.reset();
        crc
    }

    fn digest(&mut self, bytes: usize) {
        let mut crcs = Vec::new();
        append_crcs(&self.kind, &self.rest[..bytes], &mut crcs);
        self.md5.update(crcs);
        self.rest.drain(..bytes);
    }

    pub fn finish(mut self) -> BlockSums {
        self.digest(self.rest.len());
        let (md5, crc) = (self.md5.finalize().into(), self.crc.finalize() as u32);
        BlockSums { kind: self.kind, md5, crc }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checksum::{block_md5, crc32c};
    use crate::transfer::framing::CHECKSUM;

    #[test]
    fn the_sums_do_not_depend_on_the_pieces() {
        let data = Vec::from_iter((0..5000_u32).map(|n| (n * n / 7) as u8));
        for size in [1, 511, 512, 700, 5000] {
            let mut digest = BlockDigest::new(CHECKSUM);
            data.chunks(size).for_each(|piece| digest.update(piece));
            let sums = digest.finish();
            assert_eq!((sums.md5, sums.crc), (block_md5(&data), crc32c(&data)));
        }
    }
}
