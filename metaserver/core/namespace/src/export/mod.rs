//! Encodes the whole namespace as one stream of bytes, and decodes it for an import.
//!
//! An export is written from a [`View`] in parts, and read back into [`ImportChunk`]s. Both need
//! little memory. The admin API uses them.
//!
//! The stream starts with `METAFSEX` and a [`Format::mark`]. Frames follow: a tag byte, a length and
//! so many bytes. All numbers are u32 little-endian. The frames are, in this order:
//!
//! - `H`: a [`Header`].
//! - `R`: a row, sorted by key: the length of the key, the key, and the value. Exports contain all
//!   tables but [`table::META`], of which they only have [`View::block_pool_rows`].
//! - `E`: a [`Trailer`].

mod ops;
#[cfg(test)]
mod tests;
mod writer;

use std::ops::{Bound, ControlFlow};

use bytes::{Buf, Bytes, BytesMut};
use metafs_format::{Feature, Form, Format, FormatTooLow, form};
use serde::{Deserialize, Serialize};

use crate::command::ImportChunk;
use crate::error::{ErrorKind, FsError, RowsError};
use crate::features::MOVE_IN;
use crate::format_1::heads;
use crate::inode::Dentry;
use crate::keys::{self, row_hash, table};
use crate::rows::Rows;
use crate::settings::Settings;
use crate::view::View;

pub use writer::Writer;

const MAGIC: &[u8; 8] = b"METAFSEX";
/// Limit of a frame's length, far above the largest row. A larger length means a damaged file.
const MAX_FRAME: usize = 64 << 20;

/// The start of an export. It informs readers; imports only use the rows.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Header {
    /// The settings of the exported cluster.
    pub settings: Option<Settings>,
    /// Replicated time, ms.
    pub time_ms: i64,
    /// Directories, with the root.
    pub directories: u64,
    pub files: u64,
    /// Bytes of content.
    pub length: u64,
    /// The id of the cluster's next inode; 0: unknown.
    #[serde(skip)]
    pub next_inode: u64,
}

/// The end of an export.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trailer {
    /// Number of rows.
    pub rows: u64,
    /// Sum of the hashes of all rows: the namespace's checksum, and the hash of the block pool.
    pub checksum: u128,
}

form!(Header { 1 => settings, 2 => next_inode since MOVE_IN } from_format_1 heads::export_header);
form!(Trailer);

/// The error of an export that cannot be read.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum ExportError {
    #[error("this is not a metafs export")]
    NotAnExport,
    #[error("the export has format version {0}; this program knows up to {newest}", newest = Format::NEWEST)]
    NewerVersion(u32),
    #[error(transparent)]
    FormatTooLow(#[from] FormatTooLow),
    #[error("the export is damaged: {0}")]
    Damaged(String),
    /// Contains the number of complete rows.
    #[error("the export is truncated after {0} rows")]
    Truncated(u64),
    #[error(
        "the export is incomplete: it was written during an import or a restore. Write another \
         one, and import that into a new cluster"
    )]
    Incomplete,
}

impl From<ExportError> for FsError {
    fn from(error: ExportError) -> Self {
        Self::new(ErrorKind::Io, error.to_string())
    }
}

/// A part of an export's rows.
#[derive(Debug, Default)]
pub struct Part {
    /// The bytes to write.
    pub bytes: Vec<u8>,
    /// Number of rows; 0: there are no more.
    pub rows: u64,
    /// Where the next part starts.
    pub last_key: Vec<u8>,
}

impl Part {
    fn push(&mut self, key: &[u8], value: &[u8]) {
        let length = (key.len() as u32).to_le_bytes();
        frame(&mut self.bytes, b'R', &[&length, key, value]);
        self.rows += 1;
    }
}

fn frame(out: &mut Vec<u8>, tag: u8, parts: &[&[u8]]) {
    let length: usize = parts.iter().map(|part| part.len()).sum();
    out.push(tag);
    out.extend_from_slice(&(length as u32).to_le_bytes());
    for part in parts {
        out.extend_from_slice(part);
    }
}

fn encode<T: Form>(value: &T) -> Result<Vec<u8>, RowsError> {
    metafs_format::encode(value).map_err(|e| RowsError::Storage(format!("encoding an export: {e}")))
}

/// Encodes the start of an export.
///
/// # Errors
/// If the totals cannot be read.
pub fn header<R: Rows + ?Sized>(view: &View<'_, R>) -> Result<Vec<u8>, RowsError> {
    let totals = view.totals()?;
    let header = Header {
        settings: view.settings().map(|settings| (*settings).clone()),
        time_ms: view.state().time_ms,
        directories: totals.directories,
        files: totals.files,
        length: totals.length,
        next_inode: if view.format().has(MOVE_IN) { view.state().next_inode } else { 0 },
    };
    let mut out = MAGIC.to_vec();
    out.extend_from_slice(&view.format().mark().to_le_bytes());
    frame(&mut out, b'H', &[&encode(&header)?]);
    Ok(out)
}

/// Encodes about `max_bytes` of rows after `last_key`. An empty key precedes all rows.
///
/// All parts of an export must come from the same snapshot.
///
/// # Errors
/// If rows cannot be read.
pub fn part<R: Rows + ?Sized>(
    view: &View<'_, R>,
    last_key: &[u8],
    max_bytes: usize,
) -> Result<Part, RowsError> {
    let mut part = Part::default();
    if last_key.is_empty() {
        for (key, value) in view.block_pool_rows()? {
            part.push(&key, &value);
        }
    }
    let first = last_key.first().copied().unwrap_or(table::DENTRY);
    for tag in first..=table::LAST {
        let from = match last_key.first() {
            Some(&last) if last == tag => Bound::Excluded(last_key),
            _ => Bound::Unbounded,
        };
        view.rows().scan(&[tag], from, &mut |key, value| {
            part.push(key, value);
            if part.bytes.len() < max_bytes {
                return ControlFlow::Continue(());
            }
            part.last_key = key.to_vec();
            ControlFlow::Break(())
        })?;
        if !part.last_key.is_empty() {
            return Ok(part);
        }
    }
    // This is after all keys, so the next part is empty.
    part.last_key = vec![table::LAST + 1];
    Ok(part)
}

/// Encodes the end of an export with the given number of rows.
///
/// # Errors
/// If the trailer cannot be encoded.
pub fn trailer<R: Rows + ?Sized>(view: &View<'_, R>, rows: u64) -> Result<Vec<u8>, RowsError> {
    let mut checksum = view.state().checksum;
    for (key, value) in view.block_pool_rows()? {
        checksum = checksum.wrapping_add(row_hash(&key, &value, &mut Vec::new()));
    }
    let trailer = Trailer { rows, checksum };
    let mut out = Vec::new();
    frame(&mut out, b'E', &[&encode(&trailer)?]);
    Ok(out)
}

/// Decodes an export into chunks to import, and checks its rows and its checksum.
#[derive(Debug)]
pub struct Importer {
    buffer: BytesMut,
    /// The format version of the cluster that imports.
    format: Format,
    max_bytes: usize,
    header: Option<Header>,
    trailer: Option<Trailer>,
    started: bool,
    rows: u64,
    checksum: u128,
    /// The part of `checksum` that the namespace's checksum does not cover.
    uncovered: u128,
    last_key: Bytes,
    /// The highest inode that an entry names, until its row has come.
    awaited_inode: Option<u64>,
    chunk: ImportChunk,
    chunk_bytes: usize,
    scratch: Vec<u8>,
}

impl Importer {
    /// Creates an importer for a cluster of `format`. Its chunks have about `max_bytes`.
    pub fn new(format: Format, max_bytes: usize) -> Self {
        Self {
            buffer: BytesMut::new(),
            format,
            max_bytes,
            header: None,
            trailer: None,
            started: false,
            rows: 0,
            checksum: 0,
            uncovered: 0,
            last_key: Bytes::new(),
            awaited_inode: None,
            chunk: ImportChunk { sequence: 0, rows: Vec::new(), finish: None },
            chunk_bytes: 0,
            scratch: Vec::new(),
        }
    }

    /// The header, once it has been read.
    pub fn header(&self) -> Option<&Header> {
        self.header.as_ref()
    }

    /// Decodes more bytes of the export. Returns complete chunks, to be proposed in order.
    ///
    /// # Errors
    /// If the export is invalid. Then the import must end.
    pub fn push(&mut self, bytes: &[u8]) -> Result<Vec<ImportChunk>, ExportError> {
        self.buffer.extend_from_slice(bytes);
        let mut chunks = Vec::new();
        if !self.started {
            if self.buffer.len() < MAGIC.len() + 4 {
                return match MAGIC.starts_with(&self.buffer[..self.buffer.len().min(MAGIC.len())]) {
                    true => Ok(chunks),
                    false => Err(ExportError::NotAnExport),
                };
            }
            if self.buffer.split_to(MAGIC.len())[..] != MAGIC[..] {
                return Err(ExportError::NotAnExport);
            }
            let mark = self.buffer.get_u32_le();
            let format = Format::of_mark(mark).ok_or(ExportError::NewerVersion(mark))?;
            self.format.require(Some(Feature { format, name: "The export" }))?;
            self.started = true;
        }
        while let Some((tag, body)) = self.next_frame()? {
            self.decode_frame(tag, body)?;
            if self.chunk_bytes >= self.max_bytes {
                let next = ImportChunk {
                    sequence: self.chunk.sequence + 1,
                    rows: Vec::new(),
                    finish: None,
                };
                chunks.push(std::mem::replace(&mut self.chunk, next));
                self.chunk_bytes = 0;
            }
        }
        Ok(chunks)
    }

    /// Returns the last chunk, which ends the import.
    ///
    /// # Errors
    /// If the export is truncated.
    pub fn finish(self) -> Result<ImportChunk, ExportError> {
        match self.trailer {
            Some(trailer) => {
                let finish = Some(trailer.checksum.wrapping_sub(self.uncovered));
                Ok(ImportChunk { finish, ..self.chunk })
            }
            None => Err(ExportError::Truncated(self.rows)),
        }
    }

    /// Returns the next frame if it is complete.
    fn next_frame(&mut self) -> Result<Option<(u8, Bytes)>, ExportError> {
        let Some((&tag, rest)) = self.buffer.split_first() else {
            return Ok(None);
        };
        let Some(length) = rest.first_chunk::<4>() else {
            return Ok(None);
        };
        let length = u32::from_le_bytes(*length) as usize;
        if length > MAX_FRAME {
            return Err(self.damaged("a frame is too long"));
        }
        if rest.len() < 4 + length {
            return Ok(None);
        }
        self.buffer.advance(5);
        Ok(Some((tag, self.buffer.split_to(length).freeze())))
    }

    fn decode_frame(&mut self, tag: u8, body: Bytes) -> Result<(), ExportError> {
        if self.trailer.is_some() {
            return Err(self.damaged("data after the end"));
        }
        match tag {
            b'H' if self.header.is_none() => {
                let header = metafs_format::decode(&body);
                self.header = Some(header.map_err(|_| self.damaged("invalid header"))?);
                Ok(())
            }
            b'R' if self.header.is_some() => self.decode_row(body),
            b'E' if self.header.is_some() => {
                let trailer: Trailer =
                    metafs_format::decode(&body).map_err(|_| self.damaged("invalid end"))?;
                if (trailer.rows, trailer.checksum) != (self.rows, self.checksum) {
                    return Err(self.damaged("the rows do not match the checksum"));
                }
                if self.awaited_inode.is_some() {
                    return Err(ExportError::Incomplete);
                }
                self.trailer = Some(trailer);
                Ok(())
            }
            _ => Err(self.damaged("unknown frame")),
        }
    }

    fn decode_row(&mut self, mut body: Bytes) -> Result<(), ExportError> {
        let length = match body.first_chunk::<4>() {
            Some(length) => u32::from_le_bytes(*length) as usize,
            None => return Err(self.damaged("a row has no key")),
        };
        body.advance(4);
        if length > body.len() {
            return Err(self.damaged("a key is too long"));
        }
        let key = body.split_to(length);
        if key <= self.last_key {
            return Err(self.damaged("the rows are not sorted"));
        }
        let hash = row_hash(&key, &body, &mut self.scratch);
        self.checksum = self.checksum.wrapping_add(hash);
        if !keys::is_covered(&key) {
            self.uncovered = self.uncovered.wrapping_add(hash);
        }
        self.track_inodes(&key, &body);
        self.rows += 1;
        self.chunk_bytes += key.len() + body.len() + 16;
        self.last_key = key.clone();
        self.chunk.rows.push((key, body));
        Ok(())
    }

    /// Entries precede inodes, so the first rows of a namespace lack the inode of some entry.
    /// Releases before 0.5.0 exported such rows during an import or a restore.
    fn track_inodes(&mut self, key: &[u8], value: &[u8]) {
        match key.first() {
            Some(&table::DENTRY) => {
                // The servers report a row that they cannot decode.
                let child = keys::decode::<Dentry>(key, value).ok().map(|entry| entry.child);
                self.awaited_inode = self.awaited_inode.max(child);
            }
            Some(&table::INODE) => _ = self.awaited_inode.take_if(|id| *key == *keys::inode(*id)),
            _ => {}
        }
    }

    fn damaged(&self, reason: &str) -> ExportError {
        ExportError::Damaged(format!("{reason} (after {} rows)", self.rows))
    }
}
