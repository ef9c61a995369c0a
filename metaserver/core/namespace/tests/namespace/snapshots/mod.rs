//! Snapshots of directories: single operations, and random sequences against full copies.

mod calls;
mod contents;
mod copy;
mod cost;
mod counts;
mod losses;
mod random;

use metafs_namespace::blocks::{Block, Target};
use metafs_namespace::command::{Adoption, BlockOp, CreateOptions, content_digest};
use metafs_namespace::keys::table;
use metafs_namespace::snapshots::{DiffStart, SnapshotOp};
use metafs_namespace::{Format, Mutation, Op, Reply, Settings};

use crate::fs::*;

/// A namespace with a block pool and the snapshottable directory `/r`.
fn with_root() -> Fs {
    with_root_at(Format::V5)
}

fn with_root_at(format: Format) -> Fs {
    let mut fs = Fs::formed(Some(format), Settings::default());
    fs.apply(Op::CreateBlockPool(Box::new(block_pool()))).unwrap();
    fs.must(mkdirs("/r"));
    fs.must(allow("/r"));
    fs
}

/// Writes a file with one block and one replica.
fn write(fs: &mut Fs, path: &str, length: u64) -> Block {
    let options = CreateOptions { replication: 1, block_size: 4096, ..options() };
    let (path, holder) = (path.to_owned(), String::from("writer"));
    let create = Mutation::Create {
        path: path.clone(),
        options,
        holder: holder.clone(),
        host: None,
        key: None,
        ec_policy: None,
    };
    let inode = fs.must(create).into_opened().unwrap().inode;
    let pipeline = vec![Target { datanode: "n".into(), storage: "s".into() }];
    let add = Mutation::AddBlock {
        path: path.clone(),
        inode,
        holder: holder.clone(),
        previous: None,
        pipeline,
    };
    let Reply::BlockAdded(added) = fs.must(add) else { panic!() };
    let block = Block { length, ..added.block };
    fs.must(Mutation::CompleteBlocks { path, inode, holder, last: Some(block) });
    block
}

/// Appends to a file whose only block is `block`, which gets this length.
fn append(fs: &mut Fs, path: &str, block: Block, length: u64) {
    let (path, holder) = (path.to_owned(), String::from("writer"));
    let open =
        Mutation::Append { path: path.clone(), holder: holder.clone(), create: None, host: None };
    let inode = fs.must(open).into_opened().unwrap().inode;
    fs.must(Mutation::CompleteBlocks {
        path,
        inode,
        holder,
        last: Some(Block { length, ..block }),
    });
}

/// Truncates a file inside its last block, as DataNodes would. Returns the new last block.
fn truncate(fs: &mut Fs, path: &str, length: u64) -> Block {
    assert_eq!(fs.must(Mutation::Truncate { path: path.into(), length }), Reply::Bool(false));
    let (_, last) = fs.view().file_blocks(&fs.hdfs(), path, 0, 0).unwrap().last.unwrap();
    let started = fs.apply(Op::Blocks(BlockOp::StartRecovery(last.block))).unwrap();
    let Reply::GenerationStamp(generation_stamp) = started else { panic!() };
    let block = Block { generation_stamp, ..last.block };
    fs.apply(Op::Blocks(BlockOp::CommitRecovery(block))).unwrap();
    block
}

/// Moves an inline file to a block, as the leader would.
fn move_to_block(
    (path, inode, content): (&str, u64, &[u8]),
    mut mutate: impl FnMut(Mutation) -> Option<Reply>,
) -> Option<Reply> {
    let (name, holder) = (|| String::from("/moving"), || String::from("mover"));
    let created = mutate(Mutation::Create {
        path: name(),
        options: options(),
        holder: holder(),
        host: None,
        key: None,
        ec_policy: None,
    })?;
    let temporary = created.into_opened().unwrap().inode;
    let pipeline = vec![Target { datanode: "n".into(), storage: "s".into() }];
    let add = Mutation::AddBlock {
        path: name(),
        inode: temporary,
        holder: holder(),
        previous: None,
        pipeline,
    };
    let Reply::BlockAdded(added) = mutate(add)? else { panic!() };
    let (digest, last) =
        (content_digest(content), Block { length: content.len() as u64, ..added.block });
    let adoption = Adoption { path: path.into(), inode, digest, temporary, holder: holder(), last };
    mutate(Mutation::AdoptBlocks(Box::new(adoption)))
}

/// Appends to an inline file.
fn append_inline(
    path: &str,
    content: Vec<u8>,
    mut mutate: impl FnMut(Mutation) -> Option<Reply>,
) -> Option<Reply> {
    let (path, holder) = (path.to_owned(), String::from("writer"));
    let open =
        Mutation::Append { path: path.clone(), holder: holder.clone(), create: None, host: None };
    let inode = mutate(open)?.into_opened().unwrap().inode;
    mutate(Mutation::Complete { path, inode, holder, content: content.into() })
}

/// The bytes of all saved contents, without up to 20 for the other fields of each row.
fn saved_bytes(fs: &Fs) -> u64 {
    let rows =
        fs.rows.rows.iter().filter(|(key, _)| key[0] == table::OLD && key[9] == table::CONTENT);
    rows.map(|(_, value)| value.len().saturating_sub(20) as u64).sum()
}

pub fn merge(fs: &mut Fs) {
    while fs.view().snapshot_counts().unwrap().merging > 0 {
        fs.apply(Op::MergeSnapshots { max_rows: 3 }).unwrap();
    }
}

pub fn allow(path: &str) -> Mutation {
    Mutation::Snapshot(SnapshotOp::Allow { path: path.into() })
}

pub fn create_snapshot(path: &str, name: &str) -> Mutation {
    Mutation::Snapshot(SnapshotOp::Create { path: path.into(), name: name.into(), schedule: None })
}

pub fn delete_snapshot(path: &str, name: &str) -> Mutation {
    Mutation::Snapshot(SnapshotOp::Delete { path: path.into(), name: name.into() })
}

/// Directories, files, bytes and space, as quotas count them.
fn counts(fs: &Fs, path: &str) -> [u64; 4] {
    let summary = fs.view().content_summary(&fs.hdfs(), path).unwrap();
    [summary.directories, summary.files, summary.length, summary.space_consumed]
}

/// Like [`counts`], without what snapshots keep.
fn live_counts(fs: &Fs, path: &str) -> [u64; 4] {
    let usage = fs.view().find(&fs.hdfs(), path).unwrap().unwrap().usage();
    [usage.directories, usage.files, usage.length, usage.space]
}

/// The lines of a diff, in the order of HDFS's report.
fn diff_in_pages(fs: &Fs, path: &str, from: &str, to: &str, budget: usize) -> Vec<String> {
    let (mut cursor, mut changes, mut is_from_earlier) =
        (Some(DiffStart::default()), Vec::new(), true);
    while let Some(start) = cursor {
        let page = fs.view().snapshot_diff(&fs.hdfs(), path, from, to, &start, budget).unwrap();
        changes.extend(page.changes);
        (cursor, is_from_earlier) = (page.next, page.is_from_earlier);
    }
    let report = metafs_namespace::snapshots::report(changes, is_from_earlier).into_iter();
    Vec::from_iter(report.map(|change| {
        let target = change.target.map(|target| format!(" {target}")).unwrap_or_default();
        format!("{} {}{target}", change.kind.label(), change.path)
    }))
}
