//! Compares the namespace with a simple model over random sequences of commands.
//!
//! Results and trees must be equal. Batches must not affect the rows, and no rows may be left over.

use crate::check;
use crate::model::{Body, Model, ModelResult, Node, Outcome};
use crate::steps::{Handle, Step, USERS, settings, steps};
use metafs_namespace::blocks::{FileBlock, FileBlocks};
use metafs_namespace::inode::Kind;
use metafs_namespace::keys::table;
use metafs_namespace::{
    Batch, Command, ErrorKind, FsError, MemoryRows, Op, Reply, View, read_state,
};
use proptest::prelude::*;
use proptest::test_runner::FileFailurePersistence;

/// Without `METAFS_FULL`, a fifth of the cases run.
pub fn config(cases: u32) -> ProptestConfig {
    ProptestConfig {
        cases: if std::env::var_os("METAFS_FULL").is_some() { cases } else { cases / 5 },
        failure_persistence: Some(Box::new(FileFailurePersistence::WithSource("regressions"))),
        ..ProptestConfig::default()
    }
}

pub fn formed() -> MemoryRows {
    let mut rows = MemoryRows::default();
    let ops = [
        Op::SetSettings(Box::new(settings())),
        Op::CreateBlockPool(Box::new(crate::fs::block_pool())),
    ];
    check::apply(&mut rows, &ops.map(|op| Command { time_ms: 0, op }));
    rows
}

/// Applies a command in a batch of its own. A command that fails must not change rows, unless it
/// starts a recovery.
pub fn apply_one(rows: &mut MemoryRows, command: &Command) -> Result<Reply, FsError> {
    let mut batch = Batch::new(&*rows).unwrap();
    let result = batch.apply(command).unwrap();
    let changes = batch.finish().unwrap();
    check::check_changes(rows, &changes);
    if let Err(error) = &result
        && error.kind != ErrorKind::RecoveryInProgress
    {
        let rows: Vec<_> = changes.rows.iter().filter(|row| row.key[0] != table::META).collect();
        assert!(rows.is_empty(), "{error} changed {rows:?}");
    }
    rows.apply(changes);
    result
}

/// Converts a reply for the comparison with the model.
pub fn to_model(reply: &Result<Reply, FsError>, node: Option<u64>) -> ModelResult {
    match reply {
        Ok(Reply::Done | Reply::Progress { .. }) => Ok(Outcome::Done),
        Ok(Reply::Bool(yes)) => Ok(Outcome::Bool(*yes)),
        Ok(Reply::Opened(_)) => Ok(Outcome::Opened(node.unwrap_or_default())),
        Ok(Reply::BlockAdded(added)) => Ok(Outcome::Added((**added).clone())),
        Ok(Reply::GenerationStamp(stamp)) => Ok(Outcome::Stamp(*stamp)),
        Ok(reply @ Reply::SubtreeCheckRequired { .. }) => panic!("{reply:?} for a small tree"),
        Ok(Reply::Path(path)) => panic!("the model has no snapshot {path}"),
        Err(error) => Err(error.kind),
    }
}

/// Compares the results of queries for the tree at `path` with the model.
fn compare_tree(view: &View<'_, MemoryRows>, path: &str, node: &Node) {
    let caller = settings().caller(USERS[0].name);
    let status = view.file_status(&caller, path).unwrap().expect(path);
    let actual = (
        &*status.owner,
        &*status.group,
        status.permission,
        status.mtime,
        status.atime,
        status.kind == Kind::Directory,
        status.children as usize,
    );
    let expected = (
        &*node.owner,
        &*node.group,
        node.mode,
        node.mtime,
        node.atime,
        node.is_dir(),
        node.children().len(),
    );
    assert_eq!(actual, expected, "{path}");
    let summary = view.content_summary(&caller, path).unwrap();
    let counted = [summary.directories, summary.files, summary.length, summary.space_consumed];
    assert_eq!(counted, node.count(), "{path}");
    let attributes = view.xattrs(&caller, path, None).unwrap();
    let attributes: Vec<_> =
        attributes.iter().map(|a| (a.name.name.clone(), a.value.to_vec())).collect();
    assert_eq!(attributes, node.xattrs.clone().into_iter().collect::<Vec<_>>());
    match &node.body {
        Body::File { data, blocks, replication, open } => {
            compare_blocks(&view.file_blocks(&caller, path, 0, u64::MAX).unwrap(), blocks);
            match view.read(&caller, path, 0, None) {
                Ok(content) => {
                    assert_eq!((&content.data[..], blocks.len()), (&data[..], 0), "{path}")
                }
                // Even with a length of 0, DataNodes may have flushed data of an open file.
                Err(error) => assert!(!blocks.is_empty(), "{path}: {error}"),
            }
            assert_eq!(status.replication, *replication);
            assert_eq!(status.under_construction, open.is_some());
        }
        Body::Dir { children, quota, space_quota } => {
            assert_eq!((summary.quota, summary.space_quota), (*quota, *space_quota));
            let mut names = Vec::new();
            loop {
                let last = names.last().map(|n: &String| n.as_bytes().to_vec());
                let page = view.list(&caller, path, last.as_deref(), 2).unwrap().unwrap();
                assert_eq!(page.remaining > 0, names.len() + page.entries.len() < children.len());
                for entry in &page.entries {
                    let below = format!("{}/{}", path.trim_end_matches('/'), entry.name);
                    let status = view.file_status(&caller, &below).unwrap().unwrap();
                    assert_eq!(status.inode, entry.inode);
                }
                names.extend(page.entries.into_iter().map(|e| e.name));
                if page.remaining == 0 {
                    break;
                }
            }
            assert_eq!(names, children.keys().cloned().collect::<Vec<_>>(), "{path}");
            for (name, child) in children {
                compare_tree(view, &format!("{}/{name}", path.trim_end_matches('/')), child);
            }
        }
    }
}

/// Compares the blocks of a whole file with the model.
fn compare_blocks(found: &FileBlocks, blocks: &[FileBlock]) {
    let mut end = 0;
    let mut expected = Vec::new();
    for block in blocks {
        expected.push((end, block.clone()));
        end += block.block.length;
    }
    assert_eq!(found.last.as_ref(), expected.last());
    if let Some((start, FileBlock { pipeline: Some(_), .. })) = expected.last() {
        assert_eq!(found.length, *start);
    }
    expected.retain(|(_, block)| block.is_being_written() || block.block.length > 0);
    assert_eq!(found.blocks, expected);
}

/// Runs a sequence on namespace and model, and compares the results. Returns the commands.
pub fn run(rows: &mut MemoryRows, model: &mut Model, sequence: &[Step]) -> Vec<Command> {
    let mut handles: Vec<Handle> = Vec::new();
    let mut log = Vec::new();
    for step in sequence {
        model.now += step.pause_ms;
        let Some(command) = step.command(&handles, model) else {
            continue;
        };
        let expected = step.run(model, &handles);
        let reply = apply_one(rows, &command);
        let node = match expected {
            Ok(Outcome::Opened(node)) => Some(node),
            _ => None,
        };
        assert_eq!(to_model(&reply, node), expected, "{command:?}: {reply:?}");
        if let (Ok(Reply::Opened(status)), Some(node)) = (&reply, node) {
            handles.push(Handle {
                inode: status.inode,
                node,
                path: "/as/it/was".into(),
                holder: step.holder(),
            });
        }
        log.push(command);
    }
    log
}

proptest! {
    #![proptest_config(config(3000))]

    #[test]
    fn random_commands_have_the_results_of_the_model(sequence in steps(60)) {
        let mut rows = formed();
        let mut model = Model::new();
        run(&mut rows, &mut model, &sequence);
        compare_tree(&View::new(&rows).unwrap(), "/", &model.root);
        check::reap(&mut rows, 2);
        check::check_rows(&rows);
        compare_tree(&View::new(&rows).unwrap(), "/", &model.root);
    }
}

proptest! {
    #![proptest_config(config(500))]

    #[test]
    fn rows_do_not_depend_on_batches(
        sequence in steps(80),
        cuts in prop::collection::vec(1_usize..12, 80),
    ) {
        let mut rows = formed();
        let log = run(&mut rows, &mut Model::new(), &sequence);

        let mut at_once = formed();
        check::apply(&mut at_once, &log);
        prop_assert_eq!(&at_once, &rows);

        let mut cut = formed();
        let mut rest = &log[..];
        for length in cuts {
            let (batch, later) = rest.split_at(length.min(rest.len()));
            check::apply(&mut cut, batch);
            rest = later;
        }
        prop_assert_eq!(&cut, &rows);
        prop_assert_eq!(
            read_state(&cut).unwrap().checksum,
            read_state(&rows).unwrap().checksum
        );
    }
}

/// The tests above need sequences in which all operations succeed and fail.
#[test]
fn random_sequences_contain_all_operations_and_errors() {
    use proptest::strategy::ValueTree;
    use proptest::test_runner::TestRunner;
    use std::collections::{BTreeMap, BTreeSet};

    let mut runner = TestRunner::deterministic();
    let mut seen: BTreeMap<String, BTreeMap<String, usize>> = BTreeMap::new();
    for _ in 0..2500 {
        let sequence = steps(60).new_tree(&mut runner).unwrap().current();
        let mut model = Model::new();
        let mut handles = Vec::new();
        for step in &sequence {
            model.now += step.pause_ms;
            if step.command(&handles, &model).is_none() {
                continue;
            }
            let result = step.run(&mut model, &handles);
            if let Ok(Outcome::Opened(node)) = result {
                handles.push(Handle {
                    inode: node,
                    node,
                    path: String::new(),
                    holder: step.holder(),
                });
            }
            let action = format!("{:?}", step.action);
            let action = action.split('(').next().unwrap().to_owned();
            let result = match result {
                Ok(_) => "Ok".to_owned(),
                Err(kind) => format!("{kind:?}"),
            };
            *seen.entry(action).or_default().entry(result).or_default() += 1;
        }
    }
    assert_eq!(seen.len(), 27);
    for (action, results) in &seen {
        assert!(results.get("Ok") > Some(&30), "{action}: {results:?}");
    }
    let results: BTreeSet<_> = seen.values().flat_map(|results| results.keys().cloned()).collect();
    assert_eq!(results.len(), 17, "{results:?}");
}
