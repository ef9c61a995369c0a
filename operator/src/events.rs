//! Kubernetes Events about a cluster.

use k8s_openapi::api::core::v1::ObjectReference;
use kube::runtime::events::{Event, EventType, Recorder};
use tracing::warn;

use crate::convert::sentence;

/// The API server accepts no longer messages.
const MAX_MESSAGE: usize = 1000;

/// An event that is not published yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterEvent {
    pub warning: bool,
    /// In CamelCase, for programs.
    pub reason: &'static str,
    /// What the operator did, in CamelCase.
    pub action: &'static str,
    /// Whole sentences, for users.
    pub message: String,
}

impl ClusterEvent {
    pub fn normal(reason: &'static str, action: &'static str, message: impl Into<String>) -> Self {
        Self { warning: false, reason, action, message: sentence(message) }
    }

    pub fn warning(reason: &'static str, action: &'static str, message: impl Into<String>) -> Self {
        Self { warning: true, reason, action, message: sentence(message) }
    }
}

/// Publishes events. Errors are only logged, because nothing depends on events.
pub async fn publish(recorder: &Recorder, object: &ObjectReference, events: &[ClusterEvent]) {
    for ClusterEvent { warning, reason, action, message } in events {
        let event = Event {
            type_: if *warning { EventType::Warning } else { EventType::Normal },
            reason: (*reason).to_owned(),
            note: Some(message.chars().take(MAX_MESSAGE).collect()),
            action: (*action).to_owned(),
            secondary: None,
        };
        if let Err(error) = recorder.publish(&event, object).await {
            warn!(
                cluster = object.name,
                namespace = object.namespace,
                reason,
                %error,
                "publishing an event failed"
            );
        }
    }
}
