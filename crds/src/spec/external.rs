//! `spec.external`: Services for clients and DataNodes outside Kubernetes.

use std::collections::BTreeMap;

use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// How the cluster is reached from outside Kubernetes.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[x_kube(
    validation = Rule::new(
        "self.type == 'LoadBalancer' || !(has(self.loadBalancerClass) || \
         has(self.loadBalancerSourceRanges) || has(self.preserveClientAddresses))"
    )
    .message(
        "spec.external.type must be LoadBalancer with loadBalancerClass, \
         loadBalancerSourceRanges or preserveClientAddresses"
    ),
)]
#[non_exhaustive]
pub struct External {
    /// Type of the Services. There is one for each server, one for each DataNode, and one for the
    /// active server.
    #[serde(rename = "type")]
    pub type_: ExternalType,

    /// Must be true to expose a cluster without authentication in spec.security. Everyone who
    /// reaches the Services can then act as any user and as a DataNode. Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub allow_unauthenticated: Option<bool>,

    /// Also exposes the admin API of each server, for metactl. Callers need a certificate of the
    /// cluster and the cluster key, so spec.security.allowSignedAdminCalls must be false. Default:
    /// false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub admin_api: Option<bool>,

    /// DNS name or IP address that clients use. {pod} stands for the name of the pod, or for
    /// NAME-active, and is required with LoadBalancer. Default: the address of the load balancer,
    /// or of the pod's node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 190))]
    pub host: Option<String>,

    /// Gives the servers fixed node ports, which outlast their Services: three for NAME-active,
    /// three for each of nine servers, three for each of 16 read replicas, and then one for each
    /// admin API. Default: Kubernetes chooses the ports, as it always does for DataNodes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 65000))]
    pub first_node_port: Option<u16>,

    /// Annotations of these Services. In a value, {pod} stands for the name of the pod, or for
    /// NAME-active.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,

    /// The implementation of the load balancers. Kubernetes cannot change it in existing Services.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub load_balancer_class: Option<String>,

    /// Networks that the load balancers admit, as in 10.0.0.0/8. Include those of the pods and
    /// nodes, because DataNodes connect to each other through the load balancers. Default: all.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(inner(length(max = 64)))]
    pub load_balancer_source_ranges: Vec<String>,

    /// Sets externalTrafficPolicy to Local, so that the audit log and spec.access.clients see the
    /// addresses of clients instead of those of nodes. Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub preserve_client_addresses: Option<bool>,
}

/// The type of the external Services.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq, JsonSchema)]
#[non_exhaustive]
pub enum ExternalType {
    /// Ports on the nodes.
    #[default]
    NodePort,
    /// A load balancer for each Service.
    LoadBalancer,
}
