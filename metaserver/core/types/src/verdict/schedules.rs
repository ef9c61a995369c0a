//! The problems of snapshot schedules.

use super::{Facts, Found, Reason};

/// So many schedules are named. Safe mode stops all of them at once.
const MAX_NAMED: usize = 8;

pub(super) fn check(facts: &Facts<'_>, found: &mut Found) {
    let Some(vitals) = facts.leader().and_then(|leader| leader.vitals.as_ref()) else { return };
    for (name, failure) in vitals.failing_schedules.iter().take(MAX_NAMED) {
        let text = format!("The snapshot schedule {name} {}.", failure.predicate());
        found.add(Reason::SnapshotScheduleFailing, text);
    }
    let count = vitals.failing_schedules.len();
    if count > MAX_NAMED {
        let text = format!("There are {count} failing snapshot schedules in all.");
        found.add(Reason::SnapshotScheduleFailing, text);
    }
}
