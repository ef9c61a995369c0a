//! Stops for the way back to HDFS, and cancels or hands over.

use metafs_datanodes::{AbsentBlocks, ReplicaState, STALE_AFTER};
use metafs_namespace::blocks::Block;
use metafs_namespace::move_out::{Confirmed, MoveOutOp};
use metafs_namespace::{Action, Op};

use crate::cluster::{Cluster, DEAD_AFTER};
use crate::datanode::replica;
use crate::groups::model::{FULL, with_group};

pub fn step(cluster: &mut Cluster, op: MoveOutOp) {
    cluster.apply(Op::MoveOut(op)).unwrap();
}

fn stop(cluster: &mut Cluster) {
    step(cluster, MoveOutOp::Prepare);
    let (revision, index) = (cluster.view().move_out().unwrap().revision, cluster.index);
    step(cluster, MoveOutOp::Stop { revision, index, confirmed: Confirmed::default() });
    assert!(!cluster.view().allows(Action::Serve).unwrap());
    cluster.step(cluster.leader);
}

fn absent(cluster: &Cluster) -> Option<AbsentBlocks> {
    let counted = cluster.known().absent_blocks(0, cluster.now)?;
    cluster.known().with_silent_blocks(counted, &cluster.view(), cluster.now).unwrap()
}

#[test]
fn no_leader_gives_a_command_between_the_stop_and_its_cancellation() {
    let mut cluster = Cluster::new(3);
    let [too_few, too_many, deleted] = [(3, &[0][..]), (1, &[0, 1]), (1, &[2])]
        .map(|(replication, datanodes)| cluster.write(replication, datanodes, false));
    cluster.delete(deleted);
    // The orders exist, and wait for heartbeats.
    cluster.step(cluster.leader);
    stop(&mut cluster);
    let commands = cluster.commands;
    cluster.run(DEAD_AFTER);
    cluster.elect((cluster.leader + 1) % 2);
    cluster.run(DEAD_AFTER);
    assert_eq!((cluster.commands, absent(&cluster)), (commands, Some(AbsentBlocks::default())));

    step(&mut cluster, MoveOutOp::Cancel { never_handed_over: false });
    cluster.run(2 * DEAD_AFTER);
    assert_eq!([too_few, too_many, deleted].map(|id| cluster.holders(id).len()), [3, 1, 0]);
}

#[test]
fn a_block_that_is_lost_after_the_stop_shows_until_hdfs_has_the_datanodes() {
    let mut cluster = Cluster::new(2);
    let id = cluster.write(1, &[0], false);
    stop(&mut cluster);
    cluster.datanodes[0].kill();
    cluster.run(2 * DEAD_AFTER);
    let lost = AbsentBlocks { missing: 1, first_missing: vec![id], ..Default::default() };
    assert_eq!(absent(&cluster), Some(lost));

    let txid = cluster.view().move_out().unwrap().txid;
    step(&mut cluster, MoveOutOp::HandOver { txid, mark: 1, replaces: false });
    let id = cluster.view().block_pool().unwrap().unwrap().last_block + 1;
    let of_hdfs = Block { id, generation_stamp: 1001, length: 1 };
    cluster.datanodes[1].store(replica(of_hdfs, ReplicaState::Finalized));
    let commands = cluster.commands;
    cluster.run(2 * DEAD_AFTER);
    assert_eq!((cluster.commands, cluster.known().blocks_status()), (commands, None));
    assert!(!cluster.known().is_namespace_behind());
    // Only while DataNodes report can the leader tell that another image would be outdated.
    assert_eq!(absent(&cluster).map(|blocks| blocks.missing), Some(1));
    cluster.datanodes[1].kill();
    cluster.run(2 * DEAD_AFTER);
    assert_eq!(absent(&cluster), None);
}

#[test]
fn blocks_count_as_missing_as_soon_as_their_datanodes_are_stale() {
    let mut cluster = Cluster::new(3);
    let [alone, _shared, deleted] = [(1, &[0][..]), (2, &[0, 1]), (1, &[0])]
        .map(|(replication, datanodes)| cluster.write(replication, datanodes, false));
    let [open_alone, _open_shared] = [&[0][..], &[0, 1]].map(|all| cluster.begin(2, all));
    cluster.run(1);
    cluster.delete(deleted);
    stop(&mut cluster);
    assert_eq!(absent(&cluster), Some(AbsentBlocks::default()));

    cluster.datanodes[0].kill();
    // First it is stale, and then dead.
    for seconds in [u32::try_from(STALE_AFTER.as_secs()).unwrap(), 2 * DEAD_AFTER] {
        cluster.run(seconds);
        let mut found = absent(&cluster).unwrap();
        found.first_missing.sort_unstable();
        assert_eq!((found.missing, found.first_missing), (2, vec![alone, open_alone]));
    }
}

#[test]
fn a_group_counts_as_missing_once_too_few_of_its_datanodes_answer() {
    let (mut cluster, id) = with_group(5);
    stop(&mut cluster);
    for (killed, expected) in [(0..2, vec![]), (2..4, vec![id])] {
        killed.for_each(|at| cluster.datanodes[at].kill());
        cluster.run(u32::try_from(STALE_AFTER.as_secs()).unwrap());
        assert_eq!(absent(&cluster).unwrap().first_missing, expected);
    }
}

#[test]
fn a_group_is_unsettled_until_enough_different_datanodes_have_it() {
    let mut cluster = Cluster::new(5);
    let id = cluster.begin_group(&[0, 1, 2, 3, 4]);
    cluster.finish_group(id, FULL, &[(0, 0), (1, 0), (2, 1), (3, 1), (4, 1)]);
    stop(&mut cluster);
    cluster.run(DEAD_AFTER);
    assert_eq!(absent(&cluster), Some(AbsentBlocks { unsettled: 1, ..Default::default() }));
    step(&mut cluster, MoveOutOp::Cancel { never_handed_over: false });
    cluster.run(2 * DEAD_AFTER);
    assert_eq!(absent(&cluster), Some(AbsentBlocks::default()));
}
