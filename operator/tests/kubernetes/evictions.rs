//! Tests the disruption budgets with the real eviction API, and deleted claims of DataNodes.

use k8s_openapi::api::core::v1::{
    Node, PersistentVolume, PersistentVolumeClaim, Pod, ResourceQuota,
};
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use kube::api::{Api, DeleteParams, Patch, PatchParams, PostParams};
use metafs_admin_api::Redundancy;
use serde_json::{Value, json};

use crate::harness::{Harness, condition, message, until};
use crate::healing::{assert_retained, disposable_volume, until_reason};
use crate::kubelet::TOO_MUCH_MEMORY;

fn pod(ordinal: u32) -> String {
    format!("demo-datanode-{ordinal}")
}

/// Returns whether the API server allows the eviction.
async fn evict(harness: &Harness, pod: &str, dry_run: bool) -> bool {
    let body =
        json!({ "apiVersion": "policy/v1", "kind": "Eviction", "metadata": { "name": pod } });
    let params = PostParams { dry_run, ..PostParams::default() };
    let pods: Api<Pod> = Api::namespaced(harness.client_without_retries(), &harness.namespace);
    let answer: Result<Value, _> = pods.create_subresource("eviction", pod, &params, &body).await;
    match answer {
        Ok(_) => true,
        Err(kube::Error::Api(status)) if matches!(status.code, 404 | 429) => false,
        Err(error) => panic!("{error}"),
    }
}

/// Waits until the budget is processed, counts so many healthy pods, and allows just these.
async fn until_evictable(harness: &Harness, healthy: i32, expected: [bool; 3]) {
    until("the evictable DataNodes", || async {
        let budget = harness.api::<PodDisruptionBudget>().get("demo-datanode").await.unwrap();
        let status = budget.status.filter(|s| s.observed_generation == budget.metadata.generation);
        let status = status.map(|status| status.current_healthy);
        let mut found = Vec::new();
        for ordinal in (0..3).filter(|_| status == Some(healthy)) {
            found.push(evict(harness, &pod(ordinal), true).await);
        }
        if found == expected { Ok(()) } else { Err((status, found)) }
    })
    .await;
}

async fn create(harness: &Harness, servers: u32) {
    let spec = json!({ "replicas": servers, "dataNodes": {} });
    harness.create("demo", serde_json::from_value(spec).unwrap()).await;
    harness.ready("demo").await;
}

async fn make_unready(harness: &Harness, pod: &str) {
    let status = json!({ "status": { "conditions": [{ "type": "Ready", "status": "False" }] } });
    let (pods, params) = (harness.api::<Pod>(), PatchParams::default());
    pods.patch_status(pod, &params, &Patch::Strategic(status)).await.unwrap();
}

async fn release(harness: &Harness, pod: &str) {
    let patch = json!({ "metadata": { "annotations": { "metafs.dev/allow-disruption": "true" } } });
    harness.api::<Pod>().patch(pod, &PatchParams::default(), &Patch::Merge(patch)).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn one_eviction_forbids_the_next_until_the_operator_sees_all_replicas() {
    let harness = Harness::new().await;
    let operator = harness.operator("one").await;
    create(&harness, 1).await;
    until_evictable(&harness, 3, [true; 3]).await;
    operator.stop().await;
    assert!(evict(&harness, &pod(0), false).await);
    until("the next pod to be ready", || async {
        let held = harness.api::<PodDisruptionBudget>().get("demo-datanode-held").await.unwrap();
        held.status.filter(|status| status.current_healthy == 1).ok_or(())
    })
    .await;
    until_evictable(&harness, 2, [false; 3]).await;
    make_unready(&harness, &pod(1)).await;
    until_evictable(&harness, 1, [false; 3]).await;

    harness.servers().datanodes(|datanodes| datanodes.blocks.under_replicated = 30);
    let operator = harness.operator("two").await;
    until_reason(&harness, "DataNodesEvictable", "UnderReplicated").await;
    until_evictable(&harness, 1, [false; 3]).await;
    release(&harness, &pod(1)).await;
    until_evictable(&harness, 0, [false, true, false]).await;
    assert!(evict(&harness, &pod(1), false).await);
    harness.servers().datanodes(|datanodes| datanodes.blocks.under_replicated = 0);
    until_evictable(&harness, 3, [true; 3]).await;
    harness.finish(vec![operator]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn drains_follow_the_quorum_the_racks_and_the_last_replicas() {
    let harness = Harness::new().await;
    let operator = harness.operator("one").await;
    let mut redundancy = Redundancy::default();
    (redundancy.survives_rack, redundancy.survives_two) = (true, true);
    let uuid = format!("{}.demo-datanode.{}.svc.cluster.local", pod(2), harness.namespace);
    redundancy.last_replicas.insert(uuid, 77);
    harness.servers().datanodes(|datanodes| datanodes.redundancy = Some(redundancy));
    create(&harness, 5).await;
    until("the budget of the voters", || async {
        let status = harness.api::<PodDisruptionBudget>().get("demo").await.unwrap().status;
        status.clone().filter(|status| status.disruptions_allowed == 2).ok_or(status)
    })
    .await;
    let cluster = until_reason(&harness, "DataNodesEvictable", "NeededReplicas").await;
    assert!(message(&cluster, "DataNodesEvictable").contains("blk_77"));
    until_evictable(&harness, 2, [true, true, false]).await;

    make_unready(&harness, &pod(0)).await;
    until_evictable(&harness, 1, [false; 3]).await;
    let cordon = Patch::Merge(json!({ "spec": { "unschedulable": true } }));
    let nodes: Api<Node> = Api::all(harness.admin.clone());
    nodes.patch(&harness.nodes[1], &PatchParams::default(), &cordon).await.unwrap();
    until_evictable(&harness, 1, [false, true, false]).await;
    harness.finish(vec![operator]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn the_volume_of_a_deleted_claim_is_retained_and_its_restart_waits_for_replicas() {
    let harness = Harness::new().await;
    let operator = harness.operator("one").await;
    create(&harness, 1).await;
    let claim = format!("disk0-{}", pod(2));
    let volume = disposable_volume(&harness, &claim).await;
    harness.api::<PersistentVolumeClaim>().delete(&claim, &DeleteParams::default()).await.unwrap();
    let cluster = until_reason(&harness, "StorageReady", "ClaimDeleted").await;
    assert!(message(&cluster, "StorageReady").contains(&volume));
    harness.event("demo", "ClaimDeleted").await;

    harness.servers().datanodes(|datanodes| datanodes.blocks.under_replicated = 30);
    harness.change("demo", json!({ "dataNodes": { "image": "hadoop:2" } })).await;
    let waits = |cluster: &_| message(cluster, "Ready").contains("under-replicated");
    let cluster = harness.until_status("demo", "the rollout to wait", waits).await;
    assert!(message(&cluster, "Ready").starts_with("3 of 3"));
    harness.servers().datanodes(|datanodes| datanodes.blocks.under_replicated = 0);
    assert_retained(&harness, &volume).await;
    assert_eq!(condition(&harness.ready("demo").await, "StorageReady").1, "AsWanted");
    harness.finish(vec![operator]).await;
}

async fn until_policy(harness: &Harness, volume: &str, expected: &str) {
    let volumes: Api<PersistentVolume> = Api::all(harness.admin.clone());
    until(&format!("the reclaim policy {expected}"), || async {
        let spec = volumes.get(volume).await.unwrap().spec.unwrap();
        spec.persistent_volume_reclaim_policy.filter(|policy| policy == expected).ok_or(volume)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn a_volume_is_retained_while_its_pod_has_no_node_or_is_missing() {
    let harness = Harness::new().await;
    let operator = harness.operator("one").await;
    let spec = json!({ "replicas": 1, "dataNodes": { "replicas": 1 } });
    harness.create("demo", serde_json::from_value(spec).unwrap()).await;
    harness.ready("demo").await;
    let claim = format!("disk0-{}", pod(0));
    let volume = disposable_volume(&harness, &claim).await;
    for (memory, policy) in [(TOO_MUCH_MEMORY, "Retain"), ("1Gi", "Delete")] {
        let resources = json!({ "requests": { "memory": memory }, "limits": { "memory": memory } });
        harness.change("demo", json!({ "dataNodes": { "resources": resources } })).await;
        until_policy(&harness, &volume, policy).await;
    }
    harness.ready("demo").await;
    let quotas = harness.api::<ResourceQuota>();
    let quota = json!({ "metadata": { "name": "full" }, "spec": { "hard": { "pods": "1" } } });
    quotas.create(&PostParams::default(), &serde_json::from_value(quota).unwrap()).await.unwrap();
    until("the quota to be in force", || async {
        quotas.get("full").await.unwrap().status.and_then(|status| status.used).ok_or(())
    })
    .await;
    harness.api::<Pod>().delete(&pod(0), &DeleteParams::default()).await.unwrap();
    until_policy(&harness, &volume, "Retain").await;
    operator.stop().await;
    harness.api::<PersistentVolumeClaim>().delete(&claim, &DeleteParams::default()).await.unwrap();
    assert_retained(&harness, &volume).await;
    harness.finish(Vec::new()).await;
}
