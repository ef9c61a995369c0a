//! The reasons for the problems that the servers have with the store.

use metafs_admin_api::{Problem, ProblemReport};

use super::{STORE_ERROR, TARGET_TIME_REFUSED};
use crate::status::condition::ConditionValue;
use crate::status::failures::LASTING;
use crate::validate::backup::ValidatedBackup;

/// Returns the reason for a problem. No other reason has the same text.
pub fn problem_reason(problem: Problem) -> &'static str {
    match problem {
        Problem::CredentialsMissing => "CredentialsMissing",
        Problem::CredentialsRefused => "CredentialsRefused",
        Problem::PermissionDenied => "PermissionDenied",
        Problem::InstanceMissing => "InstanceMissing",
        Problem::QuotaExceeded => "QuotaExceeded",
        Problem::Unreachable => "Unreachable",
        Problem::Throttled => "Throttled",
        Problem::ForeignTables => "ForeignTables",
        Problem::NoCopy => "NoCopy",
        Problem::Damaged => "Damaged",
        Problem::Mismatch => "Mismatch",
        Problem::NewerFormat => "NewerFormat",
        Problem::BucketMissing => "BucketMissing",
        Problem::UnsafeStore => "UnsafeStore",
        Problem::TargetTimeRefused => TARGET_TIME_REFUSED,
        Problem::Other => "TablestoreError",
    }
}

/// All results of [`problem_reason`].
pub const PROBLEMS: [&str; 16] = [
    "CredentialsMissing",
    "CredentialsRefused",
    "PermissionDenied",
    "InstanceMissing",
    "QuotaExceeded",
    "Unreachable",
    "Throttled",
    "ForeignTables",
    "NoCopy",
    "Damaged",
    "Mismatch",
    "NewerFormat",
    "BucketMissing",
    "UnsafeStore",
    TARGET_TIME_REFUSED,
    "TablestoreError",
];

pub(super) fn problem(report: &ProblemReport, backup: &ValidatedBackup) -> ConditionValue {
    let reason = match report.kind {
        Problem::Other if !backup.is_tablestore() => STORE_ERROR,
        kind => problem_reason(kind),
    };
    ConditionValue::new(false, reason, &report.message)
}

pub fn credentials_missing(message: &str) -> ConditionValue {
    ConditionValue::new(false, problem_reason(Problem::CredentialsMissing), message)
}

/// Whether an error of the store is too old to pass by itself. A new Secret or a new permission
/// needs a moment to take effect.
pub fn keeps_failing(report: &ProblemReport) -> bool {
    report.kind != Problem::Throttled && report.seconds >= LASTING.as_secs()
}
