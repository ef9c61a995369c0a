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

#[test]
fn a_storage_type_counts_more_than_the_limit_of_a_rack_only_without_a_fallback() {
    for (disks, policy, last, misplaced) in
        [("AAAADA", StoragePolicy::Cold, 5, 1), ("SSSSDS", StoragePolicy::AllSsd, 4, 0)]
    {
        let mut cluster = storage_types::cluster(disks, policy);
        cluster.set_racks("xxyyzx");
        let id = cluster.write_group(FULL, &[0, 1, 2, 3, 4]);
        cluster.run(10);
        cluster.move_index(id, 4, 4, 5);
        assert_eq!(cluster.places(id), [[0], [1], [2], [3], [last]]);
        let groups = cluster.known().block_risks().unwrap().groups;
        assert_eq!((groups.misplaced, cluster.commands), (misplaced, 1));
    }
}
