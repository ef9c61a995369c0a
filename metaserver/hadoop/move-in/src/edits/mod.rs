//! Reads the edits of a NameNode's directory in batches for [`metafs_namespace::Op::Follow`].

mod decode;
mod tokens;

use std::path::{Path, PathBuf};

use metafs_hdfs_storage::directory::NameDirectory;
use metafs_hdfs_storage::edits::{EditsError, Next, Record, Tail};
use metafs_namespace::follow::{Capture, Edits};
use metafs_namespace::hdfs_tokens::HdfsKey;

pub(crate) use self::decode::SNAPSHOT_TIMES;
pub use self::decode::decode;

/// A batch ends with so many edits, or so many bytes of records.
const MAX_EDITS: usize = 2048;
const MAX_BYTES: usize = 256 << 10;

/// What a directory has for a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Found {
    Edits(Edits),
    /// No later edits yet.
    End,
    /// Only later edits than the next one, from this on.
    Gap(u64),
}

/// Collects consecutive records for one request.
pub struct Batch {
    pub edits: Edits,
    /// The new keys of delegation tokens. The cluster must get them before the edits.
    pub keys: Vec<HdfsKey>,
    applied: u64,
    bytes: usize,
}

impl Batch {
    /// Starts one for a cluster whose last transaction is `applied`.
    pub fn new(empty: Edits, applied: u64) -> Self {
        Self { edits: empty, keys: Vec::new(), applied, bytes: 0 }
    }

    pub fn push(&mut self, record: &Record) {
        self.edits.first_txid = record.txid - self.edits.edits.len() as u64;
        self.edits.known_txid = record.txid;
        self.edits.edits.push(decode(record));
        self.keys.extend(tokens::key_of(record).filter(|_| record.txid > self.applied));
        self.bytes += record.body.len();
    }

    pub fn is_full(&self) -> bool {
        self.edits.edits.len() >= MAX_EDITS || self.bytes >= MAX_BYTES
    }
}

pub struct Source {
    directory: PathBuf,
    tail: Tail,
    /// The last transaction that the cluster is known to have.
    applied: u64,
    capture: Capture,
    keys: Vec<HdfsKey>,
}

impl Source {
    /// Opens the directory of a NameNode or a JournalNode.
    ///
    /// # Errors
    /// If it is no such directory.
    pub fn open(directory: &Path) -> Result<Self, EditsError> {
        Ok(Self {
            directory: directory.into(),
            tail: Tail::open(directory)?,
            applied: 0,
            capture: Capture::default(),
            keys: Vec::new(),
        })
    }

    /// Sets [`Edits::capture`].
    #[must_use]
    pub fn capturing(self, capture: Capture) -> Self {
        Self { capture, ..self }
    }

    /// A batch without edits.
    pub fn empty(&self) -> Edits {
        Edits { namespace_id: self.tail.namespace_id(), capture: self.capture, ..Edits::default() }
    }

    /// The new keys of delegation tokens in the last [`Self::read`]. The cluster must get them
    /// before those edits.
    pub fn keys(&self) -> &[HdfsKey] {
        &self.keys
    }

    /// Whether the next edit of HDFS would appear here, as far as the directory shows.
    ///
    /// A NameNode that has crashed keeps its segment in progress as a standby. Its next checkpoint
    /// reveals that another one has continued.
    pub fn is_active(&self) -> bool {
        let is_ahead = |directory: NameDirectory| {
            let image = directory.newest_image().map_or(0, |image| image.txid);
            image.max(directory.seen_txid().unwrap_or(0)) > self.applied
        };
        self.tail.is_in_progress() && !NameDirectory::open(&self.directory).is_ok_and(is_ahead)
    }

    /// Continues for a cluster whose last transaction is `txid`.
    ///
    /// Unless this source has just read that one, it comes again, for the check of its checksum.
    pub fn continue_after(&mut self, txid: u64) {
        self.applied = txid;
        if self.tail.position() != txid.saturating_add(1) {
            self.tail.seek(txid);
        }
    }

    /// Reads the next edits, up to the transaction `until`.
    ///
    /// # Errors
    /// If the next edit cannot be read.
    pub fn read(&mut self, until: u64) -> Result<Found, EditsError> {
        let mut batch = Batch::new(self.empty(), self.applied);
        self.keys.clear();
        while self.tail.position() <= until && !batch.is_full() {
            match self.tail.read() {
                Ok(Next::Record(record)) => batch.push(&record),
                // The next call finds the same, after the edits before it are applied.
                _ if !batch.edits.edits.is_empty() => break,
                Ok(Next::Gap(first)) if first - 1 <= self.applied => self.tail.seek(first),
                Ok(Next::Gap(first)) => return Ok(Found::Gap(first)),
                Ok(Next::End) => break,
                Err(error) => return Err(error),
            }
        }
        self.keys = batch.keys;
        Ok(if batch.edits.edits.is_empty() { Found::End } else { Found::Edits(batch.edits) })
    }
}
