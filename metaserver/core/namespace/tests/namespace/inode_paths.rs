//! Tests paths that start with `/.reserved/.inodes/ID` or `/.reserved/raw`.

use metafs_namespace::command::RenameMode;
use metafs_namespace::subtree::{SubtreeVerdict, check_subtree};
use metafs_namespace::{ErrorKind, Failure, Mutation, Op, Reply};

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
fn at_format_3_mutations_by_inode_id_change_nothing() {
    let mut fs = Fs::new();
    fs.must(mkdirs("/a"));
    let (directory, before) = (by_id(&fs, "/a"), fs.status("/a"));
    assert_eq!(fs.must(delete(&directory, true)), Reply::Bool(false));
    let below = format!("{directory}/new");
    for mutation in [chmod(&directory, 0o700), mkdirs(&below), put(&below, "")] {
        fs.mutate(mutation).unwrap_err();
    }
    assert_eq!((fs.status("/a"), fs.status("/").unwrap().children), (before, 1));
}

#[test]
fn mutations_by_inode_id_change_the_real_path_with_its_permissions() {
    let mut fs = Fs::of_format_4();
    fs.must(mkdirs("/a/b"));
    let [a, b] = ["/a", "/a/b"].map(|path| by_id(&fs, path));
    let create = put(&format!("{b}/f"), "text");
    assert_eq!(fs.as_user("ann", create.clone()).unwrap_err().kind, ErrorKind::AccessControl);
    fs.must(chmod(&b, 0o777));
    fs.as_user("ann", create.clone()).unwrap();
    fs.must(rename(&format!("{b}/f"), &format!("{a}/g"), RenameMode::NoReplace));
    assert_eq!(fs.content("/a/g"), b"text");
    assert_eq!(fs.status(&format!("{b}/..")), fs.status("/a"));
    let into_itself = rename(&a, &format!("{b}/a"), RenameMode::NoReplace);
    let concat = Mutation::Concat { target: "/a/g".into(), sources: vec![format!("{a}/h")] };
    for mutation in [into_itself, concat] {
        assert_eq!(fs.mutate(mutation).unwrap_err().kind, ErrorKind::Io);
    }
    assert_eq!(fs.must(delete(&a, true)), Reply::Bool(true));
    assert_eq!(fs.mutate(create).unwrap_err().kind, ErrorKind::FileNotFound);
}

#[test]
fn the_leader_walks_a_tree_that_is_removed_by_its_id() {
    let mut fs = Fs::of_format_4();
    for number in 0..200 {
        fs.must(mkdirs(&format!("/t/{number}")));
    }
    fs.must(chmod("/", 0o777));
    fs.must(chmod("/t", 0o777));
    let (path, caller) = (by_id(&fs, "/t"), fs.settings.caller("ann"));
    let reply = fs.apply(Op::RemoveSubtree {
        check: None,
        call: None,
        caller,
        mutation: delete(&path, true),
    });
    let Ok(Reply::SubtreeCheckRequired { check: Some(check) }) = reply else { panic!("{reply:?}") };
    assert_eq!(
        check_subtree(&fs.rows, check, &path, &mut || true).unwrap(),
        SubtreeVerdict::Allowed
    );
}

#[test]
fn a_listing_continues_after_an_inode_id() {
    let mut fs = Fs::new();
    fs.must(mkdirs("/a"));
    fs.must(mkdirs("/b"));
    let after = by_id(&fs, "/a");
    let list = |fs: &Fs| fs.view().list(&fs.hdfs(), "/", Some(after.as_bytes()), 9);
    assert_eq!(list(&fs).unwrap().unwrap().entries[0].name, "b");
    fs.must(delete("/a", false));
    assert!(matches!(list(&fs), Err(Failure::Fs(e)) if e.kind == ErrorKind::StartAfterNotFound));
}

#[test]
fn raw_paths_show_raw_attributes_and_only_superusers_write_to_them() {
    let (mut fs, raw) = (Fs::of_format_4(), "/.reserved/raw/f");
    fs.must(chmod("/.reserved/raw", 0o777));
    assert_eq!(fs.as_user("ann", put(raw, "")).unwrap_err().kind, ErrorKind::AccessControl);
    fs.must(put(raw, "text"));
    assert_eq!([raw, "/f"].map(|path| fs.content(path)), [b"text"; 2]);
    assert_eq!(fs.mutate(set_xattr("/f", "raw.a", 1)).unwrap_err().kind, ErrorKind::AccessControl);
    fs.must(set_xattr(raw, "raw.a", 1));
    let ann = fs.settings.caller("ann");
    assert_eq!([raw, "/f"].map(|path| fs.view().xattrs(&ann, path, None).unwrap().len()), [1, 0]);
    for path in ["/.reserved/rawer", "/.reserved/raw/.reserved/raw/g"] {
        assert_eq!(fs.mutate(put(path, "")).unwrap_err().kind, ErrorKind::InvalidPath);
    }
}

#[test]
fn the_reserved_directory_lists_its_two_entries() {
    let fs = Fs::new();
    assert_eq!(fs.status("/.reserved").unwrap().permission, 0o1770);
    let listing = fs.view().list(&fs.hdfs(), "/.reserved", None, 9).unwrap().unwrap();
    assert!(listing.entries.iter().map(|entry| &entry.name).eq([".inodes", "raw"]));
}
