//! Tests paths that start with `/.reserved/.inodes/ID`.

use metafs_namespace::command::RenameMode;
use metafs_namespace::{ErrorKind, Failure, Reply};

use crate::fs::*;

fn by_id(fs: &Fs, path: &str) -> String {
    format!("/.reserved/.inodes/{}", fs.status(path).unwrap().inode)
}

#[track_caller]
fn status_error(fs: &Fs, user: &str, path: &str) -> ErrorKind {
    match fs.view().file_status(&fs.settings.caller(user), path) {
        Err(Failure::Fs(error)) => error.kind,
        other => panic!("{path}: {other:?}"),
    }
}

#[test]
fn queries_find_an_inode_by_its_id_after_a_rename() {
    let mut fs = Fs::new();
    fs.must(put("/a/b/f", "text"));
    let [root, directory, file] = ["/", "/a", "/a/b/f"].map(|path| by_id(&fs, path));
    fs.must(rename("/a", "/moved", RenameMode::Overwrite));
    for path in [file, format!("{directory}/b/f"), format!("{root}/moved/b/f")] {
        assert_eq!(fs.content(&path), b"text");
    }
    assert_eq!(fs.status(&root), fs.status("/"));
    assert_eq!(fs.status(&format!("{directory}/none")), None);
    let listing = fs.view().list(&fs.hdfs(), &directory, None, 10).unwrap().unwrap();
    assert_eq!(listing.entries.len(), 1);
}

#[test]
fn unknown_ids_and_inodes_of_deleted_trees_are_not_found() {
    let mut fs = Fs::new();
    fs.must(put("/a/b/f", "text"));
    let deleted = ["/a", "/a/b/f"].map(|path| by_id(&fs, path));
    fs.must(delete("/a", true));
    fs.must(put("/a/b/f", "other"));
    assert!(fs.view().pending_reap());
    let unknown = ["0", "99999", "-1", "x"].map(|id| format!("/.reserved/.inodes/{id}"));
    for path in deleted.iter().chain(&unknown) {
        assert_eq!(status_error(&fs, "hdfs", path), ErrorKind::FileNotFound);
    }
}

#[test]
fn an_inode_id_needs_the_permissions_of_the_real_path() {
    let mut fs = Fs::new();
    fs.must(put("/a/b/f", "text"));
    let file = by_id(&fs, "/a/b/f");
    fs.must(chmod("/a", 0o700));
    assert_eq!(status_error(&fs, "joe", &file), ErrorKind::AccessControl);
}

#[test]
fn mutations_by_inode_id_change_nothing() {
    let mut fs = Fs::new();
    fs.must(mkdirs("/a"));
    let (directory, before) = (by_id(&fs, "/a"), fs.status("/a"));
    assert_eq!(fs.must(delete(&directory, true)), Reply::Bool(false));
    let below = format!("{directory}/new");
    for mutation in [chmod(&directory, 0o700), mkdirs(&below), put(&below, "")] {
        fs.mutate(mutation).unwrap_err();
    }
    assert_eq!((fs.status("/a"), fs.status("/.reserved")), (before, None));
}
