//! `spec.events`: the log of changes that inotify reads.

use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::quantity::quantity_schema;

/// How many events the servers keep.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Events {
    /// Space for events on each server's volume, such as 1Gi, and at least 64Ki. The oldest events
    /// are deleted first. 0 turns inotify off.
    #[schemars(schema_with = "quantity_schema")]
    pub max_size: Quantity,
}
