//! Adds `spec.templates` to built objects. This is the last step for each object, so a sidecar gets
//! none of the operator's credentials.

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{Container, EnvVar, PodTemplateSpec, Service};
use kube::core::ObjectMeta;
use metafs_crds::spec::templates::MetadataTemplate;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::hash::hash;
use super::pod::restricted_container;
use crate::names;
use crate::validate::ValidatedCluster;
pub use crate::validate::templates::PodKind;

/// The value of [`names::TEMPLATE`]: the keys that an object has from a template.
#[derive(Default, Serialize, Deserialize)]
struct Added {
    labels: Vec<String>,
    annotations: Vec<String>,
    /// Covers the values too.
    hash: String,
}

/// Adds the templates of the pods and of the claims.
pub fn stateful_set(
    cluster: &ValidatedCluster,
    kind: PodKind,
    mut set: StatefulSet,
) -> StatefulSet {
    let spec = set.spec.get_or_insert_default();
    spec.template = pod(cluster, kind, std::mem::take(&mut spec.template));
    for claim in spec.volume_claim_templates.iter_mut().flatten() {
        add_metadata(&mut claim.metadata, &with_record(&cluster.templates.claims));
    }
    set
}

/// Returns `wanted` with the claims' metadata of `live`, so that this causes no replacement.
pub fn with_claim_metadata_of(live: Option<&StatefulSet>, wanted: &StatefulSet) -> StatefulSet {
    let mut set = wanted.clone();
    let live = live.and_then(|live| live.spec.as_ref()?.volume_claim_templates.as_ref());
    let claims = set.spec.get_or_insert_default().volume_claim_templates.iter_mut().flatten();
    for (claim, live) in claims.zip(live.into_iter().flatten()) {
        claim.metadata.clone_from(&live.metadata);
    }
    set
}

pub fn service(cluster: &ValidatedCluster, mut service: Service) -> Service {
    let template = &cluster.templates.services;
    add_metadata(&mut service.metadata, &template.metadata);
    // The Services have the same ports, so an address can lead to only one of them.
    if service.metadata.name == Some(names::active_service(&cluster.name)) {
        append(&mut service.spec.get_or_insert_default().external_ips, &template.external_ips);
    }
    // A leader whose sidecar fails is not ready, but no other server takes its clients.
    let spec = service.spec.get_or_insert_default();
    let role = spec.selector.as_ref().and_then(|selector| selector.get(names::ROLE));
    let servers = cluster.templates.pods.get(&PodKind::Server);
    if role.is_some_and(|role| role == names::role::ACTIVE)
        && servers.is_some_and(|own| !own.sidecars.is_empty())
    {
        spec.publish_not_ready_addresses = Some(true);
    }
    service
}

pub fn pod(cluster: &ValidatedCluster, kind: PodKind, mut pod: PodTemplateSpec) -> PodTemplateSpec {
    let Some(added) = cluster.templates.pods.get(&kind) else { return pod };
    add_metadata(pod.metadata.get_or_insert_default(), &with_record(&added.metadata));
    let spec = pod.spec.get_or_insert_default();
    for container in &mut spec.containers {
        append(&mut container.env, &added.env);
        append(&mut container.volume_mounts, &added.volume_mounts);
        add_java_options(container, &added.java_options);
    }
    append(&mut spec.volumes, &added.volumes);
    let sidecars = Vec::from_iter(added.sidecars.iter().map(|own| sidecar(cluster, own.clone())));
    append(&mut spec.init_containers, &sidecars);
    spec.host_pid = added.host_pid.then_some(true);
    spec.host_ipc = added.host_ipc.then_some(true);
    if added.host_network {
        spec.host_network = Some(true);
        spec.dns_policy = Some("ClusterFirstWithHostNet".into());
    }
    pod
}

/// An absent list stays absent, so that a cluster without templates keeps its pods.
fn append<T: Clone>(list: &mut Option<Vec<T>>, more: &[T]) {
    if !more.is_empty() {
        list.get_or_insert_default().extend_from_slice(more);
    }
}

/// The options follow the operator's, as Java takes the last value. The variable moves to the end,
/// so that they can refer to all other variables.
fn add_java_options(container: &mut Container, options: &[String]) {
    const NAME: &str = "HADOOP_OPTS";
    if options.is_empty() {
        return;
    }
    let env = container.env.get_or_insert_default();
    let own = env.extract_if(.., |variable| variable.name == NAME).filter_map(|own| own.value);
    let value = Vec::from_iter(own.chain(options.iter().cloned())).join(" ");
    env.push(EnvVar { name: NAME.into(), value: Some(value), value_from: None });
}

/// Makes a native sidecar, which ends with the main container. What it leaves open is restricted.
fn sidecar(cluster: &ValidatedCluster, mut declared: Container) -> Container {
    let context = declared.security_context.get_or_insert_default();
    let capabilities = context.capabilities.get_or_insert_default();
    capabilities.drop = Some(vec!["ALL".into()]);
    // Kubernetes refuses these two without the escalation.
    let is_admin = capabilities.add.iter().flatten().any(|name| name.ends_with("SYS_ADMIN"));
    context.allow_privilege_escalation.get_or_insert(is_admin || context.privileged == Some(true));
    context.run_as_non_root.get_or_insert(context.run_as_user != Some(0));
    context.read_only_root_filesystem.get_or_insert(true);
    let defaults = restricted_container(cluster, &[]);
    Container {
        restart_policy: Some("Always".into()),
        image_pull_policy: declared.image_pull_policy.or(defaults.image_pull_policy),
        termination_message_policy: defaults.termination_message_policy,
        ..declared
    }
}

/// Keys that the object has already keep their values.
fn add_metadata(metadata: &mut ObjectMeta, template: &MetadataTemplate) {
    let ObjectMeta { labels, annotations, .. } = metadata;
    for (own, added) in [(labels, &template.labels), (annotations, &template.annotations)] {
        for (key, value) in added {
            own.get_or_insert_default().entry(key.clone()).or_insert_with(|| value.clone());
        }
    }
}

fn with_record(template: &MetadataTemplate) -> MetadataTemplate {
    let mut recorded = template.clone();
    if recorded != MetadataTemplate::default() {
        let added = Added {
            labels: template.labels.keys().cloned().collect(),
            annotations: template.annotations.keys().cloned().collect(),
            hash: hash(&json!(template).to_string()),
        };
        recorded.annotations.insert(names::TEMPLATE.into(), json!(added).to_string());
    }
    recorded
}

/// Identifies the labels and annotations that an object has from a template.
pub fn record(metadata: &ObjectMeta) -> Option<&String> {
    metadata.annotations.as_ref()?.get(names::TEMPLATE)
}

/// The merge patch for an existing pod or claim that has the metadata of another template.
///
/// The values themselves are not compared, because a webhook may have changed them on purpose.
pub fn metadata_patch(live: &ObjectMeta, template: &MetadataTemplate) -> Option<Value> {
    let wanted = with_record(template);
    if record(live) == wanted.annotations.get(names::TEMPLATE) {
        return None;
    }
    let mut former: Added =
        record(live).and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default();
    former.annotations.push(names::TEMPLATE.into());
    let mut patch = json!({ "uid": live.uid });
    for (part, former, wanted) in [
        ("labels", former.labels, wanted.labels),
        ("annotations", former.annotations, wanted.annotations),
    ] {
        let removed = former.into_iter().map(|key| (key, Value::Null));
        let changes = removed.chain(wanted.into_iter().map(|(key, value)| (key, value.into())));
        // Kubernetes refuses a change of a pod's AppArmor profile.
        patch[part] = changes.filter(|(key, _)| !key.starts_with("container.apparmor.")).collect();
    }
    Some(json!({ "metadata": patch }))
}
