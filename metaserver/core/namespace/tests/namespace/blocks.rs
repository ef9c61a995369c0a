//! Tests files whose blocks are on DataNodes, with the exceptions and messages of HDFS.

use metafs_namespace::block_ids::jump_over;
use metafs_namespace::blocks::{AddedBlock, Block, BlockPool, FileBlock, FileBlocks, Target};
use metafs_namespace::command::{BlockOp, CreateOptions, Mutation, QuotaChange, RestoreAction};
use metafs_namespace::{ErrorKind, Failure, Format, FsError, Op, Reply};

use crate::check;
use crate::files::reap_steps;
use crate::fs::*;
use crate::restore;

const BLOCK_SIZE: u64 = 100;

pub fn with_pool() -> Fs {
    let mut fs = Fs::new();
    fs.apply(Op::CreateBlockPool(Box::new(block_pool()))).unwrap();
    fs
}

fn opened(reply: Reply) -> u64 {
    match reply {
        Reply::Opened(status) => status.inode,
        other => panic!("{other:?}"),
    }
}

pub fn added(reply: Reply) -> AddedBlock {
    match reply {
        Reply::BlockAdded(added) => *added,
        other => panic!("{other:?}"),
    }
}

pub fn create(fs: &mut Fs, path: &str) -> u64 {
    let options = CreateOptions { block_size: BLOCK_SIZE, replication: 2, ..options() };
    opened(fs.must(Mutation::Create {
        path: path.into(),
        options,
        holder: "c".into(),
        host: None,
        key: None,
        ec_policy: None,
    }))
}

pub fn append(fs: &mut Fs, path: &str) -> u64 {
    opened(fs.must(Mutation::Append {
        path: path.into(),
        holder: "c".into(),
        create: None,
        host: None,
    }))
}

fn pipeline(datanode: &str) -> Vec<Target> {
    vec![Target { datanode: datanode.into(), storage: "s".into() }]
}

pub fn add(inode: u64, previous: Option<Block>) -> Mutation {
    let (path, holder) = ("/f".into(), "c".into());
    Mutation::AddBlock { path, inode, holder, previous, pipeline: pipeline("d") }
}

pub fn complete(inode: u64, last: Option<Block>) -> Mutation {
    Mutation::CompleteBlocks { path: "/f".into(), inode, holder: "c".into(), last }
}

pub fn sync(inode: u64, length: u64) -> Mutation {
    Mutation::SyncBlock { path: "/f".into(), inode, holder: "c".into(), length }
}

pub fn complete_inline(inode: u64, content: &'static str) -> Mutation {
    let (path, holder) = ("/f".into(), "c".into());
    Mutation::Complete { path, inode, holder, content: content.into() }
}

/// Creates a closed file with blocks of these lengths.
pub fn write(fs: &mut Fs, path: &str, lengths: &[u64]) -> Vec<Block> {
    let inode = create(fs, path);
    let mut blocks: Vec<Block> = Vec::new();
    for &length in lengths {
        let block = added(fs.must(add(inode, blocks.last().copied()))).block;
        blocks.push(Block { length, ..block });
    }
    assert_eq!(fs.must(complete(inode, blocks.last().copied())), Reply::Bool(true));
    blocks
}

fn locate(fs: &Fs, path: &str, offset: u64, length: u64) -> FileBlocks {
    fs.view().file_blocks(&fs.hdfs(), path, offset, length).unwrap()
}

/// All blocks of a file with their offsets.
fn blocks(fs: &Fs, path: &str) -> Vec<(u64, Block)> {
    let found = locate(fs, path, 0, u64::MAX).blocks;
    found.into_iter().map(|(offset, block)| (offset, block.block)).collect()
}

fn block(id: u64, generation_stamp: u64, length: u64) -> Block {
    Block { id: (1 << 30) + id, generation_stamp, length }
}

#[test]
fn closed_files_return_the_blocks_of_a_range() {
    let mut fs = with_pool();
    write(&mut fs, "/f", &[100, 100, 30]);
    let all = [(0, block(1, 1001, 100)), (100, block(2, 1002, 100)), (200, block(3, 1003, 30))];
    assert_eq!(blocks(&fs, "/f"), all);
    let last = Some((200, FileBlock::committed(all[2].1)));
    for (offset, length, found) in [
        (0, 0, 0..0),
        (0, 100, 0..1),
        (99, 2, 0..2),
        (100, 1, 1..2),
        (229, 9, 2..3),
        (230, 9, 3..3),
    ] {
        let part = locate(&fs, "/f", offset, length);
        let offsets: Vec<u64> = part.blocks.iter().map(|(offset, _)| *offset).collect();
        let expected: Vec<u64> = all[found].iter().map(|(offset, _)| *offset).collect();
        assert_eq!(offsets, expected, "{offset} {length}");
        assert_eq!((part.length, part.under_construction), (230, false));
        assert_eq!(part.last, last);
    }
    let summary = fs.view().content_summary(&fs.hdfs(), "/").unwrap();
    assert_eq!((summary.length, summary.space_consumed), (230, 460));
    assert_eq!(fs.status("/f").unwrap().length, 230);
    let Err(Failure::Fs(error)) = fs.view().read(&fs.hdfs(), "/f", 0, None) else { panic!("read") };
    assert_eq!(error.kind, ErrorKind::Unsupported);
}

#[test]
fn open_files_show_the_pipeline_and_the_recorded_length() {
    let mut fs = with_pool();
    let inode = create(&mut fs, "/f");
    let first = added(fs.must(add(inode, None)));
    assert_eq!((first.block, first.offset), (block(1, 1001, 0), 0));
    let first = Block { length: 100, ..first.block };
    assert_eq!(added(fs.must(add(inode, Some(first)))).offset, 100);
    for length in [40, 30] {
        fs.must(sync(inode, length));
        let file = locate(&fs, "/f", 0, 1000);
        assert_eq!((file.length, file.under_construction), (100, true));
        let pipeline = Some(pipeline("d"));
        assert_eq!(
            file.last,
            Some((100, FileBlock { pipeline, ..FileBlock::committed(block(2, 1002, 40)) }))
        );
        assert_eq!(fs.status("/f").unwrap().length, 140);
    }
    let end = fs.view().file_end(inode).unwrap().unwrap();
    assert_eq!(end.penultimate.unwrap().block, first);
    assert_eq!(end.last.unwrap().block, block(2, 1002, 40));
}

#[test]
fn repeated_and_wrong_calls_have_the_results_of_hdfs() {
    let mut fs = with_pool();
    let inode = create(&mut fs, "/f");
    let first = added(fs.must(add(inode, None)));
    assert_eq!(added(fs.must(add(inode, None))), first);
    let wrong = Block { id: 7, generation_stamp: 8, length: 9 };
    assert_error(
        fs.mutate(add(inode, Some(wrong))),
        ErrorKind::Io,
        "Cannot allocate block in /f: passed 'previous' block blk_7_8 does not match actual last \
         block in file blk_1073741825_1001",
    );
    fs.must(sync(inode, 40));
    assert_error(
        fs.mutate(add(inode, None)),
        ErrorKind::Io,
        "Request looked like a retry to allocate block blk_1073741825_1001 but it already contains \
         40 bytes",
    );
    let first = first.block;
    for (last, message) in [
        (wrong, "Trying to commit inconsistent block: id = 7, expected id = 1073741825"),
        (
            Block { generation_stamp: 7, ..first },
            "Commit block with mismatching GS. NN has blk_1073741825_1001, client submits \
             blk_1073741825_7",
        ),
        (Block { length: 39, ..first }, "commitBlock length is less than the stored one 39 vs. 40"),
        (
            Block { length: 1 << 41, ..first },
            "blk_1073741825_1001 cannot have 2199023255552 bytes: the block size of its file is 100",
        ),
    ] {
        assert_error(fs.mutate(complete(inode, Some(last))), ErrorKind::Io, message);
    }
    assert_eq!(fs.must(complete(inode, None)), Reply::Bool(false));
    let last = Some(Block { length: 50, ..first });
    for _ in 0..2 {
        assert_eq!(fs.must(complete(inode, last)), Reply::Bool(true));
    }
    assert_eq!(fs.mutate(complete(inode, Some(wrong))).unwrap_err().kind, ErrorKind::LeaseExpired);
    assert_eq!(blocks(&fs, "/f"), [(0, block(1, 1001, 50))]);
    // A directory's id must not be taken for a file's.
    fs.must(mkdirs("/d"));
    let directory = fs.status("/d").unwrap().inode;
    assert_eq!(fs.mutate(complete(directory, None)).unwrap_err().kind, ErrorKind::LeaseExpired);
}

#[test]
fn clients_continue_with_another_pipeline_and_a_new_generation_stamp() {
    let mut fs = with_pool();
    let inode = create(&mut fs, "/f");
    let first = added(fs.must(add(inode, None))).block;
    fs.must(sync(inode, 40));
    let stamp = |holder: &str, block| Mutation::NewGenerationStamp { holder: holder.into(), block };
    assert_error(
        fs.mutate(stamp("c", 7)),
        ErrorKind::Io,
        "blk_7 does not exist or it is not under construction.",
    );
    assert_error(
        fs.mutate(stamp("x", first.id)),
        ErrorKind::LeaseExpired,
        "Lease mismatch: blk_1073741825 is accessed by a non lease holder x",
    );
    assert_eq!(fs.must(stamp("c", first.id)), Reply::GenerationStamp(1002));
    let update = |generation_stamp, length| Mutation::UpdatePipeline {
        holder: "c".into(),
        previous: first,
        next: Block { generation_stamp, length, ..first },
        pipeline: pipeline("other"),
    };
    for (next, message) in [
        (
            update(1001, 40),
            "Update blk_1073741825_1001 but the new block blk_1073741825_1001 does not have a \
             larger generation stamp than the last block blk_1073741825_1001",
        ),
        (
            update(1003, 40),
            "Update blk_1073741825_1001 but the generation stamp of blk_1073741825_1003 was never \
             given out",
        ),
        (
            update(1002, 39),
            "Update blk_1073741825_1001 (size=40) to a smaller size block blk_1073741825_1002 \
             (size=39)",
        ),
    ] {
        assert_error(fs.mutate(next), ErrorKind::Io, message);
    }
    fs.must(update(1002, 60));
    let (_, last) = locate(&fs, "/f", 0, 1).last.unwrap();
    assert_eq!(last, FileBlock::written(block(1, 1002, 60), pipeline("other")));
    assert!(fs.mutate(complete(inode, Some(Block { length: 70, ..first }))).is_err());
    fs.must(complete(inode, Some(block(1, 1002, 70))));
    assert_error(
        fs.mutate(stamp("c", first.id)),
        ErrorKind::Io,
        "Unexpected BlockUCState: blk_1073741825 is COMPLETE but not UNDER_CONSTRUCTION",
    );
    fs.must(delete("/f", false));
    assert_eq!(fs.mutate(stamp("c", first.id)).unwrap_err().kind, ErrorKind::Io);
}

#[test]
fn files_without_blocks_are_inline() {
    let mut fs = with_pool();
    let inode = create(&mut fs, "/f");
    let first = added(fs.must(add(inode, None))).block;
    let error = fs.mutate(complete_inline(inode, "x")).unwrap_err();
    assert_eq!(error.kind, ErrorKind::Unsupported);
    let abandon = |block| {
        let (path, holder) = ("/f".into(), "c".into());
        Mutation::AbandonBlock { path, inode, holder, block }
    };
    fs.must(abandon(7));
    assert_eq!(blocks(&fs, "/f").len(), 1);
    // The second call is a retry.
    fs.must(abandon(first.id));
    fs.must(abandon(first.id));
    assert_eq!(locate(&fs, "/f", 0, 1).last, None);
    fs.must(complete_inline(inode, "x"));
    assert_eq!(fs.content("/f"), b"x");
    let inode = append(&mut fs, "/f");
    assert_eq!(fs.mutate(add(inode, None)).unwrap_err().kind, ErrorKind::Unsupported);
    fs.must(complete(inode, None));
    check::check_rows(&fs.rows);
}

#[test]
fn files_of_lost_writers_get_the_length_that_the_recovery_finds() {
    let mut fs = with_pool();
    for (path, length) in [("/f", 0), ("/g", 55), ("/above-the-block-size", 170)] {
        let inode = create(&mut fs, path);
        let first = added(fs.must(add(inode, None))).block;
        let last = added(fs.must(add(inode, Some(Block { length: 100, ..first })))).block;
        let start = Op::Blocks(BlockOp::StartRecovery(last));
        assert!(fs.apply(start).is_err(), "the writer still has its lease");
        let recover = Mutation::RecoverLease { path: path.into(), holder: "x".into() };
        if length == 0 {
            assert_eq!(fs.must(recover.clone()), Reply::Bool(false));
        }
        for _ in 0..2 {
            fs.now += 1_300_000;
            fs.apply(Op::ExpireLeases { max_files: 9 }).unwrap();
            assert_eq!(fs.view().recovering_files(9).unwrap(), [inode]);
        }
        assert_eq!(
            fs.mutate(complete(inode, Some(last))).unwrap_err().kind,
            ErrorKind::LeaseExpired
        );
        let [earlier, latest] = [(); 2].map(|()| Block { length, ..start_recovery(&mut fs, last) });
        assert!(commit_recovery(&mut fs, earlier).is_err());
        commit_recovery(&mut fs, latest).unwrap();
        assert_eq!(fs.must(recover), Reply::Bool(true));
        let file = locate(&fs, path, 0, 1000);
        assert_eq!((file.length, file.under_construction), (100 + length, false));
        assert_eq!(file.blocks.len(), if length == 0 { 1 } else { 2 });
        check::check_rows(&fs.rows);
    }
}

/// Returns the block with the generation stamp of a new attempt.
pub fn start_recovery(fs: &mut Fs, block: Block) -> Block {
    match fs.apply(Op::Blocks(BlockOp::StartRecovery(block))) {
        Ok(Reply::GenerationStamp(generation_stamp)) => Block { generation_stamp, ..block },
        other => panic!("{other:?}"),
    }
}

pub fn commit_recovery(fs: &mut Fs, block: Block) -> Result<Reply, FsError> {
    fs.apply(Op::Blocks(BlockOp::CommitRecovery(block)))
}

#[test]
fn a_truncation_inside_a_block_keeps_the_file_open_until_its_recovery() {
    let mut fs = with_pool();
    let written = write(&mut fs, "/f", &[100, 100, 30]);
    let truncate = |length| Mutation::Truncate { path: "/f".into(), length };
    for _ in 0..2 {
        assert_eq!(fs.must(truncate(150)), Reply::Bool(false));
    }
    assert_eq!(fs.mutate(truncate(140)).unwrap_err().kind, ErrorKind::RecoveryInProgress);
    let cut = start_recovery(&mut fs, Block { length: 50, ..written[1] });
    for length in [0, 100] {
        assert!(commit_recovery(&mut fs, Block { length, ..cut }).is_err());
    }
    for _ in 0..2 {
        commit_recovery(&mut fs, cut).unwrap();
    }
    assert_eq!(blocks(&fs, "/f"), [(0, written[0]), (100, cut)]);
    assert!(!fs.status("/f").unwrap().under_construction);
    check::check_rows(&fs.rows);
}

#[test]
fn clients_cannot_use_the_lease_of_recoveries() {
    let renew = Mutation::RenewLease { holder: "HDFS_NameNode".into() };
    assert_eq!(with_pool().mutate(renew).unwrap_err().kind, ErrorKind::HadoopIllegalArgument);
}

#[test]
fn safe_mode_allows_clients_only_to_renew_leases() {
    let mut fs = Fs::new();
    fs.apply(Op::Blocks(BlockOp::SetSafeMode(true))).unwrap();
    assert_eq!(fs.mutate(mkdirs("/d")).unwrap_err().kind, ErrorKind::SafeMode);
    fs.must(Mutation::RenewLease { holder: "c".into() });
    fs.apply(Op::Blocks(BlockOp::SetSafeMode(false))).unwrap();
    fs.must(mkdirs("/d"));
}

#[test]
fn appends_continue_a_block_that_is_not_full() {
    let mut fs = with_pool();
    let written = write(&mut fs, "/f", &[100, 30]);
    let inode = append(&mut fs, "/f");
    let last = fs.view().file_end(inode).unwrap().unwrap().last;
    assert_eq!(last, Some(FileBlock::written(written[1], Vec::new())));
    fs.must(complete(inode, Some(Block { length: 100, ..written[1] })));
    assert_eq!(fs.status("/f").unwrap().length, 200);
    // The last block is full now, so the client adds another one without naming it.
    let inode = append(&mut fs, "/f");
    assert!(!fs.view().file_end(inode).unwrap().unwrap().last.unwrap().is_being_written());
    let next = added(fs.must(add(inode, None)));
    assert_eq!(next.offset, 200);
    fs.must(complete(inode, Some(Block { length: 1, ..next.block })));
    assert_eq!(fs.status("/f").unwrap().length, 201);
    check::check_rows(&fs.rows);
}

#[test]
fn truncates_work_at_the_end_of_a_block() {
    let mut fs = with_pool();
    write(&mut fs, "/f", &[100, 100, 30]);
    let truncate = |length| Mutation::Truncate { path: "/f".into(), length };
    for (length, count) in [(230, 3), (100, 1), (0, 0)] {
        assert_eq!(fs.must(truncate(length)), Reply::Bool(true));
        assert_eq!(fs.status("/f").unwrap().length, length);
        assert_eq!(blocks(&fs, "/f").len(), count);
        check::check_rows(&fs.rows);
    }
}

#[test]
fn concats_move_blocks() {
    let mut fs = with_pool();
    let mut expected = write(&mut fs, "/d/a", &[100, 20]);
    expected.extend(write(&mut fs, "/d/b", &[30]));
    expected.extend(write(&mut fs, "/d/c", &[100, 40]));
    fs.must(set_xattr("/d/b", "user.a", 10));
    fs.must(put("/d/inline", "x"));
    fs.must(put("/d/empty", ""));
    let concat = |target: &str, sources: &[&str]| Mutation::Concat {
        target: target.into(),
        sources: sources.iter().map(|source| (*source).to_owned()).collect(),
    };
    for mixed in [concat("/d/empty", &["/d/b", "/d/inline"]), concat("/d/inline", &["/d/b"])] {
        assert_eq!(fs.mutate(mixed).unwrap_err().kind, ErrorKind::Unsupported);
    }
    fs.must(concat("/d/a", &["/d/b", "/d/c"]));
    let moved: Vec<Block> = blocks(&fs, "/d/a").into_iter().map(|(_, block)| block).collect();
    assert_eq!(moved, expected);
    assert_eq!(fs.status("/d/a").unwrap().length, 290);
    fs.must(concat("/d/empty", &["/d/a"]));
    assert_eq!(blocks(&fs, "/d/empty").len(), 5);
    check::reap(&mut fs.rows, 100);
    check::check_rows(&fs.rows);
}

#[test]
fn new_blocks_need_quota_for_all_that_they_may_contain() {
    let mut fs = with_pool();
    fs.must(mkdirs("/q"));
    fs.must(quota("/q", QuotaChange::Keep, QuotaChange::Set(250)));
    let inode = create(&mut fs, "/q/f");
    let first = Block { length: 30, ..added(fs.must(add(inode, None))).block };
    let error = fs.mutate(add(inode, Some(first))).unwrap_err();
    assert_eq!(error.kind, ErrorKind::DsQuotaExceeded);
    fs.must(complete(inode, Some(first)));
    let summary = fs.view().content_summary(&fs.hdfs(), "/q").unwrap();
    assert_eq!(summary.space_consumed, 60);
    fs.must(quota("/q", QuotaChange::Keep, QuotaChange::Set(150)));
    let append =
        Mutation::Append { path: "/q/f".into(), holder: "c".into(), create: None, host: None };
    assert_eq!(fs.mutate(append).unwrap_err().kind, ErrorKind::DsQuotaExceeded);
}

#[test]
fn huge_block_sizes_do_not_overflow_the_counters() {
    let mut fs = with_pool();
    let create = |fs: &mut Fs, path: &str, block_size| {
        let options = CreateOptions { block_size, replication: 1, ..options() };
        opened(fs.must(Mutation::Create {
            path: path.into(),
            options,
            holder: "c".into(),
            host: None,
            key: None,
            ec_policy: None,
        }))
    };
    let inode = create(&mut fs, "/max", u64::MAX);
    assert_eq!(fs.mutate(add(inode, None)).unwrap_err().kind, ErrorKind::DsQuotaExceeded);
    let half = 1 << 59;
    let files = ["/a", "/b"].map(|path| create(&mut fs, path, half));
    let [a, b] =
        files.map(|inode| Block { length: half, ..added(fs.must(add(inode, None))).block });
    fs.must(complete(files[0], Some(a)));
    let error = fs.mutate(complete(files[1], Some(b))).unwrap_err();
    assert_eq!(error.kind, ErrorKind::DsQuotaExceeded);
    let replicate = Mutation::SetReplication { path: "/a".into(), replication: 512 };
    assert_eq!(fs.mutate(replicate).unwrap_err().kind, ErrorKind::DsQuotaExceeded);
}

#[test]
fn the_reap_queue_removes_files_with_many_blocks() {
    let mut fs = with_pool();
    write(&mut fs, "/few", &[1; 1000]);
    write(&mut fs, "/many", &[1; 1001]);
    fs.must(delete("/few", false));
    assert!(!fs.view().pending_reap());
    fs.must(delete("/many", false));
    assert!(fs.view().pending_reap());
    assert_eq!(reap_steps(&mut fs), [1]);
    check::check_rows(&fs.rows);
}

#[test]
fn reap_steps_remove_a_limited_number_of_blocks() {
    let mut fs = with_pool();
    for number in 0..6 {
        write(&mut fs, &format!("/d/{number}"), &[1; 1000]);
    }
    fs.must(delete("/d", true));
    assert_eq!(reap_steps(&mut fs), [5, 2]);
    check::check_rows(&fs.rows);
}

#[test]
fn block_pools_are_created_once() {
    let mut fs = Fs::new();
    assert_eq!(fs.view().block_pool().unwrap(), None);
    let inode = create(&mut fs, "/f");
    assert_eq!(fs.mutate(add(inode, None)).unwrap_err().kind, ErrorKind::Retriable);
    for namespace_id in [7, 8] {
        let pool = BlockPool { namespace_id, ..block_pool() };
        fs.apply(Op::CreateBlockPool(Box::new(pool))).unwrap();
        assert_eq!(fs.view().block_pool().unwrap(), Some(block_pool()));
    }
}

#[test]
fn from_format_4_on_a_truncation_inside_a_block_needs_the_quota_for_all_of_it() {
    let truncate = |format, space, length| {
        let mut fs = with_pool();
        fs.apply(Op::RaiseFormat(format)).unwrap();
        write(&mut fs, "/d/f", &[100, 30]);
        fs.must(quota("/d", QuotaChange::Keep, QuotaChange::Set(space)));
        fs.mutate(Mutation::Truncate { path: "/d/f".into(), length }).map_err(|error| error.kind)
    };
    assert_eq!(truncate(Format::V3, 399, 110), Ok(Reply::Bool(false)));
    assert_eq!(truncate(Format::V4, 399, 110), Err(ErrorKind::DsQuotaExceeded));
    assert_eq!(truncate(Format::V4, 400, 110), Ok(Reply::Bool(false)));
    assert_eq!(truncate(Format::V4, 1, 100), Ok(Reply::Bool(true)));
    assert_eq!(truncate(Format::V4, 1, 50), Ok(Reply::Bool(false)));
}

#[test]
fn from_format_4_on_a_late_flush_of_the_previous_block_does_not_keep_a_file_open() {
    for (format, is_closed, length) in [(Format::V3, false, 190), (Format::V4, true, 105)] {
        let mut fs = with_pool();
        fs.apply(Op::RaiseFormat(format)).unwrap();
        let inode = create(&mut fs, "/f");
        let first = Block { length: 100, ..added(fs.must(add(inode, None))).block };
        let last = Block { length: 5, ..added(fs.must(add(inode, Some(first)))).block };
        fs.must(sync(inode, 90));
        assert_eq!(fs.mutate(complete(inode, Some(last))).is_ok(), is_closed);
        assert_eq!(fs.status("/f").unwrap().length, length);
        check::check_rows(&fs.rows);
    }
}

#[test]
fn from_format_4_on_a_truncated_file_gets_its_length_when_the_replicas_are_cut() {
    for (format, meanwhile) in [(Format::V3, 150), (Format::V4, 200)] {
        let mut fs = with_pool();
        fs.apply(Op::RaiseFormat(format)).unwrap();
        let written = write(&mut fs, "/f", &[100, 100, 30]);
        let truncate = |length| Mutation::Truncate { path: "/f".into(), length };
        assert_eq!(fs.must(truncate(150)), Reply::Bool(false));
        assert_eq!(fs.status("/f").unwrap().length, meanwhile);
        fs.apply(Op::RaiseFormat(Format::V4)).unwrap();
        assert_eq!(fs.must(truncate(150)), Reply::Bool(false));
        assert_eq!(fs.mutate(truncate(200)).unwrap_err().kind, ErrorKind::RecoveryInProgress);
        let cut = start_recovery(&mut fs, Block { length: 50, ..written[1] });
        commit_recovery(&mut fs, cut).unwrap();
        assert_eq!(fs.status("/f").unwrap().length, 150);
        check::check_rows(&fs.rows);
    }
}

#[test]
fn jumps_need_format_4_and_share_a_record_until_a_block_is_added() {
    let mut fs = with_pool();
    let jump = |fs: &mut Fs| {
        fs.now += 1000;
        fs.apply(Op::Blocks(BlockOp::Jump)).map(|_| fs.view().jumps().unwrap())
    };
    assert!(jump(&mut fs).is_err());
    fs.apply(Op::RaiseFormat(Format::V4)).unwrap();
    jump(&mut fs).unwrap();
    jump(&mut fs).unwrap();
    let id = write(&mut fs, "/f", &[1])[0].id;
    let jumps = jump(&mut fs).unwrap();
    assert_eq!(jumps.len(), 2);
    let is_skipped = |id| jump_over(&jumps, id, |counters| counters.block).is_some();
    assert_eq!([id - 1, id, id + 1, u64::MAX].map(is_skipped), [true, false, true, false]);
}

#[test]
fn exports_and_backups_keep_the_record_of_a_block_that_was_cut_back() {
    let mut fs = with_pool();
    fs.apply(Op::RaiseFormat(Format::V4)).unwrap();
    fs.apply(Op::Blocks(BlockOp::Jump)).unwrap();
    let written = write(&mut fs, "/f", &[100, 30]);
    let cut = start_recovery(&mut fs, written[1]);
    commit_recovery(&mut fs, cut).unwrap();
    let marks = |fs: &Fs| [0, 1].map(|index| fs.view().is_cut_back(written[index].id).unwrap());
    let (mut imported, mut loaded) = (Fs::of_format_4(), restore::loaded(&fs));
    imported.import(&fs);
    assert_eq!([&imported, &loaded].map(marks), [[false, true]; 2]);
    restore::step(&mut loaded, 2, RestoreAction::Begin { afresh: true }).unwrap();
    assert_eq!(marks(&loaded), [false; 2]);
}

#[test]
fn record_of_a_block_that_was_cut_back_goes_with_the_block() {
    for removal in [delete("/f", false), Mutation::Truncate { path: "/f".into(), length: 100 }] {
        let mut fs = with_pool();
        fs.apply(Op::RaiseFormat(Format::V4)).unwrap();
        let written = write(&mut fs, "/f", &[100, 30]);
        let cut = start_recovery(&mut fs, written[1]);
        commit_recovery(&mut fs, cut).unwrap();
        assert!(fs.view().is_cut_back(cut.id).unwrap());
        fs.must(removal);
        assert!(!fs.view().is_cut_back(cut.id).unwrap());
    }
}

#[test]
fn safe_mode_names_the_rejected_operation_and_lets_clients_renew_leases() {
    let mut fs = Fs::new();
    create(&mut fs, "/f");
    fs.apply(Op::Blocks(BlockOp::SetSafeMode(true))).unwrap();
    let message = fs.mutate(mkdirs("/a")).unwrap_err().message;
    assert!(message.starts_with("Cannot create directory /a. Name node is in safe mode.\nIt was"));
    fs.must(Mutation::RenewLease { holder: "c".into() });
    assert_eq!(["c", "idle"].map(|holder| fs.view().has_lease(holder).unwrap()), [true, false]);
}

#[test]
fn from_format_6_on_the_start_of_a_rolling_upgrade_ends_safe_mode() {
    for (format, expected) in [(Format::V5, Some(ErrorKind::SafeMode)), (Format::V6, None)] {
        let mut fs = with_pool();
        fs.apply(Op::RaiseFormat(format)).unwrap();
        fs.apply(Op::Blocks(BlockOp::SetSafeMode(true))).unwrap();
        let start = Mutation::SetRollingUpgrade { in_progress: true };
        let denied = fs.as_user("ann", start.clone()).unwrap_err().kind;
        assert_eq!(denied, expected.unwrap_or(ErrorKind::AccessControl));
        assert_eq!(fs.mutate(mkdirs("/d")).unwrap_err().kind, ErrorKind::SafeMode);
        for mutation in [start, mkdirs("/d")] {
            assert_eq!(fs.mutate(mutation).err().map(|error| error.kind), expected);
        }
    }
}

#[test]
fn from_format_6_on_a_truncation_during_a_rolling_upgrade_copies_its_block() {
    for (format, copies) in [(Format::V5, false), (Format::V6, true)] {
        let mut fs = with_pool();
        fs.apply(Op::RaiseFormat(format)).unwrap();
        let source = write(&mut fs, "/f", &[100])[0];
        fs.must(Mutation::SetRollingUpgrade { in_progress: true });
        fs.must(Mutation::Truncate { path: "/f".into(), length: 50 });
        let (_, last) = locate(&fs, "/f", 0, 0).last.unwrap();
        assert_eq!(fs.view().unfinished_copies().unwrap().len(), usize::from(copies));
        assert!(fs.view().block_by_id(source.id).unwrap().is_some());
        let cut = start_recovery(&mut fs, last.block);
        commit_recovery(&mut fs, cut).unwrap();
        assert_eq!((blocks(&fs, "/f"), cut.length), (vec![(0, cut)], 50));
        assert_eq!(fs.view().block_by_id(source.id).unwrap().is_none(), copies);
        check::check_rows(&fs.rows);
    }
}

#[test]
fn from_format_6_on_a_second_truncation_is_told_of_the_first() {
    let mut fs = with_pool();
    fs.apply(Op::RaiseFormat(Format::V6)).unwrap();
    write(&mut fs, "/f", &[100]);
    let truncate = |length| Mutation::Truncate { path: "/f".into(), length };
    fs.must(truncate(50));
    let message = "Failed to TRUNCATE_FILE /f for hdfs because /f is being truncated.";
    assert_error(fs.mutate(truncate(40)), ErrorKind::AlreadyBeingCreated, message);
}

#[test]
fn the_host_of_a_writer_needs_format_6_and_outlasts_the_start_of_a_recovery() {
    let mut fs = with_pool();
    fs.apply(Op::RaiseFormat(Format::V6)).unwrap();
    write(&mut fs, "/f", &[10]);
    let host = Some(std::net::IpAddr::from([10, 0, 0, 7]));
    let open = Mutation::Append { path: "/f".into(), holder: "c".into(), create: None, host };
    let op = Op::Client(fs.hdfs(), open);
    assert_eq!(metafs_format::Form::needs(&op).unwrap().format, Format::V6);
    let sent: Op = metafs_format::decode(&metafs_format::encode(&op).unwrap()).unwrap();
    let inode = opened(fs.apply(sent).unwrap());
    fs.must(Mutation::RecoverLease { path: "/f".into(), holder: "other".into() });
    assert_eq!(fs.view().file_end(inode).unwrap().unwrap().file.lease.unwrap().host, host);
}
