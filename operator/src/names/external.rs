//! Names, labels and ports of the objects for outside peers. They must not change.

use metafs_config::ExternalConfig;

/// Label of these Services, with the name of their cluster.
pub const CLUSTER: &str = "metafs.dev/external";

/// Annotation of a Service with the node whose address the clients get.
pub const NODE: &str = "metafs.dev/external-node";

/// A label that no pod has. A Service that selects it keeps its address, and admits no client.
pub const CLOSED: &str = "metafs.dev/closed";

/// Pod annotation with a hash of the addresses. A change makes the kubelet update their file.
pub const VERSION: &str = "metafs.dev/external-addresses";

/// The file with the addresses, in the ConfigMap of the servers.
pub const FILE: &str = "external.json";

/// The file with the addresses of the admin APIs, in the ConfigMap [`discovery`].
pub const ADMIN_SERVERS: &str = "admin-servers";

/// The name of the port of the admin API in a Service.
pub const ADMIN: &str = "admin";

/// The ports at which a server gives out external addresses.
pub const PORTS: [(&str, u16); 2] =
    [("external-rpc", ExternalConfig::RPC_PORT), ("external-web", ExternalConfig::WEB_PORT)];

/// The Service of a pod, or of NAME-active. It has no suffix if that would be too long.
pub fn service(pod: &str) -> String {
    Some(format!("{pod}-external")).filter(|name| name.len() <= 63).unwrap_or_else(|| pod.into())
}

/// ConfigMap with the configuration for Hadoop clients and DataNodes outside Kubernetes.
pub fn discovery(cluster: &str) -> String {
    format!("{cluster}-discovery-external")
}
