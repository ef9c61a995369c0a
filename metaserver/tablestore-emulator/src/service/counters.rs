//! Counters of requests, rows and bytes for each operation.

use std::fmt::Write;
use std::sync::atomic::{AtomicU64, Ordering};

use serde::Serialize;

use super::operation::Operation;

#[derive(Debug, Default)]
struct AtomicCounts {
    requests: AtomicU64,
    errors: AtomicU64,
    faults: AtomicU64,
    rows_read: AtomicU64,
    rows_written: AtomicU64,
    bytes_in: AtomicU64,
    bytes_out: AtomicU64,
}

/// The counters of one operation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct OperationCounts {
    pub requests: u64,
    /// Requests that failed.
    pub errors: u64,
    /// Requests with an injected fault.
    pub faults: u64,
    /// Rows in responses, and rows that GetRow and BatchGetRow looked up.
    pub rows_read: u64,
    /// Rows in successful write requests, including the failed rows of a batch.
    pub rows_written: u64,
    /// Size of the request bodies.
    pub bytes_in: u64,
    /// Size of the response bodies before compression.
    pub bytes_out: u64,
}

#[derive(Debug)]
pub struct Counters {
    operations: Box<[AtomicCounts]>,
}

impl Default for Counters {
    fn default() -> Self {
        Self { operations: Operation::ALL.iter().map(|_| AtomicCounts::default()).collect() }
    }
}

impl Counters {
    pub(super) fn add(&self, operation: Operation, counts: &OperationCounts) {
        let Some(counter) = self.operations.get(operation as usize) else { return };
        let add = |to: &AtomicU64, count: u64| {
            if count > 0 {
                to.fetch_add(count, Ordering::Relaxed);
            }
        };
        add(&counter.requests, counts.requests);
        add(&counter.errors, counts.errors);
        add(&counter.faults, counts.faults);
        add(&counter.rows_read, counts.rows_read);
        add(&counter.rows_written, counts.rows_written);
        add(&counter.bytes_in, counts.bytes_in);
        add(&counter.bytes_out, counts.bytes_out);
    }

    /// Returns the counters of all operations that were requested.
    pub fn read(&self) -> Vec<(Operation, OperationCounts)> {
        let get = |from: &AtomicU64| from.load(Ordering::Relaxed);
        let operations = Operation::ALL.iter().zip(&self.operations).map(|(operation, counter)| {
            let counts = OperationCounts {
                requests: get(&counter.requests),
                errors: get(&counter.errors),
                faults: get(&counter.faults),
                rows_read: get(&counter.rows_read),
                rows_written: get(&counter.rows_written),
                bytes_in: get(&counter.bytes_in),
                bytes_out: get(&counter.bytes_out),
            };
            (*operation, counts)
        });
        operations.filter(|(_, counts)| counts.requests > 0).collect()
    }

    pub fn reset(&self) {
        for counter in &self.operations {
            let AtomicCounts {
                requests,
                errors,
                faults,
                rows_read,
                rows_written,
                bytes_in,
                bytes_out,
            } = counter;
            for count in [requests, errors, faults, rows_read, rows_written, bytes_in, bytes_out] {
                count.store(0, Ordering::Relaxed);
            }
        }
    }

    /// Formats the counters as Prometheus metrics.
    pub fn prometheus(&self) -> String {
        let counts = self.read();
        let mut text = String::new();
        type Get = fn(&OperationCounts) -> u64;
        let metrics: [(&str, &str, Get); 7] = [
            ("requests", "Requests", |c| c.requests),
            ("errors", "Requests that failed", |c| c.errors),
            ("faults", "Requests with an injected fault", |c| c.faults),
            ("rows_read", "Rows in responses or looked up by key", |c| c.rows_read),
            ("rows_written", "Rows in successful write requests", |c| c.rows_written),
            ("bytes_in", "Bytes of request bodies", |c| c.bytes_in),
            ("bytes_out", "Bytes of response bodies", |c| c.bytes_out),
        ];
        // The second prefix is the former name of the program.
        let prefixes = ["tablestore_emulator", "tablestore_local"].into_iter();
        for (prefix, (name, help, get)) in prefixes.flat_map(|p| metrics.map(|m| (p, m))) {
            let metric = format!("{prefix}_{name}_total");
            // Writing to a string never fails.
            let _ = writeln!(text, "# HELP {metric} {help}.\n# TYPE {metric} counter");
            for (operation, counts) in &counts {
                let (operation, count) = (operation.name(), get(counts));
                let _ = writeln!(text, "{metric}{{operation=\"{operation}\"}} {count}");
            }
        }
        text
    }
}
