//! The Secret with the credentials for the backup that the pods mount. It is a copy of the user's
//! Secret ([`crate::build::credentials`]).

use k8s_openapi::api::core::v1::Secret;

use super::metadata::metadata;
use crate::build::credentials::PodCredentials;
use crate::names;
use crate::validate::ValidatedCluster;

pub fn build(cluster: &ValidatedCluster, credentials: &PodCredentials) -> Secret {
    let PodCredentials { data, error: _ } = credentials;
    Secret {
        metadata: metadata(cluster, names::tablestore_secret(&cluster.name)),
        data: (!data.is_empty()).then(|| data.clone()),
        ..Secret::default()
    }
}
