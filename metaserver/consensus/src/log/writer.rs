//! The thread that writes the log.
//!
//! It takes all waiting requests from a queue, writes them as one batch with one fsync, and then
//! answers them (group commit).
//!
//! After a failed write or fsync the thread rejects all requests, and the server stops. A retry of
//! the fsync could succeed although the kernel has dropped the data.

use std::io;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::JoinHandle;
use std::time::Instant;

use openraft::storage::IOFlushed;
use parking_lot::Mutex;
use rocksdb::{WriteBatch, WriteOptions};
use tokio::sync::{oneshot, watch};

use super::rows::{self, COMMITTED, ENTRIES, HIGH_WATER, LogDb, META, PURGED, VOTE, entry_key};
use super::run;
use super::tail::Tail;
use crate::codec::{self, LogIdCode, VoteCode, entry_size};
use crate::fatal::{Fatal, FatalReason};
use crate::high_water::HighWaterMarks;
use crate::metrics::ConsensusMetrics;
use crate::supervise;
use crate::types::{Entry, LogId, TypeConfig, Vote};

/// Maximum bytes of entries in one write. A single request may be larger.
const MAX_WRITE: usize = 4 << 20;

/// A request to the writer.
pub enum Request {
    /// Appends entries at the end of the log.
    Append {
        entries: Vec<Entry>,
        /// Number of the request. The tail may evict the entries once it is written.
        ticket: u64,
        /// Called when the entries are durable.
        callback: IOFlushed<TypeConfig>,
    },
    /// Saves the vote.
    Vote(Vote, oneshot::Sender<io::Result<()>>),
    /// Deletes all entries from this index on.
    Truncate(u64, oneshot::Sender<io::Result<()>>),
    /// Marks all entries up to this one as deleted.
    Purge(LogId),
    /// Ends the thread. The answer comes when all earlier requests are durable.
    Stop(oneshot::Sender<()>),
}

/// State that the writer shares with [`super::LogStore`].
pub struct Shared {
    pub db: Arc<LogDb>,
    pub tail: Arc<Mutex<Tail>>,
    /// Saved with each write if it has changed.
    pub committed: watch::Receiver<Option<LogId>>,
    /// Saved with each write if they have changed.
    pub high_water: Arc<HighWaterMarks>,
}

/// Handle of the writer thread.
pub struct Writer {
    queue: Sender<Request>,
    thread: Mutex<Option<JoinHandle<()>>>,
}

impl Writer {
    /// Starts the thread.
    pub fn start(shared: Shared, fatal: Fatal, metrics: ConsensusMetrics) -> io::Result<Self> {
        let (queue, requests) = channel();
        let mut sync = WriteOptions::default();
        sync.set_sync(true);
        let supervisor = fatal.clone();
        let worker = Worker {
            shared,
            saved_committed: None,
            saved_high_water: Vec::new(),
            fatal,
            metrics,
            sync,
            scratch: Vec::new(),
        };
        let thread = std::thread::Builder::new().name("raft-log".into()).spawn(move || {
            supervise::run(&supervisor, "the log writer", || worker.run(&requests));
        })?;
        Ok(Self { queue, thread: Mutex::new(Some(thread)) })
    }

    /// Queues a request. If the writer has stopped, answers it with an error at once.
    pub fn send(&self, request: Request) {
        if let Err(unsent) = self.queue.send(request) {
            reject(unsent.0, "the log writer has stopped");
        }
    }

    /// Waits until the thread has ended, after a [`Request::Stop`]. Blocks.
    pub fn join(&self) {
        if let Some(thread) = self.thread.lock().take()
            && thread.join().is_err()
        {
            tracing::error!("the log writer panicked");
        }
    }
}

/// Answers a request with an error.
fn reject(request: Request, reason: &str) {
    let error = || io::Error::other(reason.to_owned());
    match request {
        Request::Append { callback, .. } => callback.io_completed(Err(error())),
        Request::Vote(_, done) | Request::Truncate(_, done) => {
            // The caller may no longer wait for the answer.
            let _ = done.send(Err(error()));
        }
        Request::Purge(_) => {}
        Request::Stop(done) => {
            let _ = done.send(());
        }
    }
}

struct Worker {
    shared: Shared,
    saved_committed: Option<LogId>,
    saved_high_water: Vec<u8>,
    fatal: Fatal,
    metrics: ConsensusMetrics,
    sync: WriteOptions,
    scratch: Vec<u8>,
}

impl Worker {
    fn run(mut self, requests: &Receiver<Request>) {
        while let Ok(first) = requests.recv() {
            let mut bytes = request_size(&first);
            let mut group = vec![first];
            while bytes < MAX_WRITE
                && let Ok(next) = requests.try_recv()
            {
                bytes += request_size(&next);
                group.push(next);
            }
            match self.write(&group) {
                Ok(purged) => {
                    let stop = acknowledge(group);
                    self.delete_files(purged);
                    if stop {
                        return;
                    }
                }
                Err(e) => {
                    let reason = FatalReason::Log(e.to_string());
                    self.fatal.set(reason.clone());
                    let reason = reason.to_string();
                    group.into_iter().for_each(|r| reject(r, &reason));
                    // Requests that are still queued need an answer too.
                    while let Ok(request) = requests.recv() {
                        let last = matches!(request, Request::Stop(_));
                        reject(request, &reason);
                        if last {
                            break;
                        }
                    }
                    return;
                }
            }
        }
    }

    /// Writes a group of requests with one fsync. Returns the last entry that the group has purged.
    fn write(&mut self, group: &[Request]) -> io::Result<Option<LogId>> {
        let db = self.shared.db.clone();
        let entries_family = rows::family(&db, ENTRIES)?;
        let meta = rows::family(&db, META)?;
        let mut batch = WriteBatch::default();
        let (mut count, mut ticket, mut purged) = (0usize, None, None);
        for request in group {
            match request {
                Request::Append { entries, ticket: t, .. } => {
                    self.put_entries(&mut batch, entries)?;
                    count += entries.len();
                    ticket = Some(*t);
                }
                Request::Vote(vote, _) => {
                    batch.put_cf(meta, VOTE, codec::encode("vote", &VoteCode::from(*vote))?);
                }
                Request::Truncate(from, _) => {
                    // An earlier request of the group may have the run that is cut.
                    db.write(std::mem::take(&mut batch)).map_err(io::Error::other)?;
                    let mut kept = rows::run_from(&db, *from)?;
                    kept.retain(|entry| entry.log_id.index < *from);
                    batch.delete_range_cf(entries_family, entry_key(*from), entry_key(u64::MAX));
                    self.put_entries(&mut batch, &kept)?;
                }
                Request::Purge(upto) => {
                    let row = codec::encode("purged log id", &LogIdCode::from(*upto))?;
                    batch.put_cf(meta, PURGED, row);
                    purged = Some(*upto);
                }
                Request::Stop(_) => {}
            }
        }
        let committed = *self.shared.committed.borrow();
        if committed > self.saved_committed
            && let Some(log_id) = committed
        {
            let row = codec::encode("committed log id", &LogIdCode::from(log_id))?;
            batch.put_cf(meta, COMMITTED, row);
        }
        let high_water = self.shared.high_water.encode()?;
        if high_water != self.saved_high_water {
            batch.put_cf(meta, HIGH_WATER, &high_water);
        }
        let bytes = batch.size_in_bytes();
        let started = Instant::now();
        db.write_opt(batch, &self.sync).map_err(io::Error::other)?;
        self.saved_committed = committed.max(self.saved_committed);
        self.saved_high_water = high_water;
        self.metrics.log_sync_seconds.observe(started.elapsed().as_secs_f64());
        self.metrics.log_sync_entries.observe(count as f64);
        self.metrics.log_bytes.inc_by(bytes as u64);
        if let Some(ticket) = ticket {
            self.shared.tail.lock().set_written(ticket);
        }
        Ok(purged)
    }

    fn put_entries(&mut self, batch: &mut WriteBatch, entries: &[Entry]) -> io::Result<()> {
        let family = rows::family(&self.shared.db, ENTRIES)?;
        for entries in run::split(entries) {
            if let Some(last) = entries.last() {
                run::encode(entries, &mut self.scratch)?;
                batch.put_cf(family, entry_key(last.log_id.index), &self.scratch);
            }
        }
        Ok(())
    }

    /// Deletes the files that contain only purged entries.
    ///
    /// This must happen after the purged id is durable. Otherwise a crash could leave a log with a
    /// gap after that id.
    fn delete_files(&self, purged: Option<LogId>) {
        let Some(purged) = purged else {
            return;
        };
        let db = &self.shared.db;
        let result = rows::family(db, ENTRIES).and_then(|family| {
            db.delete_file_in_range_cf(family, entry_key(0), entry_key(purged.index))
                .map_err(io::Error::other)
        });
        if let Err(error) = result {
            tracing::warn!(%error, "could not delete files of purged log entries");
        }
    }
}

fn request_size(request: &Request) -> usize {
    match request {
        Request::Append { entries, .. } => entries.iter().map(entry_size).sum(),
        _ => 64,
    }
}

/// Answers the requests of a written group. Returns true if the thread must end.
fn acknowledge(group: Vec<Request>) -> bool {
    let mut stop = false;
    for request in group {
        match request {
            Request::Append { callback, .. } => callback.io_completed(Ok(())),
            Request::Vote(_, done) | Request::Truncate(_, done) => {
                let _ = done.send(Ok(()));
            }
            Request::Purge(_) => {}
            Request::Stop(done) => {
                let _ = done.send(());
                stop = true;
            }
        }
    }
    stop
}
