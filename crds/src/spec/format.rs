//! `spec.formatVersion`: when the operator raises the format version.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};

/// When the operator raises the format version.
///
/// The schema has no defaults here. A default would look like a choice of the user, and replace the
/// value that the operator has kept.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct FormatVersion {
    /// Seconds for which all servers must have run a new image in good health before the raise.
    /// 0: as soon as all are ready. Default: 86400. A longer time stays in force if the field is
    /// removed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 31536000))]
    pub raise_after_seconds: Option<u32>,

    /// Highest format version that the operator gives the cluster, also a new one. It never lowers
    /// the version. The pin stays in force if the field is removed: set it to 0 to lift it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 1000))]
    #[x_kube(validation = Rule::new("self == 0 || self >= 3").message(
        "spec.formatVersion.pin must be 0 (no pin) or at least 3"
    ))]
    pub pin: Option<u32>,
}

impl FormatVersion {
    /// Default of [`Self::raise_after_seconds`].
    pub const DEFAULT_RAISE_AFTER_SECONDS: u32 = 24 * 60 * 60;
}
