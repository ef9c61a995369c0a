//! The checksums of an erasure-coded group whose data blocks arrive one after the other.
//!
//! The MD5 covers the MD5s of the data blocks. The CRC covers the bytes in the order of the file.
//! It is the sum of the cells' CRCs, each multiplied by x for each later bit of the group. So the
//! cells may come in any order, and memory does not grow with their number.

use std::mem::replace;

use metafs_hadoop_proto::hdfs::{ChecksumProto, ChecksumTypeProto};

use crate::block_digest::{BlockDigest, BlockSums};
use crate::checksum::file_md5;

/// The polynomial of a CRC. The highest bit of it and of all remainders stands for 1.
#[derive(Clone, Copy)]
struct Polynomial(u32);

impl Polynomial {
    fn of(kind: ChecksumProto) -> Self {
        match kind.r#type() {
            ChecksumTypeProto::ChecksumCrc32 => Self(0xEDB8_8320),
            _ => Self(0x82F6_3B78),
        }
    }

    fn multiply(self, one: u32, other: u32) -> u32 {
        (0..32).fold(0_u32, |sum, bit| {
            (sum >> 1) ^ ((sum & 1) * self.0) ^ (((one >> bit) & 1) * other)
        })
    }

    /// The factor for a CRC that so many bytes follow.
    fn factor(self, mut bytes: u64) -> u32 {
        let (mut factor, mut power) = (1 << 31, 1 << 23);
        while bytes > 0 {
            if bytes & 1 == 1 {
                factor = self.multiply(factor, power);
            }
            (power, bytes) = (self.multiply(power, power), bytes >> 1);
        }
        factor
    }
}

/// Computes what a DataNode answers to BLOCK_GROUP_CHECKSUM.
pub struct GroupDigest {
    kind: ChecksumProto,
    cell: u64,
    stripe: u64,
    length: u64,
    stripe_factor: u32,
    /// Where the next byte is in the group's data.
    position: u64,
    /// The present data block, and the sum of its cells up to `cells_end`.
    block: BlockDigest,
    cells: u32,
    cells_end: u64,
    /// Those of the finished data blocks.
    md5s: Vec<[u8; 16]>,
    crc: u32,
}

impl GroupDigest {
    /// For a group with so many `data` blocks, and `length` bytes in all of them.
    pub fn new(kind: ChecksumProto, data: u8, cell: u32, length: u64) -> Self {
        let cell = u64::from(cell.max(1));
        let stripe = cell * u64::from(data.max(1));
        Self {
            kind,
            cell,
            stripe,
            length,
            stripe_factor: Polynomial::of(kind).factor(stripe),
            position: 0,
            block: BlockDigest::new(kind),
            cells: 0,
            cells_end: 0,
            md5s: Vec::new(),
            crc: 0,
        }
    }

    pub fn update(&mut self, mut data: &[u8]) {
        while !data.is_empty() && self.position < self.length {
            let rest = (self.cell - self.position % self.cell).min(self.length - self.position);
            let part;
            (part, data) = data.split_at(data.len().min(rest as usize));
            self.block.update(part);
            self.position += part.len() as u64;
            if part.len() as u64 == rest {
                self.end_cell();
            }
        }
    }

    fn end_cell(&mut self) {
        let (polynomial, distance) = (Polynomial::of(self.kind), self.position - self.cells_end);
        let factor =
            if distance == self.stripe { self.stripe_factor } else { polynomial.factor(distance) };
        self.cells = polynomial.multiply(self.cells, factor) ^ self.block.take_crc();
        self.cells_end = self.position;
        self.position = self.position.saturating_add(self.stripe - self.cell);
        if self.position >= self.length {
            self.end_block();
        }
    }

    fn end_block(&mut self) {
        let polynomial = Polynomial::of(self.kind);
        let factor = polynomial.factor(self.length - self.cells_end);
        self.crc ^= polynomial.multiply(self.cells, factor);
        self.md5s.push(replace(&mut self.block, BlockDigest::new(self.kind)).finish().md5);
        (self.cells, self.cells_end) = (0, 0);
        self.position = self.md5s.len() as u64 * self.cell;
    }

    pub fn finish(mut self) -> BlockSums {
        // A DataNode counts the first block even if it is asked for none of its bytes.
        if self.md5s.is_empty() {
            self.end_block();
        }
        BlockSums { kind: self.kind, md5: file_md5(self.md5s.concat()), crc: self.crc }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_crc_is_that_of_the_file_and_the_md5_covers_the_blocks_with_bytes() {
        let all = Vec::from_iter((0..60_u32).map(|n| (n * n / 7) as u8));
        for crc in [ChecksumTypeProto::ChecksumCrc32, ChecksumTypeProto::ChecksumCrc32c] {
            let kind = ChecksumProto { r#type: crc.into(), bytes_per_checksum: 4 };
            let sums = |bytes: &[u8]| {
                let mut digest = BlockDigest::new(kind);
                digest.update(bytes);
                digest.finish()
            };
            for length in 1..all.len() {
                let cells = || all[..length].chunks(8);
                let block = |index| Vec::from_iter(cells().skip(index).step_by(3)).concat();
                let blocks = Vec::from_iter((0..cells().len().min(3)).map(block));
                let mut digest = GroupDigest::new(kind, 3, 8, length as u64);
                blocks.concat().chunks(11).for_each(|bytes| digest.update(bytes));
                let md5 = file_md5(blocks.iter().flat_map(|block| sums(block).md5).collect());
                assert_eq!(digest.finish(), BlockSums { md5, ..sums(&all[..length]) }, "{length}");
            }
        }
    }
}
