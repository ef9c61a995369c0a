//! The output buffer of a connection.
//!
//! One batch of responses is being written, while further responses are queued in the next batch.

use std::io;
use std::mem;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use metafs_frontend::transfer_timeout::{MIN_TRANSFER_RATE, TransferTimeout};
use prometheus_client::metrics::counter::Counter;
use tokio::io::AsyncWrite as _;
use tokio::time::Instant;

use super::stream::Stream;

/// Maximum size of a buffer that is reused for the next batch.
const MAX_REUSED_BUFFER: usize = 256 << 10;

/// Maximum size of a buffer that an idle connection keeps.
const MAX_IDLE_BUFFER: usize = 16 << 10;

/// Encoded responses.
#[derive(Default)]
struct Batch {
    bytes: Vec<u8>,
    responses: usize,
}

pub(super) struct Output {
    queued: Batch,
    writing: Batch,
    /// Bytes of `writing` that are already written.
    written: usize,
    /// Runs while the client does not read fast enough.
    timeout: TransferTimeout,
    /// Counts written bytes.
    sent: Counter,
}

impl Output {
    pub(super) fn new(write_timeout: Duration, sent: &Counter) -> Self {
        let (queued, writing) = (Batch::default(), Batch::default());
        let timeout = TransferTimeout::new(write_timeout, MIN_TRANSFER_RATE);
        Self { queued, writing, written: 0, timeout, sent: sent.clone() }
    }

    /// Counts one more response, and returns the buffer for it.
    pub(super) fn begin_response(&mut self) -> &mut Vec<u8> {
        self.queued.responses += 1;
        &mut self.queued.bytes
    }

    /// Returns the number of bytes that wait behind the current batch.
    pub(super) fn queued_bytes(&self) -> usize {
        self.queued.bytes.len()
    }

    /// Returns the number of responses that are not completely written.
    pub(super) fn unsent_responses(&self) -> usize {
        self.queued.responses + self.writing.responses
    }

    /// Returns the memory of the buffers in bytes.
    pub(super) fn memory(&self) -> usize {
        self.queued.bytes.capacity() + self.writing.bytes.capacity()
    }

    /// Returns by how much [`Output::memory`] grows with a response of `more` bytes.
    ///
    /// A full buffer doubles its size.
    pub(super) fn growth(&self, more: usize) -> usize {
        let (length, capacity) = (self.queued.bytes.len(), self.queued.bytes.capacity());
        let needed = length + more;
        if needed <= capacity { 0 } else { needed.max(2 * capacity) - capacity }
    }

    /// Returns when writing times out. `None`: no write waits for the client.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.timeout.deadline()
    }

    /// Drops all responses, because the client does not read them.
    pub(super) fn discard(&mut self) {
        self.queued = Batch::default();
        self.writing = Batch::default();
        self.written = 0;
        self.timeout.finish();
    }

    /// Frees large buffers. Idle connections call it when everything is written.
    pub(super) fn shrink(&mut self) {
        for batch in [&mut self.queued, &mut self.writing] {
            if batch.bytes.capacity() > MAX_IDLE_BUFFER && batch.bytes.is_empty() {
                batch.bytes = Vec::new();
            }
        }
    }

    /// Writes all responses.
    pub(super) fn poll_write(
        &mut self,
        stream: &mut Stream,
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<()>> {
        loop {
            if self.writing.bytes.is_empty() {
                if self.queued.bytes.is_empty() {
                    return Poll::Ready(Ok(()));
                }
                mem::swap(&mut self.writing, &mut self.queued);
                if let Some(wrapping) = &mut stream.wrapping {
                    wrapping.wrap(&mut self.writing.bytes)?;
                }
            }
            while let Some(left) = self.writing.bytes.get(self.written..)
                && !left.is_empty()
            {
                let result = Pin::new(&mut stream.socket).poll_write(cx, left);
                if result.is_pending() {
                    self.timeout.start(Instant::now());
                }
                match ready!(result)? {
                    0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                    written => {
                        self.written += written;
                        if self.timeout.deadline().is_some() {
                            self.timeout.progress(written, Instant::now());
                        }
                    }
                }
            }
            self.sent.inc_by(self.written as u64);
            self.written = 0;
            self.timeout.finish();
            self.writing.responses = 0;
            if self.writing.bytes.capacity() > MAX_REUSED_BUFFER {
                self.writing.bytes = Vec::new();
            } else {
                self.writing.bytes.clear();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn growth_predicts_the_memory_of_a_response() {
        let mut output = Output::new(Duration::from_secs(1), &Counter::default());
        for length in [10, 1000, 15_000, 15_000, 15_000, 300_000, 15_000] {
            let expected = output.memory() + output.growth(length);
            output.begin_response().extend_from_slice(&vec![0; length]);
            assert_eq!(output.memory(), expected, "after {length} more bytes");
        }
    }
}
