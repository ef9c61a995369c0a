//! Tests two operators at once, of one installation and of two.

use kube::ResourceExt;
use kube::api::{Patch, PatchParams};
use metafs_crds::{MetadataCluster, OPERATOR_ANNOTATION};
use metafs_operator::run::ExitReason;
use serde_json::json;

use crate::harness::{Harness, Operator, spec, until};
use crate::rolling::{images, pod_uids};

/// Waits until the operator holds its Lease.
async fn until_leader(operator: &Operator) {
    until("the election", || async { if operator.is_leader() { Ok(()) } else { Err(()) } }).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn second_operator_takes_over_when_the_first_stops() {
    let harness = Harness::new().await;
    let first = harness.operator_to_kill("first").await;
    until_leader(&first).await;
    let second = harness.operator("second").await;
    harness.create("demo", spec(1)).await;
    harness.ready("demo").await;
    assert!(first.is_leader() && !second.is_leader());

    // A killed operator does not release the Lease; it must expire.
    first.kill();
    until_leader(&second).await;
    harness.change("demo", json!({ "replicas": 3 })).await;
    harness.ready("demo").await;

    // A stopped operator releases the Lease.
    let third = harness.operator("third").await;
    assert_eq!(second.stop().await, ExitReason::Shutdown);
    until_leader(&third).await;
    harness.change("demo", json!({ "replicas": 1 })).await;
    harness.ready("demo").await;
    harness.finish(vec![third]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn only_one_installation_manages_a_cluster() {
    let harness = Harness::new().await;
    let first = harness.operator("first").await;
    harness.create("demo", spec(3)).await;
    harness.ready("demo").await;
    let pods = pod_uids(&harness, "demo").await;

    // Each has its own Lease, so both are elected. The image of the second would restart all pods.
    let canary = ["--lease-name=canary", "--image=metafs:2", "--poll-seconds=1"];
    let second = harness.operator_with("second", &canary).await;
    until_leader(&second).await;
    harness.event("demo", "ManagedByAnotherOperator").await;
    harness.change("demo", json!({ "trashIntervalMinutes": 5 })).await;
    harness.ready("demo").await;
    assert_eq!(pod_uids(&harness, "demo").await, pods);
    let manager = harness.get("demo").await.annotations()[OPERATOR_ANNOTATION].clone();
    assert_eq!(manager, format!("metafs-system/{}", harness.namespace));

    // The first operator stops. Nothing changes until an administrator changes the annotation.
    assert_eq!(first.stop().await, ExitReason::Shutdown);
    let events = harness.events("demo").await;
    let (_, text) = events.iter().find(|(reason, _)| reason == "ManagedByAnotherOperator").unwrap();
    let annotation = format!("{OPERATOR_ANNOTATION}=metafs-system/canary");
    assert!(text.contains(&annotation), "{text}");
    assert_eq!(pod_uids(&harness, "demo").await, pods);
    let annotations = json!({ OPERATOR_ANNOTATION: "metafs-system/canary" });
    let patch = Patch::Merge(json!({ "metadata": { "annotations": annotations } }));
    let clusters = harness.api::<MetadataCluster>();
    clusters.patch_metadata("demo", &PatchParams::default(), &patch).await.unwrap();
    until("the second operator to roll out its image", || async {
        let images = images(&harness, "demo").await;
        if images == ["metafs:2"; 3] { Ok(()) } else { Err(images) }
    })
    .await;
    harness.ready("demo").await;
    harness.finish(vec![second]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn resource_without_annotations_keeps_its_operator() {
    let harness = Harness::alone().await;
    let first = harness.operator("first").await;
    harness.create("demo", spec(1)).await;
    harness.ready("demo").await;
    let pods = pod_uids(&harness, "demo").await;
    assert_eq!(first.stop().await, ExitReason::Shutdown);

    // `kubectl replace` removes the annotations like this.
    let patch = Patch::Merge(json!({ "metadata": { "annotations": null } }));
    let clusters = harness.api::<MetadataCluster>();
    clusters.patch_metadata("demo", &PatchParams::default(), &patch).await.unwrap();
    let canary = ["--lease-name=canary", "--image=metafs:2", "--poll-seconds=1"];
    let second = harness.operator_with("second", &canary).await;
    harness.event("demo", "ManagedByAnotherOperator").await;
    assert!(harness.get("demo").await.annotations().is_empty());

    let again = harness.operator("again").await;
    until("the first installation to restore its annotation", || async {
        let cluster = harness.get("demo").await;
        let manager = cluster.annotations().get(OPERATOR_ANNOTATION).cloned();
        if manager.as_deref() == Some("metafs-system/metafs-operator") {
            Ok(())
        } else {
            Err(manager)
        }
    })
    .await;
    harness.ready("demo").await;
    assert_eq!(pod_uids(&harness, "demo").await, pods);
    harness.finish(vec![again, second]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn operator_ignores_namespaces_that_it_does_not_watch() {
    let harness = Harness::new().await;
    let elsewhere = ["--lease-name=elsewhere", "--image=metafs:2", "--watch-namespaces=default"];
    let other = harness.operator_with("other", &elsewhere).await;
    until_leader(&other).await;
    harness.create("demo", spec(1)).await;
    let here = format!("--watch-namespaces=default,{}", harness.namespace);
    let own = ["--lease-name=here", "--image=metafs:1", "--poll-seconds=1", &here];
    let own = harness.operator_with("own", &own).await;
    harness.ready("demo").await;
    assert_eq!(images(&harness, "demo").await, ["metafs:1"]);
    harness.finish(vec![own, other]).await;
}
