//! What the leader reports about the DataNodes that groups need.

use metafs_datanodes::ReplicaState;
use metafs_namespace::blocks::Block;
use metafs_namespace::settings::Service;
use metafs_types::Redundancy;

use super::model::{STRIPING, with_group};
use crate::cluster::{Cluster, DEAD_AFTER, Server};
use crate::datanode::{registration, replica};

fn after(cluster: &mut Cluster, seconds: u32) -> Redundancy {
    cluster.run(seconds);
    cluster.known().redundancy().unwrap()
}

/// The DataNodes that must keep their disks, and those that must keep running.
fn needed(cluster: &mut Cluster, seconds: u32) -> (Vec<usize>, Vec<usize>) {
    let known = after(cluster, seconds);
    let (all, uuid) = (0..cluster.datanodes.len(), |at: &usize| &cluster.datanodes[*at].uuid);
    (
        all.clone().filter(|at| known.last_replicas.contains_key(uuid(at))).collect(),
        all.filter(|at| known.groups_without_spare.contains_key(uuid(at))).collect(),
    )
}

#[test]
fn a_group_names_each_datanode_that_it_cannot_lose() {
    let (mut cluster, id) = with_group(5);
    let whole = after(&mut cluster, 2);
    assert_eq!((whole.survives_two, whole.fewest_replicas), (true, None));
    assert_eq!(Vec::from_iter(whole.policies.iter().map(|own| own.id)), [STRIPING.policy]);
    cluster.datanodes[0].kill();
    assert_eq!(needed(&mut cluster, DEAD_AFTER + 5), (vec![], vec![]));
    let lacking = after(&mut cluster, 1);
    assert_eq!((lacking.survives_two, lacking.fewest_replicas), (false, Some(4)));
    cluster.set_service(&[1], Service::Decommission);
    assert_eq!(needed(&mut cluster, 5), (vec![2, 3, 4], vec![]));
    cluster.datanodes[1].kill();
    assert_eq!(needed(&mut cluster, DEAD_AFTER + 5), (vec![2, 3, 4], vec![2, 3, 4]));
    cluster.datanodes[2].kill();
    assert_eq!(needed(&mut cluster, DEAD_AFTER + 5), (vec![0, 1, 2, 3, 4], vec![]));
    cluster.delete(id);
    assert_eq!(needed(&mut cluster, 5), (vec![], vec![]));
    assert_eq!(after(&mut cluster, 1).policies, []);
}

#[test]
fn restarts_use_up_the_spare_of_an_open_group_whose_writer_is_idle() {
    let mut cluster = Cluster::new(6);
    let id = cluster.begin_group(&[0, 1, 2, 3, 4]);
    let group = cluster.stored(id).unwrap().block.block;
    for (id, datanode) in (id..).zip(&mut cluster.datanodes[..4]) {
        datanode.store(replica(Block { id, ..group }, ReplicaState::BeingWritten));
    }
    for at in [0, 1] {
        assert_eq!(needed(&mut cluster, 5), (vec![], vec![]));
        cluster.datanodes[at].kill();
        cluster.datanodes[at].is_down = false;
    }
    assert_eq!(needed(&mut cluster, 5), (vec![2, 3, 4], vec![2, 3, 4]));
    assert_eq!(after(&mut cluster, 1).fewest_replicas, None);
}

#[test]
fn an_open_group_is_checked_after_a_restart_although_many_blocks_wait() {
    let mut cluster = Cluster::new(6);
    let others = Vec::from_iter((0..9000).map(|_| cluster.write(1, &[5], false)));
    let id = cluster.begin_group(&[0, 1, 2, 3, 4]);
    let group = cluster.stored(id).unwrap().block.block;
    for (id, datanode) in (id..).zip(&mut cluster.datanodes[..4]) {
        datanode.store(replica(Block { id, ..group }, ReplicaState::BeingWritten));
    }
    cluster.run(15);
    cluster.back_up();
    others.into_iter().for_each(|id| cluster.delete(id));
    for at in [0, 1] {
        assert_eq!(needed(&mut cluster, 5).1, [0; 0]);
        cluster.datanodes[at].kill();
        cluster.datanodes[at].is_down = false;
    }
    assert_eq!(cluster.status().waiting_for_backup, 9000);
    // This queues them. A step takes 4,096 in the order of their ids, and groups have the highest.
    cluster.back_up();
    assert_eq!(needed(&mut cluster, 2).1, [2, 3, 4]);
}

#[test]
fn a_datanode_that_may_have_moved_before_its_first_byte_is_no_spare() {
    let mut cluster = Cluster::new(6);
    let id = cluster.begin_group(&[0, 1, 2, 3, 4]);
    for at in [4, 3] {
        assert_eq!(needed(&mut cluster, 5).1, [0; 0]);
        cluster.datanodes[at].kill();
        cluster.datanodes[at].is_down = false;
    }
    assert_eq!(needed(&mut cluster, 5).1, [0, 1, 2]);
    // The next leader cannot tell which DataNodes have restarted.
    cluster.elect(1);
    assert_eq!(needed(&mut cluster, 20).1, [0, 1, 2, 3, 4]);
    let group = cluster.stored(id).unwrap().block.block;
    for (id, datanode) in (id..).zip(&mut cluster.datanodes[..4]) {
        datanode.store(replica(Block { id, ..group }, ReplicaState::BeingWritten));
    }
    assert_eq!(needed(&mut cluster, 5).1, [0; 0]);
}

#[test]
fn a_writer_survives_neither_two_datanodes_nor_a_rack_with_one_that_may_have_moved() {
    let mut cluster = Cluster::new(5);
    cluster.set_racks("aabbc");
    cluster.run(20);
    cluster.begin_group(&[0, 1, 2, 3, 4]);
    for survives in [true, false] {
        let known = after(&mut cluster, 5);
        assert_eq!((known.survives_two, known.survives_rack), (survives, survives));
        cluster.datanodes[4].kill();
        cluster.datanodes[4].is_down = false;
    }
}

#[test]
fn a_restarted_leader_keeps_each_datanode_of_a_writer_from_its_registration_on() {
    let mut cluster = Cluster::new(5);
    cluster.begin_group(&[0, 1, 2, 3, 4]);
    cluster.datanodes.iter_mut().for_each(|own| own.kill());
    cluster.servers[1] = Server::default();
    cluster.elect(1);
    for at in 0..5 {
        let registration = registration(&cluster.datanodes[at].uuid, at);
        cluster.known().register(registration, cluster.now).unwrap();
        // Only the first heartbeat names the disks.
        assert_eq!(needed(&mut cluster, 12).1, Vec::from_iter(0..=at));
        cluster.datanodes[at].is_down = false;
        cluster.heartbeat(at, 1, true);
        assert_eq!(needed(&mut cluster, 20).1, Vec::from_iter(0..=at));
    }
}

#[test]
fn two_racks_are_too_few_for_a_group_to_survive_one() {
    let (mut cluster, _) = with_group(5);
    cluster.set_racks("aaabb");
    assert!(!after(&mut cluster, 20).survives_rack);
    cluster.set_racks("aacbb");
    assert!(after(&mut cluster, 20).survives_rack);
}
