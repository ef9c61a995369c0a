//! The messages with which a caller reads the event log.

use serde::{Deserialize, Serialize};

/// The position of a change in the history of a namespace.
///
/// In JSON it is a string: txids exceed 2^53, so JavaScript and `jq` would round a number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Txid(pub u64);

impl From<Txid> for String {
    fn from(txid: Txid) -> Self {
        txid.0.to_string()
    }
}

impl TryFrom<String> for Txid {
    type Error = std::num::ParseIntError;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        text.parse().map(Self)
    }
}

/// Where a reader starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum EventsFrom {
    /// With the oldest event that the log keeps.
    Oldest,
    /// With the next change.
    Now,
    /// After this txid. The answer is [`crate::ErrorCode::Conflict`] if events are missing.
    After(Txid),
}

/// Asks for the next events.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct EventsRequest {
    /// Where the events start.
    pub from: EventsFrom,
    /// Selects the events at or below this path, and those that create, rename or delete one of
    /// its ancestors.
    pub path: String,
}

/// The selected events of a range of txids.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Events {
    /// The range ends with this txid. The next request continues after it.
    pub last: Txid,
    /// The newest txid of the namespace.
    pub newest: Txid,
    /// The events in their order. Those of one txid are never split between answers.
    pub events: Vec<EventLine>,
}

/// An event. `docs/use/events.md` lists the types and their fields.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EventLine {
    /// The change that has caused the event.
    pub txid: Txid,
    /// Whether the next event has the same txid.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub more: bool,
    /// For example `create`.
    #[serde(rename = "type")]
    pub kind: String,
    /// The fields of that type. A caller can pass on those that a later release adds.
    #[serde(flatten)]
    pub fields: serde_json::Map<String, serde_json::Value>,
}
