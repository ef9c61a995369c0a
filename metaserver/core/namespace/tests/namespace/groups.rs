//! Tests the groups of striped files. `snapshots/random.rs` has them in random histories.

use metafs_namespace::block_backup::Mark;
use metafs_namespace::blocks::{Block, FileBlock, LAST_RESERVED_BLOCK, Target};
use metafs_namespace::command::{BlockOp, CreateOptions, ImportChunk, QuotaChange};
use metafs_namespace::inode::Body;
use metafs_namespace::losses::Acceptance;
use metafs_namespace::settings::{Hours, UndeleteSettings};
use metafs_namespace::snapshots::is_holder;
use metafs_namespace::storage_policy::StoragePolicy;
use metafs_namespace::striping::{GroupId, block_number};
use metafs_namespace::undelete::Undelete;
use metafs_namespace::{ErrorKind, Format, FsError, Mutation, Op, Reply, Settings, keys};

use crate::blocks::{self, added, complete, complete_inline, sync};
use crate::check::{check_rows, reap};
use crate::fs::*;
use crate::snapshots::{allow, create_snapshot, delete_snapshot, merge};
use crate::tiers::settle;

/// The files have RS-6-3, with two of these cells in a block.
const CELL: u64 = 1 << 20;
const OPEN_GROUP: u64 = 18 * CELL;

fn new() -> Fs {
    let mut fs = Fs::formed(Some(Format::V6), Settings::default());
    fs.apply(Op::CreateBlockPool(Box::new(block_pool()))).unwrap();
    fs
}

fn create(fs: &mut Fs, path: &str) -> u64 {
    let options = CreateOptions { block_size: 2 * CELL, ..options() };
    let (path, holder, ec_policy) = (path.into(), "c".into(), Some(1));
    let create = Mutation::Create { path, options, holder, host: None, key: None, ec_policy };
    fs.must(create).into_opened().unwrap().inode
}

pub fn append_as(path: &str, holder: &str) -> Mutation {
    Mutation::AppendNewBlock { path: path.into(), holder: holder.into(), host: None }
}

fn add_on(targets: u8, inode: u64, previous: Option<Block>) -> Mutation {
    let target = |number: u8| Target { datanode: number.to_string(), storage: "s".into() };
    let pipeline = (0..targets).map(target).collect();
    Mutation::AddBlock { path: "/f".into(), inode, holder: "c".into(), previous, pipeline }
}

/// Adds a group, and returns it as a client that has written `length` bytes knows it.
fn add(fs: &mut Fs, inode: u64, previous: Option<Block>, length: u64) -> Block {
    Block { length, ..added(fs.must(add_on(9, inode, previous))).block }
}

fn write(fs: &mut Fs, path: &str, length: u64) -> (u64, Block) {
    let inode = create(fs, path);
    let group = add(fs, inode, None, length);
    fs.must(complete(inode, Some(group)));
    (inode, group)
}

fn row(fs: &Fs, group: Block) -> Option<FileBlock> {
    fs.view().block_by_id(group.id).unwrap().map(|stored| stored.block)
}

fn space(fs: &Fs) -> u64 {
    fs.view().content_summary(&fs.hdfs(), "/").unwrap().space_consumed
}

#[track_caller]
fn assert_refused(reply: Result<Reply, FsError>, kind: ErrorKind, text: &str) {
    let error = reply.unwrap_err();
    assert!(error.kind == kind && error.message.contains(text), "{error:?}");
}

#[test]
fn cached_inodes_spend_no_memory_on_striping() {
    assert!(size_of::<Body>() <= 80, "{}", size_of::<Body>());
}

#[test]
fn each_internal_id_finds_the_group_until_its_file_is_deleted() {
    let fs = &mut new();
    let (_, group) = write(fs, "/f", 1);
    assert_eq!(GroupId::of(group.id), Some(GroupId::numbered(LAST_RESERVED_BLOCK + 1)));
    assert!(group.to_string().starts_with("blk_-9"));
    let ids = Vec::from_iter(group.id..group.id + 9);
    let [found] = &fs.view().blocks_by_id(&ids[1..]).unwrap()[..] else { panic!() };
    assert_eq!((found.block.block, found.replication), (group, 1));
    assert!(ids.iter().all(|id| fs.view().block_by_id(*id).unwrap().as_ref() == Some(found)));
    fs.must(delete("/f", false));
    assert_eq!((row(fs, group), space(fs)), (None, 0));
}

#[test]
fn an_open_group_counts_in_full_and_each_short_one_with_its_own_parity() {
    let fs = &mut new();
    let inode = create(fs, "/f");
    let first = add(fs, inode, None, 7 * CELL + 5);
    assert_eq!(space(fs), OPEN_GROUP);
    let used = 13 * CELL + 5;
    let limit = |bytes| quota("/", QuotaChange::Keep, QuotaChange::Set(bytes));
    fs.must(limit(used + OPEN_GROUP - 1));
    assert_refused(fs.mutate(add_on(9, inode, Some(first))), ErrorKind::DsQuotaExceeded, "quota");
    fs.must(limit(used + OPEN_GROUP));
    let block = add(fs, inode, Some(first), 0).id;
    assert_eq!(space(fs), used + OPEN_GROUP);
    fs.must(Mutation::AbandonBlock { path: "/f".into(), inode, holder: "c".into(), block });
    fs.must(complete(inode, Some(first)));
    assert_eq!(space(fs), used);

    write(fs, "/g", 10);
    fs.must(limit(1));
    fs.must(Mutation::Concat { target: "/g".into(), sources: vec!["/f".into()] });
    assert_eq!(space(fs), used + 40);
    check_rows(&fs.rows);
}

#[test]
fn a_pipeline_has_a_place_for_each_index() {
    let fs = &mut new();
    let inode = create(fs, "/f");
    for targets in [5, 10] {
        assert_refused(fs.mutate(add_on(targets, inode, None)), ErrorKind::Io, "needs 6 to 9");
    }
    let first = added(fs.must(add_on(8, inode, None)));
    assert_eq!(added(fs.must(add_on(9, inode, None))), first);
    let (previous, mut pipeline) = (first.block, first.pipeline);
    pipeline[2] = Target::hole();
    let stamp = Mutation::NewGenerationStamp { holder: "c".into(), block: previous.id };
    let Reply::GenerationStamp(generation_stamp) = fs.must(stamp) else { panic!() };
    let next = Block { generation_stamp, length: CELL, ..previous };
    fs.must(Mutation::UpdatePipeline { holder: "c".into(), previous, next, pipeline });
    let FileBlock { block, pipeline, .. } = row(fs, next).unwrap();
    let pipeline = pipeline.unwrap();
    assert!((0..9).filter(|index| pipeline[*index].is_hole()).eq([2, 8]));
    assert_eq!(block, Block { length: 0, ..next });
    check_rows(&fs.rows);
}

#[test]
fn nothing_changes_a_committed_group_or_mixes_it_with_other_content() {
    let fs = &mut new();
    let ((_, group), empty) = (write(fs, "/f", 10), create(fs, "/empty"));
    blocks::write(fs, "/plain", &[10]);
    let path = || String::from("/f");
    let append = Mutation::Append { path: path(), holder: "c".into(), create: None, host: None };
    let concat = Mutation::Concat { target: path(), sources: vec!["/plain".into()] };
    for (mutation, kind, text) in [
        (append, ErrorKind::Unsupported, "NEW_BLOCK"),
        (Mutation::Truncate { path: path(), length: 0 }, ErrorKind::Unsupported, "striped"),
        (concat, ErrorKind::HadoopIllegalArgument, "different erasure coding policy"),
        (complete_inline(empty, "x"), ErrorKind::Unsupported, "on DataNodes"),
    ] {
        assert_refused(fs.mutate(mutation), kind, text);
    }
    assert_refused(fs.apply(Op::Blocks(BlockOp::StartRecovery(group))), ErrorKind::Io, "committed");
    assert_eq!(
        fs.must(Mutation::SetReplication { path: path(), replication: 2 }),
        Reply::Bool(false)
    );
    assert_eq!((fs.content("/empty").len(), space(fs)), (0, 60));
}

#[test]
fn a_recovery_cuts_or_drops_the_open_group_and_takes_nothing_from_a_snapshot() {
    for (length, kept) in [(6 * CELL, 9 * CELL), (0, 0)] {
        let fs = &mut new();
        let (inode, first) = write(fs, "/f", 10);
        fs.must(append_as("/f", "c"));
        let open = add(fs, inode, Some(first), 0);
        fs.must(sync(inode, 7 * CELL));
        fs.must(allow("/"));
        fs.must(create_snapshot("/", "s"));
        fs.must(Mutation::RecoverLease { path: "/f".into(), holder: "other".into() });
        let started = fs.apply(Op::Blocks(BlockOp::StartRecovery(open))).unwrap();
        let Reply::GenerationStamp(generation_stamp) = started else { panic!() };
        let as_written = BlockOp::CommitRecovery(Block { length: 7 * CELL, ..open });
        assert_refused(fs.apply(Op::Blocks(as_written)), ErrorKind::Io, "does not match");
        let recovered = Block { generation_stamp, length, ..open };
        fs.apply(Op::Blocks(BlockOp::CommitRecovery(recovered))).unwrap();
        let lengths = ["/f", "/.snapshot/s/f"].map(|path| fs.status(path).unwrap().length);
        assert_eq!((lengths, space(fs)), ([10 + length, 10], 40 + kept));
        check_rows(&fs.rows);
        fs.must(delete("/f", false));
        assert_eq!((row(fs, open), space(fs)), (None, 40));
    }
}

#[test]
fn a_group_that_only_a_snapshot_has_is_charged_with_its_parity_and_survives_an_import() {
    let source = &mut new();
    let (_, block) = write(source, "/f", 2 * CELL);
    source.must(allow("/"));
    source.must(create_snapshot("/", "s"));
    let loss = Acceptance { block, marked: 0, kept: 0, cuts: true };
    source.apply(Op::Blocks(BlockOp::AcceptLosses(vec![loss]))).unwrap();
    assert_eq!(source.view().block_pool().unwrap().unwrap().gaps[0].end(), &block_number(block.id));

    let fs = &mut new();
    fs.import(source);
    let held = fs.view().block_by_id(block.id + 7).unwrap().unwrap();
    assert!(is_holder(held.file) && held.block.striping.is_some(), "{held:?}");
    assert_eq!((fs.status("/f").unwrap().length, space(fs)), (0, 5 * CELL));
    fs.must(delete_snapshot("/", "s"));
    merge(fs);
    assert_eq!((row(fs, block), space(fs)), (None, 0));
    check_rows(&fs.rows);
}

#[test]
fn a_deleted_striped_file_keeps_its_group_and_comes_back_with_its_parity() {
    let undelete = Some(UndeleteSettings { retention_hours: Hours::whole(1) });
    let fs = &mut Fs::formed(Some(Format::V6), Settings { undelete, ..Settings::default() });
    fs.apply(Op::CreateBlockPool(Box::new(block_pool()))).unwrap();
    let (_, group) = write(fs, "/f", 2 * CELL);
    let before = (row(fs, group), fs.status("/f").unwrap());
    fs.must(delete("/f", false));
    reap(&mut fs.rows, 100);
    assert_eq!((space(fs), fs.view().kept_totals().unwrap().usage.space), (0, 5 * CELL));
    assert_eq!(row(fs, group), before.0);
    fs.must(Mutation::Undelete(Undelete { id: 1, ..Undelete::default() }));
    assert_eq!((row(fs, group), fs.status("/f").unwrap()), before);
    assert_eq!(space(fs), 5 * CELL);
    check_rows(&fs.rows);
}

#[test]
fn an_import_rejects_a_group_without_its_striping() {
    let source = &mut new();
    let (inode, group) = write(source, "/f", 1);
    let plain = keys::encode(&FileBlock::committed(group)).unwrap();
    let rows = vec![(keys::block(inode, 0).into(), plain)];
    let import = Op::Import(ImportChunk { sequence: 0, rows, finish: None });
    assert_refused(new().apply(import), ErrorKind::Io, "an impossible group");
}

#[test]
fn groups_take_three_storage_policies_and_are_never_evicted() {
    use StoragePolicy::{AllSsd, Cold, Hot, OneSsd, Warm};
    let fs = &mut new();
    let (_, old) = write(fs, "/old", 1);
    for (policy, tier) in [(Cold, Cold), (Warm, Hot), (AllSsd, AllSsd), (OneSsd, Hot)] {
        fs.must(set_policy("/", policy.id()));
        settle(fs);
        for group in [old, write(fs, &format!("/{}", policy.name()), 1).1] {
            let stored = FileBlock { mark: Some(Mark::of(&group, 0)), ..row(fs, group).unwrap() };
            assert_eq!((stored.tier, stored.tiered_replicas()), (tier, None));
        }
    }
    check_rows(&fs.rows);
}
