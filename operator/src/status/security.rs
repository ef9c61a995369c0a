//! The condition SecurityReady.

use super::condition::ConditionValue;
use crate::security_state::{Change, SecurityState, TlsStage};
use crate::view::{MemberView, View};

/// Returns the condition. `None`: the cluster neither has nor declares any security.
pub fn condition(state: &SecurityState, view: &View) -> Option<ConditionValue> {
    let not_ready = |reason, message: &str| Some(ConditionValue::new(false, reason, message));
    if let Some(spec_problem) = &view.security.spec_problem {
        return not_ready(spec_problem.reason, &spec_problem.message);
    }
    if let Some((name, problem)) = view.security.problems.first_key_value() {
        return not_ready(problem.reason, &format!("{name}: {}", problem.message));
    }
    if view.security.is_rolling || matches!(state.stage, TlsStage::Accept | TlsStage::Prefer) {
        let stage = state.stage.name();
        return not_ready("Rolling", &format!("The pods restart, with TLS in the stage {stage}."));
    }
    let waits = "Each step waits until the servers are ready, and have loaded their files.";
    match state.change {
        Some(Change::ClusterKey) => {
            not_ready("ChangingKey", &format!("The cluster key changes. {waits}"))
        }
        Some(Change::Authority) => {
            not_ready("ChangingAuthority", &format!("The certificate authority changes. {waits}"))
        }
        None if state.spec == Default::default() => None,
        None if !view.members.iter().any(MemberView::ready) => {
            Some(ConditionValue::unknown("NotReported", "No server is ready."))
        }
        None => Some(in_force(state)),
    }
}

fn in_force(state: &SecurityState) -> ConditionValue {
    let (reason, clients) = match (&state.spec.kerberos, &state.spec.service_accounts) {
        (Some(_), Some(_)) => ("Authenticating", "authenticate with Kerberos or a ServiceAccount"),
        (Some(_), None) => ("Authenticating", "authenticate with Kerberos"),
        (None, Some(_)) => ("Authenticating", "authenticate with a ServiceAccount"),
        (None, None) => ("OpenToClients", "name their own user"),
    };
    let members = if state.has_tls() { "use" } else { "do not use" };
    ConditionValue::new(true, reason, format!("Members {members} TLS, and clients {clients}."))
}
