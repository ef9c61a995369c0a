//! Kubernetes Events about a cluster.

use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};

use k8s_openapi::api::core::v1::ObjectReference;
use kube::Client;
use kube::runtime::events::{self, Event, EventType, Reporter};
use tracing::warn;

use crate::convert::sentence;

/// The API server accepts no messages with many more bytes.
const MAX_MESSAGE: usize = 1000;
/// Number of recent messages whose repetition is counted in their first event.
const REMEMBERED: usize = 256;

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

/// Gives each message its own event. The recorder of `kube` takes all events with the same reason
/// for repetitions, and keeps only the first text.
pub struct Recorder {
    client: Client,
    reporter: Reporter,
    /// The newest message comes first.
    by_message: Mutex<VecDeque<(String, events::Recorder)>>,
}

impl Recorder {
    pub fn new(client: Client, reporter: Reporter) -> Self {
        Self { client, reporter, by_message: Mutex::default() }
    }

    fn of(&self, message: &str) -> events::Recorder {
        let mut recent = self.by_message.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, recorder)) = recent.iter().find(|(known, _)| known == message) {
            return recorder.clone();
        }
        let recorder = events::Recorder::new(self.client.clone(), self.reporter.clone());
        recent.push_front((message.to_owned(), recorder.clone()));
        recent.truncate(REMEMBERED);
        recorder
    }
}

/// Publishes events. Errors are only logged, because nothing depends on events.
pub async fn publish(recorder: &Recorder, object: &ObjectReference, events: &[ClusterEvent]) {
    for ClusterEvent { warning, reason, action, message } in events {
        let message = &message[..message.floor_char_boundary(MAX_MESSAGE)];
        let event = Event {
            type_: if *warning { EventType::Warning } else { EventType::Normal },
            reason: (*reason).to_owned(),
            note: Some(message.to_owned()),
            action: (*action).to_owned(),
            secondary: None,
        };
        if let Err(error) = recorder.of(message).publish(&event, object).await {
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake_api::FakeApi;
    use crate::validate::tests::resource;
    use kube::Resource;

    #[tokio::test]
    async fn only_the_same_message_counts_as_a_repetition() {
        let api = FakeApi::default();
        let recorder = Recorder::new(api.client(), "test".into());
        let events = ["demo-0", "demo-1", "demo-0"]
            .map(|leader| ClusterEvent::normal("LeaderChanged", "Observe", leader));
        publish(&recorder, &resource(Default::default()).object_ref(&()), &events).await;
        let writes = api.writes();
        let methods: Vec<_> = writes.iter().filter_map(|write| write.split(' ').next()).collect();
        assert_eq!(methods, ["POST", "POST", "PATCH"]);
    }
}
