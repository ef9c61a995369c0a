//! Shows an older program the problems for which it has no rule, so that it says no false "healthy".

use super::{Facts, Reason, assess};
use crate::{Format, SecurityProblem, SecurityReason, Status};

/// The reasons that [`assess`] has learned after 0.3.0, with the format of their release.
const ADDED: &[(Reason, Format)] = &[
    (Reason::TooManyConnections, Format::V6),
    (Reason::DataNodeLimitExceeded, Format::V6),
    (Reason::ZoneKeyMissing, Format::V6),
    (Reason::KmsFailing, Format::V6),
    (Reason::HostFilesFailing, Format::V6),
    (Reason::CompleteTimeBehind, Format::V6),
    (Reason::UserLimitExceeded, Format::V6),
    (Reason::ErasureCodingTooWide, Format::V6),
    (Reason::FilesNotBackedUp, Format::V7),
    (Reason::NameNodeRunning, Format::V7),
    (Reason::Importing, Format::V7),
];

/// Adds the problems that are newer than the format `known` to the security problems. Only there
/// does 0.3.0 accept an unknown kind with a text, and act on nothing.
pub fn for_caller(mut status: Status, known: Format) -> Status {
    if known >= Format::NEWEST {
        return status;
    }
    let mut problems = assess(&Facts::new([&status])).problems;
    problems.retain(|own| ADDED.iter().any(|&(new, since)| new == own.reason && since > known));
    problems.dedup_by_key(|problem| problem.reason);
    let Some(vitals) = &mut status.vitals else { return status };
    for problem in problems {
        // The problem's own text may name a user, which this list must not.
        let message = format!(
            "{}, which is not about security. This program is too old to explain it: use version {}",
            problem.reason.name(),
            status.version
        );
        let reason = SecurityReason::Other;
        vitals.security_problems.push(SecurityProblem { reason, message, blocking: false });
    }
    status
}
