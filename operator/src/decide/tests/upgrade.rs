//! Tests of new images, and of the raise of the format version.

use std::time::Duration;

use metafs_admin_api::{Build, Format, FormatRange, Status};

use super::{formed, run_until_ready};
use crate::decide::simulator::Simulator;
use crate::decide::{Housekeeping, Reason, Step, decide, format};
use crate::view::View;
use crate::view::upgrade::{ImageAnswer, NextImage};
use crate::view::workers::WorkersView;

const DAY: Duration = Duration::from_secs(86_400);
const RAISE: Option<Step> = Some(Step::RaiseFormat { to: Format::V4 });

/// Returns three voters and a read replica at format version 3, whose raise is due.
pub(crate) fn upgraded() -> View {
    let mut simulator = formed(3);
    simulator.read_replicas_wanted = 1;
    run_until_ready(&mut simulator);
    let mut view = simulator.view();
    servers(&mut view).for_each(|server| server.supported_formats.newest = Format::V4);
    (view.upgrade.raise_after, view.upgrade.healthy_for) = (DAY, Some(DAY));
    view
}

pub(crate) fn servers(view: &mut View) -> impl Iterator<Item = &mut Status> {
    view.members.iter_mut().filter_map(|member| member.server.as_mut())
}

fn declare(view: &mut View, answer: ImageAnswer) {
    view.upgrade.next_image = Some(NextImage { name: "x:2".into(), answer });
}

fn supporting(oldest: u32, newest: u32) -> ImageAnswer {
    let formats = FormatRange { oldest: Format(oldest), newest: Format(newest) };
    ImageAnswer::Server(Build { version: "1.2.3".into(), commit: None, formats })
}

fn new_lock(view: &View) -> Option<Format> {
    decide(view).housekeeping.into_iter().find_map(|task| match task {
        Housekeeping::Lock { format } => Some(format),
        _ => None,
    })
}

#[test]
fn the_format_is_raised_only_after_all_members_were_healthy_for_the_whole_time() {
    assert_eq!(decide(&upgraded()).step, RAISE);
    let prevents = |what: &str, change: fn(&mut View)| {
        let mut view = upgraded();
        change(&mut view);
        assert_ne!(decide(&view).step, RAISE, "{what}");
    };
    prevents("a shorter time", |view| view.upgrade.healthy_for = Some(DAY / 2));
    prevents("a pruned status", |view| {
        (view.upgrade.raise_after, view.upgrade.healthy_for) = (Duration::ZERO, None);
    });
    prevents("a pin", |view| view.upgrade.pin = Some(Format::V3));
    prevents("an absent read replica", |view| view.members[3].server = None);
    prevents("an old read replica", |view| {
        servers(view).last().unwrap().supported_formats = FormatRange::default();
    });
    prevents("an old worker", |view| {
        let pods = [("worker".to_owned(), view.members[0].pod.clone().unwrap())].into();
        view.workers = Some(WorkersView { wanted: 1, pods, is_rolled_out: false, error: None });
    });
    prevents("a wanted rollback", |view| declare(view, ImageAnswer::Pending));
    prevents("an accepted rollback", |view| view.template_observed = false);
    prevents("a running rollback", |view| view.members[1].pod.as_mut().unwrap().outdated = true);
}

#[test]
fn a_new_cluster_gets_the_newest_format_that_operator_servers_and_pin_allow() {
    let mut view = upgraded();
    servers(&mut view).for_each(|server| server.supported_formats.newest = Format(99));
    assert_eq!(format::first(&view), Format::NEWEST);
    view.upgrade.pin = Some(Format::V3);
    assert_eq!(format::first(&view), Format::V3);
    assert_eq!(format::first(&formed(3).view()), Format::V3);
}

#[test]
fn the_replacement_of_a_lost_cluster_gets_its_format() {
    let mut view = upgraded();
    view.record.stands_in_for = Some("lost".into());
    assert_eq!(format::first(&view), Format::V3);
    (view.upgrade.lock, view.upgrade.pin) = (Format::V4, Some(Format::V3));
    assert_eq!(format::first(&view), Format::V4);
}

#[test]
fn an_interrupted_formation_gets_its_format_before_its_settings() {
    let mut view = upgraded();
    servers(&mut view).for_each(|server| server.settings_generation = None);
    (view.upgrade.lock, view.upgrade.healthy_for) = (Format::V4, None);
    let decision = decide(&view);
    assert_eq!(decision.step, RAISE);
    assert!(!decision.housekeeping.contains(&Housekeeping::PutSettings));
}

#[test]
fn the_lock_follows_the_servers_and_is_lowered_only_with_a_leader() {
    let mut view = upgraded();
    view.upgrade.healthy_for = None;
    assert_eq!(new_lock(&view), None);

    let mut raised = view.clone();
    servers(&mut raised).last().unwrap().format_version = Format::V4;
    assert_eq!(new_lock(&raised), Some(Format::V4));

    view.upgrade.lock = Format::V4;
    assert_eq!(new_lock(&view), Some(Format::V3));
    view.members.iter_mut().take(3).for_each(|voter| voter.server = None);
    assert_eq!(new_lock(&view), None);
}

#[test]
fn a_cluster_with_an_unknown_format_is_only_locked() {
    let mut view = upgraded();
    servers(&mut view).for_each(|server| server.format_version = Format(99));
    view.members[1].pod.as_mut().unwrap().outdated = true;
    let decision = decide(&view);
    assert_eq!((decision.reason, decision.step), (Reason::OperatorTooOld, None));
    assert_eq!(decision.housekeeping, [Housekeeping::Lock { format: Format(99) }]);
}

#[test]
fn an_image_is_accepted_only_if_it_supports_the_format() {
    let mut view = upgraded();
    servers(&mut view).for_each(|server| server.format_version = Format::V4);
    view.members[1].pod.as_mut().unwrap().outdated = true;
    for (answer, reason, text, accepted) in [
        (supporting(4, 5), Reason::CheckingImage, "x:2", true),
        (ImageAnswer::Pending, Reason::CheckingImage, "x:2", false),
        (supporting(3, 3), Reason::ImageRefused, "up to 3, and the cluster has 4", false),
        (supporting(5, 6), Reason::ImageRefused, "too new", false),
        (ImageAnswer::Unversioned, Reason::ImageRefused, "before 0.1.0", false),
        (ImageAnswer::Other("does not end".into()), Reason::ImageRefused, "does not end", false),
        (ImageAnswer::Stuck("no node".into()), Reason::PodStuck, "no node", false),
    ] {
        declare(&mut view, answer);
        let decision = decide(&view);
        assert_eq!((decision.reason, decision.step), (reason, None), "{text}");
        assert!(decision.message.contains(text), "{}", decision.message);
        assert_eq!(decision.housekeeping.contains(&Housekeeping::AcceptImage), accepted, "{text}");
    }
}

#[test]
fn an_old_image_is_refused_while_no_server_answers() {
    let mut view = upgraded();
    view.members.iter_mut().for_each(|member| member.server = None);
    declare(&mut view, supporting(3, 3));
    for (lock, last, accepted) in [(3, 3, true), (4, 3, false), (3, 4, false)] {
        (view.upgrade.lock, view.upgrade.last_format) = (Format(lock), Format(last));
        assert_eq!(decide(&view).housekeeping.contains(&Housekeeping::AcceptImage), accepted);
    }
}

#[test]
fn no_cluster_is_formed_with_a_format_that_lacks_its_backup() {
    let mut simulator = Simulator::new(3);
    (0..5).for_each(|_| simulator.tick());
    let mut view = simulator.view();
    view.upgrade.lowest_first = Format::V4;
    let decision = decide(&view);
    assert_eq!((decision.reason, decision.step), (Reason::FormatTooLow, None));
    // The user declares a newer image.
    view.members[0].pod.as_mut().unwrap().outdated = true;
    assert!(matches!(decide(&view).step, Some(Step::Restart { .. })));
    servers(&mut view).for_each(|server| server.supported_formats.newest = Format::V4);
    assert!(matches!(decide(&view).step, Some(Step::RecordFormation { .. })));
}
