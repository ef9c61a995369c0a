//! Resources that were stored before a rule existed.

use std::time::Duration;

use kube::api::{Api, DynamicObject, Patch, PatchParams, PostParams};
use kube::core::{ApiResource, GroupVersionKind};
use serde_json::{Value, json};

use crate::client;

async fn until(what: &str, is_done: impl AsyncFn() -> bool) {
    let poll = async {
        while !is_done().await {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(90), poll).await.expect(what);
}

#[tokio::test]
#[ignore = "needs an API server"]
async fn a_stored_wrong_quantity_locks_neither_the_spec_nor_the_status_nor_a_finalizer() {
    let client = client().await;
    let kind =
        |group, version, kind| ApiResource::from_gvk(&GroupVersionKind::gvk(group, version, kind));
    let definitions = kind("apiextensions.k8s.io", "v1", "CustomResourceDefinition");
    let definitions: Api<DynamicObject> = Api::all_with(client.clone(), &definitions);
    // A copy of the definition in another group leaves the other tests alone.
    let group = format!("stored-{}.metafs.dev", std::process::id());
    let name = format!("storedclusters.{group}");
    let mut present = metafs_crds::definition::metadatacluster().unwrap();
    present["metadata"]["name"] = json!(name);
    present["spec"]["group"] = json!(group);
    present["spec"]["names"] = json!({ "kind": "StoredCluster", "plural": "storedclusters" });
    let mut older = present.clone();
    let pattern = "/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/resources\
                   /properties/limits/additionalProperties/pattern";
    *older.pointer_mut(pattern).unwrap() = json!(".*");

    let apply = PatchParams::apply("metafs-tests");
    definitions.patch(&name, &apply, &Patch::Apply(&older)).await.unwrap();
    let copy = kind(&group, "v1alpha1", "StoredCluster");
    let api: Api<DynamicObject> = Api::namespaced_with(client, "default", &copy);
    let memory = |text| json!({ "spec": { "resources": { "limits": { "memory": text } } } });
    let stored = DynamicObject::new("demo", &copy).data(memory("4GB"));
    until("the creation", async || api.create(&PostParams::default(), &stored).await.is_ok()).await;

    definitions.patch(&name, &apply, &Patch::Apply(&present)).await.unwrap();
    let dry_run = PatchParams::default().dry_run();
    let change = async |patch: Value| api.patch("demo", &dry_run, &Patch::Merge(patch)).await;
    until("the rejection of a new mistake", async || change(memory("8GB")).await.is_err()).await;
    change(memory("4Gi")).await.unwrap();
    change(json!({ "spec": { "replicas": 5, "resources": { "limits": { "cpu": 1 } } } }))
        .await
        .unwrap();
    change(json!({ "metadata": { "finalizers": ["metafs.dev/test"] } })).await.unwrap();
    let status = Patch::Merge(json!({ "status": { "leader": "demo-0" } }));
    api.patch_status("demo", &dry_run, &status).await.unwrap();
    definitions.delete(&name, &Default::default()).await.unwrap();
}
