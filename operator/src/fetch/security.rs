//! Fetches the Secrets with certificates, keytabs and passwords.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::try_join_all;
use k8s_openapi::api::core::v1::Secret;
use kube::{Api, Client, ResourceExt};

use crate::error::{Error, ErrorContext};
use crate::names;
use crate::validate::ValidatedCluster;
use crate::validate::security::secret_names;

/// Fetches the operator's Secrets, and the user's for the declared and the accepted security and
/// for the authority of the backup's store. Returns those that exist, by their names.
///
/// # Errors
/// [`Error::Kubernetes`]
pub async fn fetch(
    client: &Client,
    cluster: &ValidatedCluster,
) -> Result<BTreeMap<String, Secret>, Error> {
    let name = &cluster.name;
    let mut wanted = BTreeSet::from([names::authority(name), names::server_files(name)]);
    wanted.extend(cluster.datanodes.as_ref().map(|_| names::datanodes::files(name)));
    wanted.extend(
        cluster.backup.iter().flat_map(|backup| &backup.ca_secret).map(|ca| ca.name.clone()),
    );
    for spec in cluster.upgrade_record.security.iter().chain([&cluster.declared_security]) {
        wanted.extend(secret_names(spec).cloned());
    }
    let api: &Api<Secret> = &Api::namespaced(client.clone(), &cluster.namespace);
    let secrets = try_join_all(wanted.into_iter().map(|name| async move {
        api.get_opt(&name).await.context(|| format!("reading Secret {name}"))
    }));
    Ok(secrets.await?.into_iter().flatten().map(|secret| (secret.name_any(), secret)).collect())
}
