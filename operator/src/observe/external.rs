//! Checks that the servers have the external addresses, and a certificate for them.

use std::time::{Duration, SystemTime};

use futures::future::join_all;
use k8s_openapi::jiff::Timestamp;
use metafs_admin_api::ErrorCode;
use metafs_tls::Usage;

use super::admin::{AdminClients, STATUS_TIMEOUT};
use crate::convert::time_since;
use crate::endpoints::Kind;
use crate::fetch::FetchedObjects;
use crate::validate::ValidatedCluster;
use crate::view::View;
use crate::view::external::ExternalView;
use crate::{build, endpoints, names};

/// Time that a load balancer gets for its address.
const ADDRESS_TIMEOUT: Duration = Duration::from_secs(300);

/// `None`: the cluster is not exposed.
pub async fn observe(
    cluster: &ValidatedCluster,
    fetched: &FetchedObjects,
    error: Option<String>,
    admin: &AdminClients,
    view: &View,
) -> Option<ExternalView> {
    if cluster.external.is_none() {
        let is_left_open = cluster.paused && !fetched.external.services.is_empty();
        return is_left_open.then(|| ExternalView { is_left_open, ..ExternalView::default() });
    }
    let pending = cluster.endpoints.iter().filter(|endpoint| endpoint.address.is_none());
    let pending = Vec::from_iter(pending.map(|own| names::external::service(&own.name)));
    let created =
        |name| Some(fetched.external.services.get(name)?.metadata.creation_timestamp.as_ref()?.0);
    let oldest = pending.iter().filter_map(created).min();
    let mut external = ExternalView {
        error,
        is_closed: build::external::is_closed(cluster, fetched),
        lacks_admin: build::external::wants_admin(cluster)
            && cluster
                .endpoints
                .iter()
                .any(|own| own.kind == Kind::Server && own.admin_port.is_none()),
        is_overdue: oldest.is_some() && time_since(oldest, Timestamp::now()) >= ADDRESS_TIMEOUT,
        pending,
        uncertified: uncertified(cluster, fetched),
        ..ExternalView::default()
    };

    let wanted = endpoints::addresses(&cluster.endpoints);
    let requests = wanted.servers.keys().map(|name| async move {
        view.members.iter().find(|member| member.name == *name && member.ready())?;
        Some(admin.client(name, STATUS_TIMEOUT).ok()??.external().await)
    });
    for (name, answer) in wanted.servers.keys().zip(join_all(requests).await) {
        match answer {
            Some(Ok(Some(loaded))) if loaded == wanted => {}
            Some(Err(error))
                if error.api_error().is_some_and(|error| error.code == ErrorCode::BadRequest) =>
            {
                external.too_old.push(name.clone());
            }
            _ => external.behind.push(name.clone()),
        }
    }
    Some(external)
}

/// The hosts that the certificate of the servers lacks, or that of the DataNodes.
fn uncertified(cluster: &ValidatedCluster, fetched: &FetchedObjects) -> Vec<String> {
    let missing = |secret: String, of_datanodes| {
        let files = fetched.security.get(&secret).and_then(|secret| secret.data.as_ref());
        let pem = names::files::pem(files.unwrap_or(&Default::default()));
        let hosts = endpoints::hosts(&cluster.endpoints, of_datanodes).into_iter();
        hosts.filter(move |host| pem.check(host, Usage::WebOnly, SystemTime::now()).is_err())
    };
    let ValidatedCluster { name, security, .. } = cluster;
    let of_servers = security.has_tls().then(|| missing(names::server_files(name), false));
    let of_datanodes =
        security.spec.kerberos.as_ref().map(|_| missing(names::datanodes::files(name), true));
    of_servers.into_iter().chain(of_datanodes).flatten().collect()
}
