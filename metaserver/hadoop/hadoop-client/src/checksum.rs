//! Computes the file checksums of HDFS, so that `hadoop distcp` recognizes equal files.
//!
//! A checksum is the MD5 of the blocks' MD5s, each over CRC32Cs of 512 bytes (`FileChecksumHelper`,
//! `BlockChecksumHelper`). It depends on the content and the block size.

use md5::{Digest, Md5};
use metafs_hadoop_proto::hdfs::{ChecksumProto, ChecksumTypeProto, OpBlockChecksumResponseProto};

/// dfs.bytes-per-checksum.
pub const BYTES_PER_CRC: usize = 512;

/// `MD5MD5CRC32FileChecksum`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileChecksum {
    bytes_per_crc: u32,
    crcs_per_block: u64,
    md5: [u8; 16],
    crc: &'static str,
}

impl FileChecksum {
    /// Computes the checksum of a file that has blocks of `block_size` bytes.
    pub fn of(content: &[u8], block_size: u64) -> Self {
        if content.is_empty() {
            // Hadoop digests 32 zero bytes for a file without blocks.
            let md5 = Md5::digest([0; 32]).into();
            return Self { bytes_per_crc: 0, crcs_per_block: 0, md5, crc: "CRC32" };
        }
        let block = usize::try_from(block_size).unwrap_or(usize::MAX).max(1);
        let digests: Vec<u8> = content.chunks(block).flat_map(block_md5).collect();
        let blocks = digests.len() / 16;
        Self {
            bytes_per_crc: BYTES_PER_CRC as u32,
            // Set only for files with several blocks.
            crcs_per_block: if blocks > 1 { block.div_ceil(BYTES_PER_CRC) as u64 } else { 0 },
            md5: file_md5(digests),
            crc: "CRC32C",
        }
    }

    /// Combines the checksums of a file's blocks; `None`: they are of different kinds.
    pub fn of_blocks(blocks: &[OpBlockChecksumResponseProto]) -> Option<Self> {
        let Some(first) = blocks.first() else { return Some(Self::of(&[], 0)) };
        let kind = |block: &OpBlockChecksumResponseProto| (block.bytes_per_crc, block.crc_type());
        let crc = match first.crc_type() {
            ChecksumTypeProto::ChecksumCrc32 => "CRC32",
            ChecksumTypeProto::ChecksumCrc32c => "CRC32C",
            ChecksumTypeProto::ChecksumNull => return None,
        };
        let digests = blocks.iter().flat_map(|block| block.block_checksum.iter().copied());
        blocks.iter().all(|block| kind(block) == kind(first)).then(|| Self {
            bytes_per_crc: first.bytes_per_crc,
            crcs_per_block: if blocks.len() > 1 { first.crc_per_block } else { 0 },
            md5: file_md5(digests.collect()),
            crc,
        })
    }

    /// Returns the name of the algorithm, such as `MD5-of-0MD5-of-512CRC32C`.
    pub fn algorithm(&self) -> String {
        format!("MD5-of-{}MD5-of-{}{}", self.crcs_per_block, self.bytes_per_crc, self.crc)
    }

    /// Length of the checksum in [`FileChecksum::bytes`].
    pub const LENGTH: usize = 28;

    /// Returns the checksum as Hadoop's `Writable`: bytes per CRC, CRCs per block, MD5.
    ///
    /// It is padded to the 32 bytes of Hadoop's buffer.
    pub fn bytes(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(32);
        bytes.extend_from_slice(&self.bytes_per_crc.to_be_bytes());
        bytes.extend_from_slice(&self.crcs_per_block.to_be_bytes());
        bytes.extend_from_slice(&self.md5);
        bytes.resize(32, 0);
        bytes
    }
}

pub(crate) fn file_md5(mut digests: Vec<u8>) -> [u8; 16] {
    // Hadoop digests the whole array of its buffer, which starts with 32 bytes and doubles.
    digests.resize(digests.len().max(32).next_power_of_two(), 0);
    Md5::digest(&digests).into()
}

/// Combines the MD5s of a group's data blocks; `None`: there are none, or their kinds differ.
pub fn of_group(blocks: &[OpBlockChecksumResponseProto]) -> Option<OpBlockChecksumResponseProto> {
    let block_checksum = FileChecksum::of_blocks(blocks)?.md5.to_vec();
    Some(OpBlockChecksumResponseProto { block_checksum, ..blocks.first()?.clone() })
}

/// Whether Hadoop's clients can write blocks of this size: each CRC must be within one block.
pub fn is_valid_block_size(block_size: u64) -> bool {
    block_size > 0 && block_size.is_multiple_of(BYTES_PER_CRC as u64)
}

/// Returns the CRCs of `data`, as DataNodes store and send them.
pub fn chunk_crcs(data: &[u8]) -> Vec<u8> {
    data.chunks(BYTES_PER_CRC).flat_map(|chunk| crc32c(chunk).to_be_bytes()).collect()
}

/// Returns the number of bytes that one CRC covers.
pub(crate) fn chunk_size(kind: &ChecksumProto) -> usize {
    kind.bytes_per_checksum.max(1) as usize
}

/// Like [`chunk_crcs`], for any kind of CRC.
pub(crate) fn append_crcs(kind: &ChecksumProto, data: &[u8], out: &mut Vec<u8>) {
    let crc = match kind.r#type() {
        ChecksumTypeProto::ChecksumNull => return,
        ChecksumTypeProto::ChecksumCrc32 => crc32fast::hash,
        ChecksumTypeProto::ChecksumCrc32c => crc32c,
    };
    let chunks = data.chunks(chunk_size(kind));
    out.reserve(4 * chunks.len());
    chunks.for_each(|chunk| out.extend_from_slice(&crc(chunk).to_be_bytes()));
}

/// Computes the checksum of a block.
pub fn block_md5(block: &[u8]) -> [u8; 16] {
    Md5::digest(chunk_crcs(block)).into()
}

/// Computes CRC-32C (Castagnoli, RFC 3720).
pub fn crc32c(bytes: &[u8]) -> u32 {
    crc_fast::crc32_iscsi(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn crc32c_matches_published_values() {
        // From RFC 3720, B.4, and the check value in catalogues of CRCs.
        assert_eq!(crc32c(&[0; 32]), 0x8A91_36AA);
        assert_eq!(crc32c(b"123456789"), 0xE306_9283);
    }

    #[test]
    fn an_empty_file_has_hadoops_special_checksum() {
        let checksum = FileChecksum::of(b"", 1);
        assert_eq!(checksum.algorithm(), "MD5-of-0MD5-of-0CRC32");
        let hex: String = checksum.bytes().iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(hex, "00000000000000000000000070bc8f4b72a86921468bf8e8441dce5100000000");
    }

    /// The expected values come from HDFS 3.4.2 with one DataNode.
    #[test]
    fn checksums_match_hdfs() {
        for (length, block_size, algorithm, md5) in [
            (3000, 1 << 20, "MD5-of-0MD5-of-512CRC32C", "2d3c6e723b16826c0075acda09535a14"),
            (3000, 1024, "MD5-of-2MD5-of-512CRC32C", "059e0ebddd93b2be4321f50b9802ae3d"),
            (6000, 1 << 27, "MD5-of-0MD5-of-512CRC32C", "148ae53df88a0923a1a4bb5d39f2e9b6"),
        ] {
            let checksum = FileChecksum::of(&vec![b'q'; length], block_size);
            assert_eq!(checksum.algorithm(), algorithm);
            let hex: String = checksum.md5.iter().map(|byte| format!("{byte:02x}")).collect();
            assert_eq!(hex, md5);
        }
    }

    #[test]
    fn the_name_of_the_algorithm_depends_on_the_number_of_blocks() {
        let content = vec![7; 5000];
        let one = FileChecksum::of(&content, 1 << 27);
        assert_eq!(one.algorithm(), "MD5-of-0MD5-of-512CRC32C");
        let five = FileChecksum::of(&content, 1024);
        assert_eq!(five.algorithm(), "MD5-of-2MD5-of-512CRC32C");
        assert_ne!(one.md5, five.md5);
    }
}
