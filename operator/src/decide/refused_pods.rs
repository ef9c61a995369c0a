//! Keeps the pods whose replacements Kubernetes would refuse, and reports refused pods.

use super::decision::{Decision, Reason};
use super::step::{DataNodeStep, Step};
use crate::convert::sentence;
use crate::view::View;

/// Removes a step of a rollout after which a pod would not come back.
pub fn hold_rollout(view: &View, decision: Decision) -> Decision {
    let pod = match &decision.step {
        Some(Step::Restart { pod, .. } | Step::DataNodes(DataNodeStep::Restart { pod, .. })) => {
            Some(pod)
        }
        Some(Step::TransferLeader { .. }) => view.leader().map(|leader| &leader.member.name),
        _ => None,
    };
    let refused = pod.and_then(|pod| view.scheduling.refused_replacements.get_key_value(pod));
    let Some((pod, why)) = refused.filter(|_| decision.interrupts_healthy_server(view)) else {
        return decision;
    };
    let message = format!(
        "The rollout has stopped before {pod}, because Kubernetes refuses its new pod in a dry \
         run: {why}"
    );
    Decision { step: None, reason: Reason::PodRefused, message, ..decision }
}

/// Names the cause if the operator waits while a pod cannot be created.
pub fn report(view: &View, decision: Decision) -> Decision {
    let waits = decision.step.is_none() && !decision.reason.is_stalled();
    let Some(event) = view.scheduling.failed_create.as_ref().filter(|_| waits) else {
        return decision;
    };
    let message =
        format!("Kubernetes refuses a pod. FailedCreate: {} {}", sentence(event), decision.message);
    Decision { reason: Reason::PodRefused, message, ..decision }
}
