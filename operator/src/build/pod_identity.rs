//! What `spec.backup.podIdentity` adds to the pods of the servers and to their ServiceAccount.
//!
//! The operator mounts the token for AWS and Azure itself. So no webhook is needed, and DataNodes
//! get no token although they have the same ServiceAccount.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{
    EnvVar, PodTemplateSpec, ProjectedVolumeSource, ServiceAccountTokenProjection, Volume,
    VolumeMount, VolumeProjection,
};
use metafs_crds::PodIdentity;

use crate::validate::ValidatedCluster;

const VOLUME: &str = "backup-identity";
const TOKEN_DIR: &str = "/etc/metafs/identity";
const TOKEN_FILE: &str = "token";
/// Marks the pods. EKS Pod Identity reaches only new ones, so the template must change.
const MARK: &str = "metafs.dev/pod-identity";

fn declared(cluster: &ValidatedCluster) -> Option<&PodIdentity> {
    cluster.backup.as_ref()?.pod_identity.as_ref()
}

pub fn service_account_annotations(cluster: &ValidatedCluster) -> Option<BTreeMap<String, String>> {
    let account = declared(cluster)?.service_account.clone()?;
    Some([("iam.gke.io/gcp-service-account".to_owned(), account)].into())
}

pub fn add_to(cluster: &ValidatedCluster, mut template: PodTemplateSpec) -> PodTemplateSpec {
    let Some(identity) = declared(cluster) else { return template };
    let annotations = template.metadata.get_or_insert_default().annotations.get_or_insert_default();
    annotations.insert(MARK.into(), "true".into());
    let token = &format!("{TOKEN_DIR}/{TOKEN_FILE}");
    let (audience, variables) = match identity {
        PodIdentity { role_arn: Some(role), .. } => (
            "sts.amazonaws.com",
            vec![("AWS_ROLE_ARN", role), ("AWS_WEB_IDENTITY_TOKEN_FILE", token)],
        ),
        PodIdentity { client_id: Some(client), tenant_id: Some(tenant), .. } => (
            "api://AzureADTokenExchange",
            vec![
                ("AZURE_CLIENT_ID", client),
                ("AZURE_TENANT_ID", tenant),
                ("AZURE_FEDERATED_TOKEN_FILE", token),
            ],
        ),
        _ => return template,
    };
    let pod = template.spec.get_or_insert_default();
    pod.volumes.get_or_insert_default().push(token_volume(audience));
    for container in &mut pod.containers {
        container.env.get_or_insert_default().extend(variables.iter().map(|&(name, value)| {
            EnvVar { name: name.into(), value: Some(value.clone()), value_from: None }
        }));
        container.volume_mounts.get_or_insert_default().push(VolumeMount {
            name: VOLUME.into(),
            mount_path: TOKEN_DIR.into(),
            read_only: Some(true),
            ..VolumeMount::default()
        });
    }
    template
}

fn token_volume(audience: &str) -> Volume {
    let service_account_token = Some(ServiceAccountTokenProjection {
        audience: Some(audience.into()),
        expiration_seconds: Some(3600),
        path: TOKEN_FILE.into(),
    });
    let sources = Some(vec![VolumeProjection { service_account_token, ..Default::default() }]);
    let projected = Some(ProjectedVolumeSource { sources, default_mode: Some(0o440) });
    Volume { name: VOLUME.into(), projected, ..Volume::default() }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use crate::build::{PodCounts, objects};
    use crate::validate::tests::valid;

    /// Returns the pod template of the servers, and their ServiceAccount.
    fn built(backup: Value) -> (Value, Value) {
        let cluster = valid(serde_json::from_value(json!({ "backup": backup })).unwrap());
        let counts = PodCounts { voters: 3, read_replicas: 0, datanodes: 0 };
        let objects = objects(&cluster, counts).unwrap();
        (json!(objects.stateful_set.spec.unwrap().template), json!(objects.service_account))
    }

    #[test]
    fn each_cloud_finds_its_identity_and_keys_change_no_pod() {
        let (bucket, plain) = (json!({ "bucket": "b" }), built(Value::Null));
        let secret = json!({ "name": "keys" });
        let keys = json!({ "s3": bucket, "credentialsSecret": secret, "caSecret": secret });
        assert_eq!(built(keys), plain);
        assert_ne!(built(json!({ "s3": bucket, "podIdentity": {} })).0, plain.0);

        let (_, account) =
            built(json!({ "gcs": bucket, "podIdentity": { "serviceAccount": "a@b" } }));
        assert_eq!(account["metadata"]["annotations"]["iam.gke.io/gcp-service-account"], "a@b");

        let aws = json!({ "s3": bucket, "podIdentity": { "roleArn": "arn:role" } });
        let azure = json!({
            "azure": { "account": "a", "container": "c" },
            "podIdentity": { "clientId": "client", "tenantId": "tenant" },
        });
        for (backup, audience, name) in [
            (aws, "sts.amazonaws.com", "AWS_WEB_IDENTITY_TOKEN_FILE"),
            (azure, "api://AzureADTokenExchange", "AZURE_FEDERATED_TOKEN_FILE"),
        ] {
            let pod = &built(backup).0["spec"];
            let token = &pod["volumes"][3]["projected"]["sources"][0]["serviceAccountToken"];
            assert_eq!(token["audience"], audience);
            let variable = json!({ "name": name, "value": "/etc/metafs/identity/token" });
            assert!(pod["containers"][0]["env"].as_array().unwrap().contains(&variable));
            assert_eq!(pod["automountServiceAccountToken"], false);
        }
    }
}
