//! Tests `spec.dataNodes.deleteVolumesAfterDrain`.

use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::api::DeleteParams;
use metafs_admin_api::{BackupStatus, BlockBackupStatus, DrainState, UploadPhase, UploadStatus};
use metafs_crds::MetadataCluster;
use serde_json::json;

use crate::datanodes::uids;
use crate::harness::{Harness, condition, until};
use crate::tablestore::{upload, uploading};

fn report(harness: &Harness, enabled: bool, drain: Option<DrainState>) {
    let blocks = Some(BlockBackupStatus { enabled, synced: true, drain, ..Default::default() });
    let upload = UploadStatus { checkpoint_index: u64::MAX, ..upload(UploadPhase::Tailing) };
    harness.servers().set_backup("demo", BackupStatus { blocks, ..uploading(upload) });
}

async fn create_and_delete(harness: &Harness, uploads_blocks: bool) {
    let spec = json!({
        "replicas": 1, "volumeRetention": "Delete",
        "dataNodes": { "replicas": 2, "deleteVolumesAfterDrain": true },
        "backup": {
            "mode": "AsyncUpload", "s3": { "bucket": "b" }, "podIdentity": {},
            "blocks": { "enabled": true },
        },
    });
    report(harness, uploads_blocks, None);
    harness.create("demo", serde_json::from_value(spec).unwrap()).await;
    harness.ready("demo").await;
    harness.api::<MetadataCluster>().delete("demo", &DeleteParams::default()).await.unwrap();
}

async fn until_draining(harness: &Harness) {
    let waits = |cluster: &_| condition(cluster, "Ready").1 == "WaitingForDrain";
    harness.until_status("demo", "the wait for the drain", waits).await;
    until("the drain to start", || async {
        let blocks = harness.servers().cluster("demo").backup.unwrap().blocks.unwrap();
        blocks.drain.map(drop).ok_or("no drain")
    })
    .await;
}

/// Waits until the resource is gone, and counts the claims of its DataNodes.
async fn claims_left(harness: &Harness) -> usize {
    until("the resource to be deleted", || async {
        let resource = harness.api::<MetadataCluster>().get_opt("demo").await.unwrap();
        resource.map_or(Ok(()), |_| Err("it exists"))
    })
    .await;
    uids::<PersistentVolumeClaim>(harness).await.len()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn volumes_of_datanodes_are_deleted_after_the_drain() {
    let harness = Harness::new().await;
    let operator = harness.operator("one").await;
    create_and_delete(&harness, true).await;
    until_draining(&harness).await;
    assert_eq!(uids::<PersistentVolumeClaim>(&harness).await.len(), 2);
    report(&harness, true, Some(DrainState::Drained));
    assert_eq!(claims_left(&harness).await, 0);
    harness.finish(vec![operator]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn volumes_of_datanodes_stay_if_the_field_is_removed_during_the_drain() {
    let harness = Harness::new().await;
    let operator = harness.operator("one").await;
    create_and_delete(&harness, true).await;
    until_draining(&harness).await;
    harness.change("demo", json!({ "dataNodes": { "deleteVolumesAfterDrain": null } })).await;
    assert_eq!(claims_left(&harness).await, 2);
    harness.finish(vec![operator]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn volumes_of_datanodes_stay_if_the_leader_refuses_the_drain() {
    let harness = Harness::new().await;
    let operator = harness.operator("one").await;
    create_and_delete(&harness, false).await;
    assert_eq!(claims_left(&harness).await, 2);
    harness.event("demo", "DataNodeVolumesKept").await;
    harness.finish(vec![operator]).await;
}
