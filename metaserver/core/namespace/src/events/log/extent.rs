//! Decides which txids the event log keeps.

use metafs_format::form;
use serde::{Deserialize, Serialize};

/// The log is trimmed by whole parts, of which so many fill it.
const PARTS: u64 = 32;

/// The txids that the event log covers, and the sizes of their events.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EventExtent {
    start: u64,
    max_bytes: u64,
    /// The last txid and the bytes of each part, the oldest first.
    parts: Vec<(u64, u64)>,
}
form!(EventExtent);

impl EventExtent {
    pub(super) fn new(start: u64, max_bytes: u64) -> Self {
        Self { start, max_bytes, parts: Vec::new() }
    }

    /// The log has all events after this txid.
    pub fn start(&self) -> u64 {
        self.start
    }

    pub fn max_bytes(&self) -> u64 {
        self.max_bytes
    }

    /// The size of the events after [`Self::start`].
    pub fn bytes(&self) -> u64 {
        self.parts.iter().map(|(_, bytes)| bytes).sum()
    }

    /// The last txid that has events.
    pub fn newest(&self) -> Option<u64> {
        self.parts.last().map(|(txid, _)| *txid)
    }

    /// Counts the events of a command. Returns the bytes that are trimmed for them.
    pub(super) fn add(&mut self, txid: u64, bytes: u64) -> u64 {
        match self.parts.last_mut() {
            Some(part) if part.1 < self.max_bytes / PARTS => *part = (txid, part.1 + bytes),
            _ => self.parts.push((txid, bytes)),
        }
        self.limit(self.max_bytes)
    }

    /// Sets the limit. Returns the bytes that are trimmed for it.
    pub(super) fn limit(&mut self, max_bytes: u64) -> u64 {
        self.max_bytes = max_bytes;
        let (before, mut trimmed) = (self.bytes(), 0);
        while before - trimmed > max_bytes {
            let (txid, bytes) = self.parts.remove(0);
            (self.start, trimmed) = (txid, trimmed + bytes);
        }
        trimmed
    }
}
