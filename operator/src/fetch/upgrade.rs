//! Fetches the objects for upgrades.

use k8s_openapi::api::core::v1::{ConfigMap, Pod};
use kube::{Api, Client};

use crate::error::{Error, ErrorContext};
use crate::names;
use crate::ownership::is_managed;
use crate::upgrade_record::UpgradeRecord;

/// Fetches the record of a cluster. It is empty if there is none.
///
/// # Errors
/// [`Error::Kubernetes`]
pub async fn record(
    client: &Client,
    namespace: &str,
    cluster: &str,
) -> Result<UpgradeRecord, Error> {
    let name = names::upgrade_record(cluster);
    let maps: Api<ConfigMap> = Api::namespaced(client.clone(), namespace);
    let map = maps.get_opt(&name).await.context(|| format!("reading ConfigMap {name}"))?;
    let map = map.filter(|map| is_managed(&map.metadata, cluster));
    Ok(map.map(UpgradeRecord::read).unwrap_or_default())
}

/// Fetches the pod that checks an image.
///
/// # Errors
/// [`Error::Kubernetes`]
pub async fn image_check(
    client: &Client,
    namespace: &str,
    cluster: &str,
) -> Result<Option<Pod>, Error> {
    let name = names::image_check(cluster);
    let pods: Api<Pod> = Api::namespaced(client.clone(), namespace);
    let pod = pods.get_opt(&name).await.context(|| format!("reading pod {name}"))?;
    Ok(pod.filter(|pod| is_managed(&pod.metadata, cluster)))
}
