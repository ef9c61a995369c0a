//! Lost, damaged and misplaced internal blocks.

use metafs_datanodes::{GroupCounts, StorageKind};
use metafs_namespace::settings::Service;
use metafs_types::striping::Striping;

use super::model::{FULL, STRIPING, with_group};
use crate::cluster::{Cluster, DEAD_AFTER};

fn counts(cluster: &Cluster) -> GroupCounts {
    cluster.known().block_risks().unwrap().groups
}

/// HDFS-14768, HDFS-15186.
#[test]
fn one_order_rebuilds_each_lost_index_on_one_target() {
    let (mut cluster, id) = with_group(9);
    [1, 4].into_iter().for_each(|at| cluster.datanodes[at].kill());
    cluster.run(DEAD_AFTER - 1);
    assert_eq!(cluster.commands, 0);
    assert!((0..3).any(|_| {
        cluster.run(1);
        counts(&cluster).under_replicated == 1
    }));
    assert_eq!(cluster.status().pending_copies, 1, "the step that finds a loss orders its repair");
    cluster.run(5);
    assert_eq!((cluster.places(id).map(|own| own.len()), cluster.commands), ([1; 5], 1));
    assert!(cluster.datanodes.iter().all(|own| own.disk.len() <= 1));
    assert_eq!((counts(&cluster), cluster.status().pending_copies), (GroupCounts::default(), 0));
}

#[test]
fn as_many_lost_indices_as_data_blocks_take_two_orders() {
    let mut cluster = Cluster::new(4);
    let id = cluster.begin_group_of(Striping { data: 2, ..STRIPING }, &[0, 1]);
    cluster.finish_group(id, 2048, &[(0, 0), (1, 1)]);
    cluster.run(10);
    assert_eq!([2, 3].map(|index| cluster.holders(id + index).len()), [1, 1]);
    assert_eq!((counts(&cluster), cluster.commands), (GroupCounts::default(), 2));
}

#[test]
fn the_narrowest_and_the_widest_policies_regain_all_their_parity() {
    for (data, parity) in [(1, 1), (1, 3), (2, 14), (15, 1)] {
        let mut cluster = Cluster::new(usize::from(data + parity));
        let first = Vec::from_iter(0..usize::from(data));
        let id = cluster.begin_group_of(Striping { data, parity, ..STRIPING }, &first);
        cluster.finish_group(id, 1024 * u64::from(data), &Vec::from_iter((0..).zip(first)));
        cluster.run(60);
        assert!(cluster.datanodes.iter().all(|own| own.disk.len() == 1), "{data}-{parity}");
        assert_eq!(counts(&cluster), GroupCounts::default(), "{data}-{parity}");
    }
}

#[test]
fn a_group_that_depends_on_one_datanode_is_urgent() {
    let cases: [(&[usize], u64); 3] =
        [(&[0, 0, 1, 1, 2], 0), (&[0, 0, 0, 1, 2], 1), (&[0, 0, 1, 2], 1)];
    for (datanodes, urgent) in cases {
        let mut cluster = Cluster::new(3);
        let id = cluster.begin_group(&[0, 1, 2]);
        cluster.finish_group(id, FULL, &Vec::from_iter((0..).zip(datanodes.iter().copied())));
        cluster.run(3);
        assert_eq!(counts(&cluster).last_replica, urgent, "{datanodes:?}");
    }
}

#[test]
fn a_short_group_neither_lacks_nor_keeps_empty_blocks() {
    let mut cluster = Cluster::new(5);
    let id = cluster.write_group(10, &[0, 1, 2, 3, 4]);
    cluster.run(5);
    assert_eq!((counts(&cluster), cluster.commands), (GroupCounts::default(), 0));
    cluster.double(id, 1, 1);
    [0, 3].into_iter().for_each(|at| cluster.datanodes[at].kill());
    cluster.run(DEAD_AFTER + 5);
    assert_eq!(cluster.places(id).map(|own| own.len()), [1, 0, 0, 1, 1]);
}

/// HDFS-14699, HDFS-17365.
#[test]
fn a_group_that_closes_without_parity_is_repaired_at_once_despite_doubles() {
    let mut cluster = Cluster::new(7);
    let id = cluster.begin_group(&[0, 1, 2]);
    cluster.finish_group(id, FULL, &[(0, 0), (0, 3), (0, 4), (1, 1), (2, 2)]);
    cluster.run(1);
    let expected = GroupCounts { under_replicated: 1, last_replica: 1, ..Default::default() };
    assert_eq!(counts(&cluster), expected);
    cluster.run(2);
    assert_eq!(cluster.places(id).map(|own| own.len()), [3, 1, 1, 1, 1]);
}

/// HDFS-16566.
#[test]
fn an_index_that_is_no_source_is_not_rebuilt_in_place_of_the_lost_one() {
    let (mut cluster, id) = with_group(6);
    cluster.set_service(&[0], Service::Maintenance);
    [0, 3].into_iter().for_each(|at| cluster.datanodes[at].kill());
    cluster.run(DEAD_AFTER + 5);
    assert_eq!((cluster.holders(id), cluster.holders(id + 3)), (vec![0], vec![3, 5]));
}

#[test]
fn a_group_without_a_spare_is_repaired_first() {
    let mut cluster = Cluster::new(5);
    // The one free DataNode takes 256 repairs at a time.
    for _ in 0..256 {
        cluster.write_group(FULL, &[0, 1, 2, 3]);
    }
    let urgent = cluster.write_group(FULL, &[0, 1, 2]);
    cluster.datanodes[3].remaining = 0;
    cluster.run(3);
    assert_eq!((cluster.holders(urgent + 3), cluster.commands), (vec![4], 256));
}

#[test]
fn a_group_with_too_few_indices_is_missing_and_keeps_its_damaged_blocks() {
    let (mut cluster, id) = with_group(6);
    (0..3).for_each(|at| cluster.damage_internal(id + at as u64, at));
    cluster.run(40);
    assert_eq!(counts(&cluster), GroupCounts { missing: 1, corrupt: 1, ..Default::default() });
    assert_eq!(cluster.known().block_risks().unwrap().missing_unreplicated, 0);
    assert_eq!((cluster.known().first_missing(), cluster.commands), (vec![id], 0));
}

/// HDFS-17050.
#[test]
fn one_of_two_indices_on_a_datanode_moves() {
    let mut cluster = Cluster::new(5);
    for _ in 0..8 {
        let id = cluster.begin_group(&[0, 1, 2, 3, 4]);
        cluster.finish_group(id, FULL, &[(0, 0), (1, 0), (2, 2), (3, 3), (4, 4)]);
    }
    cluster.run(20);
    assert!(cluster.datanodes.iter().all(|own| own.disk.len() == 8));
    assert_eq!(cluster.commands, 16);
}

#[test]
fn groups_spread_over_new_racks_as_far_as_these_have_datanodes() {
    let (mut cluster, id) = with_group(8);
    for (racks, in_first, commands) in [("aaaaaaab", 4, 2), ("aaaaaccb", 2, 6)] {
        cluster.set_racks(racks);
        cluster.run(30);
        let places = cluster.places(id).concat();
        assert_eq!(places.iter().filter(|at| **at < 5).count(), in_first, "{places:?}");
        assert_eq!((counts(&cluster), cluster.commands), (GroupCounts::default(), commands));
    }
}

#[test]
fn a_repair_chooses_the_rack_and_the_storage_type_that_the_group_lacks() {
    let mut cluster = Cluster::new(9);
    cluster.set_racks("aabbcabcc");
    cluster.datanodes[8].kind = StorageKind::Archive;
    let ids = [(); 8].map(|()| cluster.write_group(FULL, &[0, 1, 2, 3, 4]));
    ids.into_iter().for_each(|id| cluster.damage_internal(id + 4, 4));
    cluster.run(20);
    assert!(ids.iter().all(|id| cluster.holders(id + 4) == [7]));
    assert_eq!(cluster.commands, 16);
}

#[test]
fn nothing_moves_while_the_other_rack_is_full_but_losses_are_repaired() {
    let (mut cluster, id) = with_group(7);
    cluster.datanodes[6].remaining = 0;
    cluster.set_racks("aaaaaab");
    cluster.run(10);
    assert_eq!((counts(&cluster).under_replicated, cluster.commands), (1, 0));
    cluster.damage_internal(id, 0);
    cluster.run(10);
    assert_eq!(cluster.holders(id), [5]);
}
