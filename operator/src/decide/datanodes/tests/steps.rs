use std::time::Duration;

use metafs_namespace::settings::{HostSettings, Service};

use super::simulator::{Simulator, blocks, host, leader, name, slot};
use crate::decide::datanodes::{new_settings, next};
use crate::decide::{DataNodeStep, Reason, Step, decide};
use crate::status::tests::ready_cluster;
use crate::view::datanodes::{DataNodesView, Outage};

/// Three DataNodes, of which the last one is decommissioned.
fn decommissioned() -> Simulator {
    let mut simulator = Simulator::ready(3);
    simulator.wanted[0] = 2;
    assert_eq!((simulator.reconcile(), simulator.reconcile()), (None, None));
    simulator.advance(2);
    simulator
}

/// Asserts that there is a step, and that each of the changes prevents it.
fn assert_prevented(view: &DataNodesView, changes: &[fn(&mut DataNodesView)]) {
    assert!(next(view).step.is_some());
    for (number, change) in changes.iter().enumerate() {
        let mut view = view.clone();
        change(&mut view);
        assert_eq!(next(&view).step, None, "change {number}");
    }
}

#[test]
fn a_decommissioned_datanode_loses_its_pod_and_then_its_volumes() {
    let mut simulator = decommissioned();
    let delete = DataNodeStep::DeleteVolumes { pod: name(2), uids: vec![name(2)] };
    assert_eq!(simulator.settle(), [DataNodeStep::Shrink { pool: String::new(), to: 2 }, delete]);
    assert!(simulator.is_excluded(2), "the servers would count its replicas again");
}

#[test]
fn a_pod_stays_while_the_leader_may_not_know_all_blocks() {
    assert_prevented(
        &decommissioned().view(),
        &[
            |view| view.authoritative = false,
            |view| view.leader = None,
            |view| leader(view).blocks = None,
            |view| leader(view).datanodes[2].reported = false,
            |view| blocks(view).paused = true,
            |view| blocks(view).from_future = 1,
        ],
    );
}

#[test]
fn volumes_stay_while_they_may_have_a_last_replica() {
    let mut simulator = decommissioned();
    simulator.reconcile();
    simulator.advance(2);
    assert_prevented(
        &simulator.view(),
        &[
            |view| view.authoritative = false,
            |view| leader(view).datanodes.truncate(2),
            |view| blocks(view).missing = 1,
            |view| blocks(view).orphaned = 1,
            |view| blocks(view).waiting_for_backup = 1,
        ],
    );
}

#[test]
fn a_pod_that_never_had_a_volume_leaves_whatever_the_blocks_need() {
    let mut view = decommissioned().view();
    leader(&mut view).datanodes.truncate(2);
    blocks(&mut view).under_replicated = 1;
    view.nodes[2].unbound = true;
    assert_prevented(&view, &[|view| view.nodes[2].unbound = false]);
}

#[test]
fn an_unknown_pod_that_cannot_start_leaves_unless_blocks_are_missing() {
    let mut view = decommissioned().view();
    leader(&mut view).datanodes.truncate(2);
    blocks(&mut view).under_replicated = 1;
    let pod = view.nodes[2].pod.as_mut().unwrap();
    (pod.ready, pod.unready_for) = (false, crate::view::STARTING);
    pod.start_error = Some("no such image".into());
    let starts = |view: &mut DataNodesView| view.nodes[2].pod.as_mut().unwrap().start_error = None;
    assert_prevented(
        &view,
        &[starts, |view| blocks(view).missing = 1, |view| leader(view).blocks = None],
    );

    leader(&mut view).datanodes.clear();
    leader(&mut view).blocks = None;
    assert_prevented(&view, &[starts]);
}

#[test]
fn a_name_is_not_recommissioned_while_its_removed_datanode_counts_as_live() {
    let mut simulator = decommissioned();
    simulator.settle();
    simulator.wanted[0] = 3;
    simulator.reconcile();
    assert!(simulator.is_excluded(2));
    simulator.settle();
    assert!(!simulator.is_excluded(2));
}

#[test]
fn settings_keep_other_hosts_maintenance_and_the_rack_of_a_missing_pod() {
    let mut simulator = Simulator::ready(3);
    assert_eq!(simulator.settings.hosts[&host(1)].rack.as_deref(), Some("/zone-1"));
    let other = HostSettings { rack: Some("/far".into()), service: Service::Decommission };
    simulator.settings.hosts.insert("elsewhere".into(), other);
    simulator.settings.hosts.get_mut(&host(0)).unwrap().service = Service::Maintenance;
    simulator.node(1).pod = None;
    assert_eq!(new_settings(&simulator.view()), None);
}

#[test]
fn a_template_that_cannot_start_stops_the_rollout_until_the_next_one() {
    let mut simulator = Simulator::ready(3);
    simulator.template += 1;
    simulator.reconcile();
    simulator.advance(2);
    let mut view = simulator.view();
    view.nodes[2].pod.as_mut().unwrap().start_error = Some("no image".into());
    assert_eq!((next(&view).reason, next(&view).step), (Reason::PodStuck, None));
    view.nodes[2].pod.as_mut().unwrap().outdated = true;
    assert!(next(&view).message.starts_with("Restarting demo-datanode-2"));
}

#[test]
fn pods_that_serve_but_fail_their_probe_get_the_next_template_one_by_one() {
    let mut view = Simulator::ready(3).view();
    for pod in view.nodes.iter_mut().filter_map(|node| node.pod.as_mut()) {
        (pod.ready, pod.unready_for, pod.outdated) = (false, crate::view::STARTING, true);
    }
    assert_prevented(&view, &[|view| view.nodes[2].pod = None]);
}

/// Three outdated pods that started long ago. `lacking` has the ordinal and the server of each
/// report that is missing.
fn outdated_without_reports(lacking: &[(u32, usize)]) -> DataNodesView {
    let mut simulator = Simulator::ready(3);
    simulator.template += 1;
    for &(ordinal, server) in lacking {
        simulator.node(ordinal).reports[server] = None;
    }
    let mut view = simulator.view();
    for pod in view.nodes.iter_mut().filter_map(|node| node.pod.as_mut()) {
        pod.ready_for = crate::view::STARTING;
    }
    view
}

fn restarted(view: &DataNodesView) -> Option<u32> {
    match next(view).step? {
        Step::DataNodes(DataNodeStep::Restart { pod, .. }) => Some(slot(&pod)),
        step => panic!("{step:?} is no restart"),
    }
}

#[test]
fn ready_pods_that_do_not_report_to_the_same_server_are_restarted_first() {
    for server in 0..3 {
        let view = outdated_without_reports(&[(0, server), (1, server)]);
        assert_eq!(restarted(&view), Some(1), "server {server}");
    }
}

#[test]
fn a_rollout_waits_for_reports_that_may_still_come() {
    assert_prevented(
        &outdated_without_reports(&[(0, 2), (1, 2)]),
        &[
            |view| view.leader = None,
            |view| view.settled_servers.retain(|server| server != "demo-2"),
            |view| view.nodes[1].pod = None,
            |view| view.nodes[1].pod.as_mut().unwrap().terminating = true,
            |view| {
                let pod = view.nodes[1].pod.as_mut().unwrap();
                (pod.outdated, pod.ready_for) = (false, Duration::ZERO);
            },
        ],
    );
}

#[test]
fn stale_datanodes_are_not_restarted_while_a_server_sends_readers_to_them() {
    let mut view = outdated_without_reports(&[]);
    leader(&mut view).datanodes[..2].iter_mut().for_each(|known| known.last_contact_ms = 60_000);
    assert_eq!(restarted(&view), None);
    leader(&mut view).datanodes[..2].iter_mut().for_each(|known| known.live = false);
    assert_eq!(restarted(&view), Some(1));
}

#[test]
fn no_restart_takes_a_second_datanode_from_a_server() {
    for bits in 0..512_u32 {
        let missing = (0..9_u32).filter(|&bit| (bits >> bit) & 1 == 1);
        let lacking: Vec<(u32, usize)> = missing.map(|bit| (bit / 3, bit as usize % 3)).collect();
        let Some(node) = restarted(&outdated_without_reports(&lacking)) else { continue };
        let loses_nothing = |&(_, server): &(u32, usize)| lacking.contains(&(node, server));
        assert!(lacking.iter().all(loses_nothing), "{node} restarts without {lacking:?}");
    }
}

/// Three DataNodes, of which the last one has lost its node. No block needs it.
fn lost() -> DataNodesView {
    let mut simulator = Simulator::ready(3);
    (simulator.node(2).lost_for, simulator.node(2).is_needed) = (Some(100), false);
    simulator.view()
}

fn replaced_claims(view: &DataNodesView) -> Vec<String> {
    match next(view).step {
        Some(Step::DataNodes(DataNodeStep::Replace { claims, .. })) => claims,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_lost_datanode_is_replaced_only_if_no_block_can_need_it() {
    assert_eq!(replaced_claims(&lost()), [name(2)]);
    assert_prevented(
        &lost(),
        &[
            |view| view.node_loss_grace = Duration::from_secs(101),
            |view| view.authoritative = false,
            |view| blocks(view).missing = 1,
            |view| blocks(view).paused = true,
            |view| leader(view).blocks = None,
            |view| leader(view).datanodes[2].live = true,
            |view| leader(view).checking = true,
            |view| leader(view).datanodes[2].replicas = 1_000_000,
            |view| leader(view).datanodes[1].last_contact_ms = 40_000,
            |view| {
                leader(view).settings.hosts.entry(host(2)).or_default().service =
                    Service::Maintenance
            },
            |view| {
                leader(view).datanodes.pop();
                view.settled_servers.clear();
            },
        ],
    );
}

#[test]
fn a_lost_datanode_is_replaced_while_a_server_is_down() {
    let mut cluster = ready_cluster();
    cluster.set_unreachable(2, true);
    let mut view = cluster.view();
    view.datanodes = Some(lost());
    assert!(matches!(decide(&view).step, Some(Step::DataNodes(DataNodeStep::Replace { .. }))));
}

#[test]
fn disks_that_never_worked_are_not_replaced() {
    let mut view = lost();
    let claim_age = Duration::from_secs(500);
    view.nodes[2].outage = Outage { disks_unusable: true, claim_age, ..Outage::default() };
    view.nodes[2].pod.as_mut().unwrap().unready_for = Duration::from_secs(100);
    assert_prevented(
        &view,
        &[
            |view| view.nodes[2].outage.claim_age = Duration::from_secs(50),
            |view| view.node_loss_grace = Duration::from_secs(101),
        ],
    );
}

#[test]
fn only_the_disk_that_cannot_be_mounted_is_replaced() {
    let mut view = lost();
    let (unmountable, claim_age) = (vec!["b".into()], Duration::from_secs(500));
    view.nodes[2].claims = vec!["a".into(), "b".into()];
    view.nodes[2].outage = Outage { unmountable, claim_age, ..Outage::default() };
    view.nodes[2].pod.as_mut().unwrap().unready_for = Duration::from_secs(100);
    assert_eq!(replaced_claims(&view), ["b"]);
    assert_prevented(
        &view,
        &[
            |view| blocks(view).missing = 1,
            |view| view.nodes[2].outage.claim_age = Duration::from_secs(50),
            |view| view.node_loss_grace = Duration::from_secs(101),
        ],
    );
    blocks(&mut view).missing = 1;
    view.nodes[2].given_up = vec!["b".into()];
    assert_eq!(replaced_claims(&view), ["b"]);
}

#[test]
fn a_person_gives_up_all_volumes_of_a_lost_datanode_or_one_of_a_running_one() {
    let mut view = lost();
    blocks(&mut view).missing = 1;
    let stalled = next(&view);
    assert_eq!(stalled.reason, Reason::DataNodeLost);
    assert!(stalled.message.contains("annotate pvc disk0-demo-datanode-2 metafs.dev/replace="));
    view.nodes[2].claims = vec!["a".into(), "b".into()];
    view.nodes[2].given_up = vec!["a".into()];
    assert_eq!(replaced_claims(&view), ["a", "b"]);
    view.nodes[2].outage = Outage::default();
    assert_eq!(replaced_claims(&view), ["a"]);
}

#[test]
fn a_dead_datanode_moves_with_its_network_volumes() {
    let mut view = lost();
    view.nodes[2].outage.volume_node_gone_for = None;
    blocks(&mut view).missing = 1;
    assert!(matches!(next(&view).step, Some(Step::DataNodes(DataNodeStep::Move { .. }))));
    assert_prevented(&view, &[|view| leader(view).datanodes[2].live = true]);
}
