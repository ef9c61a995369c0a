//! Decommissioning and maintenance.

use metafs_datanodes::AdminState::{
    Decommissioned, Decommissioning, EnteringMaintenance, InMaintenance,
};
use metafs_datanodes::ReplicaState;
use metafs_datanodes::losses::{Obstacle, Premises};
use metafs_namespace::settings::Service;

use super::model::{FULL, internal, with_group};
use crate::cluster::{Cluster, DEAD_AFTER};
use crate::datanode::{Datanode, replica};
use crate::scenarios::admin_state;

#[test]
fn a_decommission_waits_until_each_of_its_indices_has_another_datanode() {
    let (mut cluster, id) = with_group(5);
    cluster.double(id, 0, 3);
    cluster.set_service(&[3], Service::Decommission);
    cluster.run(40);
    assert_eq!((admin_state(&cluster, 3), cluster.commands), (Decommissioning, 0));
    cluster.datanodes.push(Datanode::new(5, 0));
    cluster.run(15);
    assert_eq!((admin_state(&cluster, 3), cluster.holders(id + 3)), (Decommissioned, vec![3, 5]));
}

#[test]
fn a_decommission_saves_what_is_left_of_a_missing_group() {
    let (mut cluster, id) = with_group(6);
    (0..3).for_each(|at| cluster.datanodes[at].kill());
    cluster.run(DEAD_AFTER + 1);
    cluster.set_service(&[3], Service::Decommission);
    cluster.run(10);
    assert_eq!((admin_state(&cluster, 3), cluster.holders(id + 3)), (Decommissioned, vec![3, 5]));
}

#[test]
fn maintenance_copies_only_to_keep_a_spare_index() {
    let (mut cluster, _) = with_group(7);
    for (datanode, copies) in [(0, 0), (1, 1)] {
        cluster.set_service(&[datanode], Service::Maintenance);
        cluster.run(10);
        assert_eq!((admin_state(&cluster, datanode), cluster.commands), (InMaintenance, copies));
        assert_eq!(cluster.status().under_replicated, 0);
    }
}

#[test]
fn a_second_maintenance_begins_only_when_the_spare_exists() {
    let (mut cluster, id) = with_group(6);
    cluster.set_service(&[0], Service::Maintenance);
    cluster.run(10);
    cluster.set_service(&[1], Service::Maintenance);
    cluster.has_slow_disks = true;
    cluster.stall(10);
    assert_eq!([0, 1].map(|at| admin_state(&cluster, at)), [InMaintenance, EnteringMaintenance]);
    cluster.run(5);
    assert!((id..id + 2).any(|own| cluster.holders(own).contains(&5)));
    assert_eq!(admin_state(&cluster, 1), InMaintenance);
}

#[test]
fn maintenance_waits_if_the_group_would_be_unreadable() {
    let (mut cluster, _) = with_group(5);
    for (datanode, state) in [(0, InMaintenance), (1, InMaintenance), (2, EnteringMaintenance)] {
        cluster.set_service(&[datanode], Service::Maintenance);
        cluster.run(5);
        assert_eq!(admin_state(&cluster, datanode), state);
    }
}

#[test]
fn an_open_group_holds_up_a_decommission_and_the_maintenance_that_would_fail_its_writer() {
    let mut cluster = Cluster::new(8);
    let id = cluster.begin_group(&[0, 1, 2, 3, 4]);
    let group = cluster.stored(id).unwrap().block.block;
    let places = Vec::from_iter((0..5_u8).zip(0..5_usize));
    for &(index, at) in &places {
        cluster.datanodes[at].store(replica(internal(group, index), ReplicaState::BeingWritten));
    }
    cluster.set_service(&[0], Service::Decommission);
    cluster.set_service(&[1], Service::Maintenance);
    cluster.run(5);
    assert_eq!([0, 1].map(|at| admin_state(&cluster, at)), [Decommissioning, InMaintenance]);
    cluster.set_service(&[2], Service::Maintenance);
    cluster.run(5);
    assert_eq!((admin_state(&cluster, 2), cluster.commands), (EnteringMaintenance, 0));
    cluster.finish_group(id, FULL, &places);
    cluster.run(15);
    assert_eq!([0, 2].map(|at| admin_state(&cluster, at)), [Decommissioned, InMaintenance]);
}

#[test]
fn a_writer_keeps_the_datanodes_that_have_got_no_byte_yet() {
    let mut cluster = Cluster::new(9);
    let id = cluster.begin_group(&[0, 1, 2, 3, 4]);
    cluster.run(3);
    cluster.set_service(&[4, 8], Service::Decommission);
    cluster.set_service(&[2, 3], Service::Maintenance);
    let states = |cluster: &Cluster| [2, 4, 8].map(|at| admin_state(cluster, at));
    for next_leader in [1, 2] {
        cluster.run(20);
        assert_eq!(states(&cluster), [EnteringMaintenance, Decommissioning, Decommissioned]);
        let row = cluster.stored(id).unwrap().block;
        assert!(cluster.known().holds_up_leaving(&row, 1, 3, cluster.now));
        cluster.elect(next_leader);
    }
    cluster.finish_group(id, 10, &[(0, 0), (3, 3), (4, 4)]);
    cluster.run(30);
    assert_eq!(states(&cluster), [InMaintenance, Decommissioned, Decommissioned]);
}

#[test]
fn only_the_writer_that_would_fail_is_listed_as_holding_up_a_maintenance() {
    let mut cluster = Cluster::new(7);
    cluster.run(3);
    let groups = [[0, 1, 2, 3, 4], [2, 3, 4, 5, 6]].map(|own| cluster.begin_group(&own));
    cluster.run(3);
    cluster.set_service(&[0, 1, 2], Service::Maintenance);
    cluster.run(10);
    assert_eq!(admin_state(&cluster, 2), EnteringMaintenance);
    let rows = groups.map(|id| cluster.stored(id).unwrap().block);
    let listed = rows.map(|row| cluster.known().holds_up_leaving(&row, 1, 3, cluster.now));
    assert_eq!(listed, [true, false]);
}

#[test]
fn restarted_datanodes_of_an_open_group_do_not_allow_a_further_maintenance() {
    let mut cluster = Cluster::new(5);
    let id = cluster.begin_group(&[0, 1, 2, 3, 4]);
    let group = cluster.stored(id).unwrap().block.block;
    for (index, datanode) in (0..).zip(&mut cluster.datanodes) {
        datanode.store(replica(internal(group, index), ReplicaState::BeingWritten));
    }
    for (at, expected) in [InMaintenance, InMaintenance, EnteringMaintenance].iter().enumerate() {
        cluster.run(5);
        cluster.set_service(&[at], Service::Maintenance);
        cluster.run(5);
        assert_eq!(admin_state(&cluster, at), *expected, "{at}");
        cluster.datanodes[at].kill();
        cluster.datanodes[at].is_down = false;
        cluster.set_service(&[at], Service::InService);
    }
}

#[test]
fn a_returning_datanode_is_no_spare_of_a_writer_before_its_report() {
    for (has_restarted, expected) in [(true, EnteringMaintenance), (false, InMaintenance)] {
        let mut cluster = Cluster::new(5);
        let id = cluster.begin_group(&[0, 1, 2, 3, 4]);
        let group = cluster.stored(id).unwrap().block.block;
        for (index, datanode) in (0..).zip(&mut cluster.datanodes) {
            datanode.store(replica(internal(group, index), ReplicaState::BeingWritten));
        }
        cluster.run(5);
        cluster.datanodes[0].kill();
        cluster.datanodes[0].is_down = false;
        let before = cluster.datanodes[1].disk.clone();
        cluster.datanodes[1].kill();
        if !has_restarted {
            cluster.datanodes[1].disk = before;
        }
        cluster.run(35);
        cluster.set_service(&[2], Service::Maintenance);
        cluster.run(5);
        // Without the answer, it has no lease for a report.
        cluster.datanodes[1].is_down = false;
        cluster.heartbeat(1, cluster.leader, false);
        cluster.datanodes[1].is_down = true;
        cluster.run(5);
        assert_eq!(admin_state(&cluster, 2), EnteringMaintenance);
        cluster.datanodes[1].is_down = false;
        cluster.run(5);
        assert_eq!(admin_state(&cluster, 2), expected);
    }
}

#[test]
fn servers_that_have_restarted_still_expect_a_datanode_in_maintenance() {
    let (mut cluster, group) = with_group(5);
    let ids = [group, cluster.write(2, &[0, 1], false)];
    cluster.set_service(&[0], Service::Maintenance);
    cluster.run(10);
    cluster.datanodes[..3].iter_mut().for_each(|own| own.kill());
    cluster.reset(cluster.rows.clone());
    for (service, is_expected) in [(Service::Maintenance, true), (Service::InService, false)] {
        cluster.set_service(&[0], service);
        cluster.run(2 * DEAD_AFTER);
        for stored in ids.map(|id| cluster.stored(id).unwrap()) {
            let (known, now) = (cluster.known(), cluster.now);
            assert_eq!(known.may_return(&stored.block, 2, now), is_expected);
            let lost = known.lost_file(&cluster.view(), stored.file, Premises::default(), now);
            assert_eq!(
                lost.unwrap().unwrap().obstacle(),
                is_expected.then_some(Obstacle::Datanode)
            );
        }
    }
}
