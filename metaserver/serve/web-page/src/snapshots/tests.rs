use std::collections::BTreeSet;

use metafs_namespace::snapshots::SnapshotOp;
use metafs_namespace::{ErrorKind, Failure, Mutation};
use serde_json::{Value, json};

use super::{diff, lists};
use crate::files::reader::Scope;
use crate::files::tests::Tree;
use crate::files::{entry, findings, listing};

impl Tree {
    fn allow(&self, path: &str) {
        self.change(Mutation::Snapshot(SnapshotOp::Allow { path: path.into() }));
    }

    fn snapshot(&self, path: &str, name: &str) {
        let (path, name) = (path.into(), name.into());
        self.change(Mutation::Snapshot(SnapshotOp::Create { path, name, schedule: None }));
    }

    fn delete(&self, path: &str) {
        self.change(Mutation::Delete { path: path.into(), recursive: true });
    }

    fn set_mode(&self, path: &str, permission: u16) {
        self.change(Mutation::SetPermission { path: path.into(), permission });
    }

    fn diff(&self, path: &str, from: &str, to: &str, cursor: &str) -> Result<Value, ErrorKind> {
        let query = diff::Query { from: from.into(), to: to.into(), cursor: cursor.into() };
        self.read(path, |at| match diff::page(at, &query) {
            Err(Failure::Fs(error)) => Ok(Err(error.kind)),
            other => other.map(Ok),
        })
    }

    fn list(&self, path: &str, after: &str) -> Value {
        self.read(path, |at| lists::page(at, &lists::Query { after: after.into() }))
    }
}

#[test]
fn the_pages_of_a_diff_are_bounded_and_have_each_change_once() {
    let tree = Tree::new();
    tree.fill("/d", 1);
    tree.allow("/d");
    tree.snapshot("/d", "empty");
    tree.delete("/d/F000");
    tree.fill("/d", 420);
    let (mut seen, mut next) = (BTreeSet::new(), Some(String::new()));
    while let Some(cursor) = next {
        let page = tree.diff("/d", "empty", "", &cursor).unwrap();
        let changes = page["changes"].as_array().unwrap();
        assert!(changes.len() <= 300 && changes.iter().all(|one| seen.insert(one.to_string())));
        next = page["next"].as_str().map(str::to_owned);
    }
    // The directory, the deleted file, and the new ones.
    assert_eq!(seen.len(), 422);
    assert_eq!(tree.diff("/d", "empty", "", "zz"), Err(ErrorKind::IllegalArgument));
}

#[test]
fn a_diff_needs_the_right_to_list_each_changed_directory_of_both_versions() {
    let tree = Tree::new();
    tree.fill("/d/a/secret", 1);
    tree.fill("/d/public", 1);
    tree.allow("/d");
    tree.snapshot("/d", "open");
    tree.set_mode("/d/a/secret", 0o711);
    tree.snapshot("/d", "closed");
    assert_eq!(tree.diff("/d", "open", "", ""), Err(ErrorKind::AccessControl));
    tree.delete("/d/a/secret");
    assert!(tree.diff("/d", "open", "", "").is_ok());
    let id = tree.read("/d", |at| at.view.find(at.caller, at.path)).unwrap().id;
    let by_id = format!("/.reserved/.inodes/{id}");
    assert_eq!(tree.diff(&by_id, "open", "", ""), Err(ErrorKind::IllegalArgument));
    for (from, to) in [("closed", ""), ("", "closed"), ("open", "closed")] {
        for path in ["/d", "/d/a"] {
            assert_eq!(tree.diff(path, from, to, ""), Err(ErrorKind::AccessControl));
        }
        assert_eq!(tree.diff("/d/public", from, to, "").unwrap()["changes"], json!([]));
    }
}

#[test]
fn the_links_of_a_diff_follow_moves_but_not_through_a_directory_that_hides_its_names() {
    for (mode, before) in [(0o755, json!("/d/.snapshot/s/way/secret/a/F000")), (0o711, json!(null))]
    {
        let tree = Tree::new();
        tree.fill("/d/way/secret/a", 1);
        tree.set_mode("/d/way", mode);
        tree.allow("/d");
        tree.snapshot("/d", "s");
        for (src, dst) in [("/d/way/secret", "/d/top"), ("/d/top/a", "/d/top/b")] {
            let mode = metafs_namespace::command::RenameMode::NoReplace;
            tree.change(Mutation::Rename { src: src.into(), dst: dst.into(), mode });
        }
        tree.set_mode("/d/top/b/F000", 0o444);
        for (from, to, [old, new]) in
            [("s", "", ["before", "after"]), ("", "s", ["after", "before"])]
        {
            let page = tree.diff("/d/top", from, to, "").unwrap();
            let file = &page["changes"][2];
            assert_eq!((&file[old], &file[new]), (&before, &json!("/d/top/b/F000")));
            assert_eq!(page.to_string().contains("secret"), mode == 0o755);
        }
    }
}

#[test]
fn in_a_secure_cluster_a_snapshot_with_a_closed_directory_reveals_no_totals() {
    let tree = Tree::new();
    tree.fill("/d/a/secret", 7);
    tree.allow("/d");
    tree.set_mode("/d/a/secret", 0o711);
    tree.snapshot("/d", "closed");
    tree.delete("/d/a/secret");
    assert_eq!(tree.list("/d", "")["snapshots"]["rows"][0]["kept"]["bytes"], 21);
    let query = lists::Query::default();
    let page = tree.read("/d", |at| lists::page(Scope { is_secure: true, ..at }, &query));
    let row = &page["snapshots"]["rows"][0];
    assert!(row["name"] == "closed" && row["kept"].is_null() && row["usage"].is_null(), "{row}");
}

#[test]
fn snapshottable_directories_are_paged_and_only_those_of_the_caller() {
    let tree = Tree::new();
    for number in 0..103 {
        let path = format!("/d/{number:03}");
        tree.fill(&path, 1);
        tree.allow(&path);
        let owner = (number > 0).then(|| "ann".into());
        tree.change(Mutation::SetOwner { path, owner, group: Some("staff".into()) });
    }
    let (first, last) = (&tree.list("/", "")["roots"], &tree.list("/", "/d/100")["roots"]);
    assert_eq!((&first["rows"][0]["path"], &first["next"]), (&json!("/d/001"), &json!("/d/100")));
    assert_eq!((&last["rows"][1]["path"], &last["next"]), (&json!("/d/102"), &Value::Null));
    assert_eq!(last["total"], 102);
    assert_eq!(tree.list("/d/000/F000", ""), json!({"above": "/d/000"}));
}

#[test]
fn what_only_snapshots_keep_is_in_the_totals_but_no_finding_of_small_files() {
    let tree = Tree::new();
    tree.fill("/d/gone/many", 140);
    tree.fill("/d/stays", 1);
    tree.allow("/d");
    tree.snapshot("/d", "s");
    tree.delete("/d/gone");
    let usage = &tree.read("/d", entry::details)["entry"]["usage"];
    assert_eq!((&usage["files"], &usage["inSnapshots"]["files"]), (&json!(141), &json!(140)));
    let found = tree.read("/", |at| findings::search(at, findings::BUDGET));
    assert!(found.small_files.is_empty() && !found.partial, "{found:?}");
    let found = tree.read("/d/.snapshot/s", |at| findings::search(at, findings::BUDGET));
    assert_eq!(found.small_files[0].path, "/d/.snapshot/s/gone/many");
}

#[test]
fn a_step_of_a_listing_ends_at_no_name_of_another_time() {
    let tree = Tree::new();
    tree.fill("/d/A", 1);
    tree.fill("/d/Z", 1);
    tree.allow("/d");
    tree.snapshot("/d", "s");
    tree.fill("/d", 3000);
    let query = listing::Query::default();
    let step = tree.read("/d/.snapshot/s", |at| listing::step(at, &query, listing::STEP));
    assert_eq!(step.next.as_deref(), Some("A"));
}
