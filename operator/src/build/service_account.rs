//! The ServiceAccount of the pods, without rights and without a token.

use k8s_openapi::api::core::v1::ServiceAccount;

use super::metadata::metadata;
use crate::validate::ValidatedCluster;

pub fn build(cluster: &ValidatedCluster) -> ServiceAccount {
    ServiceAccount {
        metadata: metadata(cluster, cluster.name.clone()),
        automount_service_account_token: Some(false),
        ..ServiceAccount::default()
    }
}
