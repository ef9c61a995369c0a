//! Stops a rollout while something is wrong with the security, and changes the authentication of
//! the DataNodes.
//!
//! The operator still repairs and scales the cluster. It also replaces a server that reports a
//! problem with an older template, because the present one may correct it.

use metafs_admin_api::SecurityReason;

use super::datanodes::needs::check_deleted_claims;
use super::decision::{Decision, Reason};
use super::step::{DataNodeStep, Step};
use crate::convert::sentence;
use crate::security_state::Problem;
use crate::view::View;

/// Combines the decision about the cluster with the state of its security.
pub fn combine(view: &View, decision: Decision) -> Decision {
    let interrupts = decision.interrupts_healthy_server(view);
    let stalled = |decision: Decision, message: String| {
        let step = decision.step.filter(|_| !interrupts);
        Decision { step, reason: Reason::SecurityInvalid, message, ..decision }
    };
    if let Some(spec_problem) = &view.security.spec_problem {
        // Only an upgrade leads to a higher format version.
        let stops = interrupts && spec_problem.reason != Problem::FORMAT_TOO_LOW;
        if stops || decision.reason == Reason::Ready {
            return stalled(decision, spec_problem.message.clone());
        }
    }
    if let Some(restart) = restart_datanode(view).filter(|_| decision.step.is_none() || interrupts)
    {
        return Decision { housekeeping: decision.housekeeping, ..restart };
    }
    match new_problem(view) {
        Some((name, problem)) if interrupts => {
            let message = format!("The rollout has stopped. {name}: {}", problem.message);
            stalled(decision, sentence(message))
        }
        _ => decision,
    }
}

/// A problem that only restarted servers have. One that others have too is not new.
fn new_problem(view: &View) -> Option<(&String, &Problem)> {
    let (old, new): (Vec<_>, Vec<_>) = view.security.problems.iter().partition(|(name, _)| {
        view.member(name).and_then(|member| member.pod.as_ref()).is_some_and(|pod| pod.outdated)
    });
    // Only the rest of the rollout ends these: the keys come when a restarted server leads.
    let expected = [SecurityReason::TokenKeysMissing, SecurityReason::AuthenticationDiffers];
    new.into_iter()
        .filter(|(_, new)| expected.iter().all(|reason| new.reason != reason.name()))
        .find(|(_, new)| old.iter().all(|(_, old)| old.reason != new.reason))
}

/// A DataNode is of no use once the leader authenticates in another way, so it waits for no other.
fn restart_datanode(view: &View) -> Option<Decision> {
    let others = &view.security.other_authentication;
    view.leader().filter(|leader| !others.contains(&leader.member.name))?;
    let datanodes = view.datanodes.as_ref().filter(|datanodes| datanodes.template_observed)?;
    datanodes.nodes_in_set().filter(|node| others.contains(&node.name)).find_map(|node| {
        let pod = node.pod.as_ref().filter(|pod| pod.outdated && !pod.terminating)?;
        check_deleted_claims(datanodes, node).ok()?;
        let step = DataNodeStep::Restart { pod: node.name.clone(), uid: pod.uid.clone() };
        let message = format!("Restarting {}: the authentication has changed.", node.name);
        Some(Decision::take(Step::DataNodes(step), Reason::Rolling, message))
    })
}
