//! The observed state of a cluster's security.

use std::collections::{BTreeMap, BTreeSet};

use crate::security_state::Problem;

#[derive(Clone, Debug, Default)]
pub struct SecurityView {
    /// Why the declared security is not accepted.
    pub spec_problem: Option<Problem>,
    /// The most serious problem of each server that has one, by the name of its pod.
    pub problems: BTreeMap<String, Problem>,
    /// The pods of servers and DataNodes that authenticate in another way than their templates.
    pub other_authentication: BTreeSet<String>,
    /// Whether a pod has other settings for security than its template.
    pub is_rolling: bool,
}
