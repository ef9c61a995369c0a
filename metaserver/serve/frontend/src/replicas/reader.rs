//! Reads a range of a file, or its checksum. If a replica fails, the next one continues.

use std::collections::VecDeque;
use std::io;
use std::ops::Range;
use std::time::Instant;

use bytes::Bytes;
use futures::StreamExt as _;
use metafs_datanodes::Location;
use metafs_hadoop_client::checksum::FileChecksum;
use metafs_hadoop_client::token::Mode;
use metafs_hadoop_client::transfer::{BlockReader, ReadError};
use metafs_hadoop_proto::hdfs::OpBlockChecksumResponseProto;
use metafs_namespace::blocks::{Block, FileBlock, FileBlocks};
use metafs_namespace::{ErrorKind, FsError};

use super::connector::{Connector, step};
use crate::block_store::{self, Pieces};
use crate::file_end;

/// The replicas of a block that have not failed yet.
struct Replicas {
    stored: FileBlock,
    left: VecDeque<Location>,
    failure: String,
}

impl Replicas {
    fn of(connector: &Connector, block: &FileBlock) -> Self {
        let left = crate::locate(connector.datanodes(), block, Instant::now()).into();
        Self { stored: block.clone(), left, failure: "no live DataNode has it".to_owned() }
    }

    fn first(&self) -> Result<&Location, FsError> {
        self.left.front().ok_or_else(|| unobtainable(&self.stored.block, &self.failure))
    }

    /// Whether the object takes their place. They may have been evicted since they were located.
    fn yield_to_object(&self, connector: &Connector) -> bool {
        connector.datanodes().is_read_from_store(&self.stored, Instant::now())
            || (self.left.is_empty() && self.stored.tiered_replicas().is_some())
    }

    fn fail(&mut self, failure: String) {
        self.left.pop_front();
        self.failure = failure;
    }
}

fn unobtainable(block: &Block, failure: impl std::fmt::Display) -> FsError {
    FsError::new(ErrorKind::Io, format!("Could not obtain block {block}: {failure}"))
}

/// The rest of a range of one block.
struct Part {
    block: Block,
    range: Range<u64>,
    open: Option<BlockReader>,
}

impl Part {
    /// Closes the connection if it fails.
    async fn read(&mut self, connector: &Connector, from: &Location) -> io::Result<Bytes> {
        let mut reader = match self.open.take() {
            Some(reader) => reader,
            None => {
                let link = connector.connect(from, self.block, Mode::Read).await?;
                BlockReader::open(link, self.range.clone()).await?
            }
        };
        let result = reader.read().await;
        let (block, datanode) = (self.block, &from.datanode.registration.uuid);
        if matches!(result, Err(ReadError::Corrupt))
            && connector.datanodes().mark_damaged(datanode, &block, Instant::now())
        {
            tracing::warn!(%block, datanode, "a replica is corrupt");
        }
        let bytes = result.map_err(io::Error::other)?;
        self.range.start += bytes.len() as u64;
        self.open = (!self.range.is_empty()).then_some(reader);
        Ok(bytes)
    }
}

pub struct Reader {
    connector: Connector,
    /// Each with its offset in the file.
    blocks: std::vec::IntoIter<(u64, FileBlock)>,
    range: Range<u64>,
    current: Option<(Replicas, Part)>,
    /// Takes the place of `current` for a block that is read from its object.
    object: Option<(Block, Pieces)>,
}

impl Reader {
    pub fn new(connector: Connector, blocks: Vec<(u64, FileBlock)>, range: Range<u64>) -> Self {
        Self { connector, blocks: blocks.into_iter(), range, current: None, object: None }
    }

    /// Returns the next bytes, which match their checksums; `None`: the range has ended.
    pub async fn next(&mut self) -> Result<Option<Bytes>, FsError> {
        loop {
            if let Some((block, pieces)) = &mut self.object
                && let Some(piece) = pieces.next().await
            {
                return piece.map(Some).map_err(|error| unobtainable(block, error));
            }
            self.object = None;
            if let Some((replicas, part)) = &mut self.current
                && !part.range.is_empty()
            {
                if part.open.is_none() && replicas.yield_to_object(&self.connector) {
                    let (block, rest) = (part.block, std::mem::take(&mut part.range));
                    let pieces =
                        block_store::read(&*self.connector.backend, &replicas.stored, rest);
                    self.object =
                        Some((block, pieces.map_err(|error| unobtainable(&block, error))?));
                    continue;
                }
                let (from, was_open) = (replicas.first()?, part.open.is_some());
                match step(from, part.read(&self.connector, from)).await {
                    Ok(bytes) => return Ok(Some(bytes)),
                    // The DataNode may have closed the connection because the client is slow.
                    Err(_) if was_open && replicas.left.len() == 1 => {}
                    Err(failure) => replicas.fail(failure),
                }
                continue;
            }
            let Some((offset, stored)) = self.blocks.next() else { return Ok(None) };
            let within = |position: u64| position.saturating_sub(offset).min(stored.block.length);
            let range = within(self.range.start)..within(self.range.end);
            let part = Part { block: stored.block, range, open: None };
            self.current = Some((Replicas::of(&self.connector, &stored), part));
        }
    }
}

/// Combines the checksums that DataNodes compute for the blocks of a file.
pub async fn checksum(connector: &Connector, file: &FileBlocks) -> Result<FileChecksum, FsError> {
    let mut all = Vec::new();
    for (offset, stored) in &file.blocks {
        all.push(block_checksum(connector, stored, file_end::clip(file, *offset, stored)).await?);
    }
    FileChecksum::of_blocks(&all).ok_or_else(|| {
        FsError::new(ErrorKind::Io, "The blocks of the file have different kinds of checksums")
    })
}

/// `part`: the beginning of the block that the checksum covers.
async fn block_checksum(
    connector: &Connector,
    block: &FileBlock,
    part: Block,
) -> Result<OpBlockChecksumResponseProto, FsError> {
    let mut replicas = Replicas::of(connector, block);
    loop {
        if replicas.yield_to_object(connector) {
            let sums = block_store::sums(&*connector.backend, block, part.length).await;
            let sums = sums.map_err(|error| unobtainable(&block.block, error))?;
            return Ok(sums.answer(part.length, Default::default()));
        }
        let from = replicas.first()?;
        let ask = async { connector.connect(from, part, Mode::Read).await?.checksum().await };
        match step(from, ask).await {
            Ok(answer) => return Ok(answer),
            Err(failure) => replicas.fail(failure),
        }
    }
}
