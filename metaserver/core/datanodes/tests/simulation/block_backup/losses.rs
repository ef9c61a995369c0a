//! What a person can accept, and what follows from it.

use metafs_datanodes::losses::{LostFile, Obstacle, Premises};
use metafs_namespace::Op;
use metafs_namespace::command::BlockOp;
use metafs_namespace::settings::DatanodeSettings;

use super::marks::with_block;
use super::{blocks, enable, status, wipe};
use crate::cluster::{Cluster, DEAD_AFTER};
use crate::restores::restore;

pub fn loss(cluster: &Cluster, id: u64, gives_up_store: bool) -> Option<LostFile> {
    let (file, premises) =
        (cluster.stored(id)?.file, Premises { gives_up_store, inherited_stamp: 0 });
    cluster.known().lost_file(&cluster.view(), file, premises, cluster.now).unwrap()
}

fn accept(cluster: &mut Cluster, id: u64) {
    let plan = loss(cluster, id, true).unwrap().plan();
    cluster.manage(BlockOp::AcceptLosses(plan));
}

fn problems(cluster: &Cluster) -> u64 {
    let own = status(cluster);
    let blocks = own.damaged_blocks + own.waiting_blocks + own.borrowed_blocks;
    cluster.status().missing + blocks + u64::from(own.problem.is_some())
}

#[test]
fn an_accepted_loss_is_no_problem_and_ends_when_the_object_returns() {
    let (mut cluster, mut store, id) = with_block();
    let objects = std::mem::take(&mut store.objects);
    wipe(&mut cluster);
    store.run(&mut cluster, DEAD_AFTER + 20);
    assert!(problems(&cluster) > 0);
    accept(&mut cluster, id);
    store.run(&mut cluster, 10);
    assert_eq!((problems(&cluster), loss(&cluster, id, false).unwrap().plan()), (0, vec![]));
    store.objects = objects;
    store.run(&mut cluster, DEAD_AFTER + 20);
    assert_eq!((blocks(&cluster)[0].lost_from, cluster.holders(id)), (None, vec![0]));
}

#[test]
fn a_read_only_restore_announces_no_cut_of_a_closed_file_whose_object_is_gone() {
    let (mut cluster, mut store, id) = with_block();
    let rows = cluster.rows.clone();
    store.objects.clear();
    wipe(&mut cluster);
    restore(&mut cluster, &rows);
    store.run(&mut cluster, 30);
    cluster.known().doubt_objects(&[id]);
    store.run(&mut cluster, 30);
    assert_eq!(loss(&cluster, id, false).unwrap().cut_to(), None);
}

#[test]
fn a_lost_append_is_cut_to_its_stored_bytes_only_when_its_datanode_is_dead() {
    let (mut cluster, mut store, id) = with_block();
    cluster.append(id, false);
    cluster.run(2);
    cluster.datanodes[0].kill();
    store.run(&mut cluster, DEAD_AFTER - 5);
    assert!(loss(&cluster, id, false).is_none());
    store.run(&mut cluster, 70);
    let plan = loss(&cluster, id, false).unwrap().plan();
    assert_eq!(Vec::from_iter(plan.iter().map(|own| (own.kept, own.cuts))), [(100, true)]);
}

/// `recovery cut-lost` lists the losses as soon as the report says that all blocks are checked.
#[test]
fn after_the_opening_of_a_restore_no_finished_check_lacks_a_lost_append() {
    let (mut cluster, mut store, id) = with_block();
    cluster.append(id, false);
    cluster.run(2);
    let rows = cluster.rows.clone();
    wipe(&mut cluster);
    restore(&mut cluster, &rows);
    store.run(&mut cluster, 30);
    enable(&mut cluster);
    let mut checks = 0;
    for _ in 0..30 {
        store.run(&mut cluster, 1);
        let known = cluster.known();
        let report = known.backup_report().unwrap();
        if report.checked.is_some() && !report.is_probing && !known.is_checking(cluster.now) {
            assert_eq!(known.lost_blocks(0, 2), [id]);
            assert_eq!(loss(&cluster, id, false).unwrap().cut_to(), Some(100));
            checks += 1;
        }
    }
    assert!(checks > 0);
}

#[test]
fn a_failing_store_is_given_up_only_if_it_is_a_former_one_and_on_request() {
    let (mut cluster, mut store, id) = with_block();
    store.is_down = true;
    wipe(&mut cluster);
    store.run(&mut cluster, DEAD_AFTER + 20);
    let lost = loss(&cluster, id, true).unwrap();
    assert_eq!((lost.obstacle(), lost.plan()), (Some(Obstacle::Store), vec![]));

    let mut settings = (*cluster.view().settings().unwrap()).clone();
    settings.backup.as_mut().unwrap().prefix = "other".into();
    cluster.apply(Op::SetSettings(Box::new(settings))).unwrap();
    cluster.known().ask_store_for(&[id]);
    store.run(&mut cluster, 70);
    assert_eq!(loss(&cluster, id, false).unwrap().obstacle(), Some(Obstacle::FormerStore));
    accept(&mut cluster, id);
    store.run(&mut cluster, 70);
    assert_eq!(problems(&cluster), 0);
}

#[test]
fn a_restored_cluster_expects_former_datanodes_unless_only_empty_ones_have_come() {
    for keeps_disks in [true, false] {
        let (mut cluster, ..) = with_block();
        let rows = cluster.rows.clone();
        if !keeps_disks {
            wipe(&mut cluster);
        }
        restore(&mut cluster, &rows);
        // A restored cluster has the default settings for DataNodes.
        let dead_after = DatanodeSettings::default().dead_after_seconds;
        for (seconds, expects) in [(0, true), (5, keeps_disks), (dead_after, false)] {
            cluster.run(seconds);
            assert_eq!(cluster.known().expects_former_datanodes(cluster.now), expects);
        }
    }
}
