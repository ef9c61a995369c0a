//! Appends records to the newest segment, and starts new segments.
//!
//! An fsync takes twice as long if the file has grown, because the file system must also write its
//! size. So the file grows in steps, by zeros, and most records overwrite those. See
//! `docs/adr/0039-log-segments.md`.

use std::fs::{File, OpenOptions};
use std::io::{self, Read as _};
use std::os::unix::fs::FileExt as _;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::MAX_PAYLOAD;
use super::record::{self, FIRST_POSITION, HEADER_SIZE, State};
use super::segments::{Segment, Segments, corrupt, read_error};
use crate::codec::{self, entry_size};
use crate::identity::{sync_dir, write_atomically};
use crate::types::{Entry, LogId};

/// A segment of this size takes no more records. A start reads the whole newest segment.
const FULL_SEGMENT: usize = 8 << 20;

/// No segment is larger, even if it ends with the largest entry.
const MAX_SEGMENT: u64 = 64 << 20;

/// Bytes of zeros that are added at once. A record of this size gets none: they would not pay.
const GROWTH: usize = 128 << 10;

const PAGE_SIZE: usize = 4 << 10;

/// Consecutive entries in their encoded form.
pub struct EncodedEntries {
    first: u64,
    last: LogId,
    pub count: usize,
    pub bytes: Vec<u8>,
}

impl EncodedEntries {
    /// Encodes entries in parts of up to [`MAX_PAYLOAD`], because a read loads whole records.
    pub fn split(mut entries: &[Entry]) -> io::Result<Vec<Self>> {
        let mut parts = Vec::new();
        while let Some(first) = entries.first() {
            let (mut count, mut size) = (1, entry_size(first));
            while let Some(more) = entries.get(count).map(entry_size)
                && size + more <= MAX_PAYLOAD
            {
                (count, size) = (count + 1, size + more);
            }
            let (first, last) = (first.log_id.index, entries[count - 1].log_id);
            let mut bytes = Vec::new();
            codec::encode_entries(&entries[..count], &mut bytes)?;
            parts.push(Self { first, last, count, bytes });
            entries = &entries[count..];
        }
        Ok(parts)
    }
}

/// The newest segment, open for writing.
struct OpenSegment {
    segment: Arc<Segment>,
    file: File,
    salt: u64,
    /// The position of the next record.
    end: usize,
}

impl OpenSegment {
    /// Durably adds a segment for the entries from `first` on.
    fn create(segments: &Segments, first: u64, state: &State) -> io::Result<Self> {
        let number = segments.newest().map_or(0, |newest| newest.number.saturating_add(1));
        let (segment, salt) = (Segment::new(&segments.dir, number, first), rand::random::<u64>());
        let mut bytes = salt.to_be_bytes().to_vec();
        record::encode((salt, FIRST_POSITION), state, &[], &mut bytes)?;
        let file = write_atomically(&segment.path, &bytes)
            .and_then(|()| OpenOptions::new().write(true).open(&segment.path))
            .map_err(|error| segment.error(error))?;
        segment.size.store(bytes.len() as u64, Ordering::Relaxed);
        let segment = Arc::new(segment);
        segments.push(segment.clone());
        Ok(Self { segment, file, salt, end: bytes.len() })
    }

    /// Opens a segment, and removes what a crash has left of an incomplete write.
    fn recover(segment: Arc<Segment>, needed: Option<u64>) -> io::Result<(Self, State)> {
        let file = OpenOptions::new().read(true).write(true).open(&segment.path)?;
        let mut bytes = Vec::new();
        (&file).take(MAX_SEGMENT).read_to_end(&mut bytes).map_err(read_error)?;
        let (salt, last) = record::find_last(&bytes, needed)
            .map_err(|position| corrupt(format!("the record at byte {position} is damaged")))?;
        let (state, _) = record::decode(&bytes[last.clone()][HEADER_SIZE..])?;
        if bytes[last.end..].iter().any(|byte| *byte != 0) {
            let (path, position) = (segment.path.display(), last.end);
            tracing::warn!(%path, position, "removing an incomplete write at the end of the log");
            file.set_len(last.end as u64)?;
            segment.size.store(last.end as u64, Ordering::Relaxed);
        }
        // After a failed fsync, only the page cache may have this record, and not write it again.
        file.write_all_at(&bytes[last.clone()], last.start as u64)?;
        file.sync_all()?;
        Ok((Self { segment, file, salt, end: last.end }, state))
    }

    /// Durably appends an encoded record.
    fn write(&mut self, record: &[u8]) -> io::Result<()> {
        self.file.write_all_at(record, self.end as u64)?;
        self.end += record.len();
        let size = self.segment.size.fetch_max(self.end as u64, Ordering::Relaxed);
        if size < self.end as u64 && record.len() < GROWTH {
            let (mut position, goal) = (self.end, self.end + GROWTH);
            // Page by page: with larger writes, Linux would cache the file in larger units, and
            // need more time to write a part of one.
            while position < goal {
                let zeros = &[0; PAGE_SIZE][position % PAGE_SIZE..];
                self.file.write_all_at(zeros, position as u64)?;
                position += zeros.len();
            }
            self.segment.size.store(position as u64, Ordering::Relaxed);
        }
        self.file.sync_data()
    }
}

/// Changes the log. After an error it must not be used again.
pub struct Appender {
    segments: Arc<Segments>,
    newest: OpenSegment,
    /// The next record saves it.
    pub state: State,
    /// The index with which the entries of the newest segment continue.
    next: u64,
    /// The entries for the next record.
    entries: Vec<u8>,
    record: Vec<u8>,
}

impl Appender {
    /// Opens the log, or creates it. Checks all of the newest segment, and that the others exist.
    ///
    /// The state machine has the entries up to `flushed`, so they may be damaged or missing.
    pub fn open(segments: Arc<Segments>, flushed: Option<LogId>) -> io::Result<Self> {
        let needed = flushed.map(|id| id.index + 1);
        let (newest, mut state) = match segments.newest() {
            Some(segment) => {
                OpenSegment::recover(segment.clone(), needed).map_err(|e| segment.error(e))?
            }
            None => (OpenSegment::create(&segments, 0, &State::default())?, State::default()),
        };
        // The last process may have ended before it synced the name of its newest segment.
        sync_dir(&segments.dir)?;
        if let Err(error) = segments.check(state.start()) {
            segments.check(needed.filter(|needed| *needed > state.start()).ok_or(error)?)?;
            tracing::warn!("a segment of flushed entries is missing; purging the log");
            // A crash before the next record only repeats this.
            state.purged = flushed.map(Into::into);
        }
        segments.written_end.store(state.end(), Ordering::Release);
        let next = state.end().max(newest.segment.first);
        Ok(Self { segments, newest, state, next, entries: Vec::new(), record: Vec::new() })
    }

    /// Adds entries to the next record.
    pub fn append(&mut self, entries: &EncodedEntries) -> io::Result<()> {
        // After the installation of a snapshot, the log continues at another index.
        if entries.first != self.next {
            self.start_segment(entries.first, None)?;
        }
        self.entries.extend_from_slice(&entries.bytes);
        self.state.last = Some(entries.last.into());
        self.next = self.state.end();
        Ok(())
    }

    /// Durably removes all entries after `last`.
    pub fn truncate(&mut self, last: Option<LogId>) -> io::Result<()> {
        self.start_segment(last.map_or(0, |id| id.index + 1), last)
    }

    /// Durably makes `last` the last entry, and the last committed one.
    pub fn end_at(&mut self, last: LogId) -> io::Result<()> {
        self.state.committed = Some(last.into());
        self.truncate(Some(last))
    }

    /// Starts a segment for the entries from `first` on. `last` is the entry before, if the log has
    /// it.
    fn start_segment(&mut self, first: u64, last: Option<LogId>) -> io::Result<()> {
        if !self.entries.is_empty() {
            self.sync()?;
        }
        self.state.last = last.map(Into::into);
        self.newest = OpenSegment::create(&self.segments, first, &self.state)?;
        self.next = first;
        Ok(())
    }

    /// Durably saves the state and the added entries as one record. Returns its size.
    pub fn sync(&mut self) -> io::Result<usize> {
        let Self { newest, state, entries, record, .. } = self;
        record::encode((newest.salt, newest.end), state, entries, record)?;
        newest.write(record).map_err(|error| newest.segment.error(error))?;
        self.segments.written_end.store(state.end(), Ordering::Release);
        let size = record.len();
        for buffer in [entries, record] {
            buffer.clear();
            buffer.shrink_to(2 * MAX_PAYLOAD);
        }
        if newest.end >= FULL_SEGMENT {
            self.newest = OpenSegment::create(&self.segments, self.next, &self.state)?;
        }
        Ok(size)
    }

    /// Deletes the segments that contain only purged entries.
    ///
    /// The purge must be durable. Otherwise a crash could leave a log with a gap.
    pub fn delete_purged(&self) {
        self.segments.delete_before(self.state.start());
    }
}
