//! The Raft log, in the files of `DIR/log` ([`segments`]).
//!
//! [`LogStore`] implements openraft's log storage. An append returns at once, and its entries can
//! be read at once from memory ([`tail`]). One thread ([`writer`]) writes them to disk, with one
//! fsync for all that are waiting (group commit).

pub mod appender;
pub mod record;
pub mod segments;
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
use std::time::Duration;

use futures::{Stream, TryStreamExt};
use openraft::EntryPayload;
use openraft::storage::{IOFlushed, LogState, RaftLogReader, RaftLogStorage};
use parking_lot::Mutex;
use tokio::sync::{oneshot, watch};

use crate::corruption::is_corrupt;
use crate::high_water::HighWaterMarks;
use crate::machine::OnProgress;
use crate::types::{Entry, LogId, TypeConfig, Vote};
use crate::volume::Volume;
use appender::{Appender, EncodedEntries};
use record::State;
use segments::Segments;
use tail::Tail;
use vote::SavedVote;
use writer::{Request, Shared, Writer};

pub use vote::VOTE_PROMISE;

/// Maximum bytes of entries in an append request, and about the maximum in an applied batch.
///
/// A single entry may be larger.
pub const MAX_PAYLOAD: usize = 1 << 20;

/// Files that the log may have open: the newest segment, and one for each reader.
pub const MAX_OPEN_FILES: i32 = 64;

/// Bytes of entries kept in memory for followers and for the state machine.
const TAIL_BUDGET: usize = 16 << 20;

/// The Raft log. Clones share it.
#[derive(Clone)]
pub struct LogStore {
    inner: Arc<Inner>,
}

struct Inner {
    segments: Arc<Segments>,
    tail: Arc<Mutex<Tail>>,
    /// Number of the last append request. Locked while the request is queued, so that requests are
    /// queued in the order of their numbers.
    ticket: Mutex<u64>,
    committed: watch::Sender<Option<LogId>>,
    high_water: Arc<HighWaterMarks>,
    vote: SavedVote,
    epoch: AtomicU64,
    unreadable: Mutex<Option<u64>>,
    damage: Mutex<Option<String>>,
    writer: Writer,
}

impl LogStore {
    /// Opens the log. Checks its newest segment; the others are checked when they are read.
    pub fn open(volume: Volume) -> io::Result<Self> {
        Self::open_after(volume, None)
    }

    /// Like [`LogStore::open`], but the entries up to `flushed` may be damaged or missing.
    pub fn open_after(volume: Volume, flushed: Option<LogId>) -> io::Result<Self> {
        let Volume { identity, fatal, metrics } = volume;
        let segments = Segments::list(identity)?;
        let appender = Appender::open(segments.clone(), flushed)?;
        appender.delete_purged();
        let State { last, purged, committed, vote, high_water: marks } = appender.state.clone();
        let purged = purged.map(LogId::from);
        let last = last.map(LogId::from).filter(|last| Some(*last) > purged);
        let tail = Arc::new(Mutex::new(Tail::new(TAIL_BUDGET, purged, last)));
        let committed = watch::Sender::new(committed.map(LogId::from));
        let high_water = Arc::new(HighWaterMarks::default());
        if !marks.is_empty() {
            high_water.raise_encoded(&marks)?;
        }
        let shared = Shared {
            tail: tail.clone(),
            committed: committed.subscribe(),
            high_water: high_water.clone(),
        };
        let writer = Writer::start(appender, shared, fatal, metrics)?;
        Ok(Self {
            inner: Arc::new(Inner {
                segments,
                tail,
                ticket: Mutex::new(0),
                committed,
                high_water,
                vote: SavedVote::new(vote.map(Vote::from)),
                epoch: AtomicU64::new(0),
                unreadable: Mutex::default(),
                damage: Mutex::default(),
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

    /// The highest index at which a read from the files has failed, unless it is purged by now.
    pub fn unreadable(&self) -> Option<u64> {
        let purged = self.purged().map(|id| id.index);
        self.inner.unreadable.lock().filter(|index| Some(*index) > purged)
    }

    /// Whether the read that has failed meets corruption if it is repeated. Openraft passes on only
    /// the text of an error. Blocks for one read.
    pub fn has_corrupt_entry(&self) -> bool {
        let end = self.last().map_or(0, |last| last.index + 1);
        let repeated = self.unreadable().map(|start| self.read_blocking(start, end));
        matches!(repeated, Some(Err(error)) if is_corrupt(&error))
    }

    /// The first damage that a read has found, even if that entry is purged by now.
    pub fn damage(&self) -> Option<String> {
        self.inner.damage.lock().clone()
    }

    /// Reads all committed entries from the files, and remembers damage. Blocks.
    ///
    /// With `may_forget`, earlier damage is forgotten if they are intact.
    pub fn verify(&self, may_forget: bool, progress: OnProgress<'_>) -> io::Result<()> {
        let after = |id: Option<LogId>| id.map_or(0, |id| id.index + 1);
        let end = after(self.committed()).min(self.segments().written_end.load(Ordering::Acquire));
        let mut next = after(self.purged());
        while next < end {
            match self.segments().read(next, end) {
                Ok(entries) => next += entries.len() as u64,
                Err(_) if next < after(self.purged()) => next = after(self.purged()),
                Err(error) => {
                    self.record_unreadable(next, &error);
                    return self.damage().map(drop).ok_or(error);
                }
            }
            progress(0)?;
        }
        self.inner.damage.lock().take_if(|_| may_forget);
        Ok(())
    }

    pub fn segments(&self) -> &Arc<Segments> {
        &self.inner.segments
    }

    fn record_unreadable(&self, index: u64, error: &io::Error) {
        // A read of other entries may have met their purge or their truncation.
        let index_of = |id: Option<LogId>| id.map(|id| id.index);
        let is_kept =
            index_of(self.purged()) < Some(index) && Some(index) <= index_of(self.committed());
        if is_kept && is_corrupt(error) {
            self.inner.damage.lock().get_or_insert_with(|| error.to_string());
        }
        let mut highest = self.inner.unreadable.lock();
        if Some(index) > *highest {
            tracing::warn!(index, "a log entry cannot be read; check the disk");
            *highest = Some(index);
        }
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

    /// Average size of an entry in bytes: of the newest ones, or on disk if that is more.
    pub fn entry_bytes(&self) -> u64 {
        let end = self.last().map_or(0, |last| last.index + 1);
        let count = end.saturating_sub(self.inner.segments.first_index());
        let on_disk = self.disk_bytes().checked_div(count).unwrap_or(0);
        self.inner.tail.lock().entry_bytes().max(on_disk)
    }

    /// How long the disk has been busy with the present write.
    pub fn time_in_write(&self) -> Duration {
        self.inner.writer.time_in_write()
    }

    /// Size of the files in bytes.
    pub fn disk_bytes(&self) -> u64 {
        self.inner.segments.size()
    }

    /// Writes all queued requests to disk, then ends the writer.
    ///
    /// Later writes fail.
    pub async fn close(&self) {
        let (done, wait) = oneshot::channel();
        self.inner.writer.send(Request::Stop(done));
        let _ = wait.await;
        let inner = self.inner.clone();
        if tokio::task::spawn_blocking(move || inner.writer.join()).await.is_err() {
            tracing::error!("closing the log failed");
        }
    }

    /// Reads entries from `start` to before `end`: at least one, and at most [`MAX_PAYLOAD`] bytes.
    pub async fn read(&self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        match self.read_cached(start, end) {
            Ok(entries) => Ok(entries),
            Err(end) => {
                let segments = self.inner.segments.clone();
                tokio::task::spawn_blocking(move || segments.read(start, end))
                    .await
                    .map_err(io::Error::other)?
                    .inspect_err(|error| self.record_unreadable(start, error))
            }
        }
    }

    /// Like [`LogStore::read`], but blocks.
    pub fn read_blocking(&self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        self.read_cached(start, end).or_else(|end| self.inner.segments.read(start, end))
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

    /// Reads entries for a follower. An error would stop the leader.
    ///
    /// So it returns nothing for a committed entry that is damaged, and openraft asks again. The
    /// maintenance then purges that entry, and the follower gets a snapshot.
    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        let will_be_purged = || {
            Some(start) <= self.unreadable() && Some(start) <= self.committed().map(|id| id.index)
        };
        self.read(start, end).await.or_else(|error| will_be_purged().then(Vec::new).ok_or(error))
    }

    /// Returns entries to apply, without their commands: openraft collects thousands of them ahead
    /// of the state machine, whatever their size. [`crate::machine::adapter`] reads them again.
    async fn entries_stream<RB>(
        &mut self,
        range: RB,
    ) -> impl Stream<Item = io::Result<Entry>> + Send
    where
        RB: RangeBounds<u64> + Clone + Debug + Send,
    {
        let (start, end) = self.bounds(&range);
        let state = (self.clone(), start, end, Vec::new().into_iter());
        let entries =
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
            });
        entries.map_ok(|entry| match entry.payload {
            EntryPayload::Normal(_) => Entry { payload: EntryPayload::Blank, ..entry },
            _ => entry,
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
        let mut parts = EncodedEntries::split(&entries)?;
        let mut ticket = self.inner.ticket.lock();
        *ticket += 1;
        {
            let mut tail = self.inner.tail.lock();
            for entry in entries {
                tail.push(entry, *ticket).map_err(io::Error::other)?;
            }
        }
        let last = parts.pop();
        for entries in parts {
            self.inner.writer.send(Request::Append { entries: Some(entries), end: None });
        }
        self.inner.writer.send(Request::Append { entries: last, end: Some((*ticket, callback)) });
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        self.inner.tail.lock().truncate(last);
        let (done, wait) = oneshot::channel();
        self.inner.writer.send(Request::Truncate(last, done));
        wait.await.map_err(io::Error::other)?
    }

    async fn purge(&mut self, upto: LogId) -> io::Result<()> {
        self.inner.tail.lock().purge(upto);
        self.inner.writer.send(Request::Purge(upto));
        Ok(())
    }
}

pub(crate) fn missing(index: u64, last: u64) -> io::Error {
    let message = format!("log entry {index} is missing (the log goes up to {last})");
    io::Error::new(io::ErrorKind::InvalidData, message)
}
