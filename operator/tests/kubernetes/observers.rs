//! Tests observers and read replicas: adding, removing, and their roles in the status.

use std::collections::BTreeMap;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{ConfigMap, PersistentVolumeClaim, Pod, Service};
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use kube::ResourceExt;
use kube::api::{DeleteParams, ListParams, Patch, PatchParams};
use metafs_crds::{ForcedRole, MemberRole, MetadataCluster, RESTORE_ROLES_ANNOTATION};
use metafs_namespace::settings;
use serde_json::json;

use crate::harness::{Harness, condition, spec, until};
use crate::rolling::pod_uids;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn observers_are_added_and_removed_without_a_restart() {
    let harness = Harness::new().await;
    let operator = harness.operator("one").await;
    harness.create("demo", spec(3)).await;
    let cluster = harness.ready("demo").await;
    assert_eq!(condition(&cluster, "ObserversReady"), ("True".into(), "NoneWanted".into()));
    let uids = pod_uids(&harness, "demo").await;

    let reads = json!({ "maxWaitMilliseconds": 700, "autoMsyncPeriodMilliseconds": 0 });
    harness.change("demo", json!({ "observers": 1, "observerReads": reads })).await;
    let cluster = harness
        .until_status("demo", "an observer", |c| {
            condition(c, "ObserversReady") == ("True".into(), "AllServe".into())
        })
        .await;
    let status = cluster.status.unwrap();
    assert_eq!(status.observers_ready.as_deref(), Some("1/1"));
    assert_eq!(status.roles.as_deref(), Some("demo-0=active,demo-1=standby,demo-2=observer"));
    assert_eq!(status.members[2].role, MemberRole::Observer);
    assert_eq!(status.rpc_uri.as_deref(), Some("hdfs://demo"));
    let settings = harness.servers().cluster("demo").settings.unwrap();
    assert_eq!(settings.observer_wait_ms, 700);
    let managed_by = format!("MetadataCluster {}/demo", harness.namespace);
    assert_eq!(settings.roles_managed_by, Some(managed_by));
    let hdfs = harness.api::<ConfigMap>().get("demo-discovery").await.unwrap().data.unwrap();
    let hdfs = &hdfs["hdfs-site.xml"];
    assert!(hdfs.contains(".ha.ObserverReadProxyProvider<"), "{hdfs}");
    assert!(
        hdfs.contains(
            "<name>dfs.client.failover.observer.auto-msync-period.demo</name><value>0ms<"
        ),
        "{hdfs}"
    );

    harness.change("demo", json!({ "observers": 0 })).await;
    let cluster = harness
        .until_status("demo", "no observer", |c| condition(c, "ObserversReady").1 == "NoneWanted")
        .await;
    let cluster = cluster.status.unwrap();
    assert_eq!(cluster.observers_ready.as_deref(), Some("0/0"));
    harness
        .until_status("demo", "no observer role", |c| {
            let roles = c.status.as_ref().and_then(|status| status.roles.clone());
            roles.as_deref() == Some("demo-0=active,demo-1=standby,demo-2=standby")
        })
        .await;
    assert_eq!(pod_uids(&harness, "demo").await, uids, "a pod was restarted");
    harness.finish(vec![operator]).await;
}

/// Returns the names of the pods that a Service selects.
async fn selected_pods(harness: &Harness, service: &str) -> Vec<String> {
    let spec = harness.api::<Service>().get(service).await.unwrap().spec.unwrap();
    let ports: BTreeMap<String, i32> =
        spec.ports.unwrap().into_iter().map(|port| (port.name.unwrap(), port.port)).collect();
    assert_eq!(ports, BTreeMap::from([("rpc".to_owned(), 8020), ("web".to_owned(), 9870)]));
    let selector: Vec<String> =
        spec.selector.unwrap().iter().map(|(key, value)| format!("{key}={value}")).collect();
    let params = ListParams::default().labels(&selector.join(","));
    let pods = harness.api::<Pod>().list(&params).await.unwrap();
    let mut names: Vec<String> = pods.iter().map(ResourceExt::name_any).collect();
    names.sort();
    names
}

/// Waits until a Service selects exactly these pods.
async fn until_selected(harness: &Harness, service: &str, pods: &[&str]) {
    until(&format!("{service} to select {pods:?}"), || async {
        let now = selected_pods(harness, service).await;
        if now == pods { Ok(()) } else { Err(now) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn role_services_select_the_pods_with_that_role() {
    let harness = Harness::new().await;
    let operator = harness.operator("one").await;
    let mut wanted = spec(5);
    wanted.observers = 2;
    harness.create("demo", wanted).await;
    harness.ready("demo").await;
    until_selected(&harness, "demo-active", &["demo-0"]).await;
    until_selected(&harness, "demo-observers", &["demo-3", "demo-4"]).await;

    harness.change("demo", json!({ "observers": 1 })).await;
    until_selected(&harness, "demo-observers", &["demo-4"]).await;

    // The Services are also updated while the cluster is paused.
    harness.change("demo", json!({ "paused": true })).await;
    harness.until_status("demo", "Paused", |c| condition(c, "Ready").1 == "Paused").await;
    harness.kubelet.disconnect_node(&harness.nodes[0]);
    until("another leader", || async {
        let now = harness.servers().leader("demo");
        if now.as_deref() == Some("demo-1") { Ok(()) } else { Err(now) }
    })
    .await;
    until_selected(&harness, "demo-active", &["demo-1"]).await;
    harness.kubelet.reconnect_node(&harness.nodes[0]);
    harness.finish(vec![operator]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn promoted_observer_is_reported_and_demoted_again() {
    let harness = Harness::new().await;
    let operator = harness.operator("one").await;
    let mut wanted = spec(5);
    wanted.observers = 3;
    harness.create("demo", wanted).await;
    harness.ready("demo").await;
    for node in &harness.nodes[0..2] {
        harness.kubelet.disconnect_node(node);
    }
    let cluster = harness
        .until_status("demo", "Promoted", |c| condition(c, "ObserversReady").1 == "Promoted")
        .await;
    assert_eq!(condition(&cluster, "ObserversReady").0, "False");
    assert_eq!(cluster.status.unwrap().leader.as_deref(), Some("demo-2"));
    harness.event("demo", "ObserverPromoted").await;

    for node in &harness.nodes[0..2] {
        harness.kubelet.reconnect_node(node);
    }
    harness
        .until_status("demo", "AllServe", |c| condition(c, "ObserversReady").1 == "AllServe")
        .await;
    harness.event("demo", "ObserverDemoted").await;
    harness.finish(vec![operator]).await;
}

/// Returns the forced role of a member in the status.
fn forced_role(cluster: &MetadataCluster, name: &str) -> Option<ForcedRole> {
    let status = cluster.status.as_ref()?;
    status.members.iter().find(|member| member.name == name)?.forced_role
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn forced_roles_are_reported_and_cleared() {
    let harness = Harness::new().await;
    let operator = harness.operator("one").await;
    let mut wanted = spec(3);
    wanted.observers = 1;
    harness.create("demo", wanted).await;
    harness.ready("demo").await;
    let force = |name: &str, role| harness.servers().force_role("demo", name, role);
    let shown = |name: &'static str, want: Option<ForcedRole>| {
        let what = format!("{name} forced to {want:?}");
        let harness = &harness;
        async move { harness.until_status("demo", &what, |c| forced_role(c, name) == want).await }
    };

    force("demo-2", settings::DeclaredRole::Standby);
    let cluster = shown("demo-2", Some(ForcedRole::Standby)).await;
    assert_eq!(condition(&cluster, "ObserversReady"), ("False".into(), "Forced".into()));
    assert_eq!(cluster.status.unwrap().observers_ready.as_deref(), Some("0/1"));
    harness.event("demo", "RolesForced").await;

    // A change of the resource clears the forced role.
    harness.change("demo", json!({ "trashIntervalMinutes": 7 })).await;
    let cluster = shown("demo-2", None).await;
    assert_eq!(condition(&cluster, "ObserversReady").1, "AllServe");
    harness.event("demo", "RolesRestored").await;
    assert_eq!(harness.servers().roles_cleared("demo"), 0);

    // The annotation clears it too.
    force("demo-1", settings::DeclaredRole::Observer);
    let cluster = shown("demo-1", Some(ForcedRole::Observer)).await;
    assert_eq!(condition(&cluster, "ObserversReady").1, "Forced");
    let patch = json!({ "metadata": { "annotations": { RESTORE_ROLES_ANNOTATION: "please" } } });
    harness
        .api::<MetadataCluster>()
        .patch("demo", &PatchParams::default(), &Patch::Merge(&patch))
        .await
        .unwrap();
    let cluster = shown("demo-1", None).await;
    assert_eq!(condition(&cluster, "ObserversReady").1, "AllServe");
    harness
        .until_status("demo", "no annotation", |c| {
            !c.annotations().contains_key(RESTORE_ROLES_ANNOTATION)
        })
        .await;
    // The operator may clear the roles a second time if it read the annotation before its removal.
    let times = harness.servers().roles_cleared("demo");
    assert!((1..=2).contains(&times), "{times} times");
    harness.finish(vec![operator]).await;
}

/// Returns the names of the volume claims of the read replicas.
async fn read_replica_claims(harness: &Harness) -> Vec<String> {
    let claims = harness.api::<PersistentVolumeClaim>().list(&ListParams::default()).await.unwrap();
    let mut names: Vec<String> = claims.iter().map(ResourceExt::name_any).collect();
    names.retain(|name| name.starts_with("data-demo-read-"));
    names.sort();
    names
}

/// Returns the uids of the pods of the voting servers.
async fn voter_uids(harness: &Harness) -> Vec<String> {
    let mut uids = Vec::new();
    for ordinal in 0..3 {
        let pod = harness.api::<Pod>().get(&format!("demo-{ordinal}")).await.unwrap();
        uids.push(pod.uid().unwrap());
    }
    uids
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn adding_and_removing_read_replicas_does_not_affect_the_voters() {
    let harness = Harness::new().await;
    let operator = harness.operator("one").await;
    let mut wanted = spec(3);
    wanted.observers = 1;
    harness.create("demo", wanted).await;
    harness.ready("demo").await;
    let uids = voter_uids(&harness).await;
    let term = harness.servers().cluster("demo").term;
    harness.servers().take_smallest_margin();

    harness.change("demo", json!({ "readReplicas": 2 })).await;
    let cluster = harness
        .until_status("demo", "3/3", |c| {
            c.status.as_ref().and_then(|s| s.observers_ready.as_deref()) == Some("3/3")
        })
        .await;
    let status = cluster.status.unwrap();
    assert_eq!((status.replicas, status.ready.as_deref()), (3, Some("3/3")));
    assert_eq!(
        status.roles.as_deref(),
        Some(
            "demo-0=active,demo-1=standby,demo-2=observer,demo-read-0=observer,demo-read-1=observer"
        )
    );
    harness.ready("demo").await;
    let replicas = ["demo-read-0", "demo-read-1"];
    assert_eq!(harness.servers().learners("demo"), replicas);
    until_selected(&harness, "demo-observers", &["demo-2", replicas[0], replicas[1]]).await;
    let hdfs = harness.api::<ConfigMap>().get("demo-discovery").await.unwrap().data.unwrap();
    assert!(hdfs["hdfs-site.xml"].contains(">demo-0,demo-1,demo-2,demo-read-0,demo-read-1<"));
    // The disruption budget of the voters does not count them.
    let budget = harness.api::<PodDisruptionBudget>().get("demo").await.unwrap().spec.unwrap();
    assert_eq!(
        budget.selector.unwrap().match_labels.unwrap()["app.kubernetes.io/component"],
        "metaserver"
    );
    harness.api::<PodDisruptionBudget>().get("demo-read").await.unwrap();

    // A new volume joins as a new learner, and the old learner is removed.
    let old = harness.servers().node("demo-read-1").unwrap();
    harness.delete_volume("demo-read-1").await;
    until("a new learner", || async {
        let learners = harness.servers().cluster("demo").learners;
        let new = harness.servers().node("demo-read-1");
        if new.is_some_and(|new| new != old && learners.contains_key(&new) && learners.len() == 2) {
            Ok(())
        } else {
            Err(learners)
        }
    })
    .await;
    harness.ready("demo").await;

    for count in [1, 0] {
        harness.change("demo", json!({ "readReplicas": count })).await;
        until("the volumes to be deleted", || async {
            let now = read_replica_claims(&harness).await;
            if now.len() == count { Ok(()) } else { Err(now) }
        })
        .await;
        harness.ready("demo").await;
        assert_eq!(harness.servers().learners("demo"), replicas[..count]);
    }
    until("the objects of the read replicas to be deleted", || async {
        let set = harness.api::<StatefulSet>().get_opt("demo-read").await.unwrap().is_some();
        let budget =
            harness.api::<PodDisruptionBudget>().get_opt("demo-read").await.unwrap().is_some();
        if set || budget { Err((set, budget)) } else { Ok(()) }
    })
    .await;
    let cluster = harness.ready("demo").await;
    assert_eq!(cluster.status.unwrap().observers_ready.as_deref(), Some("1/1"));

    assert_eq!(voter_uids(&harness).await, uids, "a voter was restarted");
    assert_eq!(harness.servers().cluster("demo").term, term, "the leader changed");
    assert_eq!(harness.servers().voter_counts(), [3], "the voters changed");
    assert_eq!(harness.servers().take_smallest_margin(), 1, "a voter was stopped");
    harness.finish(vec![operator]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs an API server"]
async fn new_cluster_has_read_replicas_and_restarts_them_first() {
    let harness = Harness::new().await;
    let operator = harness.operator("one").await;
    let mut wanted = spec(1);
    wanted.read_replicas = 1;
    wanted.volume_retention = metafs_crds::VolumeRetention::Delete;
    harness.create("demo", wanted).await;
    harness.ready("demo").await;
    assert_eq!(harness.servers().voters("demo"), ["demo-0"]);
    assert_eq!(harness.servers().learners("demo"), ["demo-read-0"]);

    // A broken image stops the rolling restart at the read replica. The voter still serves.
    let voter = harness.api::<Pod>().get("demo-0").await.unwrap().uid();
    harness.change("demo", json!({ "image": "broken:1" })).await;
    let cluster =
        harness.until_status("demo", "PodStuck", |c| condition(c, "Stalled").1 == "PodStuck").await;
    assert_eq!(condition(&cluster, "Available").0, "True");
    assert_eq!(condition(&cluster, "ObserversReady").1, "NotReady");
    assert_eq!(harness.api::<Pod>().get("demo-0").await.unwrap().uid(), voter);
    harness.change("demo", json!({ "image": "metafs:2" })).await;
    harness.ready("demo").await;
    for pod in ["demo-0", "demo-read-0"] {
        let pod = harness.api::<Pod>().get(pod).await.unwrap().spec.unwrap();
        assert_eq!(pod.containers[0].image.as_deref(), Some("metafs:2"));
    }
    harness.api::<MetadataCluster>().delete("demo", &DeleteParams::default()).await.unwrap();
    until("all volumes and pods to be deleted", || async {
        let claims = harness.api::<PersistentVolumeClaim>().list(&ListParams::default()).await;
        let pods = harness.api::<Pod>().list(&ListParams::default()).await;
        let left = (claims.unwrap().items.len(), pods.unwrap().items.len());
        if left == (0, 0) { Ok(()) } else { Err(left) }
    })
    .await;
    harness.finish(vec![operator]).await;
}
