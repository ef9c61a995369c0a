//! `status.formatVersion`: the format version of the cluster, and the time of its raise.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::KubeSchema;
use serde::{Deserialize, Serialize};

/// The format version of the cluster.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct FormatVersionStatus {
    /// Format version in force. Only servers that support it can run the cluster.
    pub current: u32,

    /// Newest format version that all servers support, of those that answer.
    pub supported: u32,

    /// Pin in force, also if spec.formatVersion.pin was removed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pin: Option<u32>,

    /// Start of the wait for the raise. All servers have been healthy since then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub healthy_since: Option<Time>,

    /// When the operator raises the format version, if all servers stay healthy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub raise_time: Option<Time>,
}
