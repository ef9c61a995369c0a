//! Tests the workers of the block backup, and the guard of blocks that only the store has.

use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::core::v1::{Pod, Secret};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use kube::ResourceExt;
use kube::api::{ListParams, Patch};
use metafs_admin_api::{BackupStatus, BlockBackupStatus, UploadPhase};
use serde_json::{Value, json};

use crate::bad_specs::until_stalled;
use crate::harness::{Harness, condition, until};
use crate::tablestore::{upload, uploading};

const LOCATION: &str = "s3://c/p/blocks";

/// Creates a cluster with a block that only the store has.
async fn create(harness: &Harness) {
    let keys = json!({ "accessKeyId": "id", "accessKeySecret": "secret" });
    let secret = json!({ "metadata": { "name": "keys" }, "stringData": keys });
    let secret: Secret = serde_json::from_value(secret).unwrap();
    harness.api().create(&Default::default(), &secret).await.unwrap();
    let blocks = Some(BlockBackupStatus {
        enabled: true,
        location: LOCATION.into(),
        only_in_store: 1,
        ..Default::default()
    });
    let status = BackupStatus { blocks, ..uploading(upload(UploadPhase::Tailing)) };
    harness.servers().set_backup("demo", status);
    let spec = json!({ "replicas": 1, "backup": {
        "mode": "AsyncUpload", "s3": { "bucket": "b" }, "prefix": "p",
        "credentialsSecret": { "name": "keys" },
        "blocks": { "enabled": true, "s3": { "bucket": "c" } },
    }});
    harness.create("demo", serde_json::from_value(spec).unwrap()).await;
    harness.ready("demo").await;
}

async fn change_blocks(harness: &Harness, blocks: Value) {
    harness.change("demo", json!({ "backup": { "blocks": blocks } })).await;
}

async fn until_workers(harness: &Harness, reason: &str) {
    harness.until_status("demo", reason, |now| condition(now, "WorkersReady").1 == reason).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn workers_are_created_reported_and_removed() {
    let harness = Harness::new().await;
    let operator = harness.operator("one").await;
    create(&harness).await;
    let scheduling = json!({ "priorityClassName": "missing" });
    change_blocks(&harness, json!({ "workers": { "replicas": 1, "scheduling": scheduling } }))
        .await;
    until_workers(&harness, "ObjectRefused").await;
    let health = harness.ready("demo").await.status.unwrap().health.unwrap();
    assert!(health.problems.iter().any(|problem| problem.message.contains("PriorityClass")));

    change_blocks(&harness, json!({ "workers": { "scheduling": null } })).await;
    let (pods, own) = (harness.api::<Pod>(), ListParams::default().labels("metafs.dev/workers"));
    let pod = until("a worker with the present credentials", || async {
        let mut workers = pods.list(&own).await.unwrap().into_iter();
        let annotation = "metafs.dev/tablestore-credentials";
        workers.find(|pod| pod.annotations().contains_key(annotation)).ok_or("none")
    })
    .await;
    let mut ready = json!({ "status": { "conditions": [{ "type": "Ready", "status": "True" }] } });
    ready["status"]["conditions"][0]["lastTransitionTime"] = json!("2026-01-01T00:00:00Z");
    pods.patch_status(&pod.name_any(), &Default::default(), &Patch::Merge(ready)).await.unwrap();
    until_workers(&harness, "Ready").await;
    let objects = || async {
        [
            harness.api::<Deployment>().get_opt("demo-worker").await.unwrap().is_some(),
            harness.api::<NetworkPolicy>().get_opt("demo-worker").await.unwrap().is_some(),
            harness.api::<PodDisruptionBudget>().get_opt("demo-worker").await.unwrap().is_some(),
        ]
    };
    assert_eq!(objects().await, [true; 3]);

    change_blocks(&harness, json!({ "workers": null })).await;
    until("the removal", || async { (objects().await == [false; 3]).then_some(()).ok_or("left") })
        .await;
    harness.finish(vec![operator]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn pods_keep_a_store_with_only_copies_until_the_user_confirms() {
    let harness = Harness::new().await;
    let operator = harness.operator("one").await;
    create(&harness).await;
    let has_keys = || async {
        harness
            .api::<Secret>()
            .get("demo-tablestore")
            .await
            .unwrap()
            .data
            .is_some_and(|data| data.len() == 2)
    };
    let sent = || {
        let settings = harness.servers().cluster("demo").settings.unwrap();
        settings.backup().unwrap().block_place().unwrap().to_string()
    };
    harness.change("demo", json!({ "backup": { "credentialsSecret": { "name": "typo" } } })).await;
    harness.ready("demo").await;
    assert!(has_keys().await);

    change_blocks(&harness, json!({ "s3": null })).await;
    until_stalled(&harness, "InvalidSpec", LOCATION).await;
    assert!(has_keys().await);
    assert_eq!(sent(), LOCATION);

    change_blocks(&harness, json!({ "leaveStore": LOCATION })).await;
    harness.ready("demo").await;
    assert!(has_keys().await, "the objects are copied from the former store");
    assert_eq!(sent(), "s3://b/p/blocks");
    harness.finish(vec![operator]).await;
}
