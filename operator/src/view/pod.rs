//! The observed state of a pod, of a server or of a DataNode.

use std::time::Duration;

#[derive(Clone, Debug, PartialEq)]
pub struct PodView {
    pub uid: String,
    /// The pod's condition Ready.
    pub ready: bool,
    /// The container runs. Then the server may be part of a quorum although the operator does not
    /// reach it.
    pub running: bool,
    /// The pod is being deleted.
    pub terminating: bool,
    /// The pod has an older template.
    pub outdated: bool,
    pub unready_for: Duration,
    pub ready_for: Duration,
    /// Value of the label [`crate::names::ROLE`].
    pub role: Option<String>,
    /// Value of the annotation [`crate::names::CREDENTIALS_VERSION`].
    pub credentials_version: Option<String>,
    /// Why the pod cannot start.
    pub start_error: Option<String>,
}
