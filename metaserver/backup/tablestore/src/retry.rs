//! Decides when a request is retried, like the official SDKs.

use std::time::Duration;

/// Limits for the retries of a request.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct RetryPolicy {
    /// Maximum number of retries; 0: none.
    pub max_retries: u32,
    /// Maximum time of all attempts and pauses together.
    pub total: Duration,
    /// Maximum length of the first pause.
    pub base: Duration,
    /// Maximum length of the first pause if the service limits the rate of requests.
    pub throttled_base: Duration,
    /// Maximum length of every pause. Up to this, each pause is twice as long as the previous one.
    pub cap: Duration,
}

impl Default for RetryPolicy {
    /// The policy of the official Python and Node SDKs: 20 retries, and pauses from 0.2 s (0.5 s if
    /// throttled) to 3 s. In contrast to them, it ends after 60 s.
    fn default() -> Self {
        Self {
            max_retries: 20,
            total: Duration::from_secs(60),
            base: Duration::from_millis(200),
            throttled_base: Duration::from_millis(500),
            cap: Duration::from_secs(3),
        }
    }
}

impl RetryPolicy {
    /// The policy of the official Java SDK: pauses from 10 ms to 320 ms, for 10 s.
    #[must_use]
    pub fn fast() -> Self {
        let base = Duration::from_millis(10);
        Self {
            max_retries: u32::MAX,
            total: Duration::from_secs(10),
            base,
            throttled_base: base,
            cap: Duration::from_millis(320),
        }
    }

    /// No retries.
    #[must_use]
    pub fn none() -> Self {
        Self { max_retries: 0, ..Self::default() }
    }

    /// The pause before the next attempt, after `retries` earlier retries.
    ///
    /// `random`, from 0 to 1, shortens it by up to a half, so that many clients do not retry at the
    /// same time.
    #[must_use]
    pub fn pause(&self, retries: u32, throttled: bool, random: f64) -> Duration {
        let base = if throttled { self.throttled_base } else { self.base };
        let factor = 1_u32.checked_shl(retries).filter(|_| retries < 31).unwrap_or(u32::MAX);
        let limit = base.saturating_mul(factor).min(self.cap.max(base));
        limit.mul_f64(0.5 + 0.5 * random.clamp(0.0, 1.0))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn pauses_double_up_to_the_cap() {
        let policy = RetryPolicy::default();
        let longest = |retries, throttled| policy.pause(retries, throttled, 1.0).as_millis();
        let pauses: Vec<_> = (0..6).map(|retries| longest(retries, false)).collect();
        assert_eq!(pauses, [200, 400, 800, 1600, 3000, 3000]);
        assert_eq!(longest(0, true), 500);
        assert_eq!(policy.pause(0, false, 0.0).as_millis(), 100);
    }

    proptest! {
        #[test]
        fn pauses_stay_within_the_limits(retries: u32, throttled: bool, random: f64) {
            let policy = RetryPolicy::fast();
            let pause = policy.pause(retries, throttled, random);
            prop_assert!(pause <= policy.cap && pause >= policy.base / 2);
        }
    }
}
