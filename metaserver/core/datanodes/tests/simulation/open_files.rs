//! Blocks that are lost while their file is open.

use metafs_namespace::blocks::Target;
use metafs_namespace::command::BlockOp;
use metafs_namespace::{Failure, Format, Mutation};

use crate::clients::path;
use crate::cluster::{Cluster, DEAD_AFTER};

/// Writes a file to the first DataNode, and opens it for an append.
fn reopened(cluster: &mut Cluster) -> u64 {
    let id = cluster.write(1, &[0], false);
    cluster
        .mutate(Mutation::Append { path: path(id), holder: "c".into(), create: None, host: None })
        .unwrap();
    id
}

/// Returns the finished block of a file whose writer is in the next one.
fn before_an_open_block(cluster: &mut Cluster) -> u64 {
    let id = reopened(cluster);
    let stored = cluster.stored(id).unwrap();
    let add = Mutation::AddBlock {
        path: path(id),
        inode: stored.file,
        holder: "c".into(),
        previous: Some(stored.block.block),
        pipeline: vec![Target { datanode: "0-0".into(), storage: "0-0".into() }],
    };
    cluster.mutate(add).unwrap();
    id
}

#[test]
fn finished_blocks_of_open_files_are_missing_while_their_datanode_is_dead() {
    for open in [before_an_open_block, reopened] {
        let mut cluster = Cluster::new(2);
        open(&mut cluster);
        cluster.run(2);
        cluster.datanodes[0].kill();
        cluster.run(DEAD_AFTER + 2);
        assert_eq!(cluster.status().missing, 1);
        cluster.datanodes[0].is_down = false;
        cluster.run(5);
        assert_eq!(cluster.status().missing, 0);
    }
}

#[test]
fn a_block_that_is_never_reported_is_missing_when_its_report_is_overdue() {
    let mut cluster = Cluster::new(2);
    before_an_open_block(&mut cluster);
    cluster.datanodes[0].kill();
    for (seconds, missing) in [(5, 0), (10, 1), (2 * DEAD_AFTER, 1)] {
        cluster.run(seconds);
        assert_eq!(cluster.status().missing, missing, "after {seconds} s more");
    }
}

#[test]
fn after_a_restart_a_request_makes_an_empty_block_an_orphan_when_its_datanode_counts_as_dead() {
    let mut cluster = Cluster::with_format(2, Format::V5);
    let flushed = cluster.write(1, &[0], false);
    cluster.run(2);
    cluster.append(flushed, true);
    let empty = cluster.write(1, &[0], true);
    cluster.datanodes[0].kill();
    cluster.reset(cluster.rows.clone());
    [flushed, empty].into_iter().for_each(|id| cluster.known().request_close(id));
    cluster.run(DEAD_AFTER - 1);
    assert!(cluster.stored(empty).is_some());
    cluster.run(40);
    assert_eq!(cluster.view().open_files(0).unwrap(), [cluster.stored(flushed).unwrap().file]);
    cluster.datanodes[0].is_down = false;
    cluster.run(100);
    assert_eq!((cluster.status().orphaned, cluster.holders(empty)), (1, vec![0]));
}

#[test]
fn an_administrator_can_give_up_only_an_unfinished_block_that_is_missing() {
    let mut cluster = Cluster::new(2);
    let id = reopened(&mut cluster);
    let plan = |cluster: &Cluster| {
        cluster.known().block_to_give_up(&cluster.view(), &path(id), cluster.now)
    };
    let assert_refused = |cluster: &mut Cluster, reason: &str| {
        cluster.run(2);
        let result = plan(cluster);
        assert!(matches!(&result, Err(Failure::Fs(e)) if e.message.contains(reason)), "{result:?}");
    };
    assert_refused(&mut cluster, "a writer has its lease");
    cluster.datanodes[0].kill();
    cluster.mutate(Mutation::RecoverLease { path: path(id), holder: "other".into() }).unwrap();
    assert_refused(&mut cluster, "not dead");
    cluster.run(DEAD_AFTER);
    cluster.manage(BlockOp::SetSafeMode(true));
    assert_refused(&mut cluster, "read-only");
    cluster.manage(BlockOp::SetSafeMode(false));
    cluster.run(2);
    cluster.manage(BlockOp::GiveUp(plan(&cluster).unwrap().1));
    assert_refused(&mut cluster, "no unfinished block");
    assert_eq!((cluster.status().missing, cluster.view().open_files(0).unwrap()), (0, vec![]));
}

#[test]
fn after_a_restart_no_block_is_given_up_while_its_datanode_may_still_register() {
    let mut cluster = Cluster::new(2);
    let id = reopened(&mut cluster);
    cluster.datanodes[0].kill();
    cluster.reset(cluster.rows.clone());
    let plan = |cluster: &Cluster| {
        cluster.known().block_to_give_up(&cluster.view(), &path(id), cluster.now)
    };
    cluster.run(DEAD_AFTER - 1);
    let early = plan(&cluster);
    assert!(matches!(&early, Err(Failure::Fs(e)) if e.message.contains("may still")), "{early:?}");
    cluster.run(5);
    plan(&cluster).unwrap();
}
