//! Creates and deletes the pod of the Balancer.

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;

use super::context::{StepContext, delete_pod};
use crate::apply::image_check::create;
use crate::build::PodCounts;
use crate::build::datanodes::balancer;
use crate::decide::Decision;
use crate::decide::datanodes::balancer::{Action, next};

/// Returns the error for the status. Nothing else depends on the Balancer.
pub async fn run_balancer(context: StepContext<'_>, decision: &Decision) -> Option<String> {
    let StepContext { client, cluster, fetched, view, .. } = context;
    let result = match next(view.datanodes.as_ref().filter(|_| !cluster.paused)?, decision.reason) {
        Action::Keep => Ok(()),
        Action::Delete => {
            let pod = fetched.datanodes.balancer.as_deref()?;
            // A lost node confirms no deletion. The lock file excludes a second Balancer.
            let is_overdue =
                pod.metadata.deletion_timestamp.iter().any(|end| end.0 < Timestamp::now());
            delete_pod(client, cluster, &pod.name_any(), &pod.uid()?, is_overdue).await
        }
        Action::Create(run) => {
            let pod = balancer::pod(cluster, PodCounts::new(cluster, fetched), run)?;
            create(client, &pod).await.map(drop)
        }
    };
    result.err().map(|error| error.user_message())
}
