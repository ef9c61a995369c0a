//! What clients and tools learn about groups.

use std::time::Duration;

use metafs_datanodes::{ReplicaFinder, placement};
use metafs_namespace::blocks::{Block, FileBlock, Target};
use metafs_namespace::settings::Service;

use super::model::{FULL, STRIPING, internal, with_group};
use crate::cluster::Cluster;
use crate::datanode::number;

fn report_all(cluster: &mut Cluster) {
    (0..cluster.datanodes.len()).for_each(|at| cluster.report(at, cluster.leader));
}

/// The indices with their DataNodes, whether the group is corrupt, and whether the finder has it.
fn locate(cluster: &mut Cluster, id: u64) -> (Vec<(u8, usize)>, bool, bool) {
    report_all(cluster);
    let (row, now) = (cluster.stored(id).unwrap().block, cluster.now);
    let all = cluster.known().locations(&row, now);
    let finder = ReplicaFinder {
        datanodes: cluster.known(),
        client: [127, 0, 0, 1].into(),
        now,
        encode: |_| Vec::new(),
    };
    let is_healthy = finder.healthy_group(&row.block, STRIPING, |found| {
        let expected = all.iter().map(|own| (own.index.unwrap(), own.storage.as_str()));
        assert!(found.iter().map(|own| (own.index, own.storage)).eq(expected));
    });
    let pairs = all.iter().map(|own| (own.index.unwrap(), number(own))).collect();
    (pairs, all.iter().all(|own| own.is_corrupt), is_healthy)
}

/// HDFS-16333 and HDFS-17599.
#[test]
fn clients_get_the_best_replica_of_an_index_first_and_corrupt_ones_only_in_need() {
    let (mut cluster, id) = with_group(6);
    let all = vec![(0, 0), (1, 1), (2, 2), (3, 3), (4, 4)];
    assert_eq!(locate(&mut cluster, id), (all, false, true));
    cluster.double(id, 0, 5);
    cluster.set_service(&[0], Service::Decommission);
    cluster.known().configure(cluster.view().datanode_settings().unwrap());
    cluster.damage_internal(id + 1, 1);
    cluster.damage_internal(id + 2, 2);
    assert_eq!(locate(&mut cluster, id), (vec![(3, 3), (4, 4), (0, 5), (0, 0)], false, false));
    cluster.damage_internal(id + 3, 3);
    let (all, is_corrupt, _) = locate(&mut cluster, id);
    assert_eq!((all.len(), is_corrupt), (6, true));
}

#[test]
fn a_second_replica_of_an_index_comes_after_all_other_indices() {
    let (mut cluster, id) = with_group(7);
    cluster.double(id, 0, 5);
    cluster.double(id, 1, 6);
    let (all, ..) = locate(&mut cluster, id);
    assert_eq!(Vec::from_iter(all.iter().map(|own| own.0)), [2, 3, 4, 0, 1, 0, 1]);
}

#[test]
fn a_stale_datanode_is_left_out_only_if_another_one_answers_for_its_index() {
    let (mut cluster, id) = with_group(6);
    cluster.set_service(&[0], Service::Decommission);
    cluster.run(20);
    assert_eq!(cluster.places(id)[0], [0, 5]);
    cluster.datanodes[..2].iter_mut().for_each(|own| own.kill());
    cluster.run(31);
    let all = cluster.known().locations(&cluster.stored(id).unwrap().block, cluster.now);
    assert_eq!(Vec::from_iter(all.iter().map(number)), [5, 2, 3, 4, 1]);
}

#[test]
fn a_second_index_on_a_datanode_comes_after_all_other_datanodes() {
    let mut cluster = Cluster::new(5);
    let id = cluster.begin_group(&[0, 1, 2, 3, 4]);
    cluster.finish_group(id, FULL, &[(0, 0), (1, 0), (2, 2), (3, 3), (4, 4)]);
    cluster.run(1);
    assert_eq!(locate(&mut cluster, id).0, [(0, 0), (2, 2), (3, 3), (4, 4), (1, 0)]);
}

#[test]
fn a_short_group_is_complete_with_as_many_distinct_indices_as_it_has_data_blocks() {
    let mut cluster = Cluster::new(5);
    let id = cluster.begin_group(&[0, 1, 2, 3, 4]);
    cluster.known().expect_block(id, &[], 0);
    cluster.finish_group(id, 1025, &[(0, 0), (0, 1)]);
    let row = cluster.stored(id).unwrap().block;
    // Index 2 is empty.
    for (index, is_complete) in [(2, false), (4, true)] {
        cluster.double(id, index, index.into());
        cluster.run(1);
        assert_eq!(cluster.known().has_replica(&row), is_complete);
        assert_eq!(cluster.known().has_live_replica(&row, cluster.now), is_complete);
        assert_eq!(cluster.known().is_unconfirmed(id), !is_complete);
        assert!(locate(&mut cluster, id).0.iter().all(|(index, _)| *index != 2));
    }
}

#[tokio::test]
async fn the_report_of_any_index_ends_the_wait_for_a_group() {
    let mut cluster = Cluster::new(5);
    let id = cluster.begin_group(&[0, 1, 2, 3, 4]);
    cluster.finish_group(id, 1, &[(3, 3)]);
    let (row, known) =
        (cluster.stored(id).unwrap().block, cluster.servers[cluster.leader].known.clone());
    let wait = known.wait_for_replica(&row, Duration::from_secs(10));
    assert!(tokio::join!(wait, async { report_all(&mut cluster) }).0);
}

/// HDFS-14687.
#[test]
fn a_group_counts_once_after_a_restart_and_for_the_balancer() {
    let (mut cluster, id) = with_group(5);
    cluster.reset(cluster.rows.clone());
    cluster.run(15);
    cluster.double(id, 3, 1);
    report_all(&mut cluster);
    assert!(!cluster.status().paused);
    assert_eq!((cluster.known().total_blocks(&[]), cluster.known().total_groups()), (1, 1));
    let sample = cluster.known().sample(&cluster.datanodes[1].uuid, None, FULL, 10);
    assert_eq!(sample, [internal(cluster.stored(id).unwrap().block.block, 1)]);
}

#[test]
fn each_target_keeps_its_index_beside_a_hole_and_its_report_frees_its_room() {
    let mut cluster = Cluster::new(5);
    let id = cluster.begin_group(&[0, 1, 2, 3, 4]);
    let mut targets = cluster.stored(id).unwrap().block.pipeline.unwrap();
    targets[1] = Target::hole();
    let found = cluster.known().pipeline_of(id, &targets, cluster.now);
    assert!(found.iter().map(|own| own.index).eq([0, 2, 3, 4].map(Some)));
    let block_size = cluster.datanodes[0].remaining;
    let request = placement::Request { replicas: 5, block_size, ..Default::default() };
    let free = |cluster: &Cluster| cluster.known().choose(&request, cluster.now).len();
    cluster.known().expect_block(id, &targets, 1);
    assert_eq!(free(&cluster), 1);
    cluster.double(id, 3, 3);
    report_all(&mut cluster);
    assert_eq!(free(&cluster), 2);
    cluster.known().release(id, &[targets[4].datanode.clone()]);
    assert_eq!(free(&cluster), 4);
}

#[test]
fn a_recovery_may_cut_a_group_to_full_stripes_but_not_drop_them() {
    let (cluster, id) = with_group(5);
    let row = cluster.stored(id).unwrap().block;
    for length in [0, FULL] {
        let row = FileBlock { block: Block { length, ..row.block }, ..row.clone() };
        let is_refused = |found| cluster.known().has_more_data(&row, found, cluster.now);
        assert_eq!([0, STRIPING.stripe()].map(is_refused), [true, false]);
    }
}
