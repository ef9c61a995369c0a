//! `spec.templates`: what a user adds to the pods, Services and volume claims of a cluster.
//!
//! The parts of a pod have types of their own, with a subset of Kubernetes' fields. So a new field
//! of Kubernetes gives no privilege before someone has listed it here.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Additions to the objects that the operator makes.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Templates {
    /// Labels and annotations of all pods. A change restarts the pods one by one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pods: Option<MetadataTemplate>,

    /// Labels and annotations of all Services. A change restarts nothing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub services: Option<ServiceTemplate>,

    /// Labels and annotations of all volume claims, also of existing ones. A change restarts
    /// nothing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub claims: Option<MetadataTemplate>,

    /// Additions to the pods of servers and read replicas. A change restarts them one by one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub servers: Option<PodTemplate>,

    /// Additions to the pods of the DataNodes of all pools. A change restarts them one by one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data_nodes: Option<PodTemplate>,

    /// Additions to the pods of the block backup's workers. A change replaces them one by one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub workers: Option<PodTemplate>,

    /// Additions to the pod that checks a new image of the servers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image_check: Option<PodTemplate>,

    /// Additions to the pod of the Balancer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub balancer: Option<PodTemplate>,
}

/// Labels and annotations.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct MetadataTemplate {
    /// Additional labels.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,

    /// Additional annotations.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,
}

/// Additions to Services.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct ServiceTemplate {
    /// Labels and annotations.
    #[serde(flatten)]
    pub metadata: MetadataTemplate,

    /// External IP addresses of the Service NAME-active. Needs the chart's
    /// allowPrivilegedTemplates.
    #[serde(default, skip_serializing_if = "Vec::is_empty", rename = "externalIPs")]
    pub external_ips: Vec<String>,
}

/// Additions to one kind of pods.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct PodTemplate {
    /// Labels and annotations, which win over those for all pods.
    #[serde(flatten)]
    pub metadata: MetadataTemplate,

    /// Environment variables of the main container.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub env: Vec<TemplateVariable>,

    /// Options of the JVM, such as -Xmx2g. Only for dataNodes and balancer.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub java_options: Vec<String>,

    /// Additional volumes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub volumes: Vec<TemplateVolume>,

    /// Where the main container mounts the additional volumes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub volume_mounts: Vec<TemplateMount>,

    /// Containers that start before the main container, and stop after it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 8))]
    pub sidecars: Vec<Sidecar>,

    /// Uses the node's network. Needs the chart's allowPrivilegedTemplates.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host_network: Option<bool>,

    /// Uses the node's PID namespace. Needs the chart's allowPrivilegedTemplates.
    #[serde(default, skip_serializing_if = "Option::is_none", rename = "hostPID")]
    pub host_pid: Option<bool>,

    /// Uses the node's IPC namespace. Needs the chart's allowPrivilegedTemplates.
    #[serde(default, skip_serializing_if = "Option::is_none", rename = "hostIPC")]
    pub host_ipc: Option<bool>,
}

/// Declares types that have some of the fields of a type of Kubernetes, in the same JSON form.
macro_rules! subsets {
    ($($name:ident of $original:literal {
        $($field:ident: $type:ty),*
    } optional {
        $($optional:ident: $optional_type:ty),* $(,)?
    })*) => {$(
        #[doc = concat!("The accepted fields of Kubernetes' ", $original, ".")]
        #[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
        #[serde(rename_all = "camelCase")]
        #[non_exhaustive]
        pub struct $name {
            $(
                /// As in Kubernetes.
                pub $field: $type,
            )*
            $(
                /// As in Kubernetes.
                #[serde(default, skip_serializing_if = "Option::is_none")]
                pub $optional: Option<$optional_type>,
            )*
        }
    )*};
}

subsets! {
    TemplateVariable of "EnvVar" { name: String } optional {
        value: String, value_from: VariableSource,
    }
    VariableSource of "EnvVarSource" {} optional {
        config_map_key_ref: KeySource, secret_key_ref: KeySource, field_ref: FieldSource,
    }
    KeySource of "SecretKeySelector" { name: String, key: String } optional { optional: bool }
    FieldSource of "ObjectFieldSelector" { field_path: String } optional {}

    TemplateVolume of "Volume" { name: String } optional {
        empty_dir: EmptyDirSource, config_map: ConfigMapSource, secret: SecretSource,
        persistent_volume_claim: ClaimSource, host_path: HostPathSource,
    }
    EmptyDirSource of "EmptyDirVolumeSource" {} optional { medium: String, size_limit: Quantity }
    ConfigMapSource of "ConfigMapVolumeSource" { name: String } optional {
        default_mode: i32, optional: bool,
    }
    SecretSource of "SecretVolumeSource" { secret_name: String } optional {
        default_mode: i32, optional: bool,
    }
    ClaimSource of "PersistentVolumeClaimVolumeSource" { claim_name: String } optional {}
    HostPathSource of "HostPathVolumeSource" { path: String } optional { r#type: String }
    TemplateMount of "VolumeMount" { name: String, mount_path: String } optional {
        sub_path: String, read_only: bool,
    }

    Sidecar of "Container" { name: String, image: String } optional {
        image_pull_policy: String, command: Vec<String>, args: Vec<String>,
        env: Vec<TemplateVariable>, ports: Vec<SidecarPort>, resources: SidecarResources,
        volume_mounts: Vec<TemplateMount>, security_context: SidecarSecurity,
    }
    SidecarPort of "ContainerPort" { container_port: i32 } optional {
        name: String, protocol: String, host_port: i32,
    }
    SidecarResources of "ResourceRequirements" {} optional {
        requests: BTreeMap<String, Quantity>, limits: BTreeMap<String, Quantity>,
    }
    SidecarSecurity of "SecurityContext" {} optional {
        run_as_user: i64, run_as_group: i64, run_as_non_root: bool,
        read_only_root_filesystem: bool, allow_privilege_escalation: bool, privileged: bool,
        capabilities: SidecarCapabilities,
    }
    SidecarCapabilities of "Capabilities" {} optional { add: Vec<String>, drop: Vec<String> }
}
