//! Clients for the admin APIs of the servers.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt;
use metafs_admin_api::ClusterKey;

use crate::error::Error;
use crate::names;

/// Timeout for the status of a server.
pub(crate) const STATUS_TIMEOUT: Duration = Duration::from_secs(3);

/// Creates clients for the admin APIs of a cluster's servers.
#[derive(Clone, Debug)]
pub struct AdminClients {
    /// Host of each pod.
    hosts: BTreeMap<String, String>,
    key: ClusterKey,
}

impl AdminClients {
    /// Uses the addresses of the pods, because DNS names may be cached.
    pub fn new(pods: &[Pod], key: String) -> Self {
        let host = |pod: &Pod| {
            let ip = pod.status.as_ref()?.pod_ip.clone()?;
            Some((pod.name_any(), if ip.contains(':') { format!("[{ip}]") } else { ip }))
        };
        Self { hosts: pods.iter().filter_map(host).collect(), key: key.into() }
    }

    /// Creates a client for the server in a pod. Returns `None` if the pod has no address yet.
    ///
    /// # Errors
    /// [`Error::Admin`]
    pub fn client(
        &self,
        pod: &str,
        timeout: Duration,
    ) -> Result<Option<metafs_admin_api::Client>, Error> {
        let Some(host) = self.hosts.get(pod) else { return Ok(None) };
        let address = format!("{host}:{}", names::ADMIN_PORT);
        Ok(Some(metafs_admin_api::Client::new(address, self.key.clone(), timeout)?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn debug_output_does_not_show_the_key() {
        let admin = AdminClients { hosts: BTreeMap::new(), key: "secret".into() };
        assert!(!format!("{admin:?}").contains("secret"));
    }
}
