//! The room of blocks whose writes or copies do not finish.

use std::time::Duration;

use metafs_datanodes::{Heartbeat, ReplicaState, StorageReport, placement};

use crate::cluster::Cluster;
use crate::datanode::replica;

#[test]
fn a_deletion_and_a_lease_recovery_release_the_room_of_a_block() {
    for is_deleted in [true, false] {
        let mut cluster = Cluster::new(1);
        let id = cluster.begin(1, &[0]);
        let block_size = cluster.datanodes[0].remaining;
        let request = placement::Request { replicas: 1, block_size, ..Default::default() };
        let pipeline = cluster.stored(id).unwrap().block.pipeline.unwrap();
        cluster.known().reserve(id, &pipeline, block_size);
        cluster.run(2);
        assert!(cluster.known().choose(&request, cluster.now).is_empty());
        match is_deleted {
            true => cluster.delete(id),
            false => cluster.finish(id, &[], true),
        }
        cluster.run(2);
        assert_eq!(cluster.known().choose(&request, cluster.now).len(), 1);
    }
}

#[test]
fn a_failed_copy_releases_the_room_on_its_target() {
    let mut cluster = Cluster::new(2);
    let id = cluster.write(1, &[0], false);
    cluster.run(5);
    let request = placement::Request {
        replicas: 1,
        block_size: cluster.datanodes[1].remaining,
        excluded: vec![cluster.datanodes[0].uuid.clone()],
        ..Default::default()
    };
    let is_reserved = |cluster: &Cluster| cluster.known().choose(&request, cluster.now).is_empty();
    cluster.datanodes[0].kill();
    cluster.set_replication(id, 2);
    cluster.run(3);
    assert!(is_reserved(&cluster));
    // The source becomes stale. The target sends too few heartbeats to end the reservation.
    cluster.now += Duration::from_secs(30);
    cluster.run(2);
    assert!(!is_reserved(&cluster));
    assert_eq!(cluster.holders(id), [0]);
}

#[test]
fn a_copy_is_not_repeated_because_a_busy_leader_sends_it_or_hears_of_it_late() {
    // The DataNode that the leader does not get round to, and in which seconds.
    for (late, silence) in [(0, 1..18), (1, 1..28)] {
        let mut cluster = Cluster::new(2);
        let id = cluster.write(1, &[0], false);
        cluster.run(5);
        cluster.set_replication(id, 2);
        for second in 0..40 {
            cluster.now += Duration::from_secs(1);
            if second >= 28 {
                cluster.work(0, true);
            }
            for datanode in (0..2).filter(|own| *own != late || !silence.contains(&second)) {
                cluster.heartbeat(datanode, 0, true);
                cluster.report(datanode, 0);
            }
            cluster.step(0);
        }
        assert_eq!((cluster.holders(id), cluster.commands), (vec![0, 1], 1), "{late}");
    }
}

#[test]
fn a_copy_times_out_although_its_target_sends_only_lifelines() {
    let mut cluster = Cluster::new(2);
    let id = cluster.write(1, &[0], false);
    cluster.run(5);
    cluster.set_replication(id, 2);
    let (uuid, remaining) = (cluster.datanodes[1].uuid.clone(), cluster.datanodes[1].remaining);
    for _ in 0..80 {
        cluster.now += Duration::from_secs(1);
        cluster.heartbeat(0, 0, true);
        cluster.work(0, false);
        let storage = StorageReport {
            storage: uuid.clone(),
            capacity: remaining,
            remaining,
            ..Default::default()
        };
        let lifeline = Heartbeat { storages: vec![storage], ..Default::default() };
        cluster.known().lifeline(&uuid, lifeline, cluster.now);
        cluster.step(0);
    }
    assert_eq!(cluster.commands, 2);
}

#[test]
fn a_new_block_is_copied_only_when_the_report_of_its_pipeline_is_overdue() {
    let mut cluster = Cluster::new(3);
    cluster.run(5);
    let id = cluster.begin(2, &[0]);
    let request = placement::Request {
        replicas: 1,
        excluded: vec![cluster.datanodes[0].uuid.clone()],
        ..Default::default()
    };
    let late = cluster.known().choose(&request, cluster.now)[0].target();
    cluster.known().reserve(id, &[late], 1);
    cluster.finish(id, &[0], false);
    cluster.run(10);
    assert_eq!(cluster.commands, 0);
    cluster.run(20);
    assert_eq!(cluster.holders(id).len(), 2);
}

#[test]
fn a_long_write_is_copied_only_when_its_last_report_is_overdue() {
    for (is_reported, copies) in [(true, 0), (false, 1)] {
        let mut cluster = Cluster::new(3);
        let id = cluster.begin(2, &[0, 1]);
        let empty = cluster.stored(id).unwrap().block.block;
        cluster.datanodes[1].store(replica(empty, ReplicaState::BeingWritten));
        cluster.run(5);
        cluster.finish(id, &[0], false);
        cluster.run(10);
        assert_eq!(cluster.commands, 0);
        if is_reported {
            let block = cluster.stored(id).unwrap().block.block;
            cluster.send(block, &[1], ReplicaState::Finalized);
        }
        cluster.run(20);
        assert_eq!((cluster.commands, cluster.status().pending_copies), (copies, 0));
    }
}
