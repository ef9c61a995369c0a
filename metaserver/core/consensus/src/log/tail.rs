//! Keeps the newest entries of the log in memory. Pure.
//!
//! These are all entries that are not written yet, and as many written ones as fit into a budget.
//! [`super::LogStore`] keeps the tail under a lock and updates it in the order of the writer's
//! queue.

use std::collections::VecDeque;

use crate::codec::entry_size;
use crate::types::{Entry, LogId};

struct Cached {
    entry: Entry,
    bytes: usize,
    /// Number of the append request. The entry may be evicted when the request is written.
    ticket: u64,
}

/// The newest entries, and the first and last position of the whole log.
pub struct Tail {
    entries: VecDeque<Cached>,
    bytes: usize,
    budget: usize,
    /// Ticket of the last written append request.
    written: u64,
    last: Option<LogId>,
    purged: Option<LogId>,
}

impl Tail {
    /// Creates the tail of a log whose entries are all on disk. `budget` is in bytes.
    pub fn new(budget: usize, purged: Option<LogId>, last: Option<LogId>) -> Self {
        Self { entries: VecDeque::new(), bytes: 0, budget, written: 0, last, purged }
    }

    /// The id of the last entry, or of the last purged entry if the log is empty.
    pub fn last(&self) -> Option<LogId> {
        self.last.max(self.purged)
    }

    /// The id of the last purged entry.
    pub fn purged(&self) -> Option<LogId> {
        self.purged
    }

    /// Average size of the entries in memory, in bytes.
    pub fn entry_bytes(&self) -> u64 {
        (self.bytes / self.entries.len().max(1)) as u64
    }

    /// The index of the first entry in memory.
    pub fn first_cached(&self) -> Option<u64> {
        self.entries.front().map(|c| c.entry.log_id.index)
    }

    /// Adds an entry of append request `ticket`. Fails if it does not follow the last entry.
    pub fn push(&mut self, entry: Entry, ticket: u64) -> Result<(), String> {
        let index = entry.log_id.index;
        let expected = self.last().map_or(0, |last| last.index + 1);
        if index != expected {
            return Err(format!("cannot append log entry {index}: the next one is {expected}"));
        }
        self.last = Some(entry.log_id);
        let bytes = entry_size(&entry);
        self.bytes += bytes;
        self.entries.push_back(Cached { entry, bytes, ticket });
        Ok(())
    }

    /// Notes that all requests up to `ticket` are on disk, and evicts entries beyond the budget.
    pub fn set_written(&mut self, ticket: u64) {
        self.written = self.written.max(ticket);
        self.evict();
    }

    /// Removes all entries after `last`.
    pub fn truncate(&mut self, last: Option<LogId>) {
        let keep = last.map_or(0, |l| l.index + 1);
        while let Some(cached) = self.entries.back()
            && cached.entry.log_id.index >= keep
        {
            self.bytes -= cached.bytes;
            self.entries.pop_back();
        }
        self.last = last;
    }

    /// Removes all entries up to `upto`.
    pub fn purge(&mut self, upto: LogId) {
        while let Some(cached) = self.entries.front()
            && cached.entry.log_id.index <= upto.index
        {
            self.bytes -= cached.bytes;
            self.entries.pop_front();
        }
        self.purged = self.purged.max(Some(upto));
    }

    /// Returns the entries of `start..end` that are in memory: at most `max_bytes`, but at least
    /// one if there is any.
    pub fn range(&self, start: u64, end: u64, max_bytes: usize) -> Vec<Entry> {
        let Some(first) = self.first_cached() else {
            return Vec::new();
        };
        let skip = usize::try_from(start.saturating_sub(first)).unwrap_or(usize::MAX);
        let count = usize::try_from(end.saturating_sub(start.max(first))).unwrap_or(usize::MAX);
        let mut bytes = 0usize;
        let mut out = Vec::with_capacity(count.min(self.entries.len()));
        for cached in self.entries.iter().skip(skip).take(count) {
            bytes += cached.bytes;
            if !out.is_empty() && bytes > max_bytes {
                break;
            }
            out.push(cached.entry.clone());
        }
        out
    }

    fn evict(&mut self) {
        while self.bytes > self.budget
            && let Some(cached) = self.entries.front()
            && cached.ticket <= self.written
        {
            self.bytes -= cached.bytes;
            self.entries.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::CommandBytes;
    use bytes::Bytes;
    use openraft::EntryPayload;
    use openraft::vote::RaftLeaderId;
    use proptest::prelude::*;

    fn id(index: u64) -> LogId {
        LogId::new(RaftLeaderId::new(1, 1), index)
    }

    fn entry(index: u64, size: usize) -> Entry {
        let payload = EntryPayload::Normal(CommandBytes(Bytes::from(vec![0; size])));
        Entry { log_id: id(index), payload }
    }

    fn indexes(entries: &[Entry]) -> Vec<u64> {
        entries.iter().map(|e| e.log_id.index).collect()
    }

    #[test]
    fn unwritten_entries_are_not_evicted() {
        let mut tail = Tail::new(100, None, None);
        for i in 0..10 {
            tail.push(entry(i, 60), i).unwrap();
        }
        assert_eq!(tail.first_cached(), Some(0));
        tail.set_written(4);
        assert_eq!(tail.first_cached(), Some(5));
        tail.set_written(9);
        assert_eq!(tail.first_cached(), Some(9));
        assert!(tail.push(entry(11, 1), 10).is_err());
        assert_eq!(tail.last(), Some(id(9)));
    }

    #[test]
    fn range_respects_its_bounds_and_its_byte_limit() {
        let mut tail = Tail::new(1 << 20, None, None);
        for i in 0..10 {
            tail.push(entry(i, 60), 1).unwrap();
        }
        assert_eq!(indexes(&tail.range(2, 5, 1000)), [2, 3, 4]);
        assert_eq!(indexes(&tail.range(2, 9, 1)), [2]);
        assert_eq!(indexes(&tail.range(2, 9, 250)), [2, 3]);
        assert_eq!(indexes(&tail.range(10, 12, 250)), [0u64; 0]);
        tail.purge(id(3));
        assert_eq!(indexes(&tail.range(2, 6, 1000)), [4, 5]);
        tail.truncate(Some(id(4)));
        assert_eq!(indexes(&tail.range(0, 9, 1000)), [4]);
        assert_eq!(tail.last(), Some(id(4)));
        // A purge beyond the end, as after the installation of a snapshot.
        tail.purge(id(20));
        assert_eq!(tail.last(), Some(id(20)));
        tail.push(entry(21, 1), 2).unwrap();
    }

    proptest! {
        /// Compares the tail with a plain vector. The entries in memory must be correct, without a
        /// gap up to the end, and include all unwritten ones.
        #[test]
        fn tail_behaves_like_a_vector(ops in prop::collection::vec((0..4u8, 0..6u64), 1..80)) {
            let mut tail = Tail::new(300, None, None);
            let mut model: Vec<(u64, u64)> = Vec::new();
            let (mut next, mut ticket, mut written, mut purged) = (0u64, 0u64, 0u64, None);
            for (op, n) in ops {
                match op {
                    0 => {
                        ticket += 1;
                        for _ in 0..n {
                            tail.push(entry(next, 50), ticket).unwrap();
                            model.push((next, ticket));
                            next += 1;
                        }
                    }
                    1 => {
                        written = (written + n).min(ticket);
                        tail.set_written(written);
                    }
                    2 => {
                        let floor = purged.map_or(0, |p: u64| p + 1);
                        let keep = next.saturating_sub(n).max(floor);
                        tail.truncate(keep.checked_sub(1).map(id));
                        model.retain(|(i, _)| *i < keep);
                        next = keep;
                    }
                    _ => {
                        let upto = (purged.map_or(0, |p| p + 1) + n).min(next.saturating_sub(1));
                        if next > 0 && Some(upto) >= purged {
                            tail.purge(id(upto));
                            model.retain(|(i, _)| *i > upto);
                            purged = Some(upto);
                        }
                    }
                }
                let all = tail.range(0, u64::MAX, usize::MAX);
                let expected: Vec<u64> = model
                    .iter()
                    .map(|(i, _)| *i)
                    .filter(|i| Some(*i) >= tail.first_cached() && tail.first_cached().is_some())
                    .collect();
                prop_assert_eq!(indexes(&all), expected);
                for (i, t) in &model {
                    if *t > written {
                        prop_assert!(all.iter().any(|e| e.log_id.index == *i));
                    }
                }
                prop_assert_eq!(tail.last().map_or(0, |l| l.index + 1), next);
            }
        }
    }
}
