//! Tests the removal of the Services for outside peers.

use k8s_openapi::api::core::v1::Service;
use kube::api::{Patch, PatchParams};
use serde_json::json;

use crate::harness::{Harness, condition, until};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn a_service_that_outlasts_the_field_is_reported_in_a_pause_and_closed_after_it() {
    let harness = Harness::new().await;
    let operator = harness.operator("one").await;
    let external = json!({ "type": "LoadBalancer", "allowUnauthenticated": true });
    let spec = json!({ "replicas": 1, "external": external });
    harness.create("demo", serde_json::from_value(spec).unwrap()).await;
    assert_eq!(condition(&harness.ready("demo").await, "ExternalReady").1, "AwaitingAddress");
    let (services, name) = (harness.api::<Service>(), "demo-0-external");
    let set_finalizers = async |all: &[&str]| {
        let patch = Patch::Merge(json!({ "metadata": { "finalizers": all } }));
        services.patch(name, &PatchParams::default(), &patch).await.unwrap();
    };
    set_finalizers(&["example.com/load-balancer"]).await;

    harness.change("demo", json!({ "paused": true, "external": null })).await;
    let is_reported = |cluster: &_| condition(cluster, "ExternalReady").1 == "StillExposed";
    harness.until_status("demo", "the report", is_reported).await;

    harness.change("demo", json!({ "paused": false })).await;
    let deleted = until("the deletion", || async {
        let service = services.get(name).await.unwrap();
        service.metadata.deletion_timestamp.and(service.spec).ok_or("it exists")
    })
    .await;
    assert!(deleted.selector.unwrap().contains_key("metafs.dev/closed"));
    set_finalizers(&[]).await;
    harness.finish(vec![operator]).await;
}
