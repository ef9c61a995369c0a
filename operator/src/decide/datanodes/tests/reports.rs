use super::simulator::{Simulator, blocks, host};
use crate::decide::{Reason, Step, decide};
use crate::names::Group;
use crate::status::tests::ready_cluster;
use crate::view::View;
use crate::view::datanodes::DataNodesView;

/// A rollout restarted demo-2 an hour ago. The first DataNode has not reported to it.
fn waiting() -> View {
    let mut cluster = ready_cluster();
    cluster.leader = cluster.volumes.get(&0).map(|volume| volume.node);
    let mut view = cluster.view();
    for member in &mut view.members {
        let is_restarted = member.name == "demo-2";
        member.pod.as_mut().unwrap().outdated = !is_restarted;
        member.server.as_mut().unwrap().uptime_seconds = if is_restarted { 3_600 } else { 9_000 };
    }
    view.datanodes = Some(Simulator::ready(3).view());
    set_reported(&mut view, false);
    view
}

fn datanodes(view: &mut View) -> &mut DataNodesView {
    view.datanodes.as_mut().unwrap()
}

fn set_reported(view: &mut View, reported: bool) {
    datanodes(view).servers.get_mut("demo-2").unwrap().datanodes[0].reported = reported;
}

fn restarts_a_server(view: &View) -> bool {
    matches!(decide(view).step, Some(Step::Restart { .. }))
}

#[test]
fn a_rollout_of_servers_comes_first_and_waits_for_the_reports_that_it_names() {
    let mut view = waiting();
    datanodes(&mut view).nodes[0].pod.as_mut().unwrap().outdated = true;
    let decision = decide(&view);
    assert_eq!((decision.step, decision.reason), (None, Reason::Rolling));
    let names = format!("demo-2 lacks the block reports of 1 of 3 DataNodes: {}", host(0));
    assert!(decision.message.contains(&names), "{}", decision.message);
    set_reported(&mut view, true);
    blocks(datanodes(&mut view)).missing = 1;
    assert!(restarts_a_server(&view));
}

#[test]
fn the_leader_hands_over_only_after_the_reports() {
    let mut view = waiting();
    view.members[1].pod.as_mut().unwrap().outdated = false;
    assert_eq!(decide(&view).step, None);
    set_reported(&mut view, true);
    assert!(matches!(decide(&view).step, Some(Step::TransferLeader { .. })));
}

#[test]
fn a_rollout_waits_while_the_leader_does_not_list_its_datanodes() {
    let mut view = waiting();
    datanodes(&mut view).leader = None;
    assert_eq!(decide(&view).step, None);
}

#[test]
fn an_older_template_an_older_release_and_a_longer_uptime_are_not_awaited() {
    let changes: [fn(&mut View); 3] = [
        |view| view.members[2].pod.as_mut().unwrap().outdated = true,
        |view| view.members[2].server.as_mut().unwrap().version = "0.0.9".into(),
        |view| view.members[1].server.as_mut().unwrap().uptime_seconds = 60,
    ];
    for (number, change) in changes.iter().enumerate() {
        let mut view = waiting();
        change(&mut view);
        assert!(restarts_a_server(&view), "change {number}");
    }
}

/// Sets for each server whether its pod is outdated, and its uptime in seconds.
fn with_servers(servers: [(bool, u64); 3]) -> View {
    let mut view = waiting();
    for (member, (outdated, uptime_seconds)) in view.members.iter_mut().zip(servers) {
        member.pod.as_mut().unwrap().outdated = outdated;
        member.server.as_mut().unwrap().uptime_seconds = uptime_seconds;
    }
    view
}

#[test]
fn a_revert_in_mid_rollout_does_not_wait_for_the_server_that_lacks_reports() {
    // Before and after demo-2 has returned to the former template.
    for lacking in [(true, 3_600), (false, 60)] {
        let view = with_servers([(false, 9_000), (true, 1_800), lacking]);
        assert!(restarts_a_server(&view), "{lacking:?}");
    }
}

#[test]
fn a_revert_of_a_finished_rollout_never_waits() {
    for uptime in [9_000, 90_000, 90_000_000] {
        let mut view = with_servers([(true, uptime), (true, uptime), (false, 60)]);
        assert!(!restarts_a_server(&view));
        view.rolled_back = vec![Group::Voters];
        assert!(restarts_a_server(&view), "{uptime}");
    }
}

#[test]
fn in_a_revert_the_leader_hands_over_to_a_server_with_the_reports() {
    let mut view = with_servers([(true, 1_800), (false, 60), (false, 9_000)]);
    set_reported(&mut view, true);
    datanodes(&mut view).servers.get_mut("demo-1").unwrap().datanodes[0].reported = false;
    let step = decide(&view).step;
    assert!(
        matches!(&step, Some(Step::TransferLeader { name, .. }) if name == "demo-2"),
        "{step:?}"
    );
}

#[test]
fn a_datanode_that_may_need_its_new_template_to_connect_is_awaited_only_for_a_while() {
    let mut view = waiting();
    datanodes(&mut view).servers.get_mut("demo-2").unwrap().datanodes.remove(0);
    assert_eq!(decide(&view).step, None);
    datanodes(&mut view).nodes[0].pod.as_mut().unwrap().outdated = true;
    assert!(restarts_a_server(&view));
    datanodes(&mut view).settled_servers.clear();
    assert_eq!(decide(&view).step, None);
}
