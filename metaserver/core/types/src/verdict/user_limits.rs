//! The problems of users and directories that are above a limit.

use super::{Facts, Found, Reason};
use crate::ExceededLimit;

pub(super) fn check(facts: &Facts<'_>, found: &mut Found) {
    let Some(vitals) = facts.leader().and_then(|leader| leader.vitals.as_ref()) else { return };
    for exceeded in &vitals.exceeded_limits {
        let ExceededLimit { setting, holder, unit, used, allowed, is_enforced } = exceeded;
        let who = holder.as_ref().map_or("A user or directory".into(), |it| format!("The {it}"));
        let effect = match is_enforced {
            true => "Calls that need more are refused",
            false => "No call is refused until you state the limit",
        };
        let text = format!(
            "{who} has {used} {unit}, above the limit of {allowed} (setting {setting}, field \
             spec.limits.{setting}). {effect}."
        );
        found.add(Reason::UserLimitExceeded, text);
    }
}
