//! Tests how a cluster gets TLS, and what stops it.

use k8s_openapi::api::core::v1::{ConfigMap, Pod};
use metafs_admin_api::{SecurityProblem, SecurityReason};
use serde_json::json;

use crate::harness::{Harness, condition, message};
use crate::rolling::pod_uids;
use crate::servers::OLD_IMAGE;
use crate::upgrades::{create, until_reason};

async fn server_yaml(harness: &Harness) -> String {
    let config = harness.api::<ConfigMap>().get("demo-config").await.unwrap();
    config.data.unwrap()["server.yaml"].clone()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn tls_comes_on_without_a_loss_of_the_quorum_and_waits_for_a_wrong_clock() {
    let harness = Harness::new().await;
    let operator = harness.operator("one").await;
    create(&harness, json!({ "security": { "tls": { "enabled": false } } })).await;
    harness.servers().take_smallest_margin();

    let (reason, text) = (SecurityReason::ClockSkew, "the KDC has another time");
    let problem = SecurityProblem { reason, message: text.into(), blocking: false };
    harness.servers().change("demo", |cluster| cluster.security_problems = vec![problem]);
    let security = json!({ "tls": null, "allowSignedAdminCalls": false });
    harness.change("demo", json!({ "security": security })).await;
    let stopped = until_reason(&harness, "Stalled", "SecurityInvalid").await;
    assert_eq!(condition(&stopped, "SecurityReady").1, "ClockSkew");
    assert!(message(&stopped, "Stalled").contains(text));

    harness.servers().change("demo", |cluster| cluster.security_problems.clear());
    until_reason(&harness, "SecurityReady", "OpenToClients").await;
    harness.ready("demo").await;
    assert!(server_yaml(&harness).await.contains("mode: require"));
    assert_eq!(harness.servers().take_smallest_margin(), 0);
    harness.finish(vec![operator]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn an_old_image_gets_no_tls_before_its_upgrade_and_the_raise() {
    let harness = Harness::new().await;
    let operator = harness.operator("one").await;
    create(&harness, json!({ "replicas": 1, "image": OLD_IMAGE })).await;
    let pods = pod_uids(&harness, "demo").await;
    harness.change("demo", json!({ "security": { "tls": {} } })).await;
    until_reason(&harness, "SecurityReady", "FormatTooLow").await;
    assert!(!server_yaml(&harness).await.contains("security"));
    assert_eq!(pod_uids(&harness, "demo").await, pods);

    let upgrade = json!({ "image": null, "formatVersion": { "raiseAfterSeconds": 0 } });
    harness.change("demo", upgrade).await;
    until_reason(&harness, "SecurityReady", "OpenToClients").await;
    assert!(server_yaml(&harness).await.contains("mode: require"));
    harness.finish(vec![operator]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn a_new_cluster_does_not_start_without_its_secret() {
    let harness = Harness::new().await;
    let operator = harness.operator("one").await;
    let spec = json!({ "replicas": 1, "security": { "tls": { "secretName": "typo" } } });
    harness.create("demo", serde_json::from_value(spec).unwrap()).await;
    let stalled = until_reason(&harness, "SecurityReady", "SecretMissing").await;
    assert!(message(&stalled, "Stalled").contains("Secret typo"));
    assert_eq!(harness.api::<Pod>().get_opt("demo-0").await.unwrap(), None);

    harness.change("demo", json!({ "security": { "tls": { "secretName": null } } })).await;
    assert_eq!(condition(&harness.ready("demo").await, "SecurityReady").0, "True");
    harness.finish(vec![operator]).await;
}
