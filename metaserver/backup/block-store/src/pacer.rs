//! Limits the bandwidth of a worker's uploads.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep_until};

/// Unused time that later bytes may make up for. Timers are late by more than a packet takes.
const CREDIT: Duration = Duration::from_millis(200);

/// The limit in bytes a second, and when all bytes so far are paid for.
#[derive(Debug, Default)]
pub struct Pacer(Mutex<Option<(u64, Instant)>>);

impl Pacer {
    pub fn set_limit(&self, bytes_per_second: Option<u64>) {
        let mut state = self.0.lock();
        let paid = state.map_or_else(Instant::now, |(_, paid)| paid);
        *state = bytes_per_second.map(|limit| (limit.max(1), paid));
    }

    /// Waits until so many bytes may pass.
    pub async fn pass(&self, bytes: usize) {
        let now = Instant::now();
        let until = self.0.lock().as_mut().map(|(limit, paid)| {
            let start = (*paid).max(now.checked_sub(CREDIT).unwrap_or(now));
            *paid = start + Duration::from_secs_f64(bytes as f64 / *limit as f64);
            *paid
        });
        if let Some(until) = until.filter(|until| *until > now) {
            sleep_until(until).await;
        }
    }
}
