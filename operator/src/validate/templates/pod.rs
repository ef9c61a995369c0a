//! Checks the template of one kind of pods.

use std::collections::BTreeSet;

use k8s_openapi::api::core::v1::{Container, EnvVar, Volume, VolumeMount};
use metafs_crds::quantity;
use metafs_crds::spec::templates::{MetadataTemplate, PodTemplate};
use metafs_namespace::path;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::metadata::is_dns_label;
use super::{PodKind, require, reserved};
use crate::validate::invalid::Invalid;
use crate::validate::resources;

const TAKEN: &str = "is reserved for the operator: choose another one";
const OWN_SECRET: &str = "names a Secret with the cluster's keys, which only the operator mounts";
const OWN_PROPERTY: &str = "sets a Java property that the operator relies on";

/// A [`PodTemplate`] in the types of Kubernetes.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct PodAdditions {
    /// Includes the labels and annotations for all pods.
    #[serde(skip_deserializing)]
    pub metadata: MetadataTemplate,
    pub env: Vec<EnvVar>,
    pub java_options: Vec<String>,
    pub volumes: Vec<Volume>,
    pub volume_mounts: Vec<VolumeMount>,
    pub sidecars: Vec<Container>,
    pub host_network: bool,
    #[serde(rename = "hostPID")]
    pub host_pid: bool,
    #[serde(rename = "hostIPC")]
    pub host_ipc: bool,
}

pub fn validate(
    field: &str,
    kind: PodKind,
    cluster: &str,
    template: &PodTemplate,
    all_pods: &MetadataTemplate,
) -> Result<PodAdditions, Invalid> {
    let mut pod: PodAdditions = serde_json::from_value(json!(template))
        .map_err(|error| Invalid::field(field, error.to_string()))?;
    for metadata in [all_pods, &template.metadata] {
        pod.metadata.labels.extend(metadata.labels.clone());
        pod.metadata.annotations.extend(metadata.annotations.clone());
    }
    let checker = Checker { kind, cluster, pod: &pod };
    checker.volumes(&format!("{field}.volumes"))?;
    checker.main_container(field)?;
    let names = pod.sidecars.iter().map(|sidecar| &sidecar.name);
    check_unique(&format!("{field}.sidecars"), names)?;
    for sidecar in &pod.sidecars {
        checker.sidecar(&format!("{field}.sidecars[{}]", sidecar.name), sidecar)?;
    }
    Ok(pod)
}

struct Checker<'a> {
    kind: PodKind,
    cluster: &'a str,
    pod: &'a PodAdditions,
}

impl Checker<'_> {
    fn volumes(&self, field: &str) -> Result<(), Invalid> {
        check_unique(field, self.pod.volumes.iter().map(|volume| &volume.name))?;
        for volume in &self.pod.volumes {
            let at = |part| format!("{field}[{}]{part}", volume.name);
            check_name(at(".name"), &volume.name, reserved::is_volume)?;
            // The API server drops a source that is not listed, which would leave an emptyDir.
            require(
                json!(volume).as_object().is_some_and(|name_and_source| name_and_source.len() == 2),
                at(""),
                "needs exactly one of emptyDir, configMap, secret, persistentVolumeClaim and hostPath",
            )?;
            if let Some(name) = volume.secret.as_ref().and_then(|own| own.secret_name.as_ref()) {
                require(!reserved::is_secret(self.cluster, name), at(".secret"), OWN_SECRET)?;
            }
            if let Some(size) = volume.empty_dir.as_ref().and_then(|own| own.size_limit.as_ref()) {
                quantity::value(size).map_err(|error| {
                    Invalid::field(at(".emptyDir.sizeLimit"), error.to_string())
                })?;
            }
        }
        Ok(())
    }

    fn main_container(&self, field: &str) -> Result<(), Invalid> {
        self.variables(field, &self.pod.env)?;
        for EnvVar { name, value, .. } in &self.pod.env {
            let at = || format!("{field}.env[{name}]");
            let advice = if name == "HADOOP_OPTS" { "use javaOptions" } else { "remove it" };
            let message = format!("is reserved for the operator: {advice}");
            require(!reserved::is_variable(self.kind, name), at(), &message)?;
            require(!value.as_deref().is_some_and(reserved::has_java_option), at(), OWN_PROPERTY)?;
        }
        for option in &self.pod.java_options {
            let at = || format!("{field}.javaOptions[{option}]");
            require(self.kind.runs_java(), at(), "these pods run no Java: remove it")?;
            let is_option = option.starts_with('-') && !option.contains(char::is_whitespace);
            require(is_option, at(), "must be one option that starts with '-' and has no spaces")?;
            require(!reserved::has_java_option(option), at(), OWN_PROPERTY)?;
        }
        for VolumeMount { name, mount_path, .. } in &self.pod.volume_mounts {
            let at = || format!("{field}.volumeMounts[{name}].mountPath");
            let is_normal = path::normalize_new(mount_path).is_ok();
            require(is_normal, at(), "must be an absolute path without '.', '..', ':' and '//'")?;
            if let Some(own) = reserved::path_at(self.kind, mount_path.trim_end_matches('/')) {
                let message = format!("{mount_path} overlaps {own}, which {TAKEN}");
                return Err(Invalid::field(at(), message));
            }
        }
        self.mounts(field, &self.pod.volume_mounts, &[])
    }

    fn sidecar(&self, field: &str, sidecar: &Container) -> Result<(), Invalid> {
        check_name(format!("{field}.name"), &sidecar.name, reserved::is_container)?;
        self.variables(field, sidecar.env.as_deref().unwrap_or_default())?;
        let mounts = sidecar.volume_mounts.as_deref().unwrap_or_default();
        self.mounts(field, mounts, reserved::readable_volumes(self.kind))?;
        for port in sidecar.ports.iter().flatten() {
            let at = |part| format!("{field}.ports[{}].{part}", port.container_port);
            require(!reserved::is_port(port.container_port), at("containerPort"), TAKEN)?;
            require(!port.name.as_deref().is_some_and(reserved::is_port_name), at("name"), TAKEN)?;
        }
        let field = format!("{field}.resources");
        sidecar.resources.iter().try_for_each(|all| resources::check(&field, all))
    }

    fn variables(&self, field: &str, variables: &[EnvVar]) -> Result<(), Invalid> {
        check_unique(&format!("{field}.env"), variables.iter().map(|variable| &variable.name))?;
        variables.iter().try_for_each(|EnvVar { name, value_from, .. }| {
            let secret = value_from.as_ref().and_then(|from| from.secret_key_ref.as_ref());
            let is_own =
                secret.is_some_and(|secret| reserved::is_secret(self.cluster, &secret.name));
            require(!is_own, format!("{field}.env[{name}].valueFrom"), OWN_SECRET)
        })
    }

    /// `readable`: the operator's volumes that the container may read.
    fn mounts(
        &self,
        field: &str,
        mounts: &[VolumeMount],
        readable: &[&str],
    ) -> Result<(), Invalid> {
        let field = format!("{field}.volumeMounts");
        check_unique(&field, mounts.iter().map(|mount| &mount.mount_path))?;
        mounts.iter().try_for_each(|VolumeMount { name, read_only, .. }| {
            let at = |part| format!("{field}[{name}].{part}");
            if readable.contains(&name.as_str()) {
                let message = "must be true for a volume of the operator";
                return require(*read_only == Some(true), at("readOnly"), message);
            }
            let is_declared = self.pod.volumes.iter().any(|volume| volume.name == *name);
            require(is_declared, at("name"), "must be one of the template's volumes")
        })
    }
}

fn check_name(field: String, name: &str, is_reserved: fn(&str) -> bool) -> Result<(), Invalid> {
    require(!is_reserved(name), field.clone(), TAKEN)?;
    require(is_dns_label(name), field, "must have 1 to 63 lower-case letters, digits and '-'")
}

fn check_unique<'a>(
    field: &str,
    mut names: impl Iterator<Item = &'a String>,
) -> Result<(), Invalid> {
    let mut seen = BTreeSet::new();
    names.try_for_each(|name| {
        require(seen.insert(name), format!("{field}[{name}]"), "is listed twice: keep one entry")
    })
}
