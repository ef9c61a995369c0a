//! Events about upgrades, from the differences of two statuses.

use metafs_crds::{MetadataClusterStatus, condition};

use crate::events::ClusterEvent;
use crate::status::condition::find_condition;

pub fn changes(
    previous: Option<&MetadataClusterStatus>,
    current: &MetadataClusterStatus,
) -> Vec<ClusterEvent> {
    // The message of a condition, if it is new and has one of these reasons.
    let news = |type_, reasons: &[&str]| {
        let new = find_condition(current, type_).filter(|new| reasons.contains(&&*new.reason))?;
        let old = previous.and_then(|previous| find_condition(previous, type_));
        old.is_none_or(|old| old.message != new.message).then_some(&new.message)
    };
    let events = [
        news(condition::IMAGE_ACCEPTED, &["ImageRefused", "PodStuck"])
            .map(|message| ClusterEvent::warning("ImageRefused", "CheckImage", message)),
        previous.and_then(|previous| version_event(previous, current)),
        news(condition::FORMAT_CURRENT, &["WaitingForTime"])
            .map(|message| ClusterEvent::normal("FormatRaiseScheduled", "Wait", message)),
        previous.and_then(|previous| raise_event(previous, current)),
        news(condition::FEATURES_AVAILABLE, &["FormatTooLow"])
            .map(|message| ClusterEvent::warning("FormatTooLow", "Wait", message)),
    ];
    events.into_iter().flatten().collect()
}

fn version_event(
    previous: &MetadataClusterStatus,
    current: &MetadataClusterStatus,
) -> Option<ClusterEvent> {
    let old = previous.version.as_ref()?;
    let new = current.version.as_ref().filter(|new| *new != old)?;
    let format = current.format_version.as_ref()?.current;
    let message = format!(
        "The oldest server runs metafs {new}, before {old}. The format version is {format}."
    );
    Some(ClusterEvent::normal("VersionChanged", "Observe", message))
}

fn raise_event(
    previous: &MetadataClusterStatus,
    current: &MetadataClusterStatus,
) -> Option<ClusterEvent> {
    let old = previous.format_version.as_ref()?.current;
    let new = Some(current.format_version.as_ref()?.current).filter(|new| *new > old)?;
    let message = format!(
        "The format version was raised from {old} to {new}, with metafs {}. Releases that do not \
         support it cannot run this cluster any more.",
        current.version.as_ref()?
    );
    Some(ClusterEvent::normal("FormatRaised", "RaiseFormat", message))
}
