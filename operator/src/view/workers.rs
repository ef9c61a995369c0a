//! The observed state of the declared workers of the block backup.

use std::collections::BTreeMap;

use super::PodView;

#[derive(Clone, Debug, Default)]
pub struct WorkersView {
    pub wanted: usize,
    /// The pods that are not being deleted, by their names.
    pub pods: BTreeMap<String, PodView>,
    /// The Deployment has only pods of its present template.
    pub is_rolled_out: bool,
    /// Why Kubernetes refuses the objects or the pods.
    pub error: Option<String>,
}
