//! The room of blocks whose writers do not finish them.

use metafs_datanodes::placement;

use crate::cluster::Cluster;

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
