//! Tests upgrades: the check of an image, the raise of the format version, and its lock.

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use kube::api::{DeleteParams, Patch, PatchParams};
use metafs_admin_api::Format;
use metafs_crds::MetadataCluster;
use serde_json::{Value, json};

use crate::harness::{Harness, condition, message, spec, until};
use crate::kubelet::MISSING;
use crate::rolling::{images, pod_uids};
use crate::servers::OLD_IMAGE;

pub async fn create(harness: &Harness, spec: Value) -> MetadataCluster {
    harness.create("demo", serde_json::from_value(spec).unwrap()).await;
    harness.ready("demo").await
}

/// Waits until a condition has this reason for the present spec.
pub async fn until_reason(harness: &Harness, type_: &str, reason: &str) -> MetadataCluster {
    let has_reason = |cluster: &MetadataCluster| {
        let observed = cluster.status.as_ref().and_then(|status| status.observed_generation);
        observed == cluster.metadata.generation && condition(cluster, type_).1 == reason
    };
    harness.until_status("demo", reason, has_reason).await
}

/// Whether operator 0.1.0 accepts the cluster's Secret.
async fn admits_0_1_0(harness: &Harness) -> bool {
    let secret = harness.api::<Secret>().get("demo-cluster").await.unwrap();
    secret.labels()["app.kubernetes.io/managed-by"] == "metafs-operator"
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn an_upgraded_cluster_gets_its_new_settings_and_the_lock_with_the_raise() {
    let harness = Harness::new().await;
    let operator = harness.operator("one").await;
    let min_block_size = || harness.servers().cluster("demo").settings.unwrap().min_block_size;
    let limits = json!({ "minBlockSizeBytes": 512 });
    let old =
        create(&harness, json!({ "replicas": 1, "image": OLD_IMAGE, "limits": limits })).await;
    assert_eq!(condition(&old, "FeaturesAvailable").1, "FormatTooLow");

    harness.change("demo", json!({ "image": null })).await;
    let waiting = until_reason(&harness, "FormatCurrent", "WaitingForTime").await.status.unwrap();
    assert_eq!(waiting.commit.as_deref(), Some("abc1234"));
    assert!(admits_0_1_0(&harness).await);

    // Another operator continues the wait, and knows the setting that has disappeared.
    operator.stop().await;
    harness.change("demo", json!({ "limits": null })).await;
    let operator = harness.operator("two").await;
    let status = harness.ready("demo").await.status.unwrap();
    assert_eq!(status.format_version, waiting.format_version);
    assert_eq!(min_block_size(), None);

    harness.change("demo", json!({ "formatVersion": { "raiseAfterSeconds": 2 } })).await;
    harness.event("demo", "FormatRaised").await;
    assert_eq!(min_block_size(), Some(512));
    assert!(!admits_0_1_0(&harness).await);

    // The explanation of the lock stays when an older operator writes its status.
    operator.stop().await;
    let old_status = Patch::Apply(json!({
        "apiVersion": "metafs.dev/v1alpha1", "kind": "MetadataCluster", "status": { "replicas": 1 },
    }));
    let params = PatchParams::apply("metafs-operator-status").force();
    let after = harness.api::<MetadataCluster>().patch_status("demo", &params, &old_status).await;
    assert!(message(&after.unwrap(), "OldOperatorsLockedOut").contains("upgrade the operator"));
    harness.finish(Vec::new()).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn neither_a_removed_pin_nor_a_rejected_raise_prevents_a_rollback() {
    let harness = Harness::new().await;
    let operator = harness.operator("one").await;
    let format = json!({ "pin": 3, "raiseAfterSeconds": 0 });
    create(&harness, json!({ "replicas": 1, "formatVersion": format })).await;
    harness.change("demo", json!({ "formatVersion": { "pin": null } })).await;
    until_reason(&harness, "FormatCurrent", "Pinned").await;

    // The pin also stays with the kept volumes.
    harness.api::<MetadataCluster>().delete("demo", &DeleteParams::default()).await.unwrap();
    until("the pods to end", || async {
        let pods = pod_uids(&harness, "demo").await;
        if pods.is_empty() { Ok(()) } else { Err(pods) }
    })
    .await;
    create(&harness, json!({ "replicas": 1, "formatVersion": { "raiseAfterSeconds": 0 } })).await;
    until_reason(&harness, "FormatCurrent", "Pinned").await;

    harness.servers().change("demo", |cluster| cluster.raise_error = Some("demo-7 is absent"));
    harness.change("demo", json!({ "formatVersion": { "pin": 0 } })).await;
    harness.until_status("demo", "the error", |c| message(c, "Ready").contains("demo-7")).await;
    operator.stop().await;
    assert!(admits_0_1_0(&harness).await);

    // The raise is due and would succeed, but the rollback comes first.
    harness.servers().change("demo", |cluster| cluster.raise_error = None);
    harness.change("demo", json!({ "image": OLD_IMAGE })).await;
    let operator = harness.operator("two").await;
    harness.ready("demo").await;
    assert_eq!(images(&harness, "demo").await, [OLD_IMAGE]);
    assert_eq!(harness.servers().cluster("demo").format, Format::V3);
    harness.finish(vec![operator]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn a_refused_image_reaches_no_server_while_the_cluster_is_maintained() {
    let harness = Harness::new().await;
    let operator = harness.operator("one").await;
    harness.create("demo", spec(1)).await;
    harness.ready("demo").await;
    assert_eq!(harness.servers().cluster("demo").format, Format::NEWEST);
    assert!(!admits_0_1_0(&harness).await);
    let pods = pod_uids(&harness, "demo").await;
    for (image, reason, text) in
        [(MISSING, "PodStuck", "cannot be pulled"), (OLD_IMAGE, "ImageRefused", "is too old")]
    {
        harness.change("demo", json!({ "image": image })).await;
        let cluster = until_reason(&harness, "Stalled", reason).await;
        assert!(message(&cluster, "Stalled").contains(text), "{:?}", cluster.status);
        assert_eq!(condition(&cluster, "Available").0, "True");
        assert_eq!(pod_uids(&harness, "demo").await, pods);
    }
    harness.event("demo", "ImageRefused").await;

    harness.api::<StatefulSet>().delete("demo", &DeleteParams::orphan()).await.unwrap();
    harness.change("demo", json!({ "replicas": 3 })).await;
    until("three voters", || async {
        let voters = harness.servers().voters("demo");
        if voters.len() == 3 { Ok(()) } else { Err(voters) }
    })
    .await;
    assert_eq!(images(&harness, "demo").await, ["metafs:1"; 3]);

    // Otherwise the operator could ask the image again while the ServiceAccount is being deleted.
    harness.change("demo", json!({ "image": "metafs:1" })).await;
    harness.ready("demo").await;
    harness.finish(vec![operator]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn a_cluster_with_a_newer_format_is_left_alone() {
    let harness = Harness::new().await;
    let operator = harness.operator("one").await;
    create(&harness, json!({ "replicas": 1 })).await;
    harness.servers().change("demo", |cluster| cluster.format = Format(99));
    until_reason(&harness, "Stalled", "OperatorTooOld").await;
    harness.change("demo", json!({ "replicas": 3 })).await;
    until_reason(&harness, "Stalled", "OperatorTooOld").await;
    let set = harness.api::<StatefulSet>().get("demo").await.unwrap();
    assert_eq!(set.spec.unwrap().replicas, Some(1));
    harness.finish(vec![operator]).await;
}
