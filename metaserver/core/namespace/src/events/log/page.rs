//! Turns the rows of the event log into the answer for a reader.

use super::{EventExtent, row};
use crate::error::{ErrorKind, FsError, RowsError};
use crate::events::Event;

/// A page ends with the command that brings it to so many bytes of records.
const MAX_BYTES: usize = 256 << 10;

/// The events of one command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventBatch {
    pub txid: u64,
    pub events: Vec<Event>,
}

/// All events of the txids from `first` to `last`. The reader continues after `last`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventPage {
    /// The txid that the reader has asked for. Any other one means that it has missed events: this
    /// is then the oldest txid of the log.
    pub first: u64,
    /// It is `first - 1` if the page covers no txid.
    pub last: u64,
    /// The newest txid of the namespace.
    pub sync: u64,
    pub batches: Vec<EventBatch>,
}

impl EventPage {
    /// Whether a reader that has asked for `from` advances, or learns of a gap.
    pub fn has_news(&self, from: u64) -> bool {
        self.first != from || self.last >= from
    }
}

/// Collects a page from rows.
#[derive(Debug)]
pub struct PageReader {
    page: EventPage,
    events_left: usize,
    bytes_left: usize,
}

impl PageReader {
    /// Starts a page at the txid `from`. It ends with the command that reaches `limit` events.
    ///
    /// A txid beyond the next one is a gap, like one that is gone: the reader has it from another
    /// history, and would skip events if it waited for it.
    ///
    /// # Errors
    /// If there is no `extent`, because the log is off.
    pub fn new(
        extent: Option<&EventExtent>,
        state_id: u64,
        from: u64,
        limit: usize,
    ) -> Result<Self, FsError> {
        let oldest = extent.ok_or_else(is_off)?.start().saturating_add(1);
        let is_covered = (oldest..=state_id.saturating_add(1)).contains(&from);
        let first = if is_covered { from } else { oldest };
        let page = EventPage { first, last: first - 1, sync: state_id, batches: Vec::new() };
        Ok(Self { page, events_left: limit, bytes_left: MAX_BYTES })
    }

    /// The first txid that the page still needs. `None`: it is full.
    pub fn needs(&self) -> Option<u64> {
        (self.events_left > 0 && self.bytes_left > 0).then(|| self.page.last.saturating_add(1))
    }

    /// Adds the records of the next row. Skips those before [`Self::needs`].
    ///
    /// # Errors
    /// If the row is damaged.
    pub fn read(&mut self, mut records: &[u8]) -> Result<(), RowsError> {
        while let Some(needed) = self.needs().filter(|_| !records.is_empty()) {
            let (txid, items) = row::take_record(&mut records)?;
            if txid >= needed {
                let events = row::decode_events(items)?;
                self.events_left = self.events_left.saturating_sub(events.len());
                // The reader gets whole paths, which the record may lack.
                let paths: usize = events.iter().map(|event| event.path().len()).sum();
                self.bytes_left = self.bytes_left.saturating_sub(items.len().max(paths));
                self.page.last = txid;
                self.page.batches.push(EventBatch { txid, events });
            }
        }
        Ok(())
    }

    /// Returns the page. Unless it is full, the caller must have passed all rows.
    pub fn finish(mut self) -> EventPage {
        if self.needs().is_some() {
            self.page.last = self.page.sync;
        }
        self.page
    }
}

fn is_off() -> FsError {
    let message = "The cluster keeps no events. Turn them on with the setting events.maxBytes";
    FsError::new(ErrorKind::Unsupported, message)
}
