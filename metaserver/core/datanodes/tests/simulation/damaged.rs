//! A new leader and the other members know the replicas that clients have reported as damaged.

use std::cell::Cell;
use std::time::Duration;

use metafs_datanodes::{Replica, ReplicaEvent};
use metafs_namespace::Format;
use metafs_namespace::blocks::Block;
use metafs_namespace::blocks::damaged::DamagedReplica;
use metafs_namespace::command::BlockOp;

use crate::cluster::{Cluster, DEAD_AFTER, Server};
use crate::datanode::Datanode;
use crate::groups::model::with_group;

/// Reports the first replica of a DataNode to the leader, once.
fn report(cluster: &Cluster, at: usize) {
    let datanode = &cluster.datanodes[at];
    let own = datanode.disk.values().next().unwrap();
    let block = Block { id: own.block, generation_stamp: own.generation_stamp, length: own.length };
    assert!(cluster.known().mark_damaged(&datanode.uuid, &block, cluster.now));
}

fn with_ruined_group() -> (Cluster, u64) {
    let (mut cluster, id) = with_group(5);
    (0..3).for_each(|at| report(&cluster, at));
    cluster.run(3);
    assert_eq!(cluster.status().missing, 1);
    (cluster, id)
}

#[test]
fn a_replicated_block_stays_missing_after_a_failover_from_format_6_on() {
    for (format, missing) in [(Format::V5, 0), (Format::V6, 1)] {
        let mut cluster = Cluster::with_format(2, format);
        cluster.write(1, &[0], false);
        cluster.run(15);
        report(&cluster, 0);
        cluster.run(3);
        cluster.elect(cluster.leader + 1);
        cluster.step(cluster.leader);
        assert_eq!(cluster.status().missing, missing);
    }
}

#[test]
fn a_group_stays_missing_through_restarts_that_a_datanode_misses() {
    let (mut cluster, _) = with_ruined_group();
    cluster.datanodes[0].kill();
    for _ in 0..2 {
        cluster.reset(cluster.rows.clone());
        cluster.run(2 * DEAD_AFTER);
    }
    cluster.datanodes[0].is_down = false;
    cluster.run(15);
    assert_eq!((cluster.status().missing, cluster.commands), (1, 0));
}

#[test]
fn a_report_in_safe_mode_outlasts_a_failover() {
    let (mut cluster, _) = with_group(5);
    cluster.manage(BlockOp::SetSafeMode(true));
    (0..3).for_each(|at| report(&cluster, at));
    cluster.run(3);
    cluster.elect(cluster.leader + 1);
    cluster.run(3);
    assert_eq!((cluster.status().missing, cluster.commands), (1, 0));
}

#[test]
fn a_new_leader_reads_each_once_and_a_wrong_report_ends() {
    let (mut cluster, id) = with_ruined_group();
    assert!(cluster.known().next_to_reread(cluster.now).is_none());
    cluster.elect(cluster.leader + 1);
    cluster.run(1);
    let all = Vec::from_iter(std::iter::from_fn(|| cluster.known().next_to_reread(cluster.now)));
    assert_eq!(Vec::from_iter(all.iter().map(|(block, _)| block.id - id)), [0, 1, 2]);
    (1..3).for_each(|at| cluster.damage_internal(id + at as u64, at));
    let (block, from) = &all[0];
    cluster.known().mark_intact(&from.datanode.registration.uuid, block, cluster.now);
    cluster.run(60);
    assert_eq!((cluster.status().missing, cluster.status().under_replicated), (0, 0));
    assert_eq!(cluster.view().damaged_replicas().unwrap(), []);
}

/// The only replica of a block is reported as damaged.
fn with_ruined_block() -> (Cluster, u64) {
    let mut cluster = Cluster::new(1);
    let id = cluster.write(1, &[0], false);
    cluster.run(15);
    report(&cluster, 0);
    cluster.run(3);
    (cluster, id)
}

fn first_replica(cluster: &Cluster) -> (&str, Block) {
    let Datanode { uuid, disk, .. } = &cluster.datanodes[0];
    let Replica { block: id, generation_stamp, length, .. } = *disk.values().next().unwrap();
    (uuid, Block { id, generation_stamp, length })
}

fn is_corrupt_at(cluster: &Cluster, server: usize) -> bool {
    let (_, block) = first_replica(cluster);
    cluster.servers[server].known.locations(&block, cluster.now)[0].is_corrupt
}

#[test]
fn a_follower_marks_a_replica_until_the_leader_finds_it_intact() {
    let (mut cluster, _) = with_ruined_block();
    let follower = cluster.leader + 1;
    assert!(is_corrupt_at(&cluster, follower));
    let replica = *cluster.datanodes[0].disk.values().next().unwrap();
    cluster.datanodes[0].store(replica);
    cluster.run(3);
    assert!(is_corrupt_at(&cluster, follower), "after another report");
    let (uuid, block) = first_replica(&cluster);
    cluster.known().mark_intact(uuid, &block, cluster.now);
    cluster.run(3);
    assert!(!is_corrupt_at(&cluster, follower));
}

#[test]
fn restarted_members_mark_a_replica_that_is_not_the_newest_of_its_report() {
    let mut cluster = Cluster::new(1);
    (0..3).for_each(|_| _ = cluster.write(1, &[0], false));
    cluster.run(15);
    report(&cluster, 0);
    cluster.run(3);
    cluster.reset(cluster.rows.clone());
    (0..cluster.servers.len()).for_each(|server| cluster.step(server));
    cluster.run(15);
    for server in 0..cluster.servers.len() {
        assert!(is_corrupt_at(&cluster, server), "server {server}");
    }
}

#[test]
fn a_follower_keeps_a_displaced_mark_until_the_row_has_room_for_it() {
    let (cluster, _) = with_ruined_block();
    let (follower, (uuid, block)) = (cluster.leader + 1, first_replica(&cluster));
    let other = |n| {
        let block = Block { id: block.id + n, ..block };
        DamagedReplica { block, datanode: uuid.into() }
    };
    let full = || Ok::<_, ()>((1..=1024).map(other).collect());
    let known = &cluster.servers[follower].known;
    known.follow_marks(full, cluster.now).unwrap();
    assert!(is_corrupt_at(&cluster, follower));
    known.follow_marks(|| Ok::<_, ()>(vec![other(1)]), cluster.now).unwrap();
    assert!(!is_corrupt_at(&cluster, follower));
}

#[test]
fn a_row_that_was_read_before_the_applied_one_ends_no_mark() {
    let (mut cluster, _) = with_ruined_block();
    let (follower, row) = (cluster.leader + 1, cluster.view().damaged_replicas().unwrap());
    let (uuid, block) = first_replica(&cluster);
    cluster.known().mark_intact(uuid, &block, cluster.now);
    cluster.run(3);
    let (known, is_first) = (&cluster.servers[follower].known, Cell::new(true));
    let newer = || Ok::<_, ()>(row.clone());
    let overtaken = || match is_first.take() {
        true => {
            known.follow_marks(newer, cluster.now)?;
            Ok(vec![DamagedReplica { block, datanode: "other".into() }])
        }
        false => newer(),
    };
    known.follow_marks(overtaken, cluster.now).unwrap();
    assert!(is_corrupt_at(&cluster, follower));
}

#[test]
fn a_leader_that_returns_drops_the_mark_of_a_replica_that_another_one_has_found_intact() {
    let (mut cluster, _) = with_ruined_block();
    let first = cluster.leader;
    cluster.elect(first + 1);
    cluster.run(3);
    let (block, _) = cluster.known().next_to_reread(cluster.now).unwrap();
    cluster.known().mark_intact(&cluster.datanodes[0].uuid, &block, cluster.now);
    cluster.run(3);
    cluster.elect(first);
    cluster.run(3);
    assert_eq!((cluster.status().missing, cluster.view().damaged_replicas().unwrap()), (0, vec![]));
}

#[test]
fn a_mark_whose_proposal_was_lost_hides_no_replica_and_decides_nothing_before_a_read() {
    let mut cluster = Cluster::new(1);
    cluster.write(1, &[0], false);
    cluster.run(15);
    let former = cluster.leader;
    cluster.uncommitted = Some(Vec::new());
    report(&cluster, 0);
    cluster.run(3);
    assert!(!cluster.uncommitted.take().unwrap().is_empty());
    cluster.elect(former + 1);
    cluster.servers[former].manager = None;
    cluster.run(2 * DEAD_AFTER);
    let (_, block) = first_replica(&cluster);
    assert_eq!((cluster.status().missing, cluster.commands), (0, 0));
    assert_eq!(cluster.servers[former].known.locations(&block, cluster.now).len(), 1);

    cluster.elect(former);
    cluster.run(3);
    assert!(cluster.known().may_return(&block, 1, cluster.now));
    assert_eq!(cluster.known().next_to_reread(cluster.now).unwrap().0, block);
    cluster.known().mark_intact(&cluster.datanodes[0].uuid, &block, cluster.now);
    cluster.run(3);
    assert_eq!((cluster.status().missing, cluster.commands), (0, 0));
    assert!(!is_corrupt_at(&cluster, former));
}

/// Otherwise `fsck -delete` could remove a file because of a wrong report.
#[test]
fn a_block_may_return_until_its_doubtful_replica_was_read() {
    let (mut cluster, _) = with_ruined_block();
    cluster.run(2 * DEAD_AFTER);
    let may_return =
        |cluster: &Cluster| cluster.known().may_return(&first_replica(cluster).1, 1, cluster.now);
    assert!(!may_return(&cluster));
    cluster.elect(cluster.leader + 1);
    cluster.run(3);
    assert!(may_return(&cluster));
    let (block, _) = cluster.known().next_to_reread(cluster.now).unwrap();
    assert!(may_return(&cluster), "while it is being read");
    cluster.known().end_reread(first_replica(&cluster).0, &block);
    assert!(!may_return(&cluster));
}

#[test]
fn a_failed_read_is_repeated_and_holds_up_only_the_replicas_of_its_datanode() {
    let mut cluster = Cluster::new(2);
    let ids = [0, 0, 1].map(|at| cluster.write(1, &[at], false));
    cluster.run(15);
    for Datanode { uuid, disk, .. } in &cluster.datanodes {
        for &Replica { block: id, generation_stamp, length, .. } in disk.values() {
            cluster.known().mark_damaged(
                uuid,
                &Block { id, generation_stamp, length },
                cluster.now,
            );
        }
    }
    cluster.run(3);
    cluster.elect(cluster.leader + 1);
    cluster.run(3);
    let next = |cluster: &Cluster| cluster.known().next_to_reread(cluster.now).map(|it| it.0.id);
    assert_eq!(next(&cluster), Some(ids[0]));
    cluster.known().defer_rereads(&cluster.datanodes[0].uuid, cluster.now);
    assert_eq!([next(&cluster), next(&cluster)], [Some(ids[2]), None]);
    cluster.run(60);
    assert_eq!([next(&cluster), next(&cluster)], [Some(ids[1]), Some(ids[0])]);
}

#[test]
fn a_new_leader_reads_a_replica_that_was_reported_only_to_it_as_a_follower() {
    let mut cluster = Cluster::new(1);
    cluster.write(1, &[0], false);
    cluster.run(15);
    let (follower, (uuid, block)) = (cluster.leader + 1, first_replica(&cluster));
    assert!(cluster.servers[follower].known.mark_damaged(uuid, &block, cluster.now));
    cluster.run(3);
    cluster.elect(follower);
    cluster.run(3);
    assert_eq!(cluster.status().missing, 1);
    assert_eq!(cluster.known().next_to_reread(cluster.now).unwrap().0, block);
}

#[test]
fn a_damaged_replica_keeps_its_mark_on_another_disk_whose_former_one_reports_first() {
    #[derive(Debug, PartialEq)]
    enum Between {
        Nothing,
        Ticks,
        Failover,
    }
    let tick = |cluster: &mut Cluster| {
        cluster.now += Duration::from_secs(1);
        cluster.step(cluster.leader);
    };
    for between in [Between::Nothing, Between::Ticks, Between::Failover] {
        let (mut cluster, id) = with_ruined_block();
        let Datanode { uuid, kind, disk, .. } = &cluster.datanodes[0];
        let (uuid, kind, replica) = (uuid.clone(), *kind, disk[&id]);
        for Server { known, .. } in &cluster.servers {
            known.full_report(&uuid, &uuid, kind, std::iter::empty()).unwrap();
        }
        if between == Between::Failover {
            tick(&mut cluster);
            cluster.elect(cluster.leader + 1);
        }
        if between != Between::Nothing {
            (0..2).for_each(|_| tick(&mut cluster));
        }
        for Server { known, .. } in &cluster.servers {
            known.full_report(&uuid, "other", kind, std::iter::once(Ok(replica))).unwrap();
            known.finish_report(&uuid, 0);
        }
        let Replica { generation_stamp, length, .. } = replica;
        let block = Block { id, generation_stamp, length };
        assert!(!cluster.known().mark_damaged(&uuid, &block, cluster.now), "{between:?}");
        // No read ends, so the next leader needs the mark too.
        for _ in 0..2 {
            tick(&mut cluster);
            let status = cluster.status();
            assert_eq!((status.missing, status.corrupt), (1, 1), "{between:?}");
            assert_eq!(cluster.known().next_to_reread(cluster.now).unwrap().0.id, id);
            cluster.elect((cluster.leader + 1) % cluster.servers.len());
        }
    }
}

#[test]
fn a_new_copy_gets_no_mark_of_a_deleted_replica() {
    let (mut cluster, id) = with_ruined_block();
    let Datanode { uuid, kind, disk, .. } = &cluster.datanodes[0];
    for event in [ReplicaEvent::Deleted, ReplicaEvent::Received] {
        cluster.known().incremental_report(uuid, uuid, *kind, &[(disk[&id], event)]).unwrap();
    }
    cluster.run(3);
    assert_eq!((cluster.status().missing, cluster.status().corrupt), (0, 0));
    assert_eq!(cluster.view().damaged_replicas().unwrap(), []);
}

#[test]
fn the_mark_of_a_replica_ends_when_the_whole_report_lacks_it() {
    let (mut cluster, _) = with_ruined_block();
    cluster.datanodes[0].kill();
    cluster.datanodes[0].disk.clear();
    cluster.datanodes[0].is_down = false;
    cluster.run(15);
    assert_eq!(cluster.view().damaged_replicas().unwrap(), []);
}

#[test]
fn a_damaged_replica_stays_missing_when_its_datanode_reports_it_as_new() {
    let (mut cluster, id) = with_ruined_block();
    let replica = cluster.datanodes[0].disk[&id];
    cluster.datanodes[0].store(replica);
    cluster.run(3);
    assert_eq!(cluster.status().missing, 1);
    assert!(cluster.known().next_to_reread(cluster.now).is_none());
    cluster.elect(cluster.leader + 1);
    cluster.run(3);
    assert_eq!(cluster.status().missing, 1);
}

#[test]
fn a_damaged_replica_is_not_healed_by_a_report_that_comes_before_the_mark_is_recorded() {
    let mut cluster = Cluster::new(1);
    let id = cluster.write(1, &[0], false);
    cluster.run(15);
    report(&cluster, 0);
    let replica = cluster.datanodes[0].disk[&id];
    cluster.datanodes[0].store(replica);
    cluster.run(3);
    assert_eq!(cluster.status().missing, 1);
}

#[test]
fn a_new_leader_that_has_missed_the_report_of_a_replica_keeps_its_mark() {
    let mut cluster = Cluster::new(1);
    cluster.absent = Some(1);
    cluster.write(1, &[0], false);
    cluster.run(15);
    report(&cluster, 0);
    cluster.run(3);
    cluster.servers[1].known.require_registration(&cluster.datanodes[0].uuid);
    cluster.elect(1);
    cluster.run(3);
    cluster.absent = None;
    cluster.run(15);
    assert_eq!((cluster.status().missing, cluster.status().corrupt), (1, 1));
}
