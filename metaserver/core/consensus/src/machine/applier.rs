//! Applies log entries to the state machine, in batches. The next batch waits until this one is
//! applied.
//!
//! A command may take long to apply. On the runtime's threads it would delay heartbeats, votes and
//! probes, so a thread of its own applies the batches. Only a few short commands are applied at
//! once, on the runtime: waking the thread would cost more. See `docs/adr/0023-apply-thread.md`.

use std::io;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::JoinHandle;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::interface::Pace;
use super::tracked::TrackedMachine;
use crate::codec::entry_size;
use crate::supervise;
use crate::types::{Entry, Outcome};
use crate::volume::Volume;

/// Limit of commands that are applied on the runtime at once.
const MAX_SHORT: usize = 16;

/// After this time the thread gets the rest of them. Their rows may have to be read from disk.
const MAX_SHORT_TIME: Duration = Duration::from_millis(1);

/// Limit of their size, bytes. A longer path could create hundreds of directories.
const MAX_SHORT_SIZE: usize = 512;

/// Entries to apply, and the channel for their outcomes.
type Batch = (Vec<Entry>, oneshot::Sender<io::Result<Vec<Outcome>>>);

/// Handle of the apply thread.
pub struct Applier {
    machine: Arc<TrackedMachine>,
    volume: Volume,
    /// `None` after [`Applier::join`].
    queue: Mutex<Option<Sender<Batch>>>,
    thread: Mutex<Option<JoinHandle<()>>>,
}

impl Applier {
    /// Starts the thread. It calls `pause` between the short steps of a batch.
    pub fn start(
        machine: Arc<TrackedMachine>,
        volume: Volume,
        pause: impl Fn() + Send + 'static,
    ) -> io::Result<Arc<Self>> {
        let (queue, batches) = channel();
        let (own, fatal) = (machine.clone(), volume.fatal.clone());
        let thread = std::thread::Builder::new().name("apply".into()).spawn(move || {
            supervise::run(&fatal, "the apply thread", || run(&own, &batches, &pause));
        })?;
        let (queue, thread) = (Mutex::new(Some(queue)), Mutex::new(Some(thread)));
        Ok(Arc::new(Self { machine, volume, queue, thread }))
    }

    /// Applies `entries` and returns one outcome for each.
    pub async fn apply(&self, mut entries: Vec<Entry>) -> io::Result<Vec<Outcome>> {
        let ended = || io::Error::other("the apply thread has ended");
        self.volume.metrics.apply_entries.observe(entries.len() as f64);
        let mut outcomes = Vec::new();
        if is_small(&entries) && self.queue.lock().is_some() {
            let mut applied = None;
            supervise::run(&self.volume.fatal, "the state machine", || {
                applied = Some(self.machine.apply(&entries, Pace::Short(MAX_SHORT_TIME)));
            });
            outcomes = applied.ok_or_else(ended)??;
            entries.drain(..outcomes.len());
        }
        if !entries.is_empty() {
            let (sender, rest) = oneshot::channel();
            let sent = self.queue.lock().as_ref().map(|queue| queue.send((entries, sender)));
            sent.ok_or_else(ended)?.map_err(|_| ended())?;
            outcomes.extend(rest.await.map_err(|_| ended())??);
        }
        Ok(outcomes)
    }

    /// Ends the thread after the current batch. Blocks until then.
    pub fn join(&self) {
        drop(self.queue.lock().take());
        if let Some(thread) = self.thread.lock().take() {
            // `supervise::run` has already reported a panic.
            let _ = thread.join();
        }
    }
}

/// The thread must not close the state machine later, when the process may be exiting.
impl Drop for Applier {
    fn drop(&mut self) {
        self.join();
    }
}

fn is_small(entries: &[Entry]) -> bool {
    entries.len() <= MAX_SHORT && entries.iter().all(|entry| entry_size(entry) <= MAX_SHORT_SIZE)
}

fn run(machine: &TrackedMachine, batches: &Receiver<Batch>, pause: &dyn Fn()) {
    while let Ok((entries, outcomes)) = batches.recv() {
        // The receiver is gone if Raft has stopped meanwhile.
        let _ = outcomes.send(machine.apply_all(&entries, pause));
    }
}
