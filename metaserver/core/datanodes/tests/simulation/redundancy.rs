//! What the leader reports about needed replicas.

use metafs_namespace::settings::Service;
use metafs_types::Redundancy;

use crate::cluster::{Cluster, DEAD_AFTER};

fn after(cluster: &mut Cluster, seconds: u32) -> Redundancy {
    cluster.run(seconds);
    cluster.known().redundancy().unwrap()
}

fn wipe(cluster: &mut Cluster, number: usize) {
    cluster.datanodes[number] = cluster.datanodes[number].wiped(number, 1);
}

#[test]
fn each_leader_names_the_datanode_with_a_last_replica_until_there_is_a_second() {
    let mut cluster = Cluster::new(3);
    let id = cluster.write(1, &[1], false);
    cluster.write(3, &[0, 1, 2], false);
    let first = after(&mut cluster, 5);
    assert_eq!(first.last_replicas, [(cluster.datanodes[1].uuid.clone(), id)].into());
    assert_eq!((first.fewest_replicas, first.survives_two), (None, true));
    cluster.elect(1);
    assert_eq!(after(&mut cluster, 5), first);
    cluster.set_replication(id, 2);
    let copied = after(&mut cluster, 10);
    assert!(copied.last_replicas.is_empty() && !copied.survives_two, "{copied:?}");
    cluster.delete(id);
    assert!(after(&mut cluster, 5).survives_two);
}

#[test]
fn an_empty_disk_shows_from_its_registration_until_the_copies_are_made() {
    let mut cluster = Cluster::new(3);
    let id = cluster.write(3, &[0, 1, 2], false);
    cluster.run(5);
    wipe(&mut cluster, 0);
    cluster.heartbeat(0, 0, true);
    assert!(cluster.known().is_checking(cluster.now));
    let lacking = after(&mut cluster, 1);
    assert_eq!((lacking.fewest_replicas, lacking.under_replicated), (Some(2), vec![id]));
    assert_eq!(after(&mut cluster, 40).fewest_replicas, None);
}

#[test]
fn the_last_replica_of_an_open_block_is_named() {
    let mut cluster = Cluster::new(3);
    let id = cluster.write(2, &[0, 1], true);
    // Safe mode keeps the block from being recovered.
    cluster.manage(metafs_namespace::command::BlockOp::SetSafeMode(true));
    assert_eq!(after(&mut cluster, 5).last_replicas, [].into());
    wipe(&mut cluster, 0);
    let found = after(&mut cluster, 5);
    assert_eq!(found.last_replicas, [(cluster.datanodes[1].uuid.clone(), id)].into());
    assert_eq!(found.fewest_replicas, None);
}

#[test]
fn replicas_on_dead_and_leaving_datanodes_do_not_count() {
    let mut cluster = Cluster::new(3);
    let (lost, last) = (cluster.write(1, &[0], false), cluster.write(3, &[0, 1, 2], false));
    cluster.run(5);
    cluster.datanodes[0].kill();
    cluster.configure(1, |host| host.service = Service::Decommission);
    let found = after(&mut cluster, DEAD_AFTER + 5);
    let uuid = |number: usize| cluster.datanodes[number].uuid.clone();
    assert_eq!(found.last_replicas, [(uuid(0), lost), (uuid(2), last)].into());
    assert_eq!((found.fewest_replicas, found.missing), (Some(1), vec![lost]));
}

#[test]
fn a_rack_can_be_lost_only_when_all_blocks_are_in_another_one_too() {
    let mut cluster = Cluster::new(3);
    cluster.write(2, &[0, 1], false);
    assert!(!after(&mut cluster, 5).survives_rack);
    cluster.configure(2, |host| host.rack = Some("/other".into()));
    assert!(!after(&mut cluster, 1).survives_rack);
    assert!(after(&mut cluster, 20).survives_rack);
}
