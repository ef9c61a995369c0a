//! Applies log entries. Only their commands must run one after another.
//!
//! Many entries pass through a pipeline, in batches. While the commands of one batch run, another
//! thread publishes the batch before it and decodes the one after it. See
//! `docs/adr/0023-apply-thread.md`.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use metafs_consensus::types::{Entry, Outcome};
use metafs_namespace::events::log::Recorder;
use metafs_namespace::{Layer, Layered};

use super::batch::{self, Computed, Decoded, Start};
use super::{Store, Writer, mark_volume};
use crate::disk::{Isolation, OnMiss};
use crate::rows::io_error;

/// The least entries of a batch in the pipeline. They take far longer than a switch of threads.
const MIN_PIPELINED: usize = 32;

/// More entries are cut into so many batches. Nothing runs beside the commit of the last one.
const BATCHES: usize = 8;

fn decode(entries: &[Entry]) -> Vec<Decoded> {
    entries.iter().map(Decoded::new).collect()
}

impl Store {
    /// Applies at least the first entry. Blocks.
    pub(super) fn apply_blocking(
        &self,
        entries: &[Entry],
        pause: &dyn Fn(),
    ) -> io::Result<Vec<Outcome>> {
        let entries = self.read_entries_ahead(entries);
        let writer = self.writer.lock();
        let size = entries.len().div_ceil(BATCHES).max(MIN_PIPELINED);
        // A load would end the pipeline at once, after the next entries were decoded in vain.
        let outcomes = if entries.len() >= 2 * size && !Decoded::new(&entries[0]).is_load() {
            self.apply_pipelined(&writer, entries, size, pause)?
        } else {
            self.apply_batch(&writer, entries, None, pause)?
        };
        if self.current.read().events.frees_space() {
            self.start_write(&writer)?;
        }
        Ok(outcomes)
    }

    /// Applies the first entries on an async worker, as far as that takes neither long nor a wait.
    pub(super) fn apply_short(
        &self,
        entries: &[Entry],
        time_limit: Duration,
    ) -> io::Result<Vec<Outcome>> {
        match self.writer.try_lock().filter(|_| !self.current.read().may_wait()) {
            Some(writer) => self.apply_batch(&writer, entries, Some(time_limit), &|| {}),
            None => Ok(Vec::new()),
        }
    }

    fn start_of_batch(&self) -> Start {
        let current = self.current.read();
        Start { after: current.meta.last_log_id, events: Recorder::new(current.events.tail()) }
    }

    /// Applies as many entries as fit into one batch, all on this thread.
    fn apply_batch(
        &self,
        writer: &Writer<'_>,
        entries: &[Entry],
        time_limit: Option<Duration>,
        pause: &dyn Fn(),
    ) -> io::Result<Vec<Outcome>> {
        let published = self.published.load_full();
        let on_miss = time_limit.map_or(OnMiss::Load, |_| OnMiss::Fail);
        let rows = self.rows_of(&published, Isolation::Writer, on_miss);
        let mut outcomes = Vec::with_capacity(entries.len());
        let (start, decoded) = (self.start_of_batch(), entries.iter().map(Decoded::new));
        let computed = batch::compute(start, &rows, decoded, time_limit, pause, &mut outcomes);
        let computed = if rows.rows.stored.has_given_up() { None } else { computed? };
        let Some(computed) = computed else { return Ok(Vec::new()) };
        self.note_wait(rows.rows.stored.waited(), outcomes.len());
        pause();
        self.commit(writer, computed)?;
        Ok(outcomes)
    }

    /// Applies entries in batches of `size`. It ends early with a batch that is full, or that the
    /// next one must read from committed rows.
    pub(super) fn apply_pipelined(
        &self,
        writer: &Writer<'_>,
        entries: &[Entry],
        size: usize,
        pause: &dyn Fn(),
    ) -> io::Result<Vec<Outcome>> {
        let mut outcomes = Vec::with_capacity(entries.len());
        let mut parts = entries.chunks(size);
        let mut start = self.start_of_batch();
        let mut decoded = decode(parts.next().unwrap_or_default());
        // The batch before the current one, and the rows that it has left.
        let mut earlier: Option<Computed> = None;
        let mut layer: Option<Arc<Layer>> = None;
        // What that batch has read. Freeing it takes time too, so the other thread does that.
        let mut used: Option<(Vec<Decoded>, Option<Arc<Layer>>)> = None;
        loop {
            let published = self.published.load_full();
            let below = self.rows_of(&published, Isolation::Writer, OnMiss::Load);
            let expected = outcomes.len() + decoded.len();
            let mut next = Ok(Vec::new());
            let computed = self.publisher.in_place_scope(|scope| {
                scope.spawn(|_| {
                    let committed = earlier.take().map_or(Ok(()), |it| self.commit(writer, it));
                    next = committed.map(|()| decode(parts.next().unwrap_or_default()));
                    drop(used.take());
                });
                let (entries, outcomes) = (decoded.iter(), &mut outcomes);
                match layer.as_deref() {
                    Some(layer) => {
                        let rows = Layered { layer, below: &below };
                        batch::compute(start, &rows, entries, None, pause, outcomes)
                    }
                    None => batch::compute(start, &below, entries, None, pause, outcomes),
                }
            });
            let next = next?;
            let Some(computed) = computed? else { return Ok(outcomes) };
            self.note_wait(below.rows.stored.waited(), decoded.len());
            let continues = outcomes.len() == expected && !next.is_empty();
            let next_layer = computed.ended.layer().filter(|_| continues);
            if next_layer.is_none() {
                self.commit(writer, computed)?;
                return Ok(outcomes);
            }
            used = Some((decoded, layer));
            start = computed.start_of_next();
            earlier = Some(computed);
            layer = next_layer;
            decoded = next;
        }
    }

    /// Encodes the changes of a batch, and lets queries see them.
    fn commit(&self, writer: &Writer<'_>, computed: Computed) -> io::Result<()> {
        let Computed { ended, events, last, membership, started } = computed;
        if self.current.read().is_full() {
            self.start_write(writer)?;
        }
        let encoded = ended.encode(&self.published.load().version.counters);
        let mut changes = encoded.map_err(|e| io_error(&e))?;
        let blocks = std::mem::take(&mut changes.blocks);
        self.retry_cache_hits.inc_by(changes.retry_cache.hits);
        self.retry_cache_updates.inc_by(changes.retry_cache.updates);
        if let Some(state) = &changes.state {
            mark_volume(&self.volume, state)?;
        }

        self.cache.publish(&changes);
        let mut current = self.current.write();
        current.add(changes, &events, last, membership).map_err(|e| io_error(&e))?;
        self.publish(&current);
        drop(current);

        self.block_changes.lock().extend(blocks);
        self.volume.metrics.apply_seconds.observe(started.elapsed().as_secs_f64());
        Ok(())
    }
}
