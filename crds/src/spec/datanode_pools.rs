//! `spec.dataNodes.pools` and `spec.dataNodes.balancer`.

use k8s_openapi::api::core::v1::ResourceRequirements;
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::datanodes::{default_disks, default_size};
use super::{Scheduling, SecretValue, default_replicas, default_true};
use crate::quantity::quantity_schema;

/// DataNodes with the same disks, resources and placement.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
#[x_kube(
    validation = Rule::new("!self.name.contains('datanode')")
        .message(
            "a name in spec.dataNodes.pools must not contain 'datanode': the volumes of another \
             MetadataCluster may have the resulting names"
        )
        .field_path(".name"),
    validation = Rule::new(
        "self.storage.map(s, s.disks) == oldSelf.storage.map(s, s.disks) && \
         self.storage.map(s, s.type) == oldSelf.storage.map(s, s.type)"
    )
        .message(
            "in spec.dataNodes.pools, the number, order and types of a pool's disks cannot \
             change: give the pool another name, and its blocks move to the new disks"
        )
        .field_path(".storage"),
)]
#[non_exhaustive]
pub struct DataNodePool {
    /// The pods are NAME-datanode-POOL-0 and so on. NAME and POOL can have 42 characters together.
    /// Another name is another pool, to which all blocks move.
    #[schemars(length(min = 1, max = 41), regex(pattern = r"^[a-z]([-a-z0-9]*[a-z0-9])?$"))]
    pub name: String,

    /// Number of DataNodes in the pool. Lowering it decommissions those with the highest numbers.
    #[serde(default = "default_replicas")]
    #[schemars(range(min = 0, max = 256))]
    pub replicas: i32,

    /// The volumes of each DataNode in the pool, at most 24 in all. Their number, order and types
    /// cannot change.
    #[serde(default = "default_storage")]
    #[schemars(length(min = 1, max = 8))]
    pub storage: Vec<PoolStorage>,

    /// CPU and memory of each DataNode in the pool. Default: spec.dataNodes.resources.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resources: Option<ResourceRequirements>,

    /// Which nodes the pool runs on. Default: spec.dataNodes.scheduling.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scheduling: Option<Scheduling>,
}

/// Volumes of one kind.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct PoolStorage {
    /// The storage type, by which storage policies choose volumes. Files without a policy need DISK.
    #[serde(default, rename = "type")]
    pub type_: StorageType,

    /// Number of these volumes of each DataNode.
    #[serde(default = "default_disks")]
    #[schemars(range(min = 1, max = 24))]
    pub disks: u8,

    /// Size of each volume, at least 2Gi. Smaller volumes grow if the storage class allows it.
    #[serde(default = "default_size")]
    #[schemars(schema_with = "quantity_schema")]
    pub size: Quantity,

    /// Storage class of new volumes. Default: the default class of the Kubernetes cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253), regex(pattern = r"^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$"))]
    pub storage_class_name: Option<String>,
}

/// A storage type of HDFS.
#[derive(
    Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, JsonSchema,
)]
#[serde(rename_all = "UPPERCASE")]
#[non_exhaustive]
pub enum StorageType {
    /// For files with the default policy HOT, whatever the hardware is.
    #[default]
    Disk,
    /// For the policies ONE_SSD and ALL_SSD.
    Ssd,
    /// For the policies WARM and COLD.
    Archive,
    /// For the policy ALL_NVDIMM.
    Nvdimm,
}

impl StorageType {
    /// The name that Hadoop uses.
    pub fn name(self) -> &'static str {
        match self {
            Self::Disk => "DISK",
            Self::Ssd => "SSD",
            Self::Archive => "ARCHIVE",
            Self::Nvdimm => "NVDIMM",
        }
    }
}

/// Hadoop's Balancer, which moves blocks from fuller DataNodes to emptier ones.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Balancer {
    /// Whether the operator runs the Balancer. False also stops a running one.
    #[serde(default = "default_true")]
    pub enabled: bool,

    /// Percentage points by which the used share of a DataNode may differ from the cluster's.
    #[serde(default = "default_threshold")]
    #[schemars(range(min = 1, max = 100))]
    pub threshold_percent: u8,

    /// CPU and memory of the Balancer. Default: spec.dataNodes.resources.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resources: Option<ResourceRequirements>,

    /// Kerberos principal of a superuser, such as hdfs@EXAMPLE.COM. Required with Kerberos.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 512))]
    pub principal: Option<String>,

    /// Secret with the keytab of the principal. Default key: keytab. Required with Kerberos.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keytab_secret: Option<SecretValue>,
}

fn default_storage() -> Vec<PoolStorage> {
    vec![PoolStorage::default()]
}
fn default_threshold() -> u8 {
    10
}

impl Default for DataNodePool {
    fn default() -> Self {
        Self {
            name: String::new(),
            replicas: default_replicas(),
            storage: default_storage(),
            resources: None,
            scheduling: None,
        }
    }
}

impl Default for PoolStorage {
    fn default() -> Self {
        Self {
            type_: StorageType::Disk,
            disks: default_disks(),
            size: default_size(),
            storage_class_name: None,
        }
    }
}

impl Default for Balancer {
    fn default() -> Self {
        Self {
            enabled: true,
            threshold_percent: default_threshold(),
            resources: None,
            principal: None,
            keytab_secret: None,
        }
    }
}
