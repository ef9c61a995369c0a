//! Reads the size of a fetched StatefulSet.

use k8s_openapi::api::apps::v1::StatefulSet;
use kube::Resource;

/// The number of pods in a StatefulSet, unless it is being deleted.
pub fn live_replicas(set: &StatefulSet) -> Option<u32> {
    let spec = set.spec.as_ref().filter(|_| set.meta().deletion_timestamp.is_none())?;
    Some(u32::try_from(spec.replicas.unwrap_or(1)).unwrap_or(0))
}
