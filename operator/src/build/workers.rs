//! The objects of the workers of the block backup. A worker reads the configuration of the servers.

use k8s_openapi::api::apps::v1::{
    Deployment, DeploymentSpec, DeploymentStrategy, RollingUpdateDeployment,
};
use k8s_openapi::api::core::v1::{Container, PodSpec, PodTemplateSpec};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use metafs_crds::BlockWorkers;

use super::config_map::{CONFIG_DIR, FILE, host};
use super::metadata::worker_metadata;
use super::network_policy::{allow, ingress_policy, numbers, pods_with};
use super::security::pods::secure_worker;
use super::templates::{self, PodKind};
use super::{pdb, pod, pod_identity};
use crate::names::{self, workers};
use crate::validate::ValidatedCluster;

#[derive(Clone, Debug)]
pub struct WorkerObjects {
    /// `None` if the cluster neither wants nor needs one.
    pub network_policy: Option<NetworkPolicy>,
    pub disruption_budget: PodDisruptionBudget,
    pub deployment: Deployment,
}

/// Builds all objects. `None`: the cluster declares no workers.
pub fn objects(cluster: &ValidatedCluster, config_hash: &str) -> Option<Box<WorkerObjects>> {
    let spec = cluster.workers()?;
    let has_policy = cluster.access.network_policy || cluster.security.needs_policies;
    Some(Box::new(WorkerObjects {
        network_policy: has_policy.then(|| network_policy(cluster)),
        disruption_budget: pdb::workers(cluster),
        deployment: deployment(cluster, spec, config_hash),
    }))
}

fn deployment(cluster: &ValidatedCluster, spec: &BlockWorkers, config_hash: &str) -> Deployment {
    // One of several goes first, because its successor may need its place.
    let rolling_update = Some(RollingUpdateDeployment {
        max_surge: Some(IntOrString::Int((spec.replicas == 1).into())),
        max_unavailable: Some(IntOrString::Int((spec.replicas > 1).into())),
    });
    let spec = DeploymentSpec {
        replicas: Some(spec.replicas.into()),
        selector: pod::labelled(workers::selector(&cluster.name)),
        strategy: Some(DeploymentStrategy { type_: Some("RollingUpdate".into()), rolling_update }),
        min_ready_seconds: Some(5),
        revision_history_limit: Some(3),
        template: templates::pod(cluster, PodKind::Worker, template(cluster, spec, config_hash)),
        ..DeploymentSpec::default()
    };
    Deployment { metadata: worker_metadata(cluster), spec: Some(spec), status: None }
}

fn template(cluster: &ValidatedCluster, spec: &BlockWorkers, config_hash: &str) -> PodTemplateSpec {
    let (labels, own) = (workers::labels(&cluster.name), workers::selector(&cluster.name));
    let template = PodTemplateSpec {
        metadata: Some(pod::pod_metadata(labels, workers::CONTAINER, config_hash)),
        spec: Some(PodSpec {
            volumes: Some(pod::file_volumes(cluster)),
            containers: vec![container(cluster, spec)],
            ..pod::restricted_pod(cluster, &spec.scheduling, own.clone(), own)
        }),
    };
    secure_worker(cluster, pod_identity::add_to(cluster, template))
}

fn container(cluster: &ValidatedCluster, spec: &BlockWorkers) -> Container {
    let server = |ordinal| names::pod(&cluster.name, ordinal);
    // A certificate of the user need not name the Services. Any server names the leader.
    let address = |ordinal| format!("{}:{}", host(cluster, &server(ordinal)), names::ADMIN_PORT);
    let servers = Vec::from_iter((0..cluster.replicas.min(3)).map(address)).join(",");
    Container {
        name: workers::CONTAINER.into(),
        command: Some(vec![
            "metaserver".into(),
            "worker".into(),
            format!("--config={CONFIG_DIR}/{FILE}"),
            // The name only has to fit the certificate of the servers.
            format!("--name={}", server(0)),
            format!("--servers={servers}"),
        ]),
        env: Some(vec![pod::field_variable("METAFS_ADDRESS", "status.podIP")]),
        volume_mounts: Some(pod::file_mounts().into()),
        resources: Some(spec.resources.clone()),
        ..pod::probed_container(cluster, &workers::PORTS)
    }
}

/// DataNodes read from workers for their clients of WebHDFS.
fn network_policy(cluster: &ValidatedCluster) -> NetworkPolicy {
    let ValidatedCluster { name, access, .. } = cluster;
    let rules = [
        allow(Some(&[pods_with(names::cluster_selector(name))]), &numbers(&workers::PORTS)),
        allow(Some(&[pods_with(names::datanodes::selector(name))]), &[names::RPC_PORT]),
        allow(access.clients.as_deref(), &[names::RPC_PORT]),
        allow(access.monitoring.as_deref(), &[names::HEALTH_PORT]),
    ];
    ingress_policy(worker_metadata(cluster), workers::selector(name), rules)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::build::{self, PodCounts};
    use crate::security_state::TlsStage;
    use crate::validate::block_backup::tests::beside_s3;
    use crate::validate::tests::valid;

    fn cluster(workers: &Value) -> ValidatedCluster {
        let mut spec = json!(beside_s3(&json!({ "enabled": true, "workers": workers })));
        spec["backup"]["podIdentity"]["roleArn"] = json!("role");
        spec["dataNodes"] = json!({});
        spec["access"] = json!({ "clients": [], "monitoring": [] });
        valid(serde_json::from_value(spec).unwrap())
    }

    fn built(cluster: &ValidatedCluster) -> build::Objects {
        build::objects(cluster, PodCounts { voters: 3, read_replicas: 0, datanodes: 3 }).unwrap()
    }

    /// The ports that a policy opens to pods with this label.
    fn ports(policy: Option<NetworkPolicy>, label: &str) -> Value {
        let rules = policy.unwrap().spec.unwrap().ingress.unwrap().into_iter();
        let fitting = rules
            .filter(|rule| rule.from.is_none() || json!(rule.from).to_string().contains(label));
        fitting.flat_map(|rule| rule.ports.unwrap()).map(|port| json!(port.port)).collect()
    }

    #[test]
    fn workers_come_and_go_without_a_restart_of_the_servers() {
        let [none, zero, two] =
            [Value::Null, json!({ "replicas": 0 }), json!({})].map(|spec| built(&cluster(&spec)));
        assert!(none.workers.is_none() && zero.workers.is_none());
        assert_eq!(none.stateful_set, two.stateful_set);
        assert_eq!(two.workers.unwrap().deployment.spec.unwrap().replicas, Some(2));
    }

    #[test]
    fn closed_policies_open_only_the_ports_that_workers_need() {
        let all = built(&cluster(&json!({})));
        let own = all.workers.unwrap().network_policy;
        assert_eq!(ports(all.network_policy, workers::CLUSTER), json!([8031]));
        assert_eq!(ports(all.datanodes.unwrap().network_policy, workers::CLUSTER), json!([9866]));
        assert_eq!(ports(own.clone(), names::CLUSTER), json!([8020, 8031, 9872]));
        assert_eq!(ports(own.clone(), names::datanodes::CLUSTER), json!([8020]));
        assert_eq!(ports(own, "stranger"), json!([]));
    }

    #[test]
    fn a_worker_gets_certificate_and_identity_but_no_keytab_or_api_token() {
        let mut cluster = cluster(&json!({}));
        cluster.security.stage = TlsStage::Require;
        cluster.security.spec = serde_json::from_value(json!({ "serviceAccounts": {} })).unwrap();
        let pod = template(&cluster, &BlockWorkers::default(), "h").spec.unwrap();
        assert_eq!(pod.automount_service_account_token, Some(false));
        assert!(json!(pod.containers[0].env).to_string().contains("AWS_ROLE_ARN"));
        let files = pod.volumes.unwrap().pop().unwrap().secret.unwrap().items.unwrap();
        assert!(files.iter().map(|file| &file.key).eq(["tls.crt", "tls.key", "ca.crt"]));
    }
}
