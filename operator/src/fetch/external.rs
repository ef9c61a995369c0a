//! Fetches the external Services, and the addresses of nodes.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::api::core::v1::{Node, Pod, Service};
use kube::api::{Api, GetParams, ListParams};
use kube::{Client, ResourceExt};
use metafs_crds::ExternalType;

use crate::error::{Error, ErrorContext};
use crate::names::external as names;
use crate::ownership::is_managed;
use crate::validate::ValidatedCluster;

#[derive(Clone, Debug, Default)]
pub struct FetchedExternal {
    /// By their names.
    pub services: BTreeMap<String, Service>,
    /// The addresses of the ready nodes of pods and Services, if clients get such addresses.
    pub nodes: BTreeMap<String, String>,
}

/// # Errors
/// [`Error::Kubernetes`]
pub async fn fetch(
    client: &Client,
    cluster: &ValidatedCluster,
    pods: [&[Pod]; 2],
) -> Result<FetchedExternal, Error> {
    let own = ListParams::default().labels(&format!("{}={}", names::CLUSTER, cluster.name));
    let services = Api::<Service>::namespaced(client.clone(), &cluster.namespace).list(&own).await;
    let services = services.context(|| "listing the external Services".into())?.into_iter();
    let services = services.filter(|service| is_managed(&service.metadata, &cluster.name));
    let services: BTreeMap<_, _> = services.map(|service| (service.name_any(), service)).collect();

    let mut nodes = BTreeMap::new();
    if cluster.external.iter().any(|own| own.type_ == ExternalType::NodePort && own.host.is_none())
    {
        let used =
            pods.into_iter().flatten().filter_map(|pod| pod.spec.as_ref()?.node_name.as_ref());
        let named = services.values().filter_map(|service| service.annotations().get(names::NODE));
        let wanted = BTreeSet::from_iter(used.chain(named));
        for name in wanted {
            let node =
                match Api::<Node>::all(client.clone()).get_with(name, &GetParams::any()).await {
                    Err(kube::Error::Api(status)) if status.is_not_found() => continue,
                    other => other.context(|| format!("reading Node {name}"))?,
                };
            nodes.extend(ready_address(&node).map(|address| (name.clone(), address)));
        }
    }
    Ok(FetchedExternal { services, nodes })
}

fn ready_address(node: &Node) -> Option<String> {
    let status = node.status.as_ref()?;
    status.conditions.iter().flatten().find(|own| own.type_ == "Ready" && own.status == "True")?;
    let of_type = |type_| status.addresses.iter().flatten().find(|own| own.type_ == type_);
    Some(of_type("ExternalIP").or_else(|| of_type("InternalIP"))?.address.clone())
}
