//! Tests removals of trees that are too large to check while a command is applied.
//!
//! Their results must equal those of the model, whatever changes meanwhile.

use std::cell::RefCell;
use std::ops::{Bound, ControlFlow};
use std::sync::{Arc, Weak};

use bytes::Bytes;
use metafs_namespace::command::{Mutation, RenameMode};
use metafs_namespace::inode::Inode;
use metafs_namespace::subtree::{MAX_ENTRIES_IN_APPLY, SubtreeVerdict, check_subtree};
use metafs_namespace::{
    Batch, Command, ErrorKind, Failure, FsError, MemoryRows, Op, Reply, Rows, RowsError,
};
use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;

use crate::fs::{Fs, assert_error, chmod, delete, mkdirs, put, rename};
use crate::model::{Model, ModelResult};
use crate::random::{config, formed, run, to_model};
use crate::steps::{Action, Step, USERS, settings, steps};

/// A removal, and other steps before it, before its walk, and before its last step.
#[derive(Clone, Debug)]
struct Scenario {
    before: Vec<Step>,
    before_walk: Vec<Step>,
    before_removal: Vec<Step>,
    user: usize,
    path: &'static str,
    trash: bool,
}

fn scenario() -> impl Strategy<Value = Scenario> {
    let path = prop::sample::select(vec!["/a", "/a/b", "/b"]);
    let open = prop::bool::weighted(0.8);
    (steps(12), steps(6), steps(6), 1_usize..3, path, any::<bool>(), open).prop_map(
        |(mut before, before_walk, before_removal, user, path, trash, open)| {
            if open {
                // Otherwise users could remove hardly any tree.
                before.extend(["/", "/a", "/a/b", "/b"].map(|path| Step {
                    user: 0,
                    pause_ms: 1,
                    action: Action::SetPermission(path.into(), 0o777),
                }));
            }
            // The start of each sequence would undo earlier steps.
            let tail = |steps: Vec<Step>| steps.into_iter().rev().take(5).collect();
            let (before_walk, before_removal) = (tail(before_walk), tail(before_removal));
            Scenario { before, before_walk, before_removal, user, path, trash }
        },
    )
}

impl Scenario {
    fn mutation(&self) -> Mutation {
        match self.trash {
            true => rename(self.path, "/trash", RenameMode::ToTrash),
            false => delete(self.path, true),
        }
    }

    fn expected(&self, model: &mut Model) -> ModelResult {
        let user = &USERS[self.user];
        match self.trash {
            true => model.rename(user, self.path, "/trash", RenameMode::ToTrash),
            false => model.delete(user, self.path, true),
        }
    }
}

/// Applies an operation for which each tree with an entry is too large.
fn apply(rows: &mut MemoryRows, time_ms: i64, op: Op) -> Result<Reply, FsError> {
    let mut batch = Batch::new(&*rows).unwrap();
    batch.set_max_entries_in_apply(0);
    let reply = batch.apply(&Command { time_ms, op }).unwrap();
    let changes = batch.finish().unwrap();
    rows.apply(changes);
    reply
}

/// How a scenario ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Ending {
    Small,
    WalkFailed,
    Outdated,
    CheckEnded,
    Removed,
}

fn run_scenario(scenario: &Scenario) -> Ending {
    let (mut rows, mut model) = (formed(), Model::new());
    run(&mut rows, &mut model, &scenario.before);
    let caller = settings().caller(USERS[scenario.user].name);
    let op = |check| {
        let mutation = scenario.mutation();
        Op::RemoveSubtree { check, call: None, caller: caller.clone(), mutation }
    };
    let check = match apply(&mut rows, model.now, op(None)) {
        Ok(Reply::SubtreeCheckRequired { check }) => check.expect("registered"),
        reply => {
            assert_eq!(to_model(&reply, None), scenario.expected(&mut model));
            return Ending::Small;
        }
    };
    run(&mut rows, &mut model, &scenario.before_walk);
    match check_subtree(&rows, check, scenario.path, &mut || true) {
        Ok(SubtreeVerdict::Allowed) => {}
        Ok(SubtreeVerdict::Outdated) => return Ending::Outdated,
        Ok(SubtreeVerdict::Cancelled) => panic!("cancelled"),
        Err(Failure::Fs(error)) => {
            assert_eq!(error.kind, ErrorKind::AccessControl);
            assert_eq!(scenario.expected(&mut model), Err(ErrorKind::AccessControl));
            return Ending::WalkFailed;
        }
        Err(Failure::Rows(error)) => panic!("{error}"),
    }
    run(&mut rows, &mut model, &scenario.before_removal);
    match apply(&mut rows, model.now, op(Some(check))) {
        Ok(Reply::SubtreeCheckRequired { .. }) => Ending::CheckEnded,
        reply => {
            assert_eq!(to_model(&reply, None), scenario.expected(&mut model), "{reply:?}");
            Ending::Removed
        }
    }
}

proptest! {
    #![proptest_config(config(4000))]

    #[test]
    fn checked_removals_have_the_results_of_the_model(scenario in scenario()) {
        run_scenario(&scenario);
    }
}

/// The test above needs scenarios with all endings.
#[test]
fn random_scenarios_have_all_endings() {
    let mut runner = TestRunner::deterministic();
    let mut endings = std::collections::BTreeMap::<Ending, usize>::new();
    for _ in 0..1500 {
        *endings
            .entry(run_scenario(&scenario().new_tree(&mut runner).unwrap().current()))
            .or_default() += 1;
    }
    assert!(endings.len() == 5 && endings.values().all(|count| *count > 15), "{endings:?}");
    assert!(endings[&Ending::Removed] > 150, "{endings:?}");
}

/// A namespace with a tree of ann that is too large to check while a command is applied.
fn large() -> Fs {
    let mut fs = Fs::new();
    fs.must(mkdirs("/home"));
    fs.must(chmod("/home", 0o777));
    let caller = fs.settings.caller("ann");
    let create = |n| Op::Client(caller.clone(), mkdirs(&format!("/home/tree/{n}/x")));
    fs.apply_all((0..=MAX_ENTRIES_IN_APPLY).map(create));
    fs
}

fn remove_subtree(fs: &mut Fs, user: &str, check: Option<u64>, mutation: Mutation) -> Reply {
    let caller = fs.settings.caller(user);
    fs.apply(Op::RemoveSubtree { check, call: None, caller, mutation }).unwrap()
}

fn register(fs: &mut Fs) -> u64 {
    let Reply::SubtreeCheckRequired { check: Some(check) } =
        remove_subtree(fs, "ann", None, delete("/home/tree", true))
    else {
        panic!("no check was registered")
    };
    check
}

fn walk(fs: &Fs, check: u64) -> Result<SubtreeVerdict, FsError> {
    check_subtree(&fs.rows, check, "/home/tree", &mut || true).map_err(|failure| match failure {
        Failure::Fs(error) => error,
        Failure::Rows(error) => panic!("{error}"),
    })
}

#[test]
fn large_trees_are_not_removed_without_a_check() {
    let mut fs = large();
    let reply = fs.as_user("ann", delete("/home/tree", true));
    assert_eq!(reply, Ok(Reply::SubtreeCheckRequired { check: None }));
    let reply = fs.as_user("ann", rename("/home/tree", "/home/t", RenameMode::ToTrash));
    assert_eq!(reply, Ok(Reply::SubtreeCheckRequired { check: None }));
    assert!(fs.status("/home/tree").is_some());
    // Superusers, and renames that are no removal, need no check.
    assert_eq!(
        fs.as_user("ann", rename("/home/tree", "/home/t", RenameMode::NoReplace)),
        Ok(Reply::Done)
    );
    assert_eq!(fs.mutate(delete("/home/t", true)), Ok(Reply::Bool(true)));
}

#[test]
fn harmless_changes_do_not_end_a_check() {
    let mut fs = large();
    let check = register(&mut fs);
    assert_eq!(walk(&fs, check), Ok(SubtreeVerdict::Allowed));
    fs.as_user("ann", mkdirs("/home/tree/new/below")).unwrap();
    fs.as_user("ann", put("/home/tree/new/file", "x")).unwrap();
    fs.as_user("ann", rename("/home/tree/1", "/home/tree/new/1", RenameMode::NoReplace)).unwrap();
    fs.as_user("ann", chmod("/home/tree/2", 0o700)).unwrap();
    fs.must(mkdirs("/home/tree/3/x/of-the-superuser"));
    fs.must(mkdirs("/elsewhere/and/more"));
    let done = remove_subtree(&mut fs, "ann", Some(check), delete("/home/tree", true));
    assert_eq!(done, Reply::Bool(true));
    assert_eq!(fs.status("/home/tree"), None);
}

#[test]
fn changes_that_make_the_walk_fail_end_a_check() {
    let changes: [fn(&mut Fs); 5] = [
        |fs| drop(fs.must(mkdirs("/home/tree/theirs/below"))),
        |fs| drop(fs.must(chmod("/home/tree/2", 0o500))),
        |fs| drop(fs.must(chmod("/home/tree", 0o500))),
        |fs| {
            fs.must(mkdirs("/other/x"));
            fs.must(rename("/other", "/home/tree/2/other", RenameMode::NoReplace));
        },
        |fs| {
            let owner = Some("bob".into());
            fs.must(Mutation::SetOwner { path: "/home/tree/2".into(), owner, group: None });
        },
    ];
    for (number, change) in changes.into_iter().enumerate() {
        let mut fs = large();
        let check = register(&mut fs);
        assert_eq!(walk(&fs, check), Ok(SubtreeVerdict::Allowed));
        change(&mut fs);
        let reply = remove_subtree(&mut fs, "ann", Some(check), delete("/home/tree", true));
        let Reply::SubtreeCheckRequired { check: Some(again) } = reply else {
            panic!("{number}: {reply:?}")
        };
        assert_eq!(walk(&fs, check), Ok(SubtreeVerdict::Outdated), "{number}");
        assert_eq!(walk(&fs, again).unwrap_err().kind, ErrorKind::AccessControl, "{number}");
    }
}

#[test]
fn checks_are_valid_once_for_one_caller_and_one_directory() {
    let mut fs = large();
    let check = register(&mut fs);
    assert!(matches!(
        remove_subtree(&mut fs, "bob", Some(check), delete("/home/tree", true)),
        Reply::SubtreeCheckRequired { .. }
    ));
    let check = register(&mut fs);
    fs.must(rename("/home/tree", "/home/old", RenameMode::NoReplace));
    assert_eq!(walk(&fs, check), Ok(SubtreeVerdict::Outdated));
    assert_eq!(
        remove_subtree(&mut fs, "ann", Some(check), delete("/home/tree", true)),
        Reply::Bool(false)
    );
    assert!(matches!(
        remove_subtree(&mut fs, "ann", Some(check), delete("/home/old", true)),
        Reply::SubtreeCheckRequired { check: Some(_) }
    ));
}

#[test]
fn failed_walks_name_the_directory() {
    let mut fs = large();
    fs.must(mkdirs("/home/tree/5/x/y/z"));
    let check = register(&mut fs);
    assert_error(
        walk(&fs, check).map(|_| Reply::Done),
        ErrorKind::AccessControl,
        "Permission denied: user=ann, access=ALL, \
         inode=\"/home/tree/5/x/y\":hdfs:supergroup:drwxr-xr-x",
    );
    let mut entries = 0;
    let verdict = check_subtree(&fs.rows, check, "/home/tree", &mut || {
        entries += 1;
        entries < 10
    });
    assert!(matches!(verdict, Ok(SubtreeVerdict::Cancelled)));
}

/// A namespace with a tree of ann that is deeper than any path, due to renames.
///
/// `end`: a path of the superuser in the deepest directory.
fn deep(end: &str) -> Fs {
    let mut fs = Fs::new();
    fs.must(mkdirs("/home"));
    fs.must(chmod("/home", 0o777));
    let chain = |name: &str| format!("/home/{name}{}", "/d".repeat(900));
    fs.as_user("ann", mkdirs(&chain("tree"))).unwrap();
    fs.must(mkdirs(&format!("{}{end}", chain("tree"))));
    for _ in 0..6 {
        let bottom = format!("{}/d", chain("new"));
        fs.as_user("ann", mkdirs(&chain("new"))).unwrap();
        fs.as_user("ann", rename("/home/tree", &bottom, RenameMode::NoReplace)).unwrap();
        fs.as_user("ann", rename("/home/new", "/home/tree", RenameMode::NoReplace)).unwrap();
    }
    fs
}

/// Rows that count how many of the inodes that were read are still in memory.
struct WatchedRows<'r> {
    rows: &'r MemoryRows,
    read: RefCell<Vec<Weak<Inode>>>,
}

impl WatchedRows<'_> {
    fn inodes_in_memory(&self) -> usize {
        self.read.borrow().iter().filter(|inode| inode.strong_count() > 0).count()
    }
}

impl Rows for WatchedRows<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RowsError> {
        self.rows.get(key)
    }

    fn scan(
        &self,
        prefix: &[u8],
        from: Bound<&[u8]>,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<(), RowsError> {
        self.rows.scan(prefix, from, visit)
    }

    fn inode(&self, id: u64) -> Result<Option<Arc<Inode>>, RowsError> {
        let inode = self.rows.inode(id)?;
        self.read.borrow_mut().extend(inode.as_ref().map(Arc::downgrade));
        Ok(inode)
    }
}

#[test]
fn walks_of_deep_trees_need_little_memory() {
    let mut fs = deep("");
    let check = register(&mut fs);
    let rows = WatchedRows { rows: &fs.rows, read: RefCell::default() };
    let (mut steps, mut most) = (0_u64, 0_usize);
    let verdict = check_subtree(&rows, check, "/home/tree", &mut || {
        steps += 1;
        if steps.is_multiple_of(500) {
            most = most.max(rows.inodes_in_memory());
        }
        true
    });
    assert!(matches!(verdict, Ok(SubtreeVerdict::Allowed)), "{verdict:?}");
    assert!(steps > 6000 && most < 10, "{most} inodes in memory, {steps} steps");

    // The walk also checks the entries after the deep directory.
    fs.must(mkdirs("/home/tree/theirs/below"));
    let check = register(&mut fs);
    assert_error(
        walk(&fs, check).map(|_| Reply::Done),
        ErrorKind::AccessControl,
        "Permission denied: user=ann, access=ALL, \
         inode=\"/home/tree/theirs\":hdfs:supergroup:drwxr-xr-x",
    );
}

#[test]
fn errors_deep_in_a_tree_have_a_short_message() {
    let mut fs = deep("/theirs/below");
    let check = register(&mut fs);
    let error = walk(&fs, check).unwrap_err();
    assert_eq!(error.kind, ErrorKind::AccessControl);
    let message = error.message;
    assert!(message.len() < 9000, "{} bytes", message.len());
    assert!(message.contains("inode=\"/home/tree/.../d/d/"), "{message}");
    assert!(message.contains("/d/d/theirs\":hdfs:"), "{message}");
}
