//! A period that users give in hours.

use std::time::Duration;

use serde::{Deserialize, Serialize};

const HOUR_MS: u64 = 3_600_000;

/// A number of hours, which may have a fraction. It is exact to the millisecond.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "f64", into = "f64")]
pub struct Hours {
    ms: u64,
}

impl Hours {
    /// The largest valid number: 100 years.
    pub const MAX: u32 = 876_000;

    pub fn at_least_ms(self, ms: u64) -> Self {
        Self { ms: self.ms.max(ms) }
    }

    pub const fn whole(hours: u16) -> Self {
        Self { ms: hours as u64 * HOUR_MS }
    }

    pub const fn from_millis(ms: u32) -> Self {
        Self { ms: ms as u64 }
    }

    /// The period; `None` if it is 0.
    pub fn period(self) -> Option<Duration> {
        (self.ms > 0).then(|| Duration::from_millis(self.ms))
    }
}

impl TryFrom<f64> for Hours {
    type Error = String;

    fn try_from(hours: f64) -> Result<Self, String> {
        if !(0.0..=f64::from(Self::MAX)).contains(&hours) {
            return Err(format!("{hours} is not a number of hours from 0 to {}", Self::MAX));
        }
        Ok(Self { ms: (hours * HOUR_MS as f64).round() as u64 })
    }
}

impl From<Hours> for f64 {
    fn from(hours: Hours) -> Self {
        hours.ms as f64 / HOUR_MS as f64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn each_valid_period_survives_its_form_as_a_number(
            ms in 0..=u64::from(Hours::MAX) * HOUR_MS,
        ) {
            assert_eq!(Hours::try_from(f64::from(Hours { ms })), Ok(Hours { ms }));
        }
    }

    #[test]
    fn a_negative_or_endless_period_is_refused() {
        for hours in [-0.1, 1e9, f64::INFINITY, f64::NAN] {
            assert!(Hours::try_from(hours).is_err(), "{hours}");
        }
    }
}
