//! Schedules of directory snapshots.

use serde::{Deserialize, Serialize};

use super::Settings;
use crate::path;

/// The leader looks at every schedule each second.
pub const MAX_SCHEDULES: usize = 256;

/// Largest valid [`SnapshotSchedule::interval_seconds`]: 366 days.
pub const MAX_INTERVAL_SECONDS: u64 = 366 * 24 * 3600;

/// Largest valid [`SnapshotSchedule::keep`]. The leader reads all of them before each deletion.
pub const MAX_KEEP: u32 = 10_000;

/// The longest name of a schedule, which starts the names of its snapshots.
const MAX_NAME_LENGTH: usize = 63;

/// Snapshots of a directory that the leader creates and deletes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct SnapshotSchedule {
    pub path: String,
    pub interval_seconds: u64,
    /// How many of its snapshots stay. It has no default, as a smaller number deletes some.
    pub keep: u32,
}

impl SnapshotSchedule {
    fn check(&self, name: &str) -> Result<(), (&'static str, String)> {
        let is_allowed = |byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'_');
        if !(1..=MAX_NAME_LENGTH).contains(&name.len()) || !name.bytes().all(is_allowed) {
            let why = format!("must be 1 to {MAX_NAME_LENGTH} of the characters a-z, 0-9, - and _");
            return Err(("name", why));
        }
        if !path::normalize_new(&self.path).is_ok_and(|normal| normal == self.path)
            || path::components(&self.path).any(|name| path::check_component("/", name).is_err())
        {
            return Err(("path", "must be a valid absolute path, such as /warehouse".into()));
        }
        if !(1..=MAX_INTERVAL_SECONDS).contains(&self.interval_seconds) {
            return Err(("intervalSeconds", "must be above 0, and at most 366 days".into()));
        }
        if !(1..=MAX_KEEP).contains(&self.keep) {
            return Err(("keep", format!("must be from 1 to {MAX_KEEP}")));
        }
        Ok(())
    }

    /// Whether one directory lies inside the other, so that only one of them can have snapshots.
    fn is_nested_with(&self, other: &Self) -> bool {
        let (a, b) = (&self.path, &other.path);
        a != b && (path::starts_with(a, b) || path::starts_with(b, a))
    }
}

impl Settings {
    /// Checks [`Self::snapshot_schedules`].
    ///
    /// # Errors
    /// The field, and what is wrong with it.
    pub fn check_schedules(&self) -> Result<(), (String, String)> {
        let schedules = &self.snapshot_schedules;
        if schedules.len() > MAX_SCHEDULES {
            let why = format!("at most {MAX_SCHEDULES} schedules are supported");
            return Err(("snapshotSchedules".into(), why));
        }
        for (index, (name, schedule)) in schedules.iter().enumerate() {
            let at = |field: &str, why| (format!("snapshotSchedules[{name}].{field}"), why);
            schedule.check(name).map_err(|(field, why)| at(field, why))?;
            let mut earlier = schedules.iter().take(index);
            if let Some((other, _)) = earlier.find(|(_, other)| schedule.is_nested_with(other)) {
                let why = format!(
                    "{} is above or below the directory of schedule {other}, and directories with \
                     snapshots cannot be nested",
                    schedule.path
                );
                return Err(at("path", why));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The invalid field of the schedule, if the settings also have an hourly one for `/a`.
    fn invalid_field(name: &str, path: &str, interval_seconds: u64, keep: u32) -> Option<String> {
        let first = SnapshotSchedule { path: "/a".into(), interval_seconds: 3600, keep: 1 };
        let second = SnapshotSchedule { path: path.into(), interval_seconds, keep };
        let snapshot_schedules = [("a".into(), first), (name.into(), second)].into();
        let settings = Settings { snapshot_schedules, ..Settings::default() };
        assert_eq!(settings.check().is_ok(), settings.check_schedules().is_ok());
        let (field, _) = settings.check_schedules().err()?;
        field.rsplit('.').next().map(str::to_owned)
    }

    #[test]
    fn a_schedule_is_refused_with_the_field_that_cannot_work() {
        for (name, path) in [("b", "/a"), ("b", "/ab"), ("a", "/")] {
            assert_eq!(invalid_field(name, path, MAX_INTERVAL_SECONDS, MAX_KEEP), None);
        }
        for name in ["", "b/c", "B", &"b".repeat(64)] {
            assert_eq!(invalid_field(name, "/b", 1, 1).unwrap(), "name");
        }
        for path in ["", "b", "/b/", "/b/../c", "/b/.snapshot", "/.reserved/raw", "/", "/a/b"] {
            assert_eq!(invalid_field("b", path, 1, 1).unwrap(), "path", "{path}");
        }
        for seconds in [0, MAX_INTERVAL_SECONDS + 1] {
            assert_eq!(invalid_field("b", "/b", seconds, 1).unwrap(), "intervalSeconds");
        }
        for keep in [0, MAX_KEEP + 1] {
            assert_eq!(invalid_field("b", "/b", 1, keep).unwrap(), "keep");
        }
    }
}
