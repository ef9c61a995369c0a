//! Names, labels and ports of the workers' objects. They must not change.

use std::collections::BTreeMap;

use crate::names;

/// Label of the workers' pods, with the name of their cluster. They lack [`names::CLUSTER`], so
/// that they do not count as servers.
pub const CLUSTER: &str = "metafs.dev/workers";
/// Name of the container in each pod.
pub const CONTAINER: &str = "worker";
/// The ports of a worker, with their names.
pub const PORTS: [(&str, u16); 3] =
    [("data", names::RPC_PORT), ("admin", names::ADMIN_PORT), ("health", names::HEALTH_PORT)];

/// Name of the Deployment, and of all other objects of the workers.
pub fn deployment(cluster: &str) -> String {
    format!("{cluster}-worker")
}

/// Labels that select the pods.
pub fn selector(cluster: &str) -> BTreeMap<String, String> {
    BTreeMap::from([(CLUSTER.into(), cluster.into())])
}

/// Labels of the pods.
pub fn labels(cluster: &str) -> BTreeMap<String, String> {
    let mut labels = selector(cluster);
    labels.insert(names::COMPONENT.into(), CONTAINER.into());
    names::with_managed_labels(labels)
}
