//! A new leader does not rely on a replica that a slow disk is about to delete.

use metafs_namespace::Format;
use metafs_namespace::settings::Service;

use crate::cluster::Cluster;
use crate::groups::model::FULL;

/// The DataNodes that have the same block.
const PAIR: [usize; 2] = [0, 5];

/// Copies a block, and lets only the leader know which replica the Balancer wants to be deleted.
fn moved_from(source: usize, is_striped: bool, format: Format) -> (Cluster, u64) {
    let mut cluster = Cluster::with_format(6, format);
    let id = match is_striped {
        true => cluster.write_group(FULL, &[0, 1, 2, 3, 4]),
        false => cluster.write(1, &[0], false),
    };
    cluster.run(3);
    let replica = cluster.datanodes[0].disk[&id];
    cluster.datanodes[5].store(replica);
    cluster.report(5, cluster.leader);
    cluster.known().mark_moved(&cluster.datanodes[source].uuid, id, cluster.now);
    cluster.has_slow_disks = true;
    (cluster, id)
}

fn is_told_to_delete(cluster: &Cluster, datanode: usize) -> bool {
    cluster.datanodes[datanode].queue.iter().any(|commands| !commands.delete.is_empty())
}

#[test]
fn later_leaders_delete_the_same_replica() {
    for (is_striped, source) in [false, true].into_iter().flat_map(|own| PAIR.map(|at| (own, at))) {
        let (mut cluster, id) = moved_from(source, is_striped, Format::NEWEST);
        cluster.stall(10);
        assert!(is_told_to_delete(&cluster, source));
        for leader in [1, 2] {
            cluster.elect(leader);
            cluster.stall(10);
            assert_eq!(cluster.status().pending_deletions, 1);
        }
        cluster.run(5);
        assert_eq!(cluster.holders(id), [5 - source]);
        assert_eq!(cluster.view().given_up().unwrap(), []);
    }
}

#[test]
fn a_leader_that_cannot_record_a_deletion_does_not_send_it() {
    let (mut cluster, _) = moved_from(0, true, Format::NEWEST);
    cluster.elect(1);
    cluster.absent = Some(1);
    cluster.stall(10);
    assert_eq!(cluster.servers[0].known.blocks_status().unwrap().pending_deletions, 1);
    assert!(!is_told_to_delete(&cluster, 0));
}

#[test]
fn a_deletion_does_not_rely_on_a_record_whose_removal_may_still_commit() {
    let (mut cluster, id) = moved_from(0, false, Format::NEWEST);
    let replica = cluster.datanodes[0].disk[&id];
    cluster.stall(10);
    cluster.uncommitted = Some(Vec::new());
    cluster.run(5);
    assert_eq!(cluster.holders(id), [5]);

    cluster.datanodes[0].store(replica);
    cluster.report(0, cluster.leader);
    cluster.known().mark_moved(&cluster.datanodes[0].uuid, id, cluster.now);
    cluster.stall(5);
    assert_eq!(cluster.status().pending_deletions, 1);
    for op in cluster.uncommitted.take().unwrap() {
        cluster.manage(op);
    }
    assert_eq!(cluster.view().given_up().unwrap(), []);
    assert!(!is_told_to_delete(&cluster, 0));

    cluster.stall(5);
    assert!(is_told_to_delete(&cluster, 0));
    assert_eq!(cluster.view().given_up().unwrap().len(), 1);
}

#[test]
fn a_record_that_commits_after_the_end_of_its_order_is_removed() {
    let (mut cluster, id) = moved_from(0, false, Format::NEWEST);
    cluster.uncommitted = Some(Vec::new());
    cluster.stall(10);
    assert_eq!(cluster.status().pending_deletions, 1);
    cluster.datanodes[5].kill();
    cluster.run(400);
    assert_eq!(cluster.status().pending_deletions, 0);
    for op in cluster.uncommitted.take().unwrap() {
        cluster.manage(op);
    }
    assert_eq!(cluster.view().given_up().unwrap().len(), 1);
    cluster.run(5);
    assert_eq!(cluster.view().given_up().unwrap(), []);
    assert!(cluster.holders(id).contains(&0));
}

#[test]
fn a_replica_that_may_vanish_is_copied_if_the_other_one_leaves() {
    let (mut cluster, id) = moved_from(0, false, Format::NEWEST);
    cluster.stall(10);
    cluster.datanodes[0].queue.clear();
    cluster.configure(5, |host| host.service = Service::Decommission);
    cluster.elect(1);
    cluster.run(20);
    assert!(matches!(cluster.holders(id)[..], [1..5, 5]));
}

#[test]
fn a_needed_replica_counts_again_if_the_command_was_lost() {
    let (mut cluster, _) = moved_from(0, false, Format::NEWEST);
    cluster.stall(10);
    cluster.datanodes[0].queue.clear();
    cluster.datanodes[1..].iter_mut().for_each(|own| own.kill());
    cluster.elect(1);
    for (seconds, count) in [(290, 1), (20, 0)] {
        cluster.run(seconds);
        let rows = cluster.view().given_up().unwrap().len() as u64;
        assert_eq!((rows, cluster.status().under_replicated), (count, count));
    }
}

#[test]
fn an_older_format_deletes_without_a_record() {
    let (mut cluster, id) = moved_from(0, false, Format::V5);
    cluster.run(10);
    assert_eq!(cluster.holders(id), [5]);
}
