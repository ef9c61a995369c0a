//! Tells whether a container keeps crashing, and why.

use k8s_openapi::api::core::v1::{ContainerStatus, Pod};
use kube::ResourceExt;

use crate::names;

/// Restarts after which a failing container counts as stuck.
const MAX_RESTARTS: i32 = 2;

/// The state of the operator's own container, beside which a service mesh may have injected others.
pub(crate) fn main_container(pod: &Pod) -> Option<&ContainerStatus> {
    let name = pod.annotations().get(names::MAIN_CONTAINER);
    let all = pod.status.as_ref()?.container_statuses.as_ref()?;
    all.iter().find(|container| Some(&container.name) == name).or(all.first())
}

/// Says how a container keeps crashing. It also runs for a moment between two crashes.
pub(crate) fn crash_error(container: &ContainerStatus) -> Option<String> {
    let exit = container.last_state.as_ref()?.terminated.as_ref()?;
    if exit.exit_code == 0 || container.restart_count < MAX_RESTARTS {
        return None;
    }
    let log = || exit.message.as_deref().unwrap_or_default().trim().lines();
    // A DataNode prints a banner after the reason.
    let last_line = log().rfind(|line| line.contains("Exiting with status")).or(log().last());
    let reason = last_line.or(exit.reason.as_deref()).unwrap_or("no reason given");
    let (image, code) = (&container.image, exit.exit_code);
    Some(format!("image {image} keeps crashing with exit code {code}: {reason:.300}"))
}
