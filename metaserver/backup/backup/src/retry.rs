//! Retries operations on the store until they succeed, and reports what prevents them.
//!
//! The backup waits for its store as long as an outage lasts. Only the workers of the block backup
//! give up, with [`retry_for`], because their leader repeats whole jobs.

use std::collections::BTreeMap;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use metafs_types::wall_clock::now_ms;
use parking_lot::Mutex;

use crate::store::{OperationError, StoreError, StoreErrorKind};

const FIRST_PAUSE: Duration = Duration::from_millis(100);
const LAST_PAUSE: Duration = Duration::from_secs(5);
/// Attempts that a store gets if it answers, however long each takes.
const MIN_ATTEMPTS: u32 = 3;

/// The pause after so many failures in a row.
fn pause_after(failures: u32, random: &Random) -> Duration {
    random.jitter(FIRST_PAUSE.saturating_mul(2_u32.saturating_pow(failures - 1)).min(LAST_PAUSE))
}

/// Repeats `attempt` for about `time` while its error is temporary, and never if `time` is zero.
///
/// # Errors
/// That of the last attempt.
pub async fn retry_for<T, F: Future<Output = Result<T, StoreError>>>(
    time: Duration,
    attempt: impl Fn() -> F,
) -> Result<T, StoreError> {
    let (started, mut failures) = (tokio::time::Instant::now(), 0);
    loop {
        let error = match attempt().await {
            Err(error) if error.kind.is_temporary() && !time.is_zero() => error,
            result => return result,
        };
        failures += 1;
        let pause = pause_after(failures, &Random::default());
        let is_owed = failures < MIN_ATTEMPTS && error.kind != StoreErrorKind::Unreachable;
        if !is_owed && started.elapsed() + pause >= time {
            return Err(error);
        }
        tokio::time::sleep(pause).await;
    }
}

/// Random numbers for nonces and for the length of pauses. Reproducible tests use a fixed seed.
#[derive(Clone)]
pub struct Random(Arc<dyn Fn() -> u64 + Send + Sync>);

impl Random {
    /// Uses `next` as the source.
    pub fn new(next: impl Fn() -> u64 + Send + Sync + 'static) -> Self {
        Self(Arc::new(next))
    }

    /// A number that no other writer has.
    pub fn nonce(&self) -> u128 {
        (u128::from((self.0)()) << 64) | u128::from((self.0)())
    }

    /// Shortens a pause by up to a half, so that many clients do not retry at the same time.
    pub fn jitter(&self, pause: Duration) -> Duration {
        pause.mul_f64(0.5 + ((self.0)() % 512) as f64 / 1024.0)
    }
}

impl Default for Random {
    fn default() -> Self {
        Self::new(rand::random)
    }
}

impl std::fmt::Debug for Random {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Random")
    }
}

/// The condition of a write does not hold; see [`OperationError::ConditionFailed`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConditionFailed;

/// An error that persists: an operation keeps failing, or none has succeeded since it failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outage {
    /// Kind of the latest error.
    pub kind: StoreErrorKind,
    /// Message of the latest error.
    pub message: String,
    /// When the first operation failed, in ms since the epoch.
    pub since_ms: i64,
}

/// Retries operations and publishes the current [`Outage`].
pub struct Retrier {
    outage: Mutex<Option<Outage>>,
    /// The operations whose last attempt has failed, in the order of their first failures.
    failing: Mutex<BTreeMap<u64, Outage>>,
    pub random: Random,
    table_gone: tokio::sync::Notify,
    publish: Box<dyn Fn(Option<Outage>) + Send + Sync>,
}

/// The entry of one operation in [`Retrier::failing`]. It goes when the operation ends.
struct Failures<'a> {
    retrier: &'a Retrier,
    number: Option<u64>,
}

impl Failures<'_> {
    fn add(&mut self, error: StoreError) {
        self.retrier.record_error(&error);
        let mut failing = self.retrier.failing.lock();
        let next = failing.last_key_value().map_or(0, |(last, _)| last + 1);
        let number = *self.number.get_or_insert(next);
        let since_ms = failing.get(&number).map_or_else(now_ms, |outage| outage.since_ms);
        failing.insert(number, Outage { kind: error.kind, message: error.message, since_ms });
    }
}

impl Drop for Failures<'_> {
    fn drop(&mut self) {
        if let Some(number) = self.number {
            self.retrier.failing.lock().remove(&number);
        }
    }
}

impl std::fmt::Debug for Retrier {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Retrier").field("outage", &self.outage).finish_non_exhaustive()
    }
}

impl Retrier {
    /// `publish` is called with each change of the outage, and with `None` when it ends.
    pub fn new(random: Random, publish: impl Fn(Option<Outage>) + Send + Sync + 'static) -> Self {
        let (outage, table_gone) = (Mutex::new(None), tokio::sync::Notify::new());
        Self { outage, failing: Mutex::default(), random, table_gone, publish: Box::new(publish) }
    }

    /// Returns when an operation reports that the table does not exist.
    pub async fn table_gone(&self) {
        self.table_gone.notified().await;
    }

    /// Ends the outage. An operation of many requests calls it when it makes progress.
    pub fn record_success(&self) {
        self.replace_outage(None);
    }

    fn replace_outage(&self, now: Option<Outage>) {
        let mut outage = self.outage.lock();
        if *outage != now {
            if now.is_none() {
                tracing::info!("backup store error resolved");
            }
            outage.clone_from(&now);
            (self.publish)(now);
        }
    }

    /// Records an error, as the beginning of an outage or as part of the current one.
    pub fn record_error(&self, error: &StoreError) {
        let mut outage = self.outage.lock();
        let since_ms = outage.as_ref().map_or_else(now_ms, |f| f.since_ms);
        let now = Outage { kind: error.kind, message: error.message.clone(), since_ms };
        if outage.as_ref().map(|f| f.kind) != Some(now.kind) {
            tracing::warn!(kind = ?now.kind, error = now.message, "backup store error; retrying");
        }
        if error.kind == StoreErrorKind::NoTable {
            self.table_gone.notify_waiters();
        }
        if outage.as_ref() != Some(&now) {
            (self.publish)(Some(now.clone()));
            *outage = Some(now);
        }
    }

    /// Retries a write with a condition until it succeeds or the condition fails.
    ///
    /// # Errors
    /// If the condition fails. The cause may be an earlier attempt that took effect.
    pub async fn retry_conditional<T, F, O>(&self, mut operation: O) -> Result<T, ConditionFailed>
    where
        O: FnMut() -> F,
        F: Future<Output = Result<T, OperationError>>,
    {
        let mut failed = 0;
        let mut failures = Failures { retrier: self, number: None };
        let result = loop {
            match operation().await {
                Ok(value) => break Ok(value),
                Err(OperationError::ConditionFailed) => break Err(ConditionFailed),
                Err(OperationError::Store(error)) => failures.add(error),
            }
            failed += 1;
            tokio::time::sleep(pause_after(failed, &self.random)).await;
        };
        drop(failures);
        // This success must not hide another operation that keeps failing.
        let oldest = self.failing.lock().values().next().cloned();
        self.replace_outage(oldest);
        result
    }

    /// Retries an operation without a condition until it succeeds.
    pub async fn retry<T, F, O>(&self, mut operation: O) -> T
    where
        O: FnMut() -> F,
        F: Future<Output = Result<T, OperationError>>,
    {
        loop {
            // The store should never report a failed condition here. If it does, try again.
            if let Ok(value) = self.retry_conditional(&mut operation).await {
                return value;
            }
            tokio::time::sleep(LAST_PAUSE).await;
        }
    }
}
