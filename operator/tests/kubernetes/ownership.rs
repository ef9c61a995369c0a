//! Tests that the operator neither changes nor deletes objects that others created.

use std::collections::BTreeMap;
use std::fmt::Debug;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{
    ConfigMap, PersistentVolume, PersistentVolumeClaim, Secret, Service, ServiceAccount,
};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use kube::ResourceExt;
use kube::api::{Api, DeleteParams, Patch, PatchParams, PostParams};
use metafs_crds::{MetadataCluster, VolumeRetention};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::json;

use crate::harness::{Harness, condition, spec, until};

/// Creates an object that does not belong to the operator, and returns it as stored.
async fn create<K>(harness: &Harness, object: serde_json::Value) -> K
where
    K: kube::Resource<Scope = k8s_openapi::NamespaceResourceScope>
        + Clone
        + Debug
        + Serialize
        + DeserializeOwned,
    K::DynamicType: Default,
{
    let object = serde_json::from_value(object).unwrap();
    harness.api::<K>().create(&PostParams::default(), &object).await.unwrap()
}

/// Waits until the resource reports a conflicting object, and returns the message.
async fn conflict_message(harness: &Harness, name: &str) -> String {
    let has_conflict = |c: &MetadataCluster| condition(c, "Stalled").1 == "ObjectRefused";
    let cluster = harness.until_status(name, "ObjectRefused", has_conflict).await;
    let conditions = cluster.status.unwrap().conditions;
    conditions.into_iter().find(|condition| condition.type_ == "Stalled").unwrap().message
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn foreign_service_is_kept_and_named_in_the_condition() {
    let harness = Harness::new().await;
    let operator = harness.operator("one").await;
    let service: Service = create(
        &harness,
        json!({
            "metadata": { "name": "demo", "labels": { "app.kubernetes.io/managed-by": "Helm" } },
            "spec": { "selector": { "app": "mysql" }, "ports": [{ "port": 3306 }] },
        }),
    )
    .await;
    let account: ServiceAccount = create(&harness, json!({ "metadata": { "name": "demo" } })).await;
    harness.create("demo", spec(1)).await;
    let message = conflict_message(&harness, "demo").await;
    assert!(message.contains("ServiceAccount demo exists"), "{message}");
    assert!(message.contains("delete or rename it"), "{message}");
    assert_eq!(harness.api::<Service>().get("demo").await.unwrap(), service);
    assert_eq!(harness.api::<ServiceAccount>().get("demo").await.unwrap(), account);
    // No pod runs under the foreign ServiceAccount.
    assert!(harness.api::<StatefulSet>().get_opt("demo").await.unwrap().is_none());

    let params = DeleteParams::default();
    harness.api::<ServiceAccount>().delete("demo", &params).await.unwrap();
    until("the Service to be named", || async {
        let message = conflict_message(&harness, "demo").await;
        if message.contains("Service demo exists") { Ok(()) } else { Err(message) }
    })
    .await;
    harness.api::<Service>().delete("demo", &params).await.unwrap();
    harness.ready("demo").await;
    harness.finish(vec![operator]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn no_server_without_a_kdc_starts_without_its_network_policy() {
    let harness = Harness::new().await;
    let operator = harness.operator("one").await;
    let policy = json!({ "metadata": { "name": "demo" }, "spec": { "podSelector": {} } });
    create::<NetworkPolicy>(&harness, policy).await;
    let mut secure = json!(spec(1));
    secure["security"] = json!({ "serviceAccounts": {} });
    harness.create("demo", serde_json::from_value(secure).unwrap()).await;
    let message = conflict_message(&harness, "demo").await;
    assert!(message.contains("NetworkPolicy demo exists"), "{message}");
    assert!(harness.api::<StatefulSet>().get_opt("demo").await.unwrap().is_none());
    assert!(harness.api::<ConfigMap>().get_opt("demo-config").await.unwrap().is_none());
    harness.finish(vec![operator]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn foreign_secret_is_neither_used_nor_deleted() {
    let harness = Harness::new().await;
    let operator = harness.operator("one").await;
    let secret: Secret = create(
        &harness,
        json!({ "metadata": { "name": "demo-cluster" }, "stringData": { "key": "foreign" } }),
    )
    .await;
    let mut wanted = spec(1);
    wanted.volume_retention = VolumeRetention::Delete;
    harness.create("demo", wanted).await;
    let message = conflict_message(&harness, "demo").await;
    assert!(message.contains("Secret demo-cluster exists"), "{message}");
    let clusters = harness.api::<MetadataCluster>();
    clusters.delete("demo", &DeleteParams::default()).await.unwrap();
    until("the resource to be deleted", || async {
        let left = clusters.get_opt("demo").await.unwrap();
        if left.is_none() { Ok(()) } else { Err(left) }
    })
    .await;
    assert_eq!(harness.api::<Secret>().get("demo-cluster").await.unwrap(), secret);
    harness.finish(vec![operator]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn foreign_volume_claim_is_used_only_after_it_is_labelled() {
    let harness = Harness::new().await;
    let operator = harness.operator("one").await;
    let volume = format!("{}-old", harness.namespace);
    let size = json!({ "storage": "20Gi" });
    let object: PersistentVolume = serde_json::from_value(json!({
        "metadata": { "name": volume, "labels": { "metafs-test": harness.namespace } },
        "spec": {
            "capacity": size, "accessModes": ["ReadWriteOnce"], "storageClassName": "",
            "persistentVolumeReclaimPolicy": "Retain",
            "csi": { "driver": "test.metafs.dev", "volumeHandle": volume },
            // Otherwise Kubernetes may bind it to the claim of another test.
            "claimRef": { "namespace": harness.namespace, "name": "data-demo-0" },
        },
    }))
    .unwrap();
    let volumes: Api<PersistentVolume> = Api::all(harness.admin.clone());
    volumes.create(&PostParams::default(), &object).await.unwrap();
    let claim: PersistentVolumeClaim = create(
        &harness,
        json!({
            "metadata": { "name": "data-demo-0" },
            "spec": {
                "resources": { "requests": size }, "accessModes": ["ReadWriteOnce"],
                "storageClassName": "", "volumeName": volume,
            },
        }),
    )
    .await;
    harness.create("demo", spec(1)).await;
    let message = conflict_message(&harness, "demo").await;
    assert!(message.contains("PersistentVolumeClaim data-demo-0 exists"), "{message}");
    assert!(harness.api::<StatefulSet>().get_opt("demo").await.unwrap().is_none());

    // Follow the instructions of the message.
    let labels = "app.kubernetes.io/managed-by=metafs-operator metafs.dev/cluster=demo";
    assert!(message.contains(&format!("label --overwrite pvc data-demo-0 {labels}")), "{message}");
    let labels: BTreeMap<&str, &str> =
        labels.split(' ').filter_map(|label| label.split_once('=')).collect();
    let patch = Patch::Merge(json!({ "metadata": { "labels": labels } }));
    let claims = harness.api::<PersistentVolumeClaim>();
    claims.patch("data-demo-0", &PatchParams::default(), &patch).await.unwrap();
    harness.ready("demo").await;
    assert_eq!(claims.get("data-demo-0").await.unwrap().uid(), claim.uid());
    harness.finish(vec![operator]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn removed_labels_are_restored() {
    let harness = Harness::new().await;
    let operator = harness.operator("one").await;
    harness.create("demo", spec(1)).await;
    harness.ready("demo").await;
    let services = harness.api::<Service>();
    let mut service = services.get("demo").await.unwrap();
    let labels = std::mem::take(service.labels_mut());
    services.replace("demo", &PostParams::default(), &service).await.unwrap();
    until("the labels to be restored", || async {
        let now = services.get("demo").await.unwrap().metadata.labels.unwrap_or_default();
        if now == labels { Ok(()) } else { Err(now) }
    })
    .await;
    harness.finish(vec![operator]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn network_policy_can_be_disabled() {
    let harness = Harness::new().await;
    let operator = harness.operator("one").await;
    harness.create("demo", spec(1)).await;
    harness.ready("demo").await;
    let policies = harness.api::<NetworkPolicy>();
    assert_eq!(policies.get("demo").await.unwrap().spec.unwrap().ingress.unwrap().len(), 4);
    harness.change("demo", json!({ "access": { "clients": [] } })).await;
    until("clients to be excluded", || async {
        let rules = policies.get("demo").await.unwrap().spec.unwrap().ingress.unwrap().len();
        if rules == 3 { Ok(()) } else { Err(rules) }
    })
    .await;
    harness.change("demo", json!({ "access": { "networkPolicy": false } })).await;
    until("the policy to be deleted", || async {
        let left = policies.get_opt("demo").await.unwrap();
        if left.is_none() { Ok(()) } else { Err(left) }
    })
    .await;
    harness.finish(vec![operator]).await;
}
