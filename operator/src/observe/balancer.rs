//! Reads the state of the Balancer from its pod. Pure.

use k8s_openapi::api::core::v1::{ContainerStateTerminated, Pod};
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use metafs_crds::Balancer;

use super::pods::pod_view;
use crate::build::datanodes::balancer::run_id;
use crate::convert::time_since;
use crate::names::CONFIG_HASH;
use crate::names::datanodes::BALANCER_CONTAINER;
use crate::validate::ValidatedCluster;
use crate::view::balancer::{BalancerView, Run};
use crate::view::datanodes::DataNodeView;

/// The exit codes NO_MOVE_PROGRESS and NO_MOVE_BLOCK.
const EXHAUSTED: [i32; 2] = [253, 254];

pub fn observe(
    cluster: &ValidatedCluster,
    spec: &Balancer,
    pod: Option<&Pod>,
    nodes: &[DataNodeView],
) -> BalancerView {
    let claims = nodes.iter().filter(|node| !node.must_leave()).flat_map(|node| &node.claims);
    let run_id = run_id(cluster, spec, &claims.collect());
    let run = pod.map_or(Run::Due, |pod| run(pod, &run_id, Timestamp::now()));
    BalancerView { threshold_percent: spec.threshold_percent, run_id, run }
}

fn run(pod: &Pod, id: &String, now: Timestamp) -> Run {
    let view = pod_view(pod, None, now);
    if view.terminating || pod.annotations().get(CONFIG_HASH) != Some(id) {
        return Run::Obsolete;
    }
    // A sidecar can keep the pod running.
    let mut containers = pod.status.iter().flat_map(|own| own.container_statuses.iter().flatten());
    let state =
        containers.find(|own| own.name == BALANCER_CONTAINER).and_then(|own| own.state.clone());
    let state = state.unwrap_or_default();
    match (state.terminated, view.start_error) {
        (Some(exit), _) if exit.exit_code == 0 => Run::Succeeded,
        (Some(exit), _) => Run::Failed {
            why: format!("exit code {}: {:.400}", exit.exit_code, cause(&exit)),
            ago: exit.finished_at.map_or(view.unready_for, |time| time_since(Some(time.0), now)),
            is_exhausted: EXHAUSTED.contains(&exit.exit_code),
        },
        (None, Some(why)) => Run::Failed { why, ago: view.unready_for, is_exhausted: false },
        (None, None) if state.running.is_some() => Run::Running,
        (None, None) => Run::Starting,
    }
}

/// Finds the cause in the end of the log. The last line only says how long the run has taken.
fn cause(exit: &ContainerStateTerminated) -> &str {
    let log = || exit.message.iter().flat_map(|log| log.lines());
    let is_cause = |line: &&str| {
        line.contains("Exception:") || line.contains("Exiting") && !line.starts_with('.')
    };
    let killed = exit.reason.as_deref().filter(|reason| *reason != "Error");
    killed.or(log().rfind(is_cause)).or(log().last()).unwrap_or("no reason given")
}
