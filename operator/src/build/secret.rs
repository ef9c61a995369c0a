//! The Secret with the cluster's key and id. It is created once and never overwritten. It has no
//! owner, because it must exist as long as the volumes.

use std::collections::BTreeMap;

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::core::ObjectMeta;
use rand::Rng;

use crate::cluster_secret::KEY;
use crate::names::{self, Group};
use crate::validate::ValidatedCluster;

/// Generates a key: 32 random bytes as 64 hex digits.
pub fn generate_key() -> String {
    let mut key = [0_u8; 32];
    rand::rng().fill_bytes(&mut key);
    key.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Builds the Secret of a new cluster.
pub fn build(cluster: &ValidatedCluster, key: &str) -> Secret {
    Secret {
        metadata: ObjectMeta {
            name: Some(names::secret(&cluster.name)),
            namespace: Some(cluster.namespace.clone()),
            labels: Some(names::labels(&cluster.name, Group::Voters)),
            annotations: Some(names::kept_annotations()),
            ..ObjectMeta::default()
        },
        data: Some(BTreeMap::from([(KEY.into(), ByteString(key.as_bytes().to_vec()))])),
        ..Secret::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::build::stateful_set;
    use crate::validate::tests::valid;
    use metafs_crds::MetadataClusterSpec;

    #[test]
    fn argo_cd_deletes_neither_the_secret_nor_the_volume_claims() {
        let cluster = valid(MetadataClusterSpec::default());
        let claim = |group| {
            let set = stateful_set::build(&cluster, group, 3, "hash");
            set.spec.unwrap().volume_claim_templates.unwrap().remove(0).metadata
        };
        let secret = build(&cluster, "key").metadata;
        for metadata in [secret, claim(Group::Voters), claim(Group::ReadReplicas)] {
            let annotations = metadata.annotations.unwrap();
            assert_eq!(annotations["argocd.argoproj.io/sync-options"], "Prune=false,Delete=false");
            assert_eq!(annotations["argocd.argoproj.io/compare-options"], "IgnoreExtraneous");
        }
    }
}
