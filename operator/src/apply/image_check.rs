//! Creates and deletes the pod that checks an image. A finished pod stays while its image is
//! declared but not accepted, because its status is the result of the check.

use k8s_openapi::api::core::v1::Pod;
use kube::api::{Api, DeleteParams, PostParams};
use kube::{Client, ResourceExt};

use crate::error::{Error, ErrorContext};
use crate::names;
use crate::ownership::delete;

/// Returns the pod if it is the wanted one. Another one is deleted, which triggers a reconcile.
///
/// # Errors
/// [`Error::ForeignObject`], [`Error::Kubernetes`]
pub async fn apply(
    client: &Client,
    live: Option<&Pod>,
    wanted: Option<&Pod>,
) -> Result<Option<Pod>, Error> {
    match (live, wanted) {
        (Some(live), Some(wanted)) if is_usable(live, wanted) => Ok(Some(live.clone())),
        (Some(live), _) => delete(client, live, DeleteParams::default()).await.map(|()| None),
        (None, Some(wanted)) => create(client, wanted).await.map(Some),
        (None, None) => Ok(None),
    }
}

fn is_usable(live: &Pod, wanted: &Pod) -> bool {
    let hash = |pod: &Pod| pod.annotations().get(names::CONFIG_HASH).cloned();
    // The pod itself has a reason if its node evicted or rejected it.
    let was_stopped = live.status.as_ref().is_some_and(|status| status.reason.is_some());
    hash(live) == hash(wanted) && !was_stopped
}

/// # Errors
/// [`Error::ForeignObject`], [`Error::Kubernetes`]
pub async fn create(client: &Client, pod: &Pod) -> Result<Pod, Error> {
    let name = pod.name_any();
    let pods: Api<Pod> = Api::namespaced(client.clone(), &pod.namespace().unwrap_or_default());
    match pods.create(&PostParams::default(), pod).await {
        // If the operator had made this pod, it would have been fetched.
        Err(kube::Error::Api(status)) if status.is_already_exists() => {
            Err(Error::ForeignObject { object: format!("Pod {name}") })
        }
        other => other.context(|| format!("creating pod {name}")),
    }
}
