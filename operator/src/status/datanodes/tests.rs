use k8s_openapi::jiff::Timestamp;
use metafs_admin_api::{BlocksStatus, DatanodeStatus};
use metafs_crds::{DataNodes, MetadataClusterStatus};

use crate::decide::datanodes::tests::simulator::{Simulator, blocks, leader};
use crate::decide::datanodes::tests::spec;
use crate::decide::decide;
use crate::status::datanodes::events::changes;
use crate::status::tests::{condition_of, ready_cluster};
use crate::status::{Blockers, status};
use crate::validate::tests::valid;
use crate::view::View;
use crate::view::datanodes::DataNodesView;

fn status_of(datanodes: &DataNodesView) -> MetadataClusterStatus {
    let view = View { datanodes: Some(datanodes.clone()), ..ready_cluster().view() };
    let cluster = valid(spec(DataNodes::default()));
    status(&cluster, &view, &decide(&view), &Blockers::default(), None, Timestamp::UNIX_EPOCH)
}

fn events(before: &MetadataClusterStatus, after: &MetadataClusterStatus) -> Vec<&'static str> {
    changes(Some(before), after).iter().map(|event| event.reason).collect()
}

#[test]
fn the_cluster_is_ready_only_when_all_servers_have_all_reports() {
    let mut simulator = Simulator::ready(3);
    assert_eq!(condition_of(&status_of(&simulator.view()), "Ready").status, "True");
    simulator.node(1).reports[2] = None;
    let status = status_of(&simulator.view());
    let ready = condition_of(&status, "Ready");
    assert_eq!(ready.status, "False");
    assert_eq!(ready.message, "demo-datanode-1 has not reported its blocks to demo-2.");
    assert_eq!(status.data_nodes.unwrap().ready, "2/3");
}

#[test]
fn datanodes_elsewhere_are_shown_and_removed_pods_are_not() {
    let mut simulator = Simulator::ready(3);
    simulator.wanted[0] = 2;
    simulator.settle();
    let mut view = simulator.view();
    let other = DatanodeStatus { host_name: "far".into(), live: true, ..Default::default() };
    leader(&mut view).datanodes.push(other);
    let live = status_of(&view);
    leader(&mut view).datanodes[3].live = false;
    let dead = status_of(&view);
    let shown = dead.data_nodes.as_ref().unwrap();
    assert_eq!((shown.live, shown.dead, shown.capacity_bytes), (2, 1, 200));
    assert_eq!(condition_of(&dead, "DataNodesReady").reason, "Dead");
    assert_eq!(events(&live, &dead), ["DataNodeDead"]);
    assert_eq!(events(&dead, &live), ["DataNodeBack"]);
}

#[test]
fn each_problem_of_blocks_has_a_condition_and_one_event() {
    let mut view = Simulator::ready(3).view();
    let (healthy, none) = (status_of(&view), BlocksStatus::default());
    let ahead = "DeletingAheadOfBackup";
    for (counts, type_, value, event) in [
        (BlocksStatus { missing: 1, ..none }, "BlocksHealthy", "False", "MissingBlocks"),
        (BlocksStatus { corrupt: 1, ..none }, "BlocksHealthy", "False", "CorruptReplicas"),
        (BlocksStatus { orphaned: 1, ..none }, "OrphanedBlocks", "True", "OrphanedBlocks"),
        (BlocksStatus { from_future: 1, ..none }, "BlocksFromFuture", "True", "BlocksFromFuture"),
        (BlocksStatus { deleting_ahead_of_backup: true, ..none }, ahead, "True", ahead),
    ] {
        *blocks(&mut view) = counts;
        let status = status_of(&view);
        assert_ne!(condition_of(&healthy, type_).status, value);
        assert_eq!(condition_of(&status, type_).status, value);
        assert_eq!(events(&healthy, &status), [event]);
        assert_eq!(events(&status, &status), [""; 0]);
    }
}

#[test]
fn a_failed_disk_is_reported_while_the_cluster_stays_ready() {
    let mut view = Simulator::ready(3).view();
    let healthy = status_of(&view);
    leader(&mut view).datanodes[1].failed_volumes = 2;
    let failed = status_of(&view);
    assert!(condition_of(&failed, "DisksHealthy").message.contains("2 on demo-datanode-1"));
    assert_eq!(condition_of(&failed, "Ready").status, "True");
    assert_eq!(events(&healthy, &failed), ["DiskFailed"]);
}
