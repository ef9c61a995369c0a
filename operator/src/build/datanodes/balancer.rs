//! The pod that runs Hadoop's Balancer once, with the image and configuration of the DataNodes.

use std::collections::BTreeSet;

use k8s_openapi::api::core::v1::{
    Affinity, ConfigMapProjection, Container, KeyToPath, Pod, PodSpec, PodTemplateSpec,
    ProjectedVolumeSource, SecretProjection, Volume, VolumeProjection,
};
use kube::core::ObjectMeta;
use metafs_crds::{Balancer, DataNodes, SecretValue};
use metafs_namespace::settings::BALANCER_USER;
use serde_json::json;

use super::pod::{hadoop_container, hadoop_volumes, variable};
use crate::build::config_map::host;
use crate::build::hash::hash;
use crate::build::metadata::metadata;
use crate::build::pod::{mount, pod_metadata, restricted_pod};
use crate::build::pod_counts::PodCounts;
use crate::build::templates::{self, PodKind};
use crate::names::datanodes::{BALANCER_CONTAINER, balancer, balancer_selector, stateful_set};
use crate::names::{self, files};
use crate::validate::ValidatedCluster;

/// Hadoop's default of 10 MiB would leave a cluster of small files as it is.
const MIN_BLOCK_SIZE: (&str, u32) = ("dfs.balancer.getBlocks.min-block-size", 1 << 20);

/// Identifies a run. A new one is due when the settings, the template or the claims change.
pub fn run_id(cluster: &ValidatedCluster, spec: &Balancer, claims: &BTreeSet<&String>) -> String {
    hash(&json!([spec, cluster.templates.pods.get(&PodKind::Balancer), claims]).to_string())
}

/// Builds the pod of a run. `None`: the Balancer is not enabled.
pub fn pod(cluster: &ValidatedCluster, pods: PodCounts, run: &str) -> Option<Pod> {
    let datanodes = cluster.datanodes.as_ref()?;
    let (spec, own) = (&datanodes.spec, datanodes.balancer()?);
    let mut container = container(cluster, spec, own, pods);
    let mut volumes = hadoop_volumes(stateful_set(&cluster.name));
    if let (Some(_), Some(keytab)) = (&cluster.security.spec.kerberos, &own.keytab_secret) {
        let volume = kerberos_volume(cluster, keytab);
        container.volume_mounts.get_or_insert_default().push(mount(
            &volume.name,
            files::DIRECTORY,
            true,
        ));
        volumes.push(volume);
    }
    // It runs where DataNodes can run, but does not avoid them.
    let first = datanodes.pools.iter().find(|pool| pool.wanted > 0);
    let scheduling =
        first.and_then(|pool| pool.spec.scheduling.as_ref()).unwrap_or(&spec.scheduling);
    let node_affinity = scheduling.affinity.clone().and_then(|all| all.node_affinity);
    let labels = names::with_managed_labels(balancer_selector(&cluster.name));
    let template = PodTemplateSpec {
        metadata: Some(pod_metadata(labels, BALANCER_CONTAINER, run)),
        spec: Some(PodSpec {
            containers: vec![container],
            volumes: Some(volumes),
            restart_policy: Some("Never".into()),
            affinity: Some(Affinity { node_affinity, ..Affinity::default() }),
            topology_spread_constraints: None,
            ..restricted_pod(cluster, scheduling, [].into(), [].into())
        }),
    };
    let template = templates::pod(cluster, PodKind::Balancer, template);
    let ObjectMeta { labels, annotations, .. } = template.metadata?;
    let metadata = ObjectMeta { labels, annotations, ..metadata(cluster, balancer(&cluster.name)) };
    Some(Pod { metadata, spec: template.spec, status: None })
}

fn container(
    cluster: &ValidatedCluster,
    spec: &DataNodes,
    own: &Balancer,
    pods: PodCounts,
) -> Container {
    let mut command = vec!["hdfs".to_owned(), "balancer".to_owned()];
    command.extend(properties(cluster, spec, own, pods).iter().map(|pair| format!("-D{pair}")));
    command.extend(["-threshold".to_owned(), own.threshold_percent.to_string()]);
    let mut container = hadoop_container(cluster, spec, &[]);
    let is_without_kdc = cluster.security.spec.is_without_kdc();
    let user = if is_without_kdc { BALANCER_USER } else { &cluster.settings.superuser };
    let user = variable("HADOOP_USER_NAME", user);
    let env = container.env.get_or_insert_default();
    env.retain(|other| other.name != user.name);
    env.push(user);
    Container {
        name: BALANCER_CONTAINER.into(),
        command: Some(command),
        resources: Some(own.resources.as_ref().unwrap_or(&spec.resources).clone()),
        ..container
    }
}

fn properties(
    cluster: &ValidatedCluster,
    spec: &DataNodes,
    own: &Balancer,
    pods: PodCounts,
) -> Vec<String> {
    let (nameservice, security) = (&cluster.nameservice, &cluster.security.spec);
    // Only the leader answers the Balancer.
    let provider = "org.apache.hadoop.hdfs.server.namenode.ha.ConfiguredFailoverProxyProvider";
    let mut all = vec![format!("dfs.client.failover.proxy.provider.{nameservice}={provider}")];
    let (name, bytes) = MIN_BLOCK_SIZE;
    all.extend((!spec.hdfs_site.contains_key(name)).then(|| format!("{name}={bytes}")));
    if let (Some(_), Some(principal)) = (&security.kerberos, &own.principal) {
        all.extend([
            "dfs.balancer.keytab.enabled=true".to_owned(),
            format!("dfs.balancer.keytab.file={}", files::path(files::KEYTAB)),
            format!("dfs.balancer.kerberos.principal={principal}"),
        ]);
    }
    // The Balancer can send no token, so it uses the port of the DataNodes.
    if security.is_without_kdc() {
        all.extend(pods.servers(&cluster.name).iter().map(|member| {
            let (host, port) = (host(cluster, member), names::DATANODES_PORT);
            format!("dfs.namenode.rpc-address.{nameservice}.{member}={host}:{port}")
        }));
    }
    all
}

/// A missing keytab lets the Balancer fail with a message. Otherwise its pod would wait for ever.
fn kerberos_volume(cluster: &ValidatedCluster, keytab: &SecretValue) -> Volume {
    let item = |key: &str, path: &str| {
        Some(vec![KeyToPath { key: key.into(), path: path.into(), mode: None }])
    };
    let secret = Some(SecretProjection {
        name: keytab.name.clone(),
        items: item(keytab.key.as_deref().unwrap_or("keytab"), files::KEYTAB),
        optional: Some(true),
    });
    let config_map = Some(ConfigMapProjection {
        name: names::discovery(&cluster.name),
        items: item(files::KRB5_CONF, files::KRB5_CONF),
        optional: None,
    });
    let sources = Some(vec![
        VolumeProjection { secret, ..VolumeProjection::default() },
        VolumeProjection { config_map, ..VolumeProjection::default() },
    ]);
    let projected = Some(ProjectedVolumeSource { sources, default_mode: Some(0o440) });
    Volume { name: "security".into(), projected, ..Volume::default() }
}
