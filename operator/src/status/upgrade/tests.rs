use k8s_openapi::jiff::Timestamp;
use metafs_admin_api::Format;
use metafs_crds::{MetadataClusterSpec, MetadataClusterStatus};

use super::events::changes;
use crate::decide::decide;
use crate::decide::tests::upgrade::{servers, upgraded};
use crate::status::tests::condition_of;
use crate::status::{Blockers, status};
use crate::validate::tests::valid;
use crate::view::View;

fn status_at(view: &View, last: Option<&MetadataClusterStatus>, now: i64) -> MetadataClusterStatus {
    let mut spec = MetadataClusterSpec::default();
    spec.limits.min_block_size_bytes = Some(512);
    let now = Timestamp::from_second(now).unwrap();
    status(&valid(spec), view, &decide(view), &Blockers::default(), last, now)
}

#[test]
fn the_time_of_the_raise_stays_until_a_server_fails() {
    let raise_time = |status: &MetadataClusterStatus| {
        Some(status.format_version.clone()?.raise_time?.0.as_second())
    };
    let mut view = upgraded();
    let first = status_at(&view, None, 100);
    assert_eq!(raise_time(&first), Some(86_500));
    assert_eq!(raise_time(&status_at(&view, Some(&first), 200)), Some(86_500));
    let mut restarted = view.clone();
    restarted.upgrade.healthy_for = None;
    assert_eq!(raise_time(&status_at(&restarted, Some(&first), 200)), Some(86_600));
    view.members[3].server = None;
    assert_eq!(raise_time(&status_at(&view, Some(&first), 200)), Some(86_500), "a missed answer");
    view.members[3].pod.as_mut().unwrap().ready = false;
    let failed = status_at(&view, Some(&first), 200);
    assert_eq!(raise_time(&failed), None);
    assert!(condition_of(&failed, "FormatCurrent").message.contains("demo-read-0 does not answer"));
}

#[test]
fn conditions_and_events_follow_the_raise() {
    let reasons = |last, new| -> Vec<_> { changes(last, new).iter().map(|e| e.reason).collect() };
    let mut view = upgraded();
    view.upgrade.healthy_for = None;
    let before = status_at(&view, None, 100);
    assert_eq!(condition_of(&before, "Ready").status, "True");
    assert!(condition_of(&before, "FeaturesAvailable").message.contains("needs format version 4"));
    assert_eq!(reasons(None, &before), ["FormatRaiseScheduled", "FormatTooLow"]);
    assert!(reasons(Some(&before), &before).is_empty());

    servers(&mut view).for_each(|server| server.format_version = Format::V4);
    let after = status_at(&view, Some(&before), 200);
    for type_ in ["FormatCurrent", "FeaturesAvailable", "OldOperatorsLockedOut"] {
        assert_eq!(condition_of(&after, type_).status, "True", "{type_}");
    }
    assert_eq!(reasons(Some(&before), &after), ["FormatRaised"]);
}
