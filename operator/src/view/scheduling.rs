//! Whether Kubernetes creates the pods, and where it runs them.

use std::collections::BTreeMap;

#[derive(Clone, Debug, Default)]
pub struct SchedulingView {
    /// The message of the event FailedCreate, if a StatefulSet lacks a pod that is refused.
    pub failed_create: Option<String>,
    /// Why the replacement of a pod with an older template would be refused, by the pod's name.
    pub refused_replacements: BTreeMap<String, String>,
    /// The Kubernetes node of each server's pod.
    pub nodes: BTreeMap<String, String>,
    /// The declared rack labels that no Kubernetes node has.
    pub unknown_rack_labels: Vec<String>,
}
