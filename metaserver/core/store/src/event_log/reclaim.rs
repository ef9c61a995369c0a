//! Returns the space of deleted events to the file system.
//!
//! RocksDB frees deleted rows only when it compacts their files, which may never happen to a range
//! of keys that gets no more writes.

use std::sync::Arc;
use std::sync::mpsc::{Sender, channel};
use std::thread::{Builder, JoinHandle};

use parking_lot::Mutex;
use rocksdb::CompactOptions;

use crate::database::Database;
use crate::write::Write;

/// A database, the first and the last key to compact, and the write that deletes them.
type Job = (Arc<Database>, [Vec<u8>; 2], Write);

/// Compacts ranges of keys in a thread, which starts with the first range.
#[derive(Default)]
pub(crate) struct Reclaimer(Mutex<Option<(Sender<Job>, JoinHandle<()>)>>);

impl Reclaimer {
    pub fn compact(&self, database: Arc<Database>, range: [Vec<u8>; 2], after: Write) {
        let mut worker = self.0.lock();
        if worker.is_none() {
            let (jobs, queue) = channel();
            let work = move || queue.into_iter().for_each(compact);
            match Builder::new().name("reclaim-events".into()).spawn(work) {
                Ok(thread) => *worker = Some((jobs, thread)),
                Err(error) => tracing::warn!(%error, "cannot free the space of deleted events"),
            }
        }
        if let Some((jobs, _)) = &*worker {
            let _ = jobs.send((database, range, after));
        }
    }

    /// Waits for all compactions.
    pub fn finish(&self) {
        let worker = self.0.lock().take();
        if let Some((jobs, thread)) = worker {
            drop(jobs);
            let _ = thread.join();
        }
    }
}

/// The thread must not keep the database open after its store.
impl Drop for Reclaimer {
    fn drop(&mut self) {
        self.finish();
    }
}

fn compact((database, [first, last], write): Job) {
    if write.wait().is_err() {
        return;
    }
    let mut options = CompactOptions::default();
    options.set_exclusive_manual_compaction(false);
    database.db().compact_range_opt(Some(first), Some(last), &options);
}
