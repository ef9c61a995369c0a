//! Notes what the commands of a batch do to the event log.

use std::ops::Range;

use super::{Tail, row};
use crate::batch::Batch;
use crate::error::RowsError;
use crate::features::SHORT_EVENTS;
use crate::rows::Rows;

/// With so many bytes of events, the next command needs a new batch.
const MAX_BYTES: usize = 4 << 20;

/// A change of the event log.
#[derive(Debug)]
pub(super) enum Step {
    /// Deletes the log.
    Stop,
    /// Replaces the log with an empty one, which covers the txids after `start`.
    Start { start: u64, max_bytes: u64 },
    /// Changes the limit.
    Limit { max_bytes: u64 },
    /// Adds these bytes of [`Recorder::records`].
    Add { txid: u64, record: Range<usize> },
}

/// The changes of the event log in one batch. [`Tail::add`] applies them.
#[derive(Debug)]
pub struct Recorder {
    /// The limit after the steps so far; `None`: there is no log.
    max_bytes: Option<u64>,
    pub(super) steps: Vec<Step>,
    pub(super) records: Vec<u8>,
}

impl Recorder {
    /// Starts a batch that continues `log`.
    pub fn new(log: &Tail) -> Self {
        let max_bytes = log.extent().map(|extent| extent.max_bytes());
        Self { max_bytes, steps: Vec::new(), records: Vec::new() }
    }

    /// Starts the batch after this one.
    pub fn next_batch(&self) -> Self {
        Self { max_bytes: self.max_bytes, steps: Vec::new(), records: Vec::new() }
    }

    /// Takes the events of the log entry `index`, which `batch` has just applied.
    ///
    /// `is_gap`: the namespace may have changed in ways that no events describe.
    ///
    /// # Errors
    /// If an event cannot be encoded.
    #[inline]
    pub fn record<R: Rows + ?Sized>(
        &mut self,
        batch: &mut Batch<'_, R>,
        index: u64,
        is_gap: bool,
    ) -> Result<(), RowsError> {
        let wanted = batch.settings().and_then(|all| Some(all.events.as_ref()?.max_bytes));
        if wanted.is_none() && self.max_bytes.is_none() {
            return Ok(());
        }
        let txid = batch.state_id_base().saturating_add(index);
        let events = std::mem::take(&mut batch.events);
        let former = std::mem::replace(&mut self.max_bytes, wanted);
        let Some(max_bytes) = wanted else {
            self.steps.push(Step::Stop);
            return Ok(());
        };
        if former.is_none() || is_gap {
            self.steps.push(Step::Start { start: txid, max_bytes });
            return Ok(());
        }
        if former != wanted {
            self.steps.push(Step::Limit { max_bytes });
        }
        if !events.is_empty() {
            let at = self.records.len();
            row::append(&mut self.records, txid, events, batch.state.format.has(SHORT_EVENTS))?;
            self.steps.push(Step::Add { txid, record: at..self.records.len() });
        }
        Ok(())
    }

    /// Whether the next command needs a new batch.
    pub fn is_full(&self) -> bool {
        self.records.len() >= MAX_BYTES
    }
}
