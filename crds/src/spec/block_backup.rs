//! `spec.backup.blocks` and `spec.tablestore.blocks`.

use metafs_namespace::settings::MIN_BANDWIDTH;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::stores::{AzureContainer, GcsBucket, S3Bucket};

/// Backup of the blocks on DataNodes to an object store.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct BlockBackup {
    /// Whether the servers upload every finished block while the mode is AsyncUpload. Existing
    /// objects stay and are read in any case. To stop the uploads, set it to false: the operator
    /// keeps an enabled block backup that disappears from the resource.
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
}
