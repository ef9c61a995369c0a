//! Encodes the locations of blocks directly, for the calls of query engines.
//!
//! The DataNodes make up most of such a response, and all calls share their encodings. Unusual
//! blocks use the generated messages of [`Locator`].

use metafs_datanodes::{EncodedLocation, ReplicaFinder};
use metafs_frontend::{CommittedView, file_end};
use metafs_namespace::blocks::{FileBlock, FileBlocks};
use metafs_namespace::inode::Inode;
use metafs_namespace::reply::FileStatus;
use metafs_namespace::{Failure, Page, RowsError};
use prost::Message as _;

use super::convert::encryption_info;
use super::encoded::put_status;
use super::encoder::Encoder;
use super::located::Locator;
use crate::call::{Call, CallResult};
use crate::data_transfer::locations;
use crate::datanodes::{datanode_info, storage_type};
use crate::{ec_policy, groups};

/// The field `locations` of a status.
const LOCATIONS: u64 = 12;
/// A `TokenProto` with its four required fields.
const EMPTY_TOKEN: [u8; 8] = [0x0a, 0, 0x12, 0, 0x1a, 0, 0x22, 0];
/// Usual size of a file with one block in bytes.
const FILE_SIZE: usize = 1536;

/// A response, which may be sent only after [`Encoded::check`].
#[derive(Default)]
pub(super) struct Encoded {
    bytes: Vec<u8>,
    unlocated: Vec<u64>,
}

impl Encoded {
    pub(super) fn unlocated(&self) -> &[u64] {
        &self.unlocated
    }

    pub(super) fn check(self, call: &Call<'_>, path: &str) -> CallResult {
        super::located::check_unlocated(call, path, &self.unlocated)?;
        Ok(self.bytes)
    }
}

/// Returns a `GetBlockLocationsResponseProto` without tokens, for a file that is not inline.
pub(super) fn of_file(locator: &Locator<'_>, file: &FileBlocks) -> Encoded {
    let (mut bytes, mut blocks) =
        (Vec::with_capacity(file.blocks.len().min(1) * FILE_SIZE), Blocks::new(locator));
    blocks.put_file(&mut Encoder(&mut bytes), 1, file);
    Encoded { bytes, unlocated: blocks.unlocated }
}

/// Returns a `GetListingResponseProto`, which is empty if the path does not exist.
///
/// It ends when it has `limit` entries, or when their blocks have so many replicas. That usually
/// takes a third of the entries, so it asks `read` for a third at a time, after a name.
pub(super) fn listing(
    view: &CommittedView<'_>,
    locator: &Locator<'_>,
    start_after: Option<&[u8]>,
    limit: usize,
    read: impl Fn(Option<&[u8]>, usize) -> Result<Option<Page>, Failure>,
) -> Result<Encoded, Failure> {
    let Some(mut page) = read(start_after, limit.div_ceil(3))? else {
        return Ok(Encoded::default());
    };
    // Only the first page of a directory knows how many entries follow.
    let known = page.entries().len() + page.remaining as usize;
    let (mut bytes, mut blocks) =
        (Vec::with_capacity(page.entries().len() * FILE_SIZE), Blocks::new(locator));
    let out = &mut Encoder(&mut bytes);
    let (start, mut count, mut replicas) = (out.begin_message(1), 0, 0);
    let remaining = loop {
        let (mut entries, mut last) = (page.entries(), None);
        let with_blocks = page.entries().filter(|(inode, _)| inode.block_count() > 0);
        let mut files = Some(with_blocks.map(|(inode, _)| inode.id));
        while count.max(replicas) < limit
            && let Some((inode, name)) = entries.next()
        {
            files.take_if(|files| view.rows().expect_blocks(files));
            replicas += blocks.put_entry(out, view, inode, name)?;
            (count, last) = (count + 1, Some(name.as_bytes()));
        }
        drop(files);
        let left = entries.count() + page.remaining as usize;
        let is_short = page.entries().len() < limit.div_ceil(3);
        if left == 0 || is_short || last.is_none() || count.max(replicas) >= limit {
            break left;
        }
        let Some(next) = read(last, limit.div_ceil(3))? else { break left };
        page = next;
    };
    out.number(2, remaining.max(known.saturating_sub(count)) as u64);
    out.end_message(start);
    Ok(Encoded { bytes, unlocated: blocks.unlocated })
}

struct Blocks<'a> {
    locator: &'a Locator<'a>,
    finder: ReplicaFinder<'a>,
    /// The `LocatedBlockProto` that was encoded last.
    block: Vec<u8>,
    unlocated: Vec<u64>,
}

impl<'a> Blocks<'a> {
    fn new(locator: &'a Locator<'a>) -> Self {
        let finder = ReplicaFinder {
            datanodes: locator.datanodes,
            client: locator.client,
            now: locator.now,
            encode: |datanode| datanode_info(datanode).encode_to_vec(),
        };
        Self { locator, finder, block: Vec::new(), unlocated: Vec::new() }
    }

    /// Appends an entry of a listing. Returns the number of replicas that it should have.
    fn put_entry(
        &mut self,
        out: &mut Encoder<'_>,
        view: &CommittedView<'_>,
        inode: &Inode,
        name: &str,
    ) -> Result<usize, RowsError> {
        let file = inode.file().map(|_| view.blocks_of(inode, 0, u64::MAX)).transpose()?;
        let mut blocks = 0;
        put_status(out, 1, inode, name, view.format(), |out| match &file {
            None => {}
            Some(file) if file.has_inline_content() => {
                let status = FileStatus::of(inode, "");
                let inline = locations::locate(&status, 0..u64::MAX, self.locator.server, None);
                blocks = inline.blocks.len();
                out.message(LOCATIONS, &self.locator.addresses.of_file(inline));
            }
            Some(file) => {
                blocks = file.blocks.len();
                self.put_file(out, LOCATIONS, file);
            }
        });
        let replication = inode.file().map_or(0, |file| usize::from(file.replication));
        Ok(blocks * inode.striping().map_or(replication, |own| own.width().into()))
    }

    /// Appends the `LocatedBlocksProto` of [`Locator::blocks`].
    fn put_file(&mut self, out: &mut Encoder<'_>, field: u64, file: &FileBlocks) {
        let start = out.begin_message(field);
        out.number(1, file.length);
        for block in &file.blocks {
            if !self.encode_block(file, block) {
                self.unlocated.push(block.1.block.id);
            }
            out.bytes(2, &self.block);
        }
        out.number(3, file.under_construction.into());
        if let Some(last) = &file.last {
            if file.blocks.last() != Some(last) {
                self.encode_block(file, last);
            }
            out.bytes(4, &self.block);
        }
        out.number(5, file_end::is_last_block_complete(file).into());
        if let Some(info) = encryption_info(file.encryption.as_deref()) {
            out.message(6, &info);
        }
        if let Some(policy) = file.ec_policy {
            out.message(7, &ec_policy::to_proto(policy));
        }
        out.end_message(start);
    }

    /// Returns whether the block has the locations that a reader needs.
    fn encode_block(&mut self, file: &FileBlocks, (offset, stored): &(u64, FileBlock)) -> bool {
        let is_plain = stored.is_finished()
            && !self.locator.is_tiered(stored)
            && !self.locator.addresses.are_external();
        let put = |storages: &[EncodedLocation<'_>]| {
            self.block.clear();
            self.block.reserve(storages.len() * FILE_SIZE / 6);
            let mut out = Encoder(&mut self.block);
            let extended = out.begin_message(1);
            out.bytes(1, self.locator.pool.as_bytes());
            out.number(2, stored.block.id);
            out.number(3, stored.block.generation_stamp);
            out.number(4, file.clip(*offset, stored).length);
            out.end_message(extended);
            out.number(2, *offset);
            storages.iter().for_each(|storage| out.bytes(3, storage.datanode));
            out.number(4, false.into());
            out.bytes(5, &EMPTY_TOKEN);
            storages.iter().for_each(|storage| out.number(7, storage_type(storage.kind) as u64));
            storages.iter().for_each(|own| out.bytes(8, own.storage.as_bytes()));
            if stored.striping.is_some() {
                let indices = out.begin_message(9);
                out.0.extend(storages.iter().map(|own| own.index));
                out.end_message(indices);
                storages.iter().for_each(|_| out.bytes(10, &EMPTY_TOKEN));
            }
        };
        let is_encoded = is_plain
            && match stored.striping {
                Some(striping) => self.finder.healthy_group(&stored.block, striping, put),
                None => self.finder.healthy(&stored.block, put),
            };
        if is_encoded {
            return true;
        }
        let located = self.locator.block_of(file, *offset, stored);
        self.block = located.encode_to_vec();
        groups::is_located(&located, stored.striping)
    }
}
