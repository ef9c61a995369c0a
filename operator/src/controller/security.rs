//! Brings the Secrets up to date before the other objects are built, which depend on them.

use k8s_openapi::jiff::Timestamp;
use kube::Resource;

use super::acceptance::only_repair;
use super::context::Context;
use crate::build::security::{account_users, plan};
use crate::error::Error;
use crate::fetch::{self, FetchedObjects};
use crate::security_state::Problem;
use crate::status::OBJECT_REFUSED;
use crate::validate::ValidatedCluster;
use crate::validate::invalid::Rejection;
use crate::{apply, observe};

/// Sets [`ValidatedCluster::security`]. Returns the problem if no object may be applied.
///
/// # Errors
/// [`Error::ForeignObject`], [`Error::Kubernetes`]
pub async fn reconcile_secrets(
    context: &Context,
    cluster: &mut ValidatedCluster,
    fetched: &mut FetchedObjects,
) -> Result<Option<Problem>, Error> {
    let is_running = !cluster.paused && fetched.voter_set.is_some() && fetched.key().is_some();
    match Box::pin(update(context, cluster, fetched)).await {
        // The servers still have the Secrets that they run with.
        Err(error) if error.is_permanent() && is_running => {
            let rejection = Rejection { reason: OBJECT_REFUSED, message: error.user_message() };
            only_repair(cluster, fetched, rejection);
            Box::pin(update(context, cluster, fetched)).await
        }
        other => other,
    }
}

async fn update(
    context: &Context,
    cluster: &mut ValidatedCluster,
    fetched: &mut FetchedObjects,
) -> Result<Option<Problem>, Error> {
    if !cluster.paused {
        let secret = apply::ensure_secret(&context.client, cluster, fetched).await?;
        cluster.secret_owner = secret.owner_ref(&());
        fetched.secret = Some(secret);
    }
    fetched.security = fetch::security::fetch(&context.client, cluster).await?;
    let delivered = observe::security::is_step_delivered(cluster, fetched).await;
    let plan = match plan(cluster, fetched, delivered, Timestamp::now()) {
        Ok(plan) => plan,
        Err(problem) => return Ok(Some(problem)),
    };
    if !cluster.paused {
        apply::security::apply(&context.applier, cluster, &plan, fetched).await?;
        cluster.upgrade_record.security = Some(plan.state.spec.clone());
    }
    cluster.security = plan.state;
    account_users::record(cluster, fetched.lock);
    Ok(None)
}
