//! The end of the event log, which is in memory.

use std::collections::VecDeque;

use super::recorder::Step;
use super::{EventExtent, Recorder, Row};

/// Maximum size of a row with several records. RocksDB moves larger rows to blob files, whose
/// space returns later.
const MAX_ROW_BYTES: usize = 4000;

/// The extent of the event log, and the rows that were added since [`Tail::take_rows`].
#[derive(Debug, Default)]
pub struct Tail {
    extent: Option<EventExtent>,
    rows: VecDeque<Row>,
    bytes: usize,
    is_replaced: bool,
    dropped_bytes: u64,
}

impl Tail {
    /// Continues a stored log. `None`: there is none.
    pub fn after(extent: Option<EventExtent>) -> Self {
        Self { extent, ..Self::default() }
    }

    /// `None`: the log is off.
    pub fn extent(&self) -> Option<&EventExtent> {
        self.extent.as_ref()
    }

    /// The rows that have records at or after the txid `from`.
    pub fn rows(&self, from: u64) -> impl Iterator<Item = &Row> {
        self.rows.range(self.rows.partition_point(|row| row.last < from)..)
    }

    /// The size of all [`Self::rows`].
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Whether the stored rows belong to a log that has ended.
    pub fn is_replaced(&self) -> bool {
        self.is_replaced
    }

    /// The size of all events that have left the log since this value was created.
    pub fn dropped_bytes(&self) -> u64 {
        self.dropped_bytes
    }

    /// Applies the changes of a batch.
    pub fn add(&mut self, batch: &Recorder) {
        for step in &batch.steps {
            match *step {
                Step::Stop => self.replace(None),
                Step::Start { start, max_bytes } => {
                    self.replace(Some(EventExtent::new(start, max_bytes)));
                }
                Step::Limit { max_bytes } => self.trim(|extent| extent.limit(max_bytes)),
                Step::Add { txid, ref record } => {
                    self.append(txid, &batch.records[record.clone()]);
                    self.trim(|extent| extent.add(txid, record.len() as u64));
                }
            }
        }
    }

    /// Removes the rows, which the caller must store.
    pub fn take_rows(&mut self) -> VecDeque<Row> {
        (self.bytes, self.is_replaced) = (0, false);
        std::mem::take(&mut self.rows)
    }

    fn replace(&mut self, extent: Option<EventExtent>) {
        let former = std::mem::replace(&mut self.extent, extent);
        self.dropped_bytes += former.map_or(0, |former| former.bytes());
        self.rows.clear();
        (self.bytes, self.is_replaced) = (0, true);
    }

    fn append(&mut self, txid: u64, record: &[u8]) {
        self.bytes += record.len();
        match self.rows.back_mut() {
            Some(row) if row.records.len() + record.len() <= MAX_ROW_BYTES => {
                row.last = txid;
                row.records.extend_from_slice(record);
            }
            _ => self.rows.push_back(Row { last: txid, records: record.to_vec() }),
        }
    }

    fn trim(&mut self, change: impl FnOnce(&mut EventExtent) -> u64) {
        let Some(extent) = &mut self.extent else { return };
        self.dropped_bytes += change(extent);
        while self.rows.front().is_some_and(|row| row.last <= extent.start()) {
            self.bytes -= self.rows.pop_front().map_or(0, |row| row.records.len());
        }
    }
}
