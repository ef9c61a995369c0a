//! Stores the event log, whose rules are in [`metafs_namespace::events::log`].
//!
//! Its rows are written in the same RocksDB batch as the changes of the namespace. So Raft's
//! snapshots contain them, and a restart replays the missing ones. The key of a row is its last
//! txid. Members cut their rows at different txids, but have the same records after the start.

mod reclaim;

use std::collections::VecDeque;

use metafs_namespace::events::log::{EventExtent, PageReader, Recorder, Row, Tail};
use metafs_namespace::keys::table;
use metafs_namespace::{RowsError, keys};
use rocksdb::{DB, ReadOptions, ReadTier, Snapshot, WriteBatch};

use crate::disk::{Misses, is_miss};

pub(crate) use reclaim::Reclaimer;

/// Key of the [`EventExtent`].
const EXTENT_KEY: [u8; 2] = [table::STORAGE, b'E'];
/// Prefix of the rows with events.
const PREFIX: [u8; 2] = [table::STORAGE, b'e'];

/// Bytes of pending events at which they are written.
const MAX_PENDING_BYTES: usize = 256 << 10;

/// Bytes of trimmed events at which their space is reclaimed.
const MAX_GARBAGE_BYTES: u64 = 64 << 20;

fn row_key(txid: u64) -> Vec<u8> {
    [&PREFIX[..], &txid.to_be_bytes()].concat()
}

fn error(reason: impl std::fmt::Display) -> RowsError {
    RowsError::Storage(format!("event log: {reason}"))
}

/// The event log: what the database has, and what is pending.
pub(crate) struct EventLog {
    tail: Tail,
    /// The extent in the database, once that has the `frozen` rows.
    stored: Option<EventExtent>,
    /// The rows of the last write, which may not have ended.
    frozen: VecDeque<Row>,
    /// The last txid before these rows. The database certainly has it.
    newest_written: Option<u64>,
    /// [`Tail::dropped_bytes`] when space was last reclaimed.
    reclaimed_bytes: u64,
}

impl EventLog {
    pub fn load(db: &DB) -> Result<Self, RowsError> {
        let row = db.get(EXTENT_KEY).map_err(error)?;
        let stored = row.map(|row| keys::decode::<EventExtent>(&EXTENT_KEY, &row)).transpose()?;
        Ok(Self {
            tail: Tail::after(stored.clone()),
            frozen: VecDeque::new(),
            newest_written: stored.as_ref().and_then(EventExtent::newest),
            stored,
            reclaimed_bytes: 0,
        })
    }

    pub fn tail(&self) -> &Tail {
        &self.tail
    }

    pub fn add(&mut self, batch: &Recorder) {
        self.tail.add(batch);
    }

    pub fn is_full(&self) -> bool {
        self.tail.bytes() >= MAX_PENDING_BYTES
    }

    /// Whether the next write changes no row but the extent.
    pub fn changes_no_rows(&self) -> bool {
        self.tail.bytes() == 0 && self.deletes_before().is_none()
    }

    /// Whether a write would free much space, which an idle server must not put off.
    pub fn frees_space(&self) -> bool {
        self.deletes_before().is_some()
            && (self.tail.is_replaced()
                || self.tail.dropped_bytes() - self.reclaimed_bytes >= MAX_GARBAGE_BYTES)
    }

    /// The txid before which the next write deletes the stored rows.
    fn deletes_before(&self) -> Option<u64> {
        let stored = self.stored.as_ref().filter(|stored| stored.newest().is_some())?;
        match self.tail.extent().filter(|_| !self.tail.is_replaced()) {
            Some(now) => (now.start() > stored.start()).then(|| now.start().saturating_add(1)),
            None => Some(u64::MAX),
        }
    }

    /// Moves the pending changes to `write`. Returns the range of keys whose space is to be
    /// reclaimed after it. The database must have all earlier changes.
    pub fn freeze(&mut self, write: &mut WriteBatch) -> Result<Option<[Vec<u8>; 2]>, RowsError> {
        let deleted = self.deletes_before().map(|end| [row_key(0), row_key(end)]);
        if let Some([first, end]) = &deleted {
            write.delete_range(first, end);
        }
        for row in self.tail.rows(0) {
            write.put(row_key(row.last), &row.records);
        }
        match self.tail.extent() {
            extent if extent == self.stored.as_ref() => {}
            Some(extent) => write.put(EXTENT_KEY, keys::encode(extent)?),
            None => write.delete(EXTENT_KEY),
        }
        let garbage = deleted.filter(|_| self.frees_space());
        if garbage.is_some() {
            self.reclaimed_bytes = self.tail.dropped_bytes();
        }
        self.newest_written = self.newest_stored().filter(|_| !self.tail.is_replaced());
        self.stored = self.tail.extent().cloned();
        self.frozen = self.tail.take_rows();
        Ok(garbage)
    }

    fn newest_stored(&self) -> Option<u64> {
        self.stored.as_ref().and_then(EventExtent::newest)
    }

    /// Captures the rows from the txid `from` on, so that they can be read without a lock.
    pub fn capture<'a>(&self, db: &'a DB, from: u64) -> Captured<'a> {
        let continues = !self.tail.is_replaced();
        let frozen = self.frozen.iter().filter(|row| continues && row.last >= from);
        Captured {
            stored: (continues && self.newest_written >= Some(from)).then(|| db.snapshot()),
            pending: frozen.chain(self.tail.rows(from)).cloned().collect(),
        }
    }
}

/// The rows of the event log at one moment. The database may already have the pending ones too.
pub(crate) struct Captured<'a> {
    stored: Option<Snapshot<'a>>,
    pending: Vec<Row>,
}

impl Captured<'_> {
    /// Passes rows to `page` until it is full.
    pub fn read(&self, page: &mut PageReader, misses: &Misses) -> Result<(), RowsError> {
        let mut read_stored = |tier| -> Result<_, RowsError> {
            let (Some(snapshot), Some(from)) = (&self.stored, page.needs()) else {
                return Ok(Ok(()));
            };
            let mut options = ReadOptions::default();
            options.set_iterate_upper_bound(row_key(u64::MAX));
            options.fill_cache(false);
            options.set_read_tier(tier);
            let mut rows = snapshot.raw_iterator_opt(options);
            rows.seek(row_key(from));
            while let Some(records) = rows.value().filter(|_| page.needs().is_some()) {
                page.read(records)?;
                rows.next();
            }
            Ok(rows.status())
        };
        let mut status = read_stored(ReadTier::BlockCache)?;
        if status.as_ref().is_err_and(is_miss) {
            status = misses.wait(|| read_stored(ReadTier::All)).0?;
        }
        status.map_err(error)?;
        self.pending.iter().try_for_each(|row| page.read(&row.records))
    }
}
