//! Reads a range of a file, or its checksum. Of a group it reads the data blocks, and no parity.

use std::ops::Range;

use bytes::Bytes;
use metafs_hadoop_client::checksum::{self, FileChecksum};
use metafs_hadoop_proto::hdfs::OpBlockChecksumResponseProto;
use metafs_namespace::blocks::{FileBlock, FileBlocks};
use metafs_namespace::striping::Striping;
use metafs_namespace::{ErrorKind, FsError};

use super::connector::Connector;
use super::source::{Replicas, Source, unobtainable};
use crate::block_backup;

/// Splits a range of a group into that of each data index. A replicated block has one part.
fn parts(striping: Option<Striping>, range: Range<u64>) -> Vec<(Option<u8>, Range<u64>)> {
    let Some(own) = striping else { return vec![(None, range)] };
    let part =
        |index| own.internal_length(range.start, index)..own.internal_length(range.end, index);
    (0..own.data).map(|index| (Some(index), part(index))).collect()
}

/// Returns which of the [`parts`] has the first bytes of a range, and how many in a row.
fn turn(striping: Option<Striping>, range: &Range<u64>) -> (usize, u64) {
    let rest = range.end - range.start;
    let Some(own) = striping else { return (0, rest) };
    let cell = u64::from(own.cell);
    ((range.start % own.stripe() / cell) as usize, rest.min(cell - range.start % cell))
}

/// What is left of the block or the group that is being read.
#[derive(Default)]
struct Current {
    striping: Option<Striping>,
    rest: Range<u64>,
    sources: Vec<Source>,
}

pub struct Reader {
    connector: Connector,
    /// Each with its offset in the file.
    blocks: std::vec::IntoIter<(u64, FileBlock)>,
    range: Range<u64>,
    current: Current,
}

impl Reader {
    pub fn new(connector: Connector, blocks: Vec<(u64, FileBlock)>, range: Range<u64>) -> Self {
        Self { connector, blocks: blocks.into_iter(), range, current: Current::default() }
    }

    /// Returns the next bytes, which match their checksums; `None`: the range has ended.
    pub async fn next(&mut self) -> Result<Option<Bytes>, FsError> {
        let Current { striping, rest, sources } = &mut self.current;
        while rest.start >= rest.end {
            sources.clear();
            let Some((offset, stored)) = self.blocks.next() else { return Ok(None) };
            // The row of a block in a snapshot may have grown beyond the start of the next one.
            let next = self.blocks.as_slice().first().map_or(u64::MAX, |(next, _)| *next);
            let within =
                |position: u64| position.min(next).saturating_sub(offset).min(stored.block.length);
            (*striping, *rest) =
                (stored.striping, within(self.range.start)..within(self.range.end));
            if rest.start < rest.end {
                crate::await_late_report(self.connector.datanodes(), &stored).await;
                for (index, range) in parts(*striping, rest.clone()) {
                    sources.push(Source::new(Replicas::of(&self.connector, &stored, index), range));
                }
            }
        }
        let (part, limit) = turn(*striping, rest);
        let bytes = sources[part].take(&self.connector, limit).await?;
        rest.start += bytes.len() as u64;
        Ok(Some(bytes))
    }
}

/// Combines the checksums that DataNodes compute for the blocks of a file.
pub async fn checksum(connector: &Connector, file: &FileBlocks) -> Result<FileChecksum, FsError> {
    let mut all = Vec::new();
    for (offset, stored) in &file.blocks {
        all.push(block_checksum(connector, stored, file.clip(*offset, stored).length).await?);
    }
    FileChecksum::of_blocks(&all).ok_or_else(mixed_checksums)
}

fn mixed_checksums() -> FsError {
    FsError::new(ErrorKind::Io, "The blocks of the file have different kinds of checksums")
}

/// Returns the checksum of the first `length` bytes of a block or a group.
async fn block_checksum(
    connector: &Connector,
    block: &FileBlock,
    length: u64,
) -> Result<OpBlockChecksumResponseProto, FsError> {
    crate::await_late_report(connector.datanodes(), block).await;
    let mut answers = Vec::new();
    for (index, range) in parts(block.striping, 0..length) {
        if index.is_some() && range.is_empty() {
            break;
        }
        match Replicas::of(connector, block, index).checksum(connector, range.end).await? {
            Some(answer) if index.is_none() => return Ok(answer),
            Some(answer) => answers.push(answer),
            None => {
                let sums = block_backup::sums(&*connector.backend, block, length).await;
                let sums = sums.map_err(|error| unobtainable(&block.block, error))?;
                let first = block.striping.map_or(length, |own| own.internal_length(length, 0));
                return Ok(sums.answer(first, Default::default()));
            }
        }
    }
    checksum::of_group(&answers).ok_or_else(mixed_checksums)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_turns_of_the_data_blocks_give_each_range_of_a_group() {
        let striping = Some(Striping { policy: 64, data: 3, parity: 2, cell: 4 });
        let blocks =
            [0, 1, 2].map(|index| Vec::from_iter((0..30_u64).filter(|byte| byte / 4 % 3 == index)));
        for range in (0..30).flat_map(|start| (start..=30).map(move |end| start..end)) {
            let (mut parts, mut read) = (parts(striping, range.clone()), Vec::new());
            let mut rest = range.clone();
            while !rest.is_empty() {
                let (index, count) = turn(striping, &rest);
                let positions = parts[index].1.by_ref().take(count as usize);
                read.extend(positions.map(|position| blocks[index][position as usize]));
                rest.start += count;
            }
            assert_eq!(read, Vec::from_iter(range));
            assert!(parts.iter().all(|(_, left)| left.is_empty()));
        }
    }
}
