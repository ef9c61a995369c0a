//! Creates and deletes the pod of the Balancer.

use kube::api::DeleteParams;

use super::context::StepContext;
use crate::apply::image_check::create;
use crate::build::PodCounts;
use crate::build::datanodes::balancer;
use crate::decide::Decision;
use crate::decide::datanodes::balancer::{Action, next};
use crate::ownership::delete;

/// Returns the error for the status. Nothing else depends on the Balancer.
pub async fn run_balancer(context: StepContext<'_>, decision: &Decision) -> Option<String> {
    let StepContext { client, cluster, fetched, view, .. } = context;
    let result = match next(view.datanodes.as_ref().filter(|_| !cluster.paused)?, decision.reason) {
        Action::Keep => Ok(()),
        Action::Delete => {
            delete(client, fetched.datanodes.balancer.as_deref()?, DeleteParams::default()).await
        }
        Action::Create(run) => {
            let pod = balancer::pod(cluster, PodCounts::new(cluster, fetched), run)?;
            create(client, &pod).await.map(drop)
        }
    };
    result.err().map(|error| error.user_message())
}
