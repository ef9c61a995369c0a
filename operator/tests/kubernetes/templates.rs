//! Tests `spec.templates` under the restricted Pod Security level, and a policy for labels.

use std::fmt::Debug;

use k8s_openapi::api::admissionregistration::v1::{
    ValidatingAdmissionPolicy, ValidatingAdmissionPolicyBinding,
};
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{Namespace, PersistentVolumeClaim, Pod, Service};
use kube::api::{Api, DeleteParams, ListParams, Patch, PatchParams, PostParams};
use kube::{Resource, ResourceExt};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::bad_specs::until_stalled;
use crate::harness::{Harness, until};

const LABEL: &str = "example.com/cost-center";

/// Waits until all objects have this value of a label.
async fn until_labelled<K>(api: &Api<K>, key: &str, value: Option<&str>)
where
    K: Resource + Clone + Debug + DeserializeOwned,
{
    until(&format!("{key}={value:?}"), || async {
        let mut all = api.list(&ListParams::default()).await.unwrap().into_iter();
        let other = all.find(|object| object.labels().get(key).map(String::as_str) != value);
        other.map_or(Ok(()), |object| Err(object.name_any()))
    })
    .await;
}

fn labels(labels: &Value) -> Patch<Value> {
    Patch::Merge(json!({ "metadata": { "labels": labels } }))
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn a_label_rescues_a_cluster_from_a_new_policy_and_claims_follow_their_template() {
    let harness = Harness::new().await;
    let (name, params) = (&harness.namespace, PatchParams::default());
    let (pods, claims) = (harness.api::<Pod>(), harness.api::<PersistentVolumeClaim>());
    let restricted = labels(&json!({ "pod-security.kubernetes.io/enforce": "restricted" }));
    Api::<Namespace>::all(harness.admin.clone()).patch(name, &params, &restricted).await.unwrap();
    let operator = harness.operator("one").await;
    let spec = json!({ "replicas": 3, "dataNodes": { "replicas": 1 } });
    harness.create("demo", serde_json::from_value(spec).unwrap()).await;
    harness.ready("demo").await;
    let volumes = harness.claims("demo").await;
    let foreign = labels(&json!({ "foreign": "stays" }));
    claims.patch("data-demo-0", &params, &foreign).await.unwrap();

    let text = include_str!("../../../e2e/manifests/label-policy.yaml").replace("NAMESPACE", name);
    let (policy, binding) = text.split_once("---").unwrap();
    let policies = Api::<ValidatingAdmissionPolicy>::all(harness.admin.clone());
    let bindings = Api::<ValidatingAdmissionPolicyBinding>::all(harness.admin.clone());
    policies.create(&PostParams::default(), &serde_yaml::from_str(policy).unwrap()).await.unwrap();
    bindings.create(&PostParams::default(), &serde_yaml::from_str(binding).unwrap()).await.unwrap();
    until("the policy", || async {
        pods.patch("demo-2", &params.clone().dry_run(), &foreign).await.err().ok_or("admitted")
    })
    .await;
    pods.delete("demo-2", &DeleteParams::default()).await.unwrap();
    until_stalled(&harness, "PodRefused", LABEL).await;

    let labelled = json!({ "labels": { LABEL: "42", "tier": "gold" } });
    let servers = json!({ "sidecars": [{ "name": "logs", "image": "logs:1" }] });
    let templates =
        json!({ "pods": labelled, "services": labelled, "claims": labelled, "servers": servers });
    harness.change("demo", json!({ "templates": templates })).await;
    harness.ready("demo").await;
    until_labelled(&pods, LABEL, Some("42")).await;
    until_labelled(&claims, LABEL, Some("42")).await;
    until_labelled(&harness.api::<Service>(), LABEL, Some("42")).await;
    let before = pods.get("demo-2").await.unwrap();
    assert_eq!(json!(before.spec)["initContainers"][0]["name"], "logs");
    let active = harness.api::<Service>().get("demo-active").await.unwrap();
    assert_eq!(active.spec.unwrap().publish_not_ready_addresses, Some(true));

    let sets = harness.api::<StatefulSet>();
    let set = sets.get("demo").await.unwrap();
    harness.change("demo", json!({ "templates": { "claims": null } })).await;
    until_stalled(&harness, "ObjectRefused", "spec.templates to PersistentVolumeClaim").await;
    assert_eq!(sets.get("demo").await.unwrap().metadata.generation, set.metadata.generation);
    assert_eq!(sets.get("demo").await.unwrap().uid(), set.uid());

    let changed = json!({ "labels": { LABEL: "43", "tier": null } });
    let templates = json!({ "services": changed, "claims": changed });
    harness.change("demo", json!({ "templates": templates })).await;
    harness.ready("demo").await;
    until_labelled(&claims, LABEL, Some("43")).await;
    until_labelled(&claims, "tier", None).await;
    until_labelled(&harness.api::<Service>(), "tier", None).await;
    assert_eq!(claims.get("data-demo-0").await.unwrap().labels()["foreign"], "stays");

    harness.change("demo", json!({ "templates": { "servers": { "hostPID": true } } })).await;
    until_stalled(&harness, "InvalidSpec", "spec.templates.servers.hostPID").await;
    assert_eq!(pods.get("demo-2").await.unwrap().uid(), before.uid());
    assert_eq!(harness.claims("demo").await, volumes);

    bindings.delete(name, &DeleteParams::default()).await.unwrap();
    policies.delete(name, &DeleteParams::default()).await.unwrap();
    harness.finish(vec![operator]).await;
}
