//! Tests the phases of a move from HDFS, and what prevents the takeover.

use metafs_namespace::block_ids::Counters;
use metafs_namespace::blocks::{Block, BlockPool, FileBlock, LAST_RESERVED_BLOCK};
use metafs_namespace::command::{BlockOp, RestoreAction};
use metafs_namespace::move_in::{Accepted, Facts, MoveIn, MoveOp, Obstacle, Phase, Seal};
use metafs_namespace::settings::{OnRecovered, TablestoreMode};
use metafs_namespace::{ErrorKind, Format, FsError, Op, Reply, Settings, keys, read_state};

use crate::blocks::{add, added, complete, create, sync, with_pool, write};
use crate::fs::*;
use crate::restore::{backup, settings, step};

const TXID: u64 = 50;
const NEXT_INODE: u64 = 20_000;

fn newest() -> Fs {
    Fs::formed(Some(Format::V5), Settings::default())
}

/// Returns a cluster that has imported `hdfs`, and follows it.
fn following(mut hdfs: Fs) -> Fs {
    hdfs.apply(Op::RaiseFormat(Format::V5)).unwrap();
    let pool = BlockPool { creation_time: 1234, ..pool(&hdfs) };
    hdfs.rows.rows.insert(keys::BLOCK_POOL_KEY.into(), keys::encode(&pool).unwrap());
    let record = keys::encode(&MoveIn::at_image(TXID, NEXT_INODE)).unwrap();
    hdfs.rows.rows.insert(keys::MOVE_IN_KEY.into(), record);
    let mut fs = newest();
    fs.import(&hdfs);
    fs
}

pub fn with_a_file() -> Fs {
    let mut hdfs = with_pool();
    write(&mut hdfs, "/f", &[100, 7]);
    following(hdfs)
}

fn pool(fs: &Fs) -> BlockPool {
    fs.view().block_pool().unwrap().unwrap()
}

fn record(fs: &Fs) -> MoveIn {
    fs.view().move_in().unwrap().unwrap()
}

fn seal(fs: &mut Fs, name: &str, seal: Seal) -> Result<Reply, FsError> {
    let configured = ["nn1", "nn2"].map(|name| (name.into(), format!("{name}:8020"))).into();
    fs.apply(Op::MoveIn(MoveOp::Seal { name_node: name.into(), seal, configured }))
}

pub fn seal_all(fs: &mut Fs) {
    seal(fs, "nn1", Seal::Directories { txid: TXID }).unwrap();
    seal(fs, "nn2", Seal::Directories { txid: TXID - 9 }).unwrap();
}

fn unseal(fs: &mut Fs, name: &str) -> Result<Reply, FsError> {
    fs.apply(Op::MoveIn(MoveOp::Unseal { name_node: name.into() }))
}

pub fn take_over(fs: &mut Fs) -> Result<Reply, FsError> {
    fs.apply(Op::MoveIn(MoveOp::TakeOver { reported: Counters::default() }))
}

#[track_caller]
pub fn assert_refused(reply: Result<Reply, FsError>, text: &str) {
    assert!(reply.as_ref().is_err_and(|error| error.message.contains(text)), "{reply:?}");
}

pub fn copies(source: &Fs) -> [Fs; 2] {
    let mut imported = newest();
    imported.import(source);
    let recovery = settings(1, TablestoreMode::Recovery, OnRecovered::AsyncUpload);
    let (mut restored, (rows, totals)) = (Fs::formed(Some(Format::V5), recovery), backup(source));
    step(&mut restored, 0, RestoreAction::Begin { afresh: false }).unwrap();
    step(&mut restored, 1, RestoreAction::Fresh(rows)).unwrap();
    assert_eq!(restored.view().is_following(), source.view().is_following());
    step(&mut restored, 2, RestoreAction::Complete(totals)).unwrap();
    [imported, restored]
}

#[test]
fn a_following_cluster_keeps_the_counters_of_hdfs_and_changes_nothing_by_itself() {
    let mut fs = with_a_file();
    let before = (pool(&fs), fs.view().totals().unwrap());
    assert_eq!(before.0.last_block, block_pool().last_block + 2);
    assert_eq!(fs.view().backup_totals(0).unwrap().next_inode, NEXT_INODE);
    for op in [
        Op::Client(fs.hdfs(), mkdirs("/new")),
        Op::ExpireLeases { max_files: 9 },
        Op::ExpireKept,
        Op::RecordAccess { inode: fs.status("/f").unwrap().inode },
        Op::Blocks(BlockOp::Jump),
        Op::Blocks(BlockOp::SkipPast(Counters::default())),
        Op::Blocks(BlockOp::StartRecovery(Block::default())),
    ] {
        assert_eq!(fs.apply(op).unwrap_err().kind, ErrorKind::Standby);
    }
    fs.apply(Op::Reap { max_inodes: 9 }).unwrap();
    assert_eq!((pool(&fs), fs.view().totals().unwrap()), before);
}

#[test]
fn the_takeover_waits_for_every_seal_and_every_edit() {
    let mut fs = with_a_file();
    assert_refused(take_over(&mut fs), "No NameNode is sealed");
    seal(&mut fs, "nn1", Seal::Directories { txid: TXID - 1 }).unwrap();
    assert_refused(take_over(&mut fs), "nn2 is not sealed");
    seal(&mut fs, "nn2", Seal::Directories { txid: 0 }).unwrap();
    assert_refused(take_over(&mut fs), "HDFS has written later ones");
    // This one has run although it counted as sealed.
    seal(&mut fs, "nn1", Seal::Directories { txid: TXID + 2 }).unwrap();
    assert_refused(take_over(&mut fs), "nn2 is not sealed");
    seal(&mut fs, "nn2", Seal::Directories { txid: TXID }).unwrap();
    assert_refused(take_over(&mut fs), "The edits 51 to 52 are missing");
    assert_refused(seal(&mut fs, "nn1", Seal::Gone), "sealed already");
    unseal(&mut fs, "nn1").unwrap();
    assert_refused(take_over(&mut fs), "nn1 is not sealed");
    seal(&mut fs, "nn1", Seal::Gone).unwrap();
    assert_refused(take_over(&mut fs), "The edits 51 to 52 are missing");
    assert_refused(fs.apply(Op::MoveIn(MoveOp::Finalize)), "has not taken over");
    assert!(fs.view().is_following());
}

#[test]
fn only_a_namenode_that_has_not_written_the_last_edit_may_be_gone() {
    let mut fs = with_a_file();
    seal(&mut fs, "nn1", Seal::Gone).unwrap();
    seal(&mut fs, "nn2", Seal::Directories { txid: TXID - 9 }).unwrap();
    assert_refused(take_over(&mut fs), "HDFS has written later ones");
    unseal(&mut fs, "nn2").unwrap();
    seal(&mut fs, "nn2", Seal::Directories { txid: TXID }).unwrap();
    take_over(&mut fs).unwrap();
}

#[test]
fn each_doubt_about_the_blocks_is_an_obstacle_unless_it_is_accepted() {
    let mut fs = with_a_file();
    seal_all(&mut fs);
    let (record, counters) = (record(&fs), Counters::of(&pool(&fs)));
    let sound = Facts { counters, reported: counters, missing_blocks: Some(0), ..Facts::default() };
    let newer = Counters { stamp: counters.stamp + 1, ..counters };
    let (strict, lenient) =
        (Accepted::default(), Accepted { missing_blocks: 2, newer_blocks: true });
    assert_eq!(record.obstacles(&sound, strict), []);
    let missing = |count| Obstacle::MissingBlocks { count, accepted: 0 };
    for (facts, obstacle, can_be_accepted) in [
        (Facts { is_importing: true, ..sound }, Obstacle::Importing, false),
        (Facts { is_read_only: true, ..sound }, Obstacle::ReadOnly, false),
        (Facts { lacks_tokens: true, ..sound }, Obstacle::MissingTokens, false),
        (Facts { missing_blocks: None, ..sound }, Obstacle::Counting, false),
        (Facts { missing_blocks: Some(2), ..sound }, missing(2), true),
        (Facts { missing_blocks: Some(3), ..sound }, missing(3), false),
        (Facts { reported: newer, ..sound }, Obstacle::NewerBlocks(newer), true),
    ] {
        assert_eq!(record.obstacles(&facts, strict), [obstacle]);
        assert_eq!(record.obstacles(&facts, lenient).is_empty(), can_be_accepted);
        assert!(!facts.shows_a_takeover());
    }
    let stopped = MoveIn { stopped: Some("a link".into()), ..record };
    assert_eq!(stopped.obstacles(&sound, lenient), [Obstacle::Stopped("a link".into())]);
    fs.now = 1_800_000_000_000;
    take_over(&mut fs).unwrap();
    assert!(Facts { reported: Counters::of(&pool(&fs)), ..sound }.shows_a_takeover());
}

#[test]
fn the_takeover_works_once_and_holds_the_blocks_of_hdfs_until_the_end() {
    let mut fs = with_a_file();
    let last = pool(&fs).last_block;
    seal_all(&mut fs);
    take_over(&mut fs).unwrap();
    assert!(fs.view().backup_totals(0).unwrap().state_id > TXID);
    let own = write(&mut fs, "/g", &[1])[0].id;
    assert!(fs.status("/g").unwrap().inode > NEXT_INODE);
    let after = (pool(&fs), record(&fs));
    take_over(&mut fs).unwrap();
    seal_all(&mut fs);
    assert_refused(unseal(&mut fs, "nn1"), "has taken over");
    assert_eq!((pool(&fs), record(&fs)), after);
    fs.apply(Op::Blocks(BlockOp::DeleteOrphans)).unwrap();
    assert_eq!([last, own].map(|id| pool(&fs).holds(id)), [true, false]);
    for _ in 0..2 {
        fs.apply(Op::MoveIn(MoveOp::Finalize)).unwrap();
        take_over(&mut fs).unwrap();
        assert_eq!((record(&fs).phase, pool(&fs).holds(last)), (Phase::Finalized, false));
    }
}

#[test]
fn a_takeover_despite_newer_blocks_keeps_the_groups_of_missing_edits_as_orphans() {
    for lead in [0, 1] {
        let mut fs = with_a_file();
        fs.apply(Op::RaiseFormat(Format::V6)).unwrap();
        let policies = keys::encode(&fs.view().ec_policies().unwrap()).unwrap();
        fs.rows.rows.insert(keys::EC_POLICIES_KEY.into(), policies);
        seal_all(&mut fs);
        let reported = Counters { block: 0, stamp: pool(&fs).last_generation_stamp + lead };
        fs.apply(Op::MoveIn(MoveOp::TakeOver { reported })).unwrap();
        fs.apply(Op::MoveIn(MoveOp::Finalize)).unwrap();
        assert_eq!(pool(&fs).gaps.contains(&(1..=LAST_RESERVED_BLOCK)), lead > 0);
    }
}

#[test]
fn the_list_of_datanodes_stays_until_the_takeover() {
    let mut fs = with_a_file();
    fs.apply(Op::RaiseFormat(Format::V6)).unwrap();
    fs.apply(Op::MoveIn(MoveOp::ListDataNodes(vec![Default::default()]))).unwrap();
    seal_all(&mut fs);
    assert_eq!(fs.view().hdfs_datanodes().unwrap().unwrap().nodes.len(), 1);
    take_over(&mut fs).unwrap();
    assert_eq!(fs.view().hdfs_datanodes().unwrap(), None);
}

#[test]
fn exports_and_backups_continue_in_the_same_phase() {
    let mut fs = with_a_file();
    seal_all(&mut fs);
    for mut copy in copies(&fs) {
        // The cluster that was copied may have let the NameNodes start again.
        assert_refused(take_over(&mut copy), "nn1 is not sealed");
        seal_all(&mut copy);
        assert_eq!((record(&copy), pool(&copy)), (record(&fs), pool(&fs)));
        assert_eq!(copy.mutate(mkdirs("/new")).unwrap_err().kind, ErrorKind::Standby);
        take_over(&mut copy).unwrap();
        copy.must(mkdirs("/new"));
    }
    take_over(&mut fs).unwrap();
    for mut copy in copies(&fs) {
        let BlockPool { creation_time, held_through, .. } = pool(&copy);
        assert_eq!((creation_time, held_through), (1234, pool(&fs).held_through));
        copy.must(mkdirs("/new"));
    }
}

#[test]
fn a_writer_continues_in_a_block_whose_pipeline_is_unknown() {
    let mut hdfs = with_pool();
    let inode = create(&mut hdfs, "/f");
    let first = added(hdfs.must(add(inode, None)));
    let open = |block| FileBlock::written_in_hdfs(block);
    // The checksum must cover the changed row.
    let (key, mut state) = (keys::block(inode, 0), read_state(&hdfs.rows).unwrap());
    let value = keys::encode(&open(first.block)).unwrap();
    let former = hdfs.rows.rows.insert(key.to_vec(), value.clone()).unwrap();
    let hash = |value: &[u8]| keys::row_hash(&key, value, &mut Vec::new());
    state.checksum = state.checksum.wrapping_sub(hash(&former)).wrapping_add(hash(&value));
    hdfs.rows.rows.insert(keys::STATE_KEY.into(), keys::encode(&state).unwrap());
    let mut source = following(hdfs);
    seal_all(&mut source);
    take_over(&mut source).unwrap();
    let stored = |fs: &Fs| fs.view().block_by_id(first.block.id).unwrap().unwrap().block;
    let [mut writing, mut repeating] = copies(&source);

    let block = Block { length: 5, ..first.block };
    writing.must(sync(inode, 5));
    assert_eq!(stored(&writing), open(block));
    assert_eq!(writing.must(complete(inode, Some(block))), Reply::Bool(true));
    assert_eq!(stored(&writing), FileBlock::committed(block));

    // This writer has lost the reply of the NameNode, and needs DataNodes.
    assert_eq!(added(repeating.must(add(inode, None))), first);
    assert_eq!(stored(&repeating), FileBlock::written(first.block, first.pipeline));
}
