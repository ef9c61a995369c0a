//! Reports the client's requests, for metrics.

use std::time::Duration;

use crate::operation::Operation;

/// The result of one attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AttemptResult {
    /// A successful response. Single rows of a batch may still have failed.
    Ok,
    /// The service returned an error.
    ServiceError,
    /// There was no response in time, or no valid one.
    Failed,
}

/// One attempt of a request.
#[derive(Clone, Copy, Debug)]
pub struct Attempt {
    /// The operation of the request.
    pub operation: Operation,
    /// The result.
    pub result: AttemptResult,
    /// Whether it was a retry.
    pub retry: bool,
    /// The time from the start of the attempt to its result.
    pub took: Duration,
    /// Size of the request body as sent, in bytes.
    pub sent: usize,
    /// Size of the response body as received, in bytes.
    pub received: usize,
}

/// Receives the results of requests. It is called on the caller's task, so it must return quickly.
pub trait Observer: Send + Sync + 'static {
    /// Called after each attempt of a request.
    fn attempt(&self, attempt: &Attempt);

    /// Called with the number of rows that were read or written, or that failed for good.
    fn rows(&self, operation: Operation, count: usize, failed: bool);
}

/// An observer that does nothing.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoObserver;

impl Observer for NoObserver {
    fn attempt(&self, _attempt: &Attempt) {}

    fn rows(&self, _operation: Operation, _count: usize, _failed: bool) {}
}
