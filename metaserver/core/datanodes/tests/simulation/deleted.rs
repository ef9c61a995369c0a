//! The blocks of files that undelete keeps.

use metafs_datanodes::{AdminState, Replica};
use metafs_namespace::Mutation;
use metafs_namespace::settings::Service;
use metafs_namespace::undelete::{Release, Undelete};

use crate::cluster::{Cluster, DEAD_AFTER};
use crate::scenarios::admin_state;

#[test]
fn kept_blocks_are_recovered_and_copied_until_they_are_released() {
    let mut cluster = Cluster::new(4);
    cluster.keep_deleted();
    let ids = [false, true].map(|crashes| cluster.write(2, &[0, 1], crashes));
    ids.into_iter().for_each(|id| cluster.delete(id));
    cluster.elect(1);
    cluster.datanodes[0].kill();
    cluster.configure(1, |host| host.service = Service::Decommission);
    cluster.run(3 * DEAD_AFTER);
    assert_eq!(admin_state(&cluster, 1), AdminState::Decommissioned);
    assert_eq!(ids.map(|id| cluster.holders(id).len()), [4, 4]);
    cluster.mutate(Mutation::Release(Release::Until(i64::MAX))).unwrap();
    cluster.run(5);
    assert_eq!(ids.map(|id| cluster.holders(id)), [[0], [0]]);
}

#[test]
fn a_lost_block_is_missing_and_holds_up_its_datanode_only_while_its_file_has_a_path() {
    let mut cluster = Cluster::new(2);
    cluster.keep_deleted();
    let id = cluster.write(1, &[0], false);
    let replica = cluster.datanodes[0].disk[&id];
    cluster.datanodes[0].store(Replica { length: 1, ..replica });
    cluster.configure(0, |host| host.service = Service::Decommission);
    let observe = |cluster: &mut Cluster| {
        cluster.run(40);
        let status = cluster.status();
        (status.missing, status.corrupt, cluster.known().first_missing(), admin_state(cluster, 0))
    };
    let lost = (1, 1, vec![id], AdminState::Decommissioning);
    assert_eq!(observe(&mut cluster), lost);
    cluster.delete(id);
    for leader in [0, 1] {
        assert_eq!(observe(&mut cluster), (0, 0, Vec::new(), AdminState::Decommissioned));
        cluster.elect(leader);
    }
    cluster.run(5);
    cluster.mutate(Mutation::Undelete(Undelete { id: 1, ..Undelete::default() })).unwrap();
    assert_eq!(observe(&mut cluster), lost);
}
