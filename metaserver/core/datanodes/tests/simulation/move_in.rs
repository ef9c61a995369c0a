//! Follows an HDFS, takes over, and finalizes the move. An earlier cluster stands for HDFS.

use metafs_datanodes::ReplicaState;
use metafs_namespace::blocks::{Block, FileBlock};
use metafs_namespace::command::BlockOp;
use metafs_namespace::move_in::{Accepted, MoveIn, MoveOp, Obstacle, Seal};
use metafs_namespace::settings::BackupMode;
use metafs_namespace::{MemoryRows, Mutation, Op, keys};
use metafs_types::striping::GroupId;

use crate::clients::{holder, path};
use crate::cluster::{Cluster, DEAD_AFTER};
use crate::datanode::replica;
use crate::groups::model::{FULL, internal, with_group};
use crate::restores::{restore, set_mode};

/// Replaces the servers by new ones that have imported `image`, beside sealed NameNodes.
fn follow(cluster: &mut Cluster, mut image: MemoryRows) {
    image.rows.insert(keys::MOVE_IN_KEY.into(), keys::encode(&MoveIn::at_image(1, 0)).unwrap());
    cluster.import(&image);
    let (name_node, seal) = ("nn".into(), Seal::Directories { txid: 1 });
    let seal = MoveOp::Seal { name_node, seal, configured: Default::default() };
    cluster.apply(Op::MoveIn(seal)).unwrap();
}

/// Follows an HDFS whose last group has this number, and returns its last generation stamp.
fn follow_groups(cluster: &mut Cluster, number: u64) -> u64 {
    let (mut image, mut pool) =
        (cluster.rows.clone(), cluster.view().block_pool().unwrap().unwrap());
    pool.count_hdfs_group(number);
    image.rows.insert(keys::BLOCK_POOL_KEY.into(), keys::encode(&pool).unwrap());
    follow(cluster, image);
    pool.last_generation_stamp
}

/// Gives DataNode 0 replicas with these ids and generation stamps. No file has them.
fn leave_behind(cluster: &mut Cluster, versions: &[(u64, u64)]) {
    for &(id, generation_stamp) in versions {
        let block = Block { id, generation_stamp, length: 1 };
        cluster.datanodes[0].store(replica(block, ReplicaState::Finalized));
        cluster.promised.insert(id, (0, 0));
    }
}

/// Replaces the row of a block by that of an image, which has no pipeline.
fn forget_pipeline(cluster: &mut Cluster, block: Block) {
    let stored = cluster.stored(block.id).unwrap();
    let row = FileBlock { recovery: stored.block.recovery, ..FileBlock::written_in_hdfs(block) };
    cluster.rows.rows.insert(keys::block(stored.file, 0).to_vec(), keys::encode(&row).unwrap());
}

fn obstacles(cluster: &Cluster) -> Vec<Obstacle> {
    let facts = cluster.known().takeover_facts(&cluster.view(), cluster.now).unwrap();
    cluster.view().move_in().unwrap().unwrap().obstacles(&facts, Accepted::default())
}

fn take_over(cluster: &mut Cluster) {
    cluster.apply(Op::MoveIn(MoveOp::TakeOver { reported: Default::default() })).unwrap();
}

fn held(cluster: &Cluster) -> (u64, u64) {
    let counts = cluster.known().move_counts();
    (counts.held_blocks, counts.held_bytes)
}

#[test]
fn a_following_leader_gives_no_command_and_raises_no_alarm() {
    let mut cluster = Cluster::new(3);
    let [too_few, too_many, deleted] = [(3, &[0][..]), (1, &[0, 1]), (1, &[2])]
        .map(|(replication, datanodes)| cluster.write(replication, datanodes, false));
    cluster.delete(deleted);
    let unrecovered = cluster.write(1, &[0], true);
    let (image, commands) = (cluster.rows.clone(), cluster.commands);
    follow(&mut cluster, image);
    cluster.run(2 * DEAD_AFTER);
    assert_eq!((cluster.commands, cluster.known().blocks_status()), (commands, None));
    assert_eq!((obstacles(&cluster), cluster.known().move_counts().under_replicated), (vec![], 1));

    take_over(&mut cluster);
    cluster.run(DEAD_AFTER);
    assert_eq!([too_few, too_many, deleted].map(|id| cluster.holders(id).len()), [3, 1, 1]);
    assert!(!cluster.stored(unrecovered).unwrap().block.is_being_written());
}

#[test]
fn unreported_and_newer_blocks_prevent_the_takeover() {
    let mut cluster = Cluster::new(2);
    cluster.write(1, &[0], false);
    let image = cluster.rows.clone();
    cluster.datanodes[0].kill();
    follow(&mut cluster, image);
    assert_eq!(obstacles(&cluster), [Obstacle::Counting]);
    cluster.run(2 * DEAD_AFTER);
    assert_eq!(obstacles(&cluster), [Obstacle::MissingBlocks { count: 1, accepted: 0 }]);
    cluster.datanodes[0].is_down = false;
    cluster.run(5);
    assert_eq!(obstacles(&cluster), []);

    let id = cluster.view().block_pool().unwrap().unwrap().last_block + 1;
    let newer = Block { id, generation_stamp: 1001, length: 1 };
    cluster.datanodes[1].store(replica(newer, ReplicaState::Finalized));
    cluster.run(2);
    assert!(matches!(obstacles(&cluster)[..], [Obstacle::NewerBlocks(at)] if at.block == id));
    assert!(!cluster.known().is_namespace_behind());
}

#[test]
fn an_unfinished_group_that_looks_complete_in_an_image_prevents_the_takeover() {
    let mut cluster = Cluster::new(5);
    let id = cluster.begin_group(&[0, 1, 2, 3, 4]);
    let stored = cluster.stored(id).unwrap();
    let group = Block { length: FULL, ..stored.block.block };
    let store = |cluster: &mut Cluster, indices: u8, state| {
        for (index, datanode) in (0..indices).zip(&mut cluster.datanodes) {
            datanode.store(replica(internal(group, index), state));
        }
        cluster.run(60);
    };
    let (inode, last) = (stored.file, Some(group));
    for mutation in [
        Mutation::CompleteBlocks { path: path(id), inode, holder: holder(), last },
        Mutation::AppendNewBlock { path: path(id), holder: holder(), host: None },
    ] {
        cluster.mutate(mutation).unwrap();
    }
    let image = cluster.rows.clone();
    follow(&mut cluster, image);
    store(&mut cluster, 4, ReplicaState::BeingWritten);
    store(&mut cluster, 2, ReplicaState::Finalized);
    assert_eq!(obstacles(&cluster), [Obstacle::MissingBlocks { count: 1, accepted: 0 }]);
    store(&mut cluster, 3, ReplicaState::Finalized);
    assert_eq!(obstacles(&cluster), []);
    cluster.datanodes[0].kill();
    cluster.run(DEAD_AFTER + 5);
    assert!(obstacles(&cluster).contains(&Obstacle::MissingBlocks { count: 1, accepted: 0 }));
}

#[test]
fn a_leftover_with_a_random_negative_id_prevents_nothing_and_stays() {
    let mut cluster = Cluster::new(1);
    let (stamp, id) = (follow_groups(&mut cluster, 7), GroupId::numbered(1 << 55).get());
    leave_behind(&mut cluster, &[(id, stamp)]);
    cluster.run(20);
    assert_eq!(obstacles(&cluster), []);
    take_over(&mut cluster);
    cluster.apply(Op::MoveIn(MoveOp::Finalize)).unwrap();
    cluster.run(20);
    assert_eq!((cluster.known().is_namespace_behind(), cluster.commands), (false, 0));
}

#[test]
fn a_long_check_of_blocks_is_an_obstacle_until_its_end() {
    let mut cluster = Cluster::new(1);
    cluster.write(1, &[0], false);
    let image = cluster.rows.clone();
    follow(&mut cluster, image);
    cluster.run(20);
    assert_eq!(obstacles(&cluster), []);
    for id in 1..25_000 {
        let block = Block { id, generation_stamp: 1, length: 1 };
        cluster.datanodes[0].store(replica(block, ReplicaState::Finalized));
    }
    cluster.run(1);
    assert_eq!(obstacles(&cluster), [Obstacle::Counting]);
    cluster.run(8);
    assert_eq!(obstacles(&cluster), []);
}

#[test]
fn deleted_blocks_of_hdfs_stay_until_the_move_is_finalized_even_after_a_restore() {
    for is_restored in [false, true] {
        let mut cluster = Cluster::new(2);
        let [before, after] = [(); 2].map(|()| cluster.write(2, &[0, 1], false));
        cluster.delete(before);
        let image = cluster.rows.clone();
        follow(&mut cluster, image);
        cluster.run(20);
        take_over(&mut cluster);
        let own = cluster.write(2, &[0, 1], false);
        [after, own].into_iter().for_each(|id| cluster.delete(id));
        cluster.run(20);
        if is_restored {
            let backup = cluster.rows.clone();
            restore(&mut cluster, &backup);
            set_mode(&mut cluster, BackupMode::Disabled);
        }
        cluster.manage(BlockOp::DeleteOrphans);
        cluster.run(2 * DEAD_AFTER);
        let replicas = |cluster: &Cluster| [before, after, own].map(|id| cluster.holders(id).len());
        assert_eq!((replicas(&cluster), held(&cluster)), ([2, 2, 0], (2, 400)));
        assert_eq!(cluster.status().orphaned, 0);

        cluster.apply(Op::MoveIn(MoveOp::Finalize)).unwrap();
        cluster.run(20);
        assert_eq!((replicas(&cluster), held(&cluster)), ([0; 3], (0, 0)));
    }
}

#[test]
fn groups_of_hdfs_are_held_and_those_of_missing_edits_outlast_the_move() {
    for is_reported in [false, true] {
        let (mut cluster, _) = with_group(5);
        let stamp = follow_groups(&mut cluster, 7);
        let [removed, missed] = [7, 8].map(|own| GroupId::numbered(own).get());
        leave_behind(&mut cluster, &[(removed, stamp), (missed, stamp + 1)]);
        cluster.datanodes[0].is_down = !is_reported;
        cluster.run(20);
        let facts = cluster.known().takeover_facts(&cluster.view(), cluster.now).unwrap();
        cluster.apply(Op::MoveIn(MoveOp::TakeOver { reported: facts.reported })).unwrap();
        cluster.datanodes[0].is_down = false;
        cluster.run(20);
        assert_eq!((cluster.status().orphaned, held(&cluster).0), (is_reported.into(), 1));
        cluster.apply(Op::MoveIn(MoveOp::Finalize)).unwrap();
        cluster.run(20);
        assert_eq!([removed, missed].map(|id| cluster.holders(id).len()), [0, 1]);
    }
}

/// After a way back, HDFS counts its groups and its other blocks from the same number.
#[test]
fn blocks_of_missing_edits_become_orphans_if_the_other_counter_of_hdfs_has_passed_them() {
    let mut cluster = Cluster::new(1);
    let number = cluster.view().block_pool().unwrap().unwrap().last_block + 10;
    let stamp = follow_groups(&mut cluster, number);
    take_over(&mut cluster);
    let [removed, missed] = [number - 1, number].map(|own| GroupId::numbered(own).get());
    leave_behind(&mut cluster, &[(removed, stamp), (missed, stamp + 1), (number, stamp + 2)]);
    let own = cluster.write(1, &[0], false);
    cluster.delete(own);
    cluster.run(20);
    assert_eq!((cluster.status().orphaned, held(&cluster).0), (2, 1));
    cluster.apply(Op::MoveIn(MoveOp::Finalize)).unwrap();
    cluster.run(20);
    assert!(cluster.datanodes[0].disk.keys().eq(&[number, missed]));
    cluster.manage(BlockOp::DeleteOrphans);
    cluster.run(20);
    assert!(cluster.datanodes[0].disk.is_empty());
}

#[test]
fn a_block_with_an_unknown_pipeline_waits_for_its_datanode_and_keeps_its_data() {
    let mut cluster = Cluster::new(2);
    let id = cluster.write(1, &[0], true);
    let block = cluster.stored(id).unwrap().block.block;
    forget_pipeline(&mut cluster, block);
    cluster.datanodes[0].kill();
    cluster.reset(cluster.rows.clone());
    cluster.known().request_close(id);
    cluster.run(3 * DEAD_AFTER);
    assert!(cluster.stored(id).unwrap().block.has_unknown_pipeline);
    cluster.datanodes[0].is_down = false;
    cluster.run(DEAD_AFTER);
    let row = cluster.stored(id).unwrap().block;
    assert_eq!(row, FileBlock::committed(Block { length: 100, ..row.block }));
}

#[test]
fn a_replica_that_is_being_written_belongs_to_an_unknown_pipeline_with_a_newer_stamp() {
    let mut cluster = Cluster::new(2);
    let id = cluster.write(1, &[0], true);
    cluster.report(0, cluster.leader);
    let block = cluster.stored(id).unwrap().block.block;
    let recovered = Block { generation_stamp: block.generation_stamp + 1, ..block };
    let has_data = |row| cluster.known().has_more_data(&row, 0, cluster.now);
    let longer = Block { length: 1, ..recovered };
    assert!(has_data(FileBlock::written_in_hdfs(longer)));
    assert!(!has_data(FileBlock::written(longer, Vec::new())));
}

#[test]
fn a_restarted_datanode_does_not_recover_an_unknown_pipeline_while_another_one_may_come() {
    let mut cluster = Cluster::new(2);
    let id = cluster.write(2, &[0, 1], true);
    let block = cluster.stored(id).unwrap().block.block;
    forget_pipeline(&mut cluster, block);
    cluster.datanodes[0].kill();
    cluster.datanodes[0].disk.get_mut(&id).unwrap().length = 40;
    (cluster.datanodes[0].is_down, cluster.datanodes[1].is_down) = (false, true);
    cluster.reset(cluster.rows.clone());
    cluster.run(DEAD_AFTER - 5);
    cluster.datanodes[1].is_down = false;
    cluster.run(DEAD_AFTER);
    let row = cluster.stored(id).unwrap().block;
    assert_eq!(row, FileBlock::committed(Block { length: 100, ..row.block }));
}
