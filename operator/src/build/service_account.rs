//! The ServiceAccount of the pods, without rights and without a token.

use k8s_openapi::api::core::v1::ServiceAccount;

use super::metadata::metadata;
use super::pod_identity::service_account_annotations;
use crate::validate::ValidatedCluster;

pub fn build(cluster: &ValidatedCluster) -> ServiceAccount {
    let mut metadata = metadata(cluster, cluster.name.clone());
    if let Some(annotations) = service_account_annotations(cluster) {
        metadata.annotations.get_or_insert_default().extend(annotations);
    }
    ServiceAccount {
        metadata,
        automount_service_account_token: Some(false),
        ..ServiceAccount::default()
    }
}
