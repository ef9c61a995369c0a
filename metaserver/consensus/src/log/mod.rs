//! The Raft log, in its own RocksDB at `DIR/log`.
//!
//! [`LogStore`] implements openraft's log storage. An append returns at once, and its entries can
//! be read at once from memory ([`tail`]). One thread ([`writer`]) writes them to disk, with one
//! fsync for all that are waiting (group commit).

pub mod rows;
mod run;
pub mod tail;
pub mod vote;
mod writer;

#[cfg(test)]
mod tests;

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures::Stream;
use openraft::EntryPayload;
use openraft::storage::{IOFlushed, LogState, RaftLogReader, RaftLogStorage};
use parking_lot::Mutex;
use rocksdb::DB;
use serde::de::DeserializeOwned;
use tokio::sync::{oneshot, watch};

use crate::codec::{self, LogIdCode, VoteCode, entry_size};
use crate::fatal::Fatal;
use crate::high_water::HighWaterMarks;
use crate::identity::Identity;
use crate::metrics::ConsensusMetrics;
use crate::types::{Entry, LogId, TypeConfig, Vote};
use rows::{COMMITTED, ENTRIES, HIGH_WATER, LogDb, META, PURGED, VOTE};
use tail::Tail;
use vote::SavedVote;
use writer::{Request, Shared, Writer};

pub use vote::VOTE_PROMISE;

/// Maximum bytes of entries in an append request, and about the maximum in an applied batch.
///
/// A single entry may be larger.
pub const MAX_PAYLOAD: usize = 1 << 20;

/// Bytes of entries kept in memory for followers and for the state machine.
const TAIL_BUDGET: usize = 16 << 20;

/// The Raft log. Clones share it.
#[derive(Clone)]
pub struct LogStore {
    inner: Arc<Inner>,
}

struct Inner {
    db: Arc<LogDb>,
    tail: Arc<Mutex<Tail>>,
    /// Number of the last append request. Locked while the request is queued, so that requests are
    /// queued in the order of their numbers.
    ticket: Mutex<u64>,
    committed: watch::Sender<Option<LogId>>,
    high_water: Arc<HighWaterMarks>,
    vote: SavedVote,
    epoch: AtomicU64,
    writer: Writer,
}

impl LogStore {
    /// Opens the log. Checks its first and last entry; the others are checked when they are read.
    pub fn open(
        volume: Arc<Identity>,
        fatal: Fatal,
        metrics: ConsensusMetrics,
    ) -> io::Result<Self> {
        let db = Arc::new(rows::open(volume).map_err(io::Error::other)?);
        let vote: Option<VoteCode> = read_meta(&db, "vote", VOTE)?;
        let committed: Option<LogIdCode> = read_meta(&db, "committed log id", COMMITTED)?;
        let purged: Option<LogIdCode> = read_meta(&db, "purged log id", PURGED)?;
        let purged = purged.map(LogId::from);
        let last = rows::last_entry(&db)?.map(|e| e.log_id).filter(|last| Some(*last) > purged);
        if let Some(last) = last {
            // The first entry after the purged ones must exist, otherwise there is a gap.
            let first = purged.map_or(0, |p| p.index + 1);
            let run = rows::run_from(&db, first)?;
            if run.first().is_none_or(|entry| entry.log_id.index > first) {
                return Err(missing(first, last.index));
            }
        }
        let tail = Arc::new(Mutex::new(Tail::new(TAIL_BUDGET, purged, last)));
        let committed = watch::Sender::new(committed.map(LogId::from));
        let high_water = Arc::new(HighWaterMarks::default());
        if let Some(marks) =
            db.get_cf(rows::family(&db, META)?, HIGH_WATER).map_err(io::Error::other)?
        {
            high_water.raise_encoded(&marks)?;
        }
        let shared = Shared {
            db: db.clone(),
            tail: tail.clone(),
            committed: committed.subscribe(),
            high_water: high_water.clone(),
        };
        let writer = Writer::start(shared, fatal, metrics)?;
        Ok(Self {
            inner: Arc::new(Inner {
                db,
                tail,
                ticket: Mutex::new(0),
                committed,
                high_water,
                vote: SavedVote::new(vote.map(Vote::from)),
                epoch: AtomicU64::new(0),
                writer,
            }),
        })
    }

    /// The id of the last entry, or of the last purged entry if the log is empty.
    pub fn last(&self) -> Option<LogId> {
        self.inner.tail.lock().last()
    }

    /// The id of the last purged entry.
    pub fn purged(&self) -> Option<LogId> {
        self.inner.tail.lock().purged()
    }

    /// The last committed entry that openraft has reported. It may be behind the real one.
    pub fn committed(&self) -> Option<LogId> {
        *self.inner.committed.borrow()
    }

    /// Watches [`LogStore::committed`].
    pub fn watch_committed(&self) -> watch::Receiver<Option<LogId>> {
        self.inner.committed.subscribe()
    }

    /// The high-water marks of all members. Changes are saved with the next write to the log.
    pub fn high_water(&self) -> &Arc<HighWaterMarks> {
        &self.inner.high_water
    }

    /// The last saved vote.
    pub fn vote(&self) -> Option<Vote> {
        self.inner.vote.get()
    }

    /// Returns the last saved vote. No vote for another leader takes effect for [`VOTE_PROMISE`].
    pub fn promise_vote(&self) -> Option<Vote> {
        self.inner.vote.promise()
    }

    /// A number that changes with the vote and with the membership, before they take effect.
    ///
    /// [`LogStore::vote`] returns a new vote before this returns the new number.
    pub fn epoch(&self) -> u64 {
        self.inner.epoch.load(Ordering::SeqCst)
    }

    fn start_epoch(&self) {
        self.inner.epoch.fetch_add(1, Ordering::SeqCst);
    }

    /// Whether nothing was ever written to the log.
    pub fn is_empty(&self) -> bool {
        self.last().is_none() && self.vote().is_none()
    }

    pub fn db(&self) -> &DB {
        &self.inner.db
    }

    /// Average size of the newest entries in bytes.
    pub fn entry_bytes(&self) -> u64 {
        self.inner.tail.lock().entry_bytes()
    }

    /// Approximate size of the entries on disk in bytes.
    pub fn disk_bytes(&self) -> u64 {
        self.entries_property("rocksdb.total-sst-files-size")
            + self.entries_property("rocksdb.cur-size-all-mem-tables")
    }

    /// Whether RocksDB is still compacting.
    ///
    /// Until then some entries are in files of the first level, whose space a purge cannot free.
    pub fn is_compacting(&self) -> bool {
        self.entries_property("rocksdb.compaction-pending")
            + self.entries_property("rocksdb.num-running-compactions")
            > 0
    }

    /// Reads a RocksDB property of the entries' column family; 0 if it is not available.
    fn entries_property(&self, name: &str) -> u64 {
        rows::family(&self.inner.db, ENTRIES)
            .ok()
            .and_then(|f| self.inner.db.property_int_value_cf(f, name).ok().flatten())
            .unwrap_or(0)
    }

    /// Writes all queued requests to disk, then ends the writer and RocksDB's background threads.
    ///
    /// Later writes fail.
    pub async fn close(&self) {
        let (done, wait) = oneshot::channel();
        self.inner.writer.send(Request::Stop(done));
        let _ = wait.await;
        let inner = self.inner.clone();
        let ended = tokio::task::spawn_blocking(move || {
            inner.writer.join();
            inner.db.cancel_all_background_work(true);
        });
        if ended.await.is_err() {
            tracing::error!("closing the log failed");
        }
    }

    /// Reads entries from `start` to before `end`: at least one, and at most [`MAX_PAYLOAD`] bytes.
    pub async fn read(&self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        match self.read_cached(start, end) {
            Ok(entries) => Ok(entries),
            Err(end) => {
                let db = self.inner.db.clone();
                tokio::task::spawn_blocking(move || read_range(&db, start, end, MAX_PAYLOAD))
                    .await
                    .map_err(io::Error::other)?
            }
        }
    }

    /// Like [`LogStore::read`], but blocks.
    pub fn read_blocking(&self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        self.read_cached(start, end)
            .or_else(|end| read_range(&self.inner.db, start, end, MAX_PAYLOAD))
    }

    /// Reads entries from memory. An error means that they are on disk, and is the end of the range
    /// to read there.
    fn read_cached(&self, start: u64, end: u64) -> Result<Vec<Entry>, u64> {
        if start >= end {
            return Ok(Vec::new());
        }
        let tail = self.inner.tail.lock();
        match tail.first_cached() {
            Some(first) if first <= start => Ok(tail.range(start, end, MAX_PAYLOAD)),
            first => Err(end.min(first.unwrap_or(u64::MAX))),
        }
    }

    async fn read_all(&self, mut start: u64, end: u64) -> io::Result<Vec<Entry>> {
        let mut out = Vec::new();
        while start < end {
            let part = self.read(start, end).await?;
            let Some(last) = part.last() else {
                break;
            };
            start = last.log_id.index + 1;
            out.extend(part);
        }
        Ok(out)
    }

    fn bounds(&self, range: &impl RangeBounds<u64>) -> (u64, u64) {
        let start = match range.start_bound() {
            Bound::Included(i) => *i,
            Bound::Excluded(i) => i + 1,
            Bound::Unbounded => self.purged().map_or(0, |p| p.index + 1),
        };
        let log_end = self.last().map_or(0, |l| l.index + 1);
        let end = match range.end_bound() {
            Bound::Included(i) => i + 1,
            Bound::Excluded(i) => *i,
            Bound::Unbounded => log_end,
        };
        (start, end.min(log_end))
    }
}

impl RaftLogReader<TypeConfig> for LogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + Send>(
        &mut self,
        range: RB,
    ) -> io::Result<Vec<Entry>> {
        let (start, end) = self.bounds(&range);
        self.read_all(start, end).await
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        Ok(self.vote())
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        self.read(start, end).await
    }

    /// Reads the log in steps, so that a state machine that is far behind does not load all of it.
    async fn entries_stream<RB>(
        &mut self,
        range: RB,
    ) -> impl Stream<Item = io::Result<Entry>> + Send
    where
        RB: RangeBounds<u64> + Clone + Debug + Send,
    {
        let (start, end) = self.bounds(&range);
        let state = (self.clone(), start, end, Vec::new().into_iter());
        futures::stream::try_unfold(state, |(log, mut start, end, mut part)| async move {
            if let Some(entry) = part.next() {
                return Ok(Some((entry, (log, start, end, part))));
            }
            if start >= end {
                return Ok(None);
            }
            let mut next: std::vec::IntoIter<Entry> = log.read(start, end).await?.into_iter();
            start += next.len() as u64;
            match next.next() {
                Some(entry) => Ok(Some((entry, (log, start, end, next)))),
                None => Err(missing(start, end)),
            }
        })
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<TypeConfig>> {
        let tail = self.inner.tail.lock();
        Ok(LogState { last_purged_log_id: tail.purged(), last_log_id: tail.last() })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        let (done, wait) = oneshot::channel();
        self.inner.writer.send(Request::Vote(*vote, done));
        wait.await.map_err(io::Error::other)??;
        let takes_effect = self.inner.vote.replace(*vote);
        self.start_epoch();
        // Raft neither sends nor counts the vote before this returns.
        takes_effect.await;
        Ok(())
    }

    /// The id goes to disk with the next write. It is only a hint for the replay at the start.
    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        self.inner.committed.send_replace(committed);
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        // The node replays the log up to this entry before it starts Raft.
        Ok(self.committed().filter(|c| Some(*c) <= self.last()))
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + Send,
        I::IntoIter: Send,
    {
        let entries: Vec<Entry> = entries.into_iter().collect();
        if entries.iter().any(|entry| matches!(entry.payload, EntryPayload::Membership(_))) {
            self.start_epoch();
        }
        let mut ticket = self.inner.ticket.lock();
        *ticket += 1;
        {
            let mut tail = self.inner.tail.lock();
            for entry in &entries {
                tail.push(entry.clone(), *ticket).map_err(io::Error::other)?;
            }
        }
        self.inner.writer.send(Request::Append { entries, ticket: *ticket, callback });
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        self.inner.tail.lock().truncate(last);
        let (done, wait) = oneshot::channel();
        self.inner.writer.send(Request::Truncate(last.map_or(0, |l| l.index + 1), done));
        wait.await.map_err(io::Error::other)?
    }

    async fn purge(&mut self, upto: LogId) -> io::Result<()> {
        self.inner.tail.lock().purge(upto);
        self.inner.writer.send(Request::Purge(upto));
        Ok(())
    }
}

fn missing(index: u64, last: u64) -> io::Error {
    let message = format!("log entry {index} is missing (the log goes up to {last})");
    io::Error::new(io::ErrorKind::InvalidData, message)
}

fn read_meta<T: DeserializeOwned>(
    db: &DB,
    what: &'static str,
    key: &[u8],
) -> io::Result<Option<T>> {
    match db.get_cf(rows::family(db, META)?, key).map_err(io::Error::other)? {
        None => Ok(None),
        Some(bytes) => Ok(Some(codec::decode(what, &bytes)?)),
    }
}

/// Reads at least one entry, and at most `max_bytes`. A gap is an error.
fn read_range(db: &DB, start: u64, end: u64, max_bytes: usize) -> io::Result<Vec<Entry>> {
    let (mut out, mut bytes, mut expected) = (Vec::new(), 0usize, start);
    'runs: for run in rows::runs_from(db, start)? {
        for entry in run?.into_iter().filter(|entry| entry.log_id.index >= start) {
            if entry.log_id.index != expected {
                return Err(missing(expected, entry.log_id.index));
            }
            bytes += entry_size(&entry);
            if !out.is_empty() && bytes > max_bytes {
                break 'runs;
            }
            out.push(entry);
            expected += 1;
            if expected >= end {
                break 'runs;
            }
        }
    }
    if out.is_empty() {
        return Err(missing(start, end.saturating_sub(1)));
    }
    Ok(out)
}
