//! Reads consecutive records from the segments of a directory, and waits for more.

use std::path::{Path, PathBuf};

use super::segment::Reader;
use super::{EditsError, Record};
use crate::directory::{Segment, segments_in};

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Next {
    Record(Record),
    /// The directory has no later transaction yet.
    End,
    /// The directory lacks the wanted transaction, and continues with this one. With HA, that is
    /// usual: only the active NameNode writes edits.
    Gap(u64),
}

/// A position in the edit log of a NameNode or a JournalNode. It only reads.
pub struct Tail {
    current: PathBuf,
    namespace_id: u32,
    /// A JournalNode's segment in progress may have edits that no majority has accepted.
    is_journal: bool,
    is_thorough: bool,
    wanted: u64,
    reader: Option<Reader>,
}

/// Returns the last transaction in a directory; `None`: it has none.
///
/// # Errors
/// If the last segment cannot be read, or is damaged before its end.
pub fn last_txid(directory: &Path) -> Result<Option<u64>, EditsError> {
    Tail { is_thorough: true, ..Tail::open(directory)? }.skip_to_end()
}

impl Tail {
    /// Opens a directory with edits, or its `current`, at the first transaction.
    ///
    /// # Errors
    /// If its file `VERSION` cannot be read.
    pub fn open(directory: &Path) -> Result<Self, EditsError> {
        let current = Some(directory.join("current")).filter(|inner| inner.is_dir());
        let current = current.unwrap_or_else(|| directory.to_owned());
        let path = current.join("VERSION");
        let version = match std::fs::read(&path) {
            Ok(bytes) => String::from_utf8_lossy(&bytes).into_owned(),
            Err(cause) if cause.kind() == std::io::ErrorKind::NotFound && current.is_dir() => {
                return Err(EditsError::NoStorage(directory.into()));
            }
            Err(cause) => return Err(EditsError::Io { path, cause }),
        };
        let value = |key| version.lines().find_map(|line| line.trim().strip_prefix(key));
        let id = value("namespaceID=").and_then(|id| id.parse().ok());
        Ok(Self {
            current,
            namespace_id: id.ok_or(EditsError::NoNamespace(path))?,
            is_journal: value("storageType=") == Some("JOURNAL_NODE"),
            is_thorough: false,
            wanted: 1,
            reader: None,
        })
    }

    pub fn namespace_id(&self) -> u32 {
        self.namespace_id
    }

    /// The transaction that comes next.
    pub fn position(&self) -> u64 {
        self.wanted
    }

    pub fn seek(&mut self, txid: u64) {
        self.wanted = txid;
        let is_elsewhere = |reader: &mut Reader| {
            reader.next_txid > txid || reader.segment.last.is_some_and(|last| last < txid)
        };
        self.reader.take_if(is_elsewhere);
    }

    /// Whether the next transaction would continue a segment in progress, as at an active NameNode.
    pub fn is_in_progress(&self) -> bool {
        let is_here = |reader: &Reader| reader.next_txid == self.wanted;
        self.reader.as_ref().is_some_and(|reader| reader.segment.last.is_none() && is_here(reader))
    }

    /// Reads the next transaction.
    ///
    /// # Errors
    /// If a file cannot be read, or is damaged.
    pub fn read(&mut self) -> Result<Next, EditsError> {
        if let Some(record) = self.read_segment()? {
            return Ok(Next::Record(record));
        }
        let (segments, wanted) = (self.segments()?, self.wanted);
        let may_have =
            |it: &&Segment| it.first <= wanted && it.last.is_none_or(|end| end >= wanted);
        // A NameNode that has crashed can leave an outdated segment in progress behind.
        match segments.iter().filter(may_have).max_by_key(|it| (it.last.is_some(), it.first)) {
            Some(found) if self.reader.as_ref().is_some_and(|reader| reader.reads(found)) => {}
            Some(found) => {
                self.reader = Reader::open(found.clone())?;
                if self.reader.is_none() {
                    return Ok(Next::End);
                }
            }
            None => self.reader = None,
        }
        // The segment may have got its last records just before the later one began.
        if let Some(record) = self.read_segment()? {
            return Ok(Next::Record(record));
        }
        let later = segments.iter().map(|it| it.first).filter(|first| *first > wanted).min();
        Ok(later.map_or(Next::End, Next::Gap))
    }

    /// Moves behind the last transaction, and returns its id. It reads only a segment in progress,
    /// and each part of that only once.
    ///
    /// # Errors
    /// As [`Self::read`].
    pub fn skip_to_end(&mut self) -> Result<Option<u64>, EditsError> {
        let segments = self.segments()?;
        let mut last = segments.iter().filter_map(|segment| segment.last).max();
        let finished = last;
        // The newest one is empty if the NameNode has stopped just after its creation.
        for segment in segments.iter().rev().filter(|it| Some(it.first) > finished) {
            if !self.reader.as_ref().is_some_and(|reader| reader.reads(segment)) {
                self.reader = Reader::open(segment.clone())?;
            }
            while self.read_segment()?.is_some() {}
            if let Some(reader) = self.reader.as_ref().filter(|it| it.next_txid > segment.first) {
                last = Some(reader.next_txid - 1);
                break;
            }
        }
        self.wanted = last.map_or(1, |last| last.saturating_add(1));
        Ok(last)
    }

    fn segments(&self) -> Result<Vec<Segment>, EditsError> {
        let mut segments = segments_in(&self.current)?;
        segments.retain(|segment| segment.last.is_some() || !self.is_journal);
        Ok(segments)
    }

    fn read_segment(&mut self) -> Result<Option<Record>, EditsError> {
        let Some(reader) = &mut self.reader else { return Ok(None) };
        while let Some(record) = reader.next(self.is_thorough)? {
            if record.txid >= self.wanted {
                self.wanted = record.txid + 1;
                return Ok(Some(record));
            }
        }
        Ok(None)
    }
}
