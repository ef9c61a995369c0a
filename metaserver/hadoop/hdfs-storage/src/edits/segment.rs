//! Reads the records of one segment, and tells its end from damage.
//!
//! A segment begins with its layout version and four bytes of flags. A record has an opcode, a
//! length of four bytes, a transaction id of eight, the body, and a CRC-32 of these. The length
//! counts itself, the id and the body. A segment in progress is filled up with bytes 0xFF.

use std::fs::File;
use std::io::{self, BufReader, Read, Seek as _, SeekFrom};
use std::ops::RangeInclusive;
use std::os::unix::fs::MetadataExt as _;

use super::{EditsError, Record};
use crate::directory::Segment;

const LAYOUTS: RangeInclusive<i32> = -67..=-63;
const HEADER: usize = 8;
/// Bytes before the body, and after it.
const HEAD: usize = 13;
const CHECKSUM: usize = 4;
/// `dfs.namenode.max.op.size`.
const MAX_RECORD: usize = 50 << 20;
const FILL: u8 = 0xFF;

/// Limit of the bytes after a bad record in which a good one is looked for.
const MAX_SEARCHED: u64 = 16 << 20;
/// Limit of the checksums that this search computes.
const MAX_CANDIDATES: usize = 32;

/// Why there is no record at a place.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Absent {
    /// Nothing is written there.
    Blank,
    Bad(&'static str),
}

/// Returns the size of the record that begins with `head`, and its transaction id.
fn parse_head(head: &[u8]) -> Option<(usize, u64)> {
    let (length, txid) = head.get(1..HEAD)?.split_first_chunk()?;
    let size = (u32::from_be_bytes(*length) as usize).checked_add(1 + CHECKSUM)?;
    let txid = u64::from_be_bytes(txid.try_into().ok()?);
    (HEAD + CHECKSUM..=MAX_RECORD).contains(&size).then_some((size, txid))
}

/// Returns the checksum at the end of a whole record, if it is right.
fn verified(record: &[u8]) -> Option<u32> {
    let (covered, checksum) = record.split_last_chunk()?;
    Some(u32::from_be_bytes(*checksum)).filter(|checksum| *checksum == crc32fast::hash(covered))
}

/// Whether a record after the transaction `txid` begins anywhere in `bytes`.
fn has_later_record(bytes: &[u8], txid: u64) -> bool {
    let later = txid.saturating_add(1)..txid.saturating_add(MAX_SEARCHED);
    let written = bytes.iter().rposition(|byte| *byte != FILL).unwrap_or(0);
    let candidates = (0..written).filter_map(|start| {
        let (size, found) = parse_head(&bytes[start..])?;
        bytes[start..].get(..size).filter(|_| later.contains(&found))
    });
    candidates.take(MAX_CANDIDATES).any(|record| verified(record).is_some())
}

pub(super) struct Reader {
    pub segment: Segment,
    /// The transaction that begins at `offset`.
    pub next_txid: u64,
    input: BufReader<File>,
    /// `None`: the header is not read yet.
    layout: Option<i32>,
    offset: u64,
    /// Whether `input` has read beyond `offset`, where the file may have changed since.
    must_seek: bool,
}

impl Reader {
    /// `None`: the NameNode has just renamed or removed the file.
    pub fn open(segment: Segment) -> Result<Option<Self>, EditsError> {
        match File::open(&segment.path) {
            Ok(file) => Ok(Some(Self::new(segment, file))),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(cause) => Err(EditsError::Io { path: segment.path, cause }),
        }
    }

    pub fn new(segment: Segment, file: File) -> Self {
        let (next_txid, input) = (segment.first, BufReader::with_capacity(64 << 10, file));
        Self { segment, next_txid, input, layout: None, offset: 0, must_seek: true }
    }

    /// Whether it reads this file. A NameNode that starts replaces an empty segment.
    pub fn reads(&self, segment: &Segment) -> bool {
        let (own, named) = (self.input.get_ref().metadata(), segment.path.metadata());
        self.segment.path == segment.path
            && own.is_ok_and(|own| named.is_ok_and(|named| named.ino() == own.ino()))
    }

    /// Reads the next record. `None`: the segment has no more, or not yet.
    ///
    /// `is_thorough`: also looks for records behind a place that seems to be blank.
    pub fn next(&mut self, is_thorough: bool) -> Result<Option<Record>, EditsError> {
        if self.segment.last.is_some_and(|last| self.next_txid > last) {
            return Ok(None);
        }
        let mut read = self.try_next()?;
        if let (Err(absent), None) = (&read, self.segment.last) {
            if (*absent == Absent::Blank && !is_thorough) || !self.continues()? {
                return Ok(None);
            }
            // The NameNode may have finished the record just before it wrote the later one.
            read = self.try_next()?;
        }
        read.map(Some).map_err(|absent| EditsError::Damaged {
            path: self.segment.path.clone(),
            offset: self.offset,
            txid: self.next_txid,
            problem: match absent {
                Absent::Blank => "nothing is written there",
                Absent::Bad(problem) => problem,
            },
        })
    }

    fn failed(&self, cause: io::Error) -> EditsError {
        EditsError::Io { path: self.segment.path.clone(), cause }
    }

    fn rewind(&mut self) -> Result<(), EditsError> {
        if std::mem::replace(&mut self.must_seek, true) {
            self.input.seek(SeekFrom::Start(self.offset)).map_err(|error| self.failed(error))?;
        }
        Ok(())
    }

    /// Appends up to `length` bytes. Memory grows only with those that the file has.
    fn read(&mut self, length: u64, out: &mut Vec<u8>) -> Result<(), EditsError> {
        let read = self.input.by_ref().take(length).read_to_end(out);
        read.map(drop).map_err(|error| self.failed(error))
    }

    fn continues(&mut self) -> Result<bool, EditsError> {
        let mut rest = Vec::new();
        self.rewind()?;
        self.read(MAX_SEARCHED, &mut rest)?;
        Ok(has_later_record(&rest, self.next_txid))
    }

    fn read_header(&mut self) -> Result<Result<i32, Absent>, EditsError> {
        let mut header = Vec::new();
        self.read(HEADER as u64, &mut header)?;
        let layout = match header.split_first_chunk() {
            Some((layout, [0, 0, 0, 0])) => i32::from_be_bytes(*layout),
            _ if header.iter().all(|byte| *byte == FILL) => return Ok(Err(Absent::Blank)),
            _ => return Ok(Err(Absent::Bad("the file's header is invalid"))),
        };
        if !LAYOUTS.contains(&layout) {
            return Err(EditsError::Layout { path: self.segment.path.clone(), layout });
        }
        (self.layout, self.offset) = (Some(layout), HEADER as u64);
        Ok(Ok(layout))
    }

    fn try_next(&mut self) -> Result<Result<Record, Absent>, EditsError> {
        self.rewind()?;
        let layout = match self.layout.map_or_else(|| self.read_header(), |it| Ok(Ok(it)))? {
            Ok(layout) => layout,
            Err(absent) => return Ok(Err(absent)),
        };
        let mut bytes = Vec::with_capacity(256);
        self.read(HEAD as u64, &mut bytes)?;
        if bytes.iter().all(|byte| *byte == FILL) {
            return Ok(Err(Absent::Blank));
        }
        let Some((size, txid)) = parse_head(&bytes) else {
            return Ok(Err(Absent::Bad("the record's length is invalid")));
        };
        if txid != self.next_txid || txid == u64::MAX {
            return Ok(Err(Absent::Bad("the record has another transaction id")));
        }
        self.read((size - HEAD) as u64, &mut bytes)?;
        if bytes.len() < size {
            return Ok(Err(Absent::Bad("the file ends within the record")));
        }
        let Some(checksum) = verified(&bytes) else {
            return Ok(Err(Absent::Bad("the record's checksum is wrong")));
        };
        let opcode = bytes[0];
        bytes.truncate(size - CHECKSUM);
        bytes.drain(..HEAD);
        (self.next_txid, self.offset, self.must_seek) =
            (txid + 1, self.offset + size as u64, false);
        Ok(Ok(Record { txid, opcode, checksum, layout, body: bytes }))
    }
}
