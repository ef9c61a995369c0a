//! The work of reads in snapshots, counted in seeks and rows.

use std::cell::Cell;
use std::ops::{Bound, ControlFlow};

use bytes::Bytes;
use metafs_namespace::command::RenameMode;
use metafs_namespace::snapshots::{Change, DiffPage};
use metafs_namespace::{Failure, MemoryRows, Rows, RowsError, View};

use super::*;

struct Counted<'r> {
    rows: &'r MemoryRows,
    /// A scan that may give up does so after this number of rows.
    limit: usize,
    seeks: Cell<usize>,
    scanned: Cell<usize>,
}

impl<'r> Counted<'r> {
    fn new(fs: &'r Fs, limit: usize) -> Self {
        Self { rows: &fs.rows, limit, seeks: Cell::new(0), scanned: Cell::new(0) }
    }
}

impl Rows for Counted<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RowsError> {
        self.rows.get(key)
    }

    fn scan(
        &self,
        prefix: &[u8],
        from: Bound<&[u8]>,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<(), RowsError> {
        self.seeks.set(self.seeks.get() + 1);
        self.rows.scan(prefix, from, &mut |key, value| {
            self.scanned.set(self.scanned.get() + 1);
            visit(key, value)
        })
    }

    fn try_scan(
        &self,
        prefix: &[u8],
        from: Bound<&[u8]>,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<bool, RowsError> {
        let mut count = 0;
        self.scan(prefix, from, &mut |key, value| {
            count += 1;
            if count > self.limit { ControlFlow::Break(()) } else { visit(key, value) }
        })?;
        Ok(count <= self.limit)
    }
}

fn apply_to(fs: &mut Fs, paths: impl Iterator<Item = String>, make: fn(&str) -> Mutation) {
    let caller = fs.hdfs();
    fs.apply_all(paths.map(|path| Op::Client(caller.clone(), make(&path))));
}

#[test]
fn a_diff_needs_few_seeks_and_is_the_same_if_they_give_up() {
    let mut fs = with_root();
    let paths = || (0..300).map(|number| format!("/r/{number}/changed"));
    apply_to(&mut fs, paths(), mkdirs);
    fs.must(create_snapshot("/r", "a"));
    apply_to(&mut fs, paths(), |path| chmod(path, 0o700));
    fs.must(delete("/r/7", true));
    fs.must(create_snapshot("/r", "b"));
    let diff = |limit| {
        let rows = Counted::new(&fs, limit);
        let page =
            View::new(&rows).unwrap().snapshot_diff(&fs.hdfs(), "/r", "a", "b", &"".into(), 9999);
        (page.unwrap().changes, rows.seeks.get())
    };
    let (changes, seeks) = diff(usize::MAX);
    assert_eq!(changes.len(), 301);
    assert!(seeks < 50, "{seeks}");
    for limit in [0, 1, 5] {
        assert_eq!(diff(limit).0, changes);
    }
}

/// The steps of a diff from the snapshot `a`, each with the seeks and the rows that it has scanned.
fn steps(fs: &Fs, user: &str, to: &str) -> Vec<(Vec<Change>, usize, usize)> {
    let (rows, caller) = (Counted::new(fs, usize::MAX), fs.settings.caller(user));
    let (view, mut all, mut cursor) =
        (View::new(&rows).unwrap(), vec![], Some(DiffStart::default()));
    while let Some(start) = cursor {
        let DiffPage { changes, next, .. } =
            view.snapshot_diff(&caller, "/r", "a", to, &start, 200).unwrap();
        all.push((changes, rows.seeks.take(), rows.scanned.take()));
        cursor = next;
    }
    all
}

#[test]
fn a_diff_costs_an_ordinary_user_what_it_costs_a_superuser() {
    let mut fs = with_root();
    apply_to(&mut fs, (0..300).map(|number| format!("/r/{number}/d")), mkdirs);
    fs.must(chmod("/r/7", 0o700));
    fs.must(create_snapshot("/r", "a"));
    fs.must(chmod("/r/8/d", 0o555));
    let own = steps(&fs, "ann", "");
    assert_eq!((own[0].0.len(), &own), (1, &steps(&fs, "hdfs", "")));
}

#[test]
fn a_diff_below_renamed_trees_is_complete_and_each_step_has_few_bytes() {
    let mut fs = with_root();
    let leaves = || (0..20).map(|number| format!("/r/0/{number}"));
    apply_to(&mut fs, leaves(), mkdirs);
    let levels = format!("/{}", "n".repeat(60)).repeat(120);
    let moves = (0..9).map(|tree| (format!("/r/{tree}"), format!("/r/{}{levels}", tree + 1)));
    for (tree, below) in moves.clone() {
        fs.must(mkdirs(&below));
        fs.must(rename(&tree, &format!("{below}/t"), RenameMode::NoReplace));
    }
    fs.must(create_snapshot("/r", "a"));
    for (tree, below) in moves.rev() {
        fs.must(rename(&format!("{below}/t"), &tree, RenameMode::NoReplace));
    }
    apply_to(&mut fs, leaves(), |path| chmod(path, 0o555));
    let steps = steps(&fs, "ann", "");
    let bytes = |changes: &[Change]| changes.iter().map(Change::path_bytes).sum::<usize>();
    assert!(steps.len() < 20 && steps.iter().all(|step| bytes(&step.0) < 700_000));
    // The top, each move with its directory, and the leaves at a depth of 1,091.
    assert_eq!(steps.iter().map(|step| step.0.len()).sum::<usize>(), 1 + 2 * 9 + 20);
}

#[test]
fn a_tree_that_is_too_deep_does_not_fail_the_diff_of_its_neighbour() {
    let mut fs = with_root();
    fs.must(mkdirs("/r/0"));
    fs.must(mkdirs("/r/own"));
    fs.must(mkdirs("/r/large/moved"));
    fs.must(create_snapshot("/r", "a"));
    for tree in 0..17 {
        let below = format!("/r/{}{}", tree + 1, "/d".repeat(950));
        fs.must(mkdirs(&below));
        fs.must(rename(&format!("/r/{tree}"), &format!("{below}/t"), RenameMode::NoReplace));
    }
    fs.must(rename("/r/17", "/r/deep", RenameMode::NoReplace));
    apply_to(&mut fs, (0..170).map(|tree| format!("/r/large/{tree}{}", "/d".repeat(99))), mkdirs);
    fs.must(create_snapshot("/r", "b"));
    // A cursor makes the diff look for the deepest inode, as a change of it would.
    let cursor = format!("{:016x}0100", fs.status("/r/.snapshot/a/0").unwrap().inode);
    let depths = ["/r/own", "/r/.snapshot/a/0"]
        .map(|path| fs.view().depth_of(fs.status(path).unwrap().inode).unwrap());
    assert_eq!(depths, [2, 1000]);
    fs.must(chmod("/r/own", 0o555));
    fs.must(chmod("/r/large", 0o555));
    let diff = |path| {
        let step = |at: &DiffStart| fs.view().snapshot_diff(&fs.hdfs(), path, "b", "", at, 200);
        let mut page = step(&cursor.as_str().into())?;
        while let Some(next) = page.next.take() {
            page.append(step(&next)?);
        }
        Ok::<_, Failure>(page.changes.len())
    };
    assert_eq!(["/r/own", "/r/large"].map(|path| diff(path).unwrap()), [1, 1]);
    assert!(format!("{:?}", diff("/r/deep")).contains("levels deep"));
    // The way to the target of a move is interrupted in the middle of a row.
    let deepest = fs.status("/r/.snapshot/a/0").unwrap().inode;
    fs.must(create_snapshot("/r", "c"));
    let mut moves = Vec::new();
    for tree in 0..17 {
        let top = if tree == 0 { "/r/deep".into() } else { format!("/r/{}", tree - 1) };
        moves.push((format!("{top}{}/t", "/d".repeat(950)), format!("/r/{tree}")));
    }
    for (below, top) in &moves {
        fs.must(rename(below, top, RenameMode::NoReplace));
    }
    assert_eq!(fs.status("/r/16").unwrap().inode, deepest);
    fs.must(rename("/r/large/moved", "/r/16/moved", RenameMode::NoReplace));
    for (below, top) in moves.iter().rev() {
        fs.must(rename(top, below, RenameMode::NoReplace));
    }
    assert_eq!(diff_in_pages(&fs, "/r/large", "c", "", 9999), ["M ", "- moved"]);
}

#[test]
fn a_step_of_a_diff_does_not_seek_for_each_of_many_snapshots() {
    let (mut fs, count) = (with_root(), 1500);
    let name = |number: usize| format!("{number:0200}");
    fs.must(put("/r/f", "old"));
    fs.must(create_snapshot("/r", "before"));
    apply_to(&mut fs, (0..count).map(|number| format!("/r/-{}", name(number))), mkdirs);
    fs.must(create_snapshot("/r", "a"));
    let (caller, names) = (fs.hdfs(), (0..count).map(name));
    let both = names.flat_map(|it| [mkdirs(&format!("/r/{it}")), create_snapshot("/r", &it)]);
    fs.apply_all(both.map(|mutation| Op::Client(caller.clone(), mutation)));
    fs.must(set_xattr("/r/f", "user.a", 1));
    let steps = steps(&fs, "hdfs", "");
    assert!(steps.iter().all(|step| step.1 < 1100));
    let paths = steps.into_iter().flat_map(|step| step.0).map(|change| change.path);
    assert!(paths.eq([String::new()].into_iter().chain((0..count).map(name)).chain(["f".into()])));
}

#[test]
fn no_query_of_a_listing_passes_all_entries_of_other_times() {
    let mut fs = with_root();
    let (old, gone) = (["b", "c", "e"], || (0..7000).map(|number| format!("/r/e{number}")));
    apply_to(&mut fs, gone(), mkdirs);
    fs.must(create_snapshot("/r", "earlier"));
    apply_to(&mut fs, gone(), |path| delete(path, false));
    apply_to(&mut fs, old.iter().map(|name| format!("/r/{name}")), mkdirs);
    fs.must(create_snapshot("/r", "s"));
    for start in ["a", "d", "f"] {
        apply_to(&mut fs, (0..5000).map(|number| format!("/r/{start}{number}")), mkdirs);
    }
    let (rows, caller, path) = (Counted::new(&fs, usize::MAX), fs.hdfs(), "/r/.snapshot/s");
    let view = View::new(&rows).unwrap();
    let (mut listed, mut after, mut has_more) = (Vec::new(), Vec::new(), true);
    while has_more {
        if let Some(name) = view.pass_other_entries(&caller, path, &after).unwrap() {
            after = name;
        } else {
            rows.scanned.set(0);
            let page = view.list(&caller, path, Some(&after), 1000).unwrap().unwrap();
            listed.extend(page.entries.into_iter().map(|entry| entry.name));
            (after, has_more) = (listed.last().unwrap().clone().into(), page.remaining > 0);
        }
        // Each entry has a live row and a saved one.
        assert!(rows.scanned.take() < 2 * 3000);
    }
    assert_eq!(listed, old);
    // All starts before an entry lead to the same page, however many hidden names follow them.
    let starts = ["d5", "d998", "dz"].map(|start| {
        let pass = |after: &Vec<u8>| view.pass_other_entries(&caller, path, after).unwrap();
        std::iter::successors(Some(Vec::from(start)), pass).last()
    });
    assert!(starts.iter().all(|start| *start == starts[0]), "{starts:?}");
    let first = view.list(&caller, path, None, 1000).unwrap().unwrap();
    assert_eq!((first.entries.len(), first.remaining), (2, 1), "also without the steps");
}
