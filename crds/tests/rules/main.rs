//! Tests every rule of the MetadataCluster's schema against a real API server.
//!
//! METAFS_TEST_KUBECONFIG must name a kubeconfig with the rights of an administrator. A control
//! plane without nodes is enough.

mod backup;
mod change;
mod creation;
mod stored;

use kube::api::{Api, DynamicObject, Patch, PatchParams, PostParams};
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::core::{ApiResource, GroupVersionKind};
use kube::{Client, Config};
use metafs_crds::{MetadataCluster, MetadataClusterSpec};
use serde_json::{Value, json};

/// Returns a spec with a backup in Tablestore and these changes. `null` removes a field.
fn tablestore(change: Value) -> Value {
    let mut tablestore = json!({
        "instance": "inst-1",
        "endpoint": "https://inst-1.cn-hangzhou.vpc.tablestore.aliyuncs.com",
        "credentialsSecret": { "name": "keys" },
    });
    for (field, value) in change.as_object().unwrap() {
        tablestore[field] = value.clone();
    }
    json!({ "tablestore": tablestore })
}

async fn client() -> Client {
    let path = std::env::var("METAFS_TEST_KUBECONFIG").expect(
        "METAFS_TEST_KUBECONFIG must name a kubeconfig; `e2e/up --control-plane-only` starts a \
         cluster and prints one",
    );
    let kubeconfig = Kubeconfig::read_from(path).expect("reading METAFS_TEST_KUBECONFIG");
    let config =
        Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default()).await.unwrap();
    Client::try_from(config).unwrap()
}

/// Installs the definition, and waits until the API server uses it.
async fn install(client: &Client) {
    let kind = ApiResource::from_gvk(&GroupVersionKind::gvk(
        "apiextensions.k8s.io",
        "v1",
        "CustomResourceDefinition",
    ));
    let crds: Api<DynamicObject> = Api::all_with(client.clone(), &kind);
    let crd = metafs_crds::definition::metadatacluster().unwrap();
    let params = PatchParams::apply("metafs-tests").force();
    crds.patch("metadataclusters.metafs.dev", &params, &Patch::Apply(&crd)).await.unwrap();
    let probe = json!({ "spec": tablestore(json!({ "mode": "Recovery" })) });
    for _ in 0..300 {
        let error = create(client, "probe", &probe).await.err();
        if error.is_some_and(|error| error.contains("must name the backup to restore")) {
            return;
        }
        tokio::time::sleep(std::time::Duration::from_millis(100)).await;
    }
    panic!("the API server does not use the definition");
}

fn api(client: &Client) -> Api<DynamicObject> {
    Api::namespaced_with(client.clone(), "default", &ApiResource::erase::<MetadataCluster>(&()))
}

fn object(name: &str, body: &Value) -> DynamicObject {
    let mut object = body.clone();
    object["apiVersion"] = json!("metafs.dev/v1alpha1");
    object["kind"] = json!("MetadataCluster");
    object["metadata"] = json!({ "name": name });
    serde_json::from_value(object).unwrap()
}

/// Creates an object without storing it. Returns the API server's message if it rejects the object.
async fn create(client: &Client, name: &str, body: &Value) -> Result<DynamicObject, String> {
    let params = PostParams { dry_run: true, field_manager: None };
    api(client).create(&params, &object(name, body)).await.map_err(|error| error.to_string())
}

#[tokio::test]
#[ignore = "needs an API server"]
async fn the_api_server_fills_in_the_defaults_of_the_types() {
    let client = client().await;
    install(&client).await;
    let made = create(&client, "demo", &json!({ "spec": {} })).await.unwrap();
    let spec: MetadataClusterSpec = serde_json::from_value(made.data["spec"].clone()).unwrap();
    assert_eq!(spec, MetadataClusterSpec::default());
    // `kubectl get -o yaml` shows all defaults. `null` counts as absent.
    assert_eq!(made.data["spec"], serde_json::to_value(&spec).unwrap());
    let nulls =
        json!({ "spec": { "replicas": null, "nameservice": null, "storage": { "size": null } } });
    let made = create(&client, "demo", &nulls).await.unwrap();
    assert_eq!(made.data["spec"], serde_json::to_value(&spec).unwrap());
}

#[tokio::test]
#[ignore = "needs an API server"]
async fn a_new_resource_says_that_no_operator_has_seen_it() {
    let client = client().await;
    install(&client).await;
    let (api, name) = (api(&client), format!("unseen-{}", std::process::id()));
    api.create(&PostParams::default(), &object(&name, &json!({ "spec": {} }))).await.unwrap();
    let stored = api.get(&name).await;
    api.delete(&name, &Default::default()).await.unwrap();
    assert_eq!(stored.unwrap().data["status"]["observedGeneration"], -1);
}

#[tokio::test]
#[ignore = "needs an API server"]
async fn the_samples_are_accepted() {
    let client = client().await;
    install(&client).await;
    let samples = concat!(env!("CARGO_MANIFEST_DIR"), "/../manifests/samples");
    // What `metactl move-in check` writes.
    let written =
        concat!(env!("CARGO_MANIFEST_DIR"), "/../metaserver/hadoop/move-in/src/check/samples");
    let written = ["", "-plain"].map(|kind| format!("{written}/metadatacluster{kind}.yaml").into());
    let mut tested = 0;
    for path in std::fs::read_dir(samples).unwrap().map(|it| it.unwrap().path()).chain(written) {
        let sample: Value = serde_yaml::from_str(&std::fs::read_to_string(&path).unwrap()).unwrap();
        if sample["kind"] != "MetadataCluster" {
            continue;
        }
        let name = sample["metadata"]["name"].as_str().unwrap();
        let made = create(&client, name, &json!({ "spec": sample["spec"] })).await;
        let made = made.unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        // The API server drops unknown fields without an error.
        for field in sample["spec"].as_object().unwrap().keys() {
            assert!(
                made.data["spec"].get(field).is_some(),
                "{}: unknown field {field}",
                path.display()
            );
        }
        tested += 1;
    }
    assert!(tested >= 5, "no samples in {samples}");
}
