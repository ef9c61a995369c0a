//! Decides when checkpoints of the trash are made and deleted, as `TrashPolicyDefault` does.

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use metafs_namespace::Settings;
use metafs_namespace::time_jumps::TimeJumps;

/// The name of a checkpoint is its time in this form. The time is local, because `hadoop fs
/// -expunge` writes and reads these names too.
const NAME: &str = "%y%m%d%H%M%S";

#[derive(Clone, Copy, Debug)]
pub struct Schedule {
    /// The time between two rounds. Positive.
    period_ms: i64,
    lifetime_ms: i64,
}

impl Schedule {
    /// `None`: there is no trash.
    pub fn of(settings: &Settings) -> Option<Self> {
        let lifetime = settings.trash_interval_minutes;
        let period = settings.trash_checkpoint_interval_minutes;
        let period = period.filter(|period| (1..lifetime).contains(period)).unwrap_or(lifetime);
        let [period_ms, lifetime_ms] =
            [period, lifetime].map(|minutes| i64::from(minutes) * 60_000);
        (lifetime > 0).then_some(Self { period_ms, lifetime_ms })
    }

    /// The time of the first round after `time_ms`. All servers compute the same times.
    pub fn round_after(self, time_ms: i64) -> i64 {
        (time_ms - time_ms.rem_euclid(self.period_ms)).saturating_add(self.period_ms)
    }

    /// Whether an entry of a trash is a checkpoint that is to be deleted.
    pub fn has_expired(self, name: &str, now_ms: i64, zone: &TimeZone, jumps: &TimeJumps) -> bool {
        time_of(name, zone).is_some_and(|time_ms| jumps.after(time_ms, self.lifetime_ms) <= now_ms)
    }
}

/// The names for a new checkpoint. It gets the first one that is free.
pub fn names(now_ms: i64, zone: TimeZone) -> Result<impl Iterator<Item = String>, jiff::Error> {
    let name =
        Timestamp::from_millisecond(now_ms)?.to_zoned_datetime(zone).strftime(NAME).to_string();
    Ok([name.clone()].into_iter().chain((1..10).map(move |number| format!("{name}-{number}"))))
}

fn time_of(name: &str, zone: &TimeZone) -> Option<i64> {
    let digits = name.split('-').next()?;
    // Hadoop 1 left out the seconds.
    if !matches!(digits.len(), 10 | 12) || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let time = DateTime::strptime(NAME, format!("{digits:0<12}")).ok()?;
    // An hour repeats when summer time ends. With the later one, nothing expires too early.
    Some(zone.to_ambiguous_timestamp(time).later().ok()?.as_millisecond())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 2023-11-14 22:13:20.
    const TIME_MS: i64 = 1_700_000_000_000;

    fn schedule(lifetime: u32, period: Option<u32>) -> Option<Schedule> {
        Schedule::of(&Settings {
            trash_interval_minutes: lifetime,
            trash_checkpoint_interval_minutes: period,
            ..Settings::default()
        })
    }

    #[test]
    fn rounds_are_at_multiples_of_the_shorter_interval() {
        assert!(schedule(0, Some(5)).is_none());
        for (period, minute) in
            [(None, 10), (Some(0), 10), (Some(11), 10), (Some(2), 6), (Some(3), 6)]
        {
            assert_eq!(schedule(10, period).unwrap().round_after(4 * 60_000), minute * 60_000);
        }
    }

    #[test]
    fn only_checkpoints_expire_and_only_after_the_interval() {
        let none = TimeJumps::default();
        let schedule = schedule(2, Some(1)).unwrap();
        let names: Vec<_> = names(TIME_MS + 999, TimeZone::UTC).unwrap().collect();
        assert_eq!(names[..2], ["231114221320", "231114221320-1"]);
        for name in &names {
            assert!(
                !schedule.has_expired(name, TIME_MS + 119_999, &TimeZone::UTC, &none),
                "{name}"
            );
            assert!(schedule.has_expired(name, TIME_MS + 120_000, &TimeZone::UTC, &none), "{name}");
        }
        assert!(schedule.has_expired("2311142211", TIME_MS, &TimeZone::UTC, &none));
        for other in ["Current", "", "2023", "231314221320", "20231114221320", "ääääää"] {
            assert!(!schedule.has_expired(other, i64::MAX, &TimeZone::UTC, &none), "{other}");
        }
    }

    #[test]
    fn names_have_the_local_time_and_expire_late_in_an_hour_that_repeats() {
        let zone = TimeZone::posix("PST8PDT,M3.2.0,M11.1.0").unwrap();
        let none = TimeJumps::default();
        let schedule = schedule(2, None).unwrap();
        for (made_ms, name, lifetime_ms) in [
            (TIME_MS, "231114141320", 120_000),
            (1_699_173_000_000, "231105013000", 3_720_000),
            (1_699_176_600_000, "231105013000", 120_000),
        ] {
            assert_eq!(names(made_ms, zone.clone()).unwrap().next().unwrap(), name);
            assert!(
                !schedule.has_expired(name, made_ms + lifetime_ms - 1, &zone, &none),
                "{made_ms}"
            );
            assert!(schedule.has_expired(name, made_ms + lifetime_ms, &zone, &none), "{made_ms}");
        }
    }
}
