//! Moves of the Balancer and the Mover, which do not know the limit of a rack.

use metafs_datanodes::Version;
use metafs_namespace::storage_policy::StoragePolicy;

use super::model::FULL;
use crate::cluster::Cluster;
use crate::storage_types;

impl Cluster {
    fn move_index(&mut self, id: u64, index: u8, from: usize, to: usize) {
        self.double(id, index, to);
        self.report(to, self.leader);
        self.known().mark_moved(&self.datanodes[from].uuid, id + u64::from(index), self.now);
        self.run(15);
    }
}

#[test]
fn the_balancer_gets_no_more_groups_for_a_rack_that_is_full_of_them() {
    let mut cluster = Cluster::new(7);
    cluster.set_racks("xxyyzxz");
    let places = [[0, 1, 2, 3, 4], [0, 1, 2, 3, 4], [0, 6, 2, 3, 4]];
    let ids = places.map(|own| cluster.write_group(FULL, &own));
    cluster.run(10);
    let offered = |cluster: &Cluster, from: usize| {
        ids.map(|id| {
            let version = Version::from(&cluster.stored(id).unwrap().block);
            !cluster.known().is_move_futile(&cluster.datanodes[from].uuid, version, cluster.now)
        })
    };
    assert_eq!(offered(&cluster, 2), [true; 3]);
    cluster.move_index(ids[0], 2, 2, 5);
    assert_eq!(cluster.places(ids[0]), [[0], [1], [2], [3], [4]]);
    assert_eq!(offered(&cluster, 2), [false, false, true]);
    assert_eq!(offered(&cluster, 3), [true; 3]);
    cluster.run(3600);
    assert_eq!(offered(&cluster, 2), [true; 3]);
}

/// The Mover repeats a move for as long as a block has the wrong type.
#[test]
fn a_copy_of_the_mover_stays_even_beyond_the_limit_of_a_rack() {
    for (disks, policy) in [
        ("AAAADA", StoragePolicy::Cold),
        ("SSSSDS", StoragePolicy::AllSsd),
        ("DDDDAD", StoragePolicy::Hot),
    ] {
        let mut cluster = storage_types::cluster(disks, policy);
        cluster.set_racks("xxzyyx");
        let id = cluster.write_group(FULL, &[0, 1, 2, 3, 4]);
        cluster.run(10);
        cluster.move_index(id, 4, 4, 5);
        cluster.elect(cluster.leader + 1);
        cluster.run(60);
        assert_eq!(cluster.places(id), [[0], [1], [2], [3], [5]], "{policy:?}");
        let groups = cluster.known().block_risks().unwrap().groups;
        assert_eq!((groups.misplaced, cluster.commands), (1, 1), "{policy:?}");
    }
}

#[test]
fn a_block_leaves_the_type_of_its_policy_only_for_a_rack_without_its_group() {
    for (disks, racks, moves) in [
        ("SSSSSD", "xxxyyz", true),
        ("SSSSSD", "xxxyzz", false),
        ("DSSSSD", "xxxyzz", true),
        ("SDSSSD", "xxxyzz", true),
    ] {
        let mut cluster = storage_types::cluster(disks, StoragePolicy::AllSsd);
        cluster.set_racks(racks);
        let id = cluster.write_group(FULL, &[0, 1, 2, 3, 4]);
        cluster.run(60);
        assert_eq!(cluster.datanodes[5].disk.len(), usize::from(moves), "{disks} {racks}");
        assert_eq!(cluster.places(id).map(|own| own.len()), [1; 5]);
        let groups = cluster.known().block_risks().unwrap().groups;
        assert_eq!((groups.misplaced, cluster.commands), if moves { (0, 2) } else { (1, 0) });
    }
}

/// The row of a block keeps its policy in the trash, where the Mover sees that of the directory.
#[test]
fn a_copy_of_the_mover_stays_if_the_row_has_another_policy() {
    let mut cluster = storage_types::cluster("SSSSSD", StoragePolicy::AllSsd);
    cluster.set_racks("xxzyyy");
    let id = cluster.write_group(FULL, &[0, 1, 2, 3, 4]);
    cluster.run(10);
    cluster.move_index(id, 4, 4, 5);
    assert_eq!(cluster.places(id), [[0], [1], [2], [3], [5]]);
}

#[test]
fn without_the_mover_the_limit_of_a_rack_counts_more_than_the_storage_type() {
    let mut cluster = storage_types::cluster("SSSDDS", StoragePolicy::AllSsd);
    cluster.set_racks("xxzyyx");
    let id = cluster.write_group(FULL, &[0, 1, 2, 3, 4]);
    cluster.run(10);
    cluster.double(id, 4, 5);
    cluster.run(15);
    assert_eq!(cluster.places(id), [[0], [1], [2], [3], [4]]);
}
