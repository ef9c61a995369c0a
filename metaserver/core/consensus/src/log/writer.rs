//! The thread that writes the log.
//!
//! It takes all waiting requests from a queue, writes them as one record with one fsync, and then
//! answers them (group commit).
//!
//! After a failed write or fsync the thread rejects all requests, and the server stops. A retry of
//! the fsync could succeed although the kernel has dropped the data.

use std::io;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use openraft::storage::IOFlushed;
use parking_lot::Mutex;
use tokio::sync::{oneshot, watch};

use super::MAX_PAYLOAD;
use super::appender::{Appender, EncodedEntries};
use super::tail::Tail;
use crate::codec::LogIdCode;
use crate::fatal::{Fatal, FatalReason};
use crate::high_water::HighWaterMarks;
use crate::metrics::ConsensusMetrics;
use crate::supervise;
use crate::types::{LogId, TypeConfig, Vote};

/// A request to the writer.
pub enum Request {
    /// Appends entries at the end of the log.
    Append {
        /// `None` if the append has no entries.
        entries: Option<EncodedEntries>,
        /// Set on the last request of an append: its number for the tail, and what to call when
        /// all its entries are durable.
        end: Option<(u64, IOFlushed<TypeConfig>)>,
    },
    /// Saves the vote.
    Vote(Vote, oneshot::Sender<io::Result<()>>),
    /// Deletes all entries after this one.
    Truncate(Option<LogId>, oneshot::Sender<io::Result<()>>),
    /// Marks all entries up to this one as deleted.
    Purge(LogId),
    /// Ends the thread. The answer comes when all earlier requests are durable.
    Stop(oneshot::Sender<()>),
}

/// State that the writer shares with [`super::LogStore`].
pub struct Shared {
    pub tail: Arc<Mutex<Tail>>,
    /// Saved with each write.
    pub committed: watch::Receiver<Option<LogId>>,
    /// Saved with each write.
    pub high_water: Arc<HighWaterMarks>,
}

/// Handle of the writer thread.
pub struct Writer {
    queue: Sender<Request>,
    thread: Mutex<Option<JoinHandle<()>>>,
    writing_since: Arc<Mutex<Option<Instant>>>,
}

impl Writer {
    /// Starts the thread.
    pub fn start(
        log: Appender,
        shared: Shared,
        fatal: Fatal,
        metrics: ConsensusMetrics,
    ) -> io::Result<Self> {
        let (queue, requests) = channel();
        let supervisor = fatal.clone();
        let writing_since = Arc::default();
        let worker =
            Worker { log, shared, fatal, metrics, writing_since: Arc::clone(&writing_since) };
        let thread = std::thread::Builder::new().name("raft-log".into()).spawn(move || {
            supervise::run(&supervisor, "the log writer", || worker.run(&requests));
        })?;
        Ok(Self { queue, thread: Mutex::new(Some(thread)), writing_since })
    }

    /// How long the present write has taken so far. Zero between writes.
    pub fn time_in_write(&self) -> Duration {
        self.writing_since.lock().map_or(Duration::ZERO, |since| since.elapsed())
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

/// The thread must not keep the volume locked after its log.
impl Drop for Writer {
    fn drop(&mut self) {
        // A closed queue ends it without a further write, unlike `Request::Stop`.
        self.queue = channel().0;
        self.join();
    }
}

/// Answers a request with an error.
fn reject(request: Request, reason: &str) {
    let error = || io::Error::other(reason.to_owned());
    match request {
        Request::Append { end: Some((_, callback)), .. } => callback.io_completed(Err(error())),
        Request::Vote(_, done) | Request::Truncate(_, done) => {
            // The caller may no longer wait for the answer.
            let _ = done.send(Err(error()));
        }
        Request::Append { end: None, .. } | Request::Purge(_) => {}
        Request::Stop(done) => {
            let _ = done.send(());
        }
    }
}

struct Worker {
    log: Appender,
    shared: Shared,
    fatal: Fatal,
    metrics: ConsensusMetrics,
    writing_since: Arc<Mutex<Option<Instant>>>,
}

impl Worker {
    fn run(mut self, requests: &Receiver<Request>) {
        while let Ok(first) = requests.recv() {
            let mut bytes = request_size(&first);
            let mut group = vec![first];
            while bytes < MAX_PAYLOAD
                && let Ok(next) = requests.try_recv()
            {
                bytes += request_size(&next);
                group.push(next);
            }
            *self.writing_since.lock() = Some(Instant::now());
            let written = self.write(&group);
            *self.writing_since.lock() = None;
            match written {
                Ok(()) => {
                    let purges = group.iter().any(|request| matches!(request, Request::Purge(_)));
                    let stop = acknowledge(group);
                    if purges {
                        self.log.delete_purged();
                    }
                    if stop {
                        return;
                    }
                }
                Err(e) => {
                    let reason = FatalReason::of(FatalReason::Log, &e);
                    self.fatal.set(reason.clone());
                    let reason = reason.to_string();
                    // Later requests need an answer too.
                    for request in group.into_iter().chain(requests) {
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

    /// Writes a group of requests with one fsync.
    fn write(&mut self, group: &[Request]) -> io::Result<()> {
        let (log, started) = (&mut self.log, Instant::now());
        let (mut count, mut written) = (0, None);
        for request in group {
            match request {
                Request::Append { entries, end } => {
                    if let Some(entries) = entries {
                        log.append(entries)?;
                        count += entries.count;
                    }
                    written = end.as_ref().map(|(ticket, _)| *ticket).or(written);
                }
                Request::Vote(vote, _) => log.state.vote = Some((*vote).into()),
                Request::Truncate(last, _) => log.truncate(*last)?,
                Request::Purge(upto) => raise(&mut log.state.purged, Some(*upto)),
                Request::Stop(_) => {}
            }
        }
        raise(&mut log.state.committed, *self.shared.committed.borrow());
        log.state.high_water = self.shared.high_water.encode()?;
        let bytes = log.sync()?;
        self.metrics.log_sync_seconds.observe(started.elapsed().as_secs_f64());
        self.metrics.log_sync_entries.observe(count as f64);
        self.metrics.log_bytes.inc_by(bytes as u64);
        if let Some(ticket) = written {
            self.shared.tail.lock().set_written(ticket);
        }
        Ok(())
    }
}

fn raise(saved: &mut Option<LogIdCode>, new: Option<LogId>) {
    *saved = saved.map(LogId::from).max(new).map(Into::into);
}

fn request_size(request: &Request) -> usize {
    match request {
        Request::Append { entries: Some(entries), .. } => entries.bytes.len(),
        _ => 64,
    }
}

/// Answers the requests of a written group. Returns true if the thread must end.
fn acknowledge(group: Vec<Request>) -> bool {
    let mut stop = false;
    for request in group {
        match request {
            Request::Append { end: Some((_, callback)), .. } => callback.io_completed(Ok(())),
            Request::Vote(_, done) | Request::Truncate(_, done) => {
                let _ = done.send(Ok(()));
            }
            Request::Append { end: None, .. } | Request::Purge(_) => {}
            Request::Stop(done) => {
                let _ = done.send(());
                stop = true;
            }
        }
    }
    stop
}

#[cfg(test)]
mod tests {
    use super::super::segments::Segments;
    use super::*;
    use crate::identity::Identity;
    use crate::testing::cluster::TIMEOUT;
    use crate::volume::Volume;

    #[test]
    fn a_stop_ends_the_thread_even_if_its_own_write_fails() {
        let dir = tempfile::tempdir().unwrap();
        let Volume { identity, fatal, metrics } = Volume::open(dir.path()).unwrap();
        let log = Appender::open(Segments::list(identity).unwrap(), None).unwrap();
        std::fs::remove_dir_all(Identity::log_dir(dir.path())).unwrap();
        let shared = Shared {
            tail: Arc::new(Mutex::new(Tail::new(0, None, None))),
            committed: watch::channel(None).1,
            high_water: Arc::default(),
        };
        let worker =
            Worker { log, shared, fatal: fatal.clone(), metrics, writing_since: Arc::default() };
        let ((queue, requests), (ended, end)) = (channel(), channel());
        queue.send(Request::Truncate(None, oneshot::channel().0)).unwrap();
        queue.send(Request::Stop(oneshot::channel().0)).unwrap();
        std::thread::spawn(move || {
            worker.run(&requests);
            ended.send(()).unwrap();
        });
        end.recv_timeout(TIMEOUT).unwrap();
        assert!(matches!(fatal.reason(), Some(FatalReason::Log(_))));
    }
}
