//! Tests damaged servers, a lost majority and lost DataNodes.

use k8s_openapi::api::core::v1::{Event, PersistentVolume, PersistentVolumeClaim, Pod};
use k8s_openapi::jiff::Timestamp;
use kube::api::{Api, Patch, PatchParams, PostParams};
use metafs_crds::MetadataCluster;
use serde_json::json;

use crate::harness::{Harness, condition, message, spec, until};

pub async fn until_reason(harness: &Harness, type_: &str, reason: &str) -> MetadataCluster {
    harness.until_status("demo", reason, |cluster| condition(cluster, type_).1 == reason).await
}

/// Gives the volume of a claim the reclaim policy Delete, and returns its name.
pub async fn disposable_volume(harness: &Harness, claim: &str) -> String {
    let claim = harness.api::<PersistentVolumeClaim>().get(claim).await.unwrap();
    let name = claim.spec.unwrap().volume_name.unwrap();
    let patch = Patch::Merge(json!({ "spec": { "persistentVolumeReclaimPolicy": "Delete" } }));
    let volumes: Api<PersistentVolume> = Api::all(harness.admin.clone());
    volumes.patch(&name, &PatchParams::default(), &patch).await.unwrap();
    name
}

/// Waits until a volume has lost its claim, and asserts that it is retained.
pub async fn assert_retained(harness: &Harness, name: &str) {
    let volumes: Api<PersistentVolume> = Api::all(harness.admin.clone());
    let spec = until("the deletion of the claim", || async {
        let PersistentVolume { spec, status, .. } = volumes.get(name).await.unwrap();
        spec.filter(|_| status.unwrap().phase.unwrap() != "Bound").ok_or(name)
    })
    .await;
    assert_eq!(spec.persistent_volume_reclaim_policy.unwrap(), "Retain");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn files_that_a_server_sets_aside_outlast_its_healing_and_its_removal() {
    let harness = Harness::new().await;
    let operator = harness.operator("one").await;
    harness.create("demo", spec(3)).await;
    harness.ready("demo").await;
    let claims = harness.claims("demo").await;
    harness.servers().damage("demo-2");
    harness.event("demo", "Damaged").await;
    harness.servers().set_aside("demo-2");
    harness.event("demo", "Healed").await;
    assert_eq!(harness.claims("demo").await, claims);
    let volume = disposable_volume(&harness, "data-demo-2").await;
    harness.change("demo", json!({ "replicas": 1 })).await;
    assert_retained(&harness, &volume).await;
    harness.finish(vec![operator]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn a_cluster_continues_only_after_a_request_that_no_quorum_has_refused() {
    let harness = Harness::new().await;
    let operator = harness.operator("one").await;
    harness.create("demo", spec(3)).await;
    let former = harness.ready("demo").await.status.unwrap().cluster_id;
    let volume = disposable_volume(&harness, "data-demo-2").await;
    let claim = harness.servers().claim("demo-1");
    let survivor = harness.servers().node("demo-0").unwrap().to_string();
    let tablestore = json!({
        "mode": "AsyncUpload", "endpoint": "http://127.0.0.1:1", "instance": "test",
        "credentialsSecret": { "name": "keys" },
    });
    harness.change("demo", json!({ "continueFrom": survivor, "tablestore": tablestore })).await;
    harness.event("demo", "ContinuationRefused").await;

    harness.kubelet.disconnect_node(&harness.nodes[1]);
    harness.kubelet.disconnect_node(&harness.nodes[2]);
    let has_survivors = |cluster: &MetadataCluster| {
        cluster.status.as_ref().is_some_and(|status| status.survivors.is_some())
    };
    harness.until_status("demo", "the survivors", has_survivors).await;
    let lose_status = Patch::Merge(json!({ "status": null }));
    let clusters = harness.api::<MetadataCluster>();
    clusters.patch_status("demo", &PatchParams::default(), &lose_status).await.unwrap();
    let cluster = harness.until_status("demo", "a new status", has_survivors).await;
    assert_eq!(condition(&cluster, "Continued").1, "Refused");
    let survivors = cluster.status.unwrap().survivors.unwrap();
    assert_eq!((survivors.servers.len(), &survivors.servers[0].node_id), (1, &survivor));
    assert_eq!((survivors.backup_index, survivors.backup.unwrap().files), (Some(5001), 7));

    harness.change("demo", json!({ "continueFrom": null })).await;
    until_reason(&harness, "Continued", "").await;
    harness.change("demo", json!({ "continueFrom": survivor })).await;
    harness.event("demo", "MemberStopped").await;
    harness.event("demo", "Continued").await;
    // One former member returns, and the other one is replaced.
    harness.kubelet.reconnect_node(&harness.nodes[1]);
    harness.event("demo", "MemberAdded").await;
    harness.change("demo", json!({ "nodeLossGraceSeconds": 10 })).await;
    let cluster = harness.ready("demo").await;
    assert_eq!(condition(&cluster, "Continued").1, "Done");
    assert!(!has_survivors(&cluster));
    assert_ne!(cluster.status.unwrap().cluster_id, former);
    assert_eq!(harness.servers().voters("demo").len(), 3);
    assert_eq!(harness.servers().claim("demo-1"), claim);
    assert_retained(&harness, &volume).await;
    harness.finish(vec![operator]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn lost_datanodes_are_replaced_on_request_or_when_no_block_is_missing() {
    let harness = Harness::new().await;
    let operator = harness.operator("one").await;
    let wanted = json!({ "replicas": 1, "nodeLossGraceSeconds": 10, "dataNodes": {} });
    harness.create("demo", serde_json::from_value(wanted).unwrap()).await;
    harness.ready("demo").await;
    harness.servers().datanodes(|datanodes| datanodes.blocks.missing = 1);
    let mut volumes = Vec::new();
    for ordinal in [1, 2] {
        let pod = format!("demo-datanode-{ordinal}");
        volumes.push(disposable_volume(&harness, &format!("disk0-{pod}")).await);
        harness.kubelet.disconnect_node(&harness.nodes[ordinal]);
        harness.servers().datanodes(|datanodes| datanodes.kill(&pod));
    }
    // One node is deleted with its pod, and the other one is only silent.
    harness.delete_node(&harness.nodes[1], "demo-datanode-1").await;
    until_reason(&harness, "Stalled", "DataNodeLost").await;

    let patch =
        Patch::Merge(json!({ "metadata": { "annotations": { "metafs.dev/replace": "" } } }));
    let claims = harness.api::<PersistentVolumeClaim>();
    claims.patch("disk0-demo-datanode-1", &PatchParams::default(), &patch).await.unwrap();
    assert_retained(&harness, &volumes[0]).await;
    harness.servers().datanodes(|datanodes| datanodes.blocks.missing = 0);
    assert_retained(&harness, &volumes[1]).await;
    harness.ready("demo").await;
    harness.event("demo", "DataNodeReplaced").await;
    harness.finish(vec![operator]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn events_show_that_the_disk_of_a_datanode_cannot_be_mounted() {
    let harness = Harness::new().await;
    let operator = harness.operator("one").await;
    let wanted =
        json!({ "replicas": 1, "nodeLossGraceSeconds": 10, "dataNodes": { "replicas": 1 } });
    harness.create("demo", serde_json::from_value(wanted).unwrap()).await;
    harness.ready("demo").await;
    let name = "demo-datanode-0";
    harness.servers().datanodes(|datanodes| {
        datanodes.blocks.missing = 1;
        datanodes.kill_since(name, 0);
    });
    let unready =
        json!({ "type": "Ready", "status": "False", "lastTransitionTime": "2020-01-01T00:00:00Z" });
    let patch = Patch::Merge(json!({ "status": { "phase": "Pending", "conditions": [unready] } }));
    let pods = harness.api::<Pod>();
    let pod = pods.patch_status(name, &PatchParams::default(), &patch).await.unwrap().metadata;
    let volume = disposable_volume(&harness, &format!("disk0-{name}")).await;
    let event = json!({
        "metadata": { "name": "mount" }, "reason": "FailedMount", "count": 2,
        "involvedObject": { "kind": "Pod", "namespace": pod.namespace, "uid": pod.uid },
        "message": format!("MountVolume.SetUp failed for volume {volume:?}"),
        "lastTimestamp": Timestamp::now().to_string(),
    });
    let event: Event = serde_json::from_value(event).unwrap();
    harness.api::<Event>().create(&PostParams::default(), &event).await.unwrap();
    let cluster = until_reason(&harness, "Stalled", "DataNodeLost").await;
    assert!(message(&cluster, "Stalled").contains("a local disk cannot be mounted"));
    harness.finish(vec![operator]).await;
}
