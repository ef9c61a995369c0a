//! Timeouts for slow peers: a transfer may take long as long as it makes progress.

use std::time::Duration;

use tokio::time::Instant;

/// Bytes per second that a peer must send or read on average.
pub const MIN_TRANSFER_RATE: u32 = 1 << 10;

/// Limits how long one transfer may wait for the peer.
///
/// The transfer fails when no byte moves for the grace period. It also fails when its average rate
/// after the grace period is below the minimum. So single bytes do not keep a transfer alive.
#[derive(Clone, Debug)]
pub struct TransferTimeout {
    grace: Duration,
    min_rate: u32,
    transfer: Option<Transfer>,
}

/// A transfer that waits for the peer.
#[derive(Clone, Copy, Debug)]
struct Transfer {
    started: Instant,
    last_progress: Instant,
    bytes: u64,
}

impl TransferTimeout {
    /// Requires `min_rate` bytes per second after `grace`.
    pub fn new(grace: Duration, min_rate: u32) -> Self {
        Self { grace, min_rate: min_rate.max(1), transfer: None }
    }

    /// Starts the timeout, because the transfer now waits for the peer. Does nothing if it runs.
    pub fn start(&mut self, now: Instant) {
        self.transfer.get_or_insert(Transfer { started: now, last_progress: now, bytes: 0 });
    }

    /// Records that `bytes` were transferred. Does nothing unless the timeout runs.
    pub fn progress(&mut self, bytes: usize, now: Instant) {
        if let Some(transfer) = &mut self.transfer {
            transfer.last_progress = now;
            transfer.bytes += bytes as u64;
        }
    }

    /// Stops the timeout, because the transfer is complete.
    pub fn finish(&mut self) {
        self.transfer = None;
    }

    /// Returns when the transfer fails without further progress. `None`: the timeout does not run.
    pub fn deadline(&self) -> Option<Instant> {
        let Transfer { started, last_progress, bytes } = self.transfer?;
        let earned = Duration::from_millis(bytes * 1000 / u64::from(self.min_rate));
        Some((last_progress + self.grace).min(started + self.grace + earned))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GRACE: Duration = Duration::from_secs(60);
    const HOUR: Duration = Duration::from_secs(3600);

    /// Returns when a peer that transfers `bytes` every `interval` times out, if within an hour.
    fn times_out_after(bytes: usize, interval: Duration) -> Option<Duration> {
        let mut timeout = TransferTimeout::new(GRACE, MIN_TRANSFER_RATE);
        let start = Instant::now();
        let mut now = start;
        timeout.start(now);
        while now < start + HOUR {
            let deadline = timeout.deadline().unwrap();
            now += interval;
            if deadline < now {
                return Some(deadline - start);
            }
            timeout.progress(bytes, now);
        }
        None
    }

    #[test]
    fn single_bytes_do_not_keep_a_transfer_alive() {
        assert_eq!(times_out_after(0, Duration::from_secs(1)), Some(GRACE));
        let trickle = times_out_after(1, Duration::from_secs(50)).unwrap();
        assert!(trickle < GRACE + Duration::from_secs(1), "{trickle:?}");
    }

    #[test]
    fn a_burst_does_not_allow_a_longer_silence() {
        let mut timeout = TransferTimeout::new(GRACE, MIN_TRANSFER_RATE);
        let now = Instant::now();
        timeout.start(now);
        timeout.progress(1 << 30, now);
        assert_eq!(timeout.deadline(), Some(now + GRACE));
    }

    #[test]
    fn a_slow_peer_with_steady_progress_does_not_time_out() {
        assert_eq!(times_out_after(MIN_TRANSFER_RATE as usize, Duration::from_secs(1)), None);
        assert_eq!(times_out_after(40 << 10, Duration::from_secs(30)), None);
    }

    #[test]
    fn there_is_a_deadline_only_while_the_transfer_waits_for_the_peer() {
        let mut timeout = TransferTimeout::new(GRACE, MIN_TRANSFER_RATE);
        let now = Instant::now();
        timeout.progress(5, now);
        assert_eq!(timeout.deadline(), None);
        timeout.start(now);
        assert_eq!(timeout.deadline(), Some(now + GRACE));
        timeout.finish();
        assert_eq!(timeout.deadline(), None);
    }
}
