//! `spec.backup.blocks` and `spec.tablestore.blocks`.

use k8s_openapi::api::core::v1::ResourceRequirements;
use metafs_namespace::settings::{MAX_OPEN_FILES_INTERVAL, MIN_BANDWIDTH};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::stores::{AzureContainer, GcsBucket, S3Bucket};
use super::{Scheduling, default_resources};

/// Backup of the blocks on DataNodes to an object store.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct BlockBackup {
    /// Whether the servers upload the contents of files while the mode is AsyncUpload. Existing
    /// objects stay and are read in any case. To stop the uploads, set it to false: the operator
    /// keeps an enabled block backup that disappears from the resource, and a restored cluster
    /// inherits the one of its backup.
    pub enabled: bool,

    /// A bucket for the blocks in Amazon S3, or in a compatible store such as MinIO.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub s3: Option<S3Bucket>,

    /// A bucket for the blocks in Google Cloud Storage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gcs: Option<GcsBucket>,

    /// A container for the blocks in Azure Blob Storage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub azure: Option<AzureContainer>,

    /// Limit for the block uploads of all servers together, in bytes per second. Default: no limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = MIN_BANDWIDTH))]
    pub max_bytes_per_second: Option<u64>,

    /// Seconds between two backups of the flushed bytes of open files; 0 switches them off. Each
    /// costs a request for every open file that has grown. Default: the last value that was set,
    /// also before a restore; or else 60, but 0 if the block backup began below format version 6.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = MAX_OPEN_FILES_INTERVAL))]
    pub open_files_interval_seconds: Option<u32>,

    /// Whether storage policies free the disks of DataNodes: a stored block of a COLD file keeps no
    /// replica, and one of a WARM file keeps one. status.backup.blocks.tieredTrees shows beforehand
    /// where this applies. With false, the replicas are loaded back. Needs enabled. Default: false,
    /// but a restored cluster inherits tiering, and neither evicts nor loads until this is stated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tiering: Option<bool>,

    /// Seconds between a change of a storage policy and the eviction of replicas. Files that are
    /// written under the policy do not wait. Default: 300.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 31536000))]
    pub eviction_delay_seconds: Option<u32>,

    /// Hours for which an object is kept after no file needs it any more. In any case, it is kept
    /// as long as a restore can need it. Default: the last value that was set, or else 24.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 876000))]
    pub retention_hours: Option<f64>,

    /// Confirms that the cluster may leave a store that can have the only copy of blocks. Its value
    /// must be status.backup.blocks.location. Without it, the uploads cannot end while tiering is
    /// on or blocks are only in the store. A move does not need it. Remove it afterwards.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 1024))]
    pub leave_store: Option<String>,

    /// Stateless pods that upload the blocks and serve them to clients, in the Deployment
    /// NAME-worker. Default: the servers do this work, as they do while no worker is ready.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub workers: Option<BlockWorkers>,
}

/// Pods that move blocks between DataNodes, the store and clients.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct BlockWorkers {
    /// Number of workers. With 0, the servers do the work.
    #[serde(default = "default_workers")]
    #[schemars(range(min = 0, max = 64))]
    pub replicas: u8,

    /// CPU and memory of each worker. A memory limit should be at least 512Mi. A change replaces
    /// the workers one by one.
    #[serde(default = "default_resources")]
    pub resources: ResourceRequirements,

    /// Which nodes the pods run on. By default, workers prefer different nodes and zones. A change
    /// replaces them one by one.
    #[serde(default)]
    pub scheduling: Scheduling,
}

fn default_workers() -> u8 {
    2
}

impl Default for BlockWorkers {
    fn default() -> Self {
        let scheduling = Scheduling::default();
        Self { replicas: default_workers(), resources: default_resources(), scheduling }
    }
}
