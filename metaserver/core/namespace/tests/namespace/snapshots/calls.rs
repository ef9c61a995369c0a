//! The calls about snapshots, their errors, and the paths below `.snapshot`.

use metafs_namespace::block_backup::{BlockBackupOp, Mark};
use metafs_namespace::command::RenameMode;
use metafs_namespace::settings::{Hours, UndeleteSettings};
use metafs_namespace::storage_policy::StoragePolicy;
use metafs_namespace::undelete::Undelete;
use metafs_namespace::{ErrorKind, Failure, ListCheck};

use super::*;

fn disallow(path: &str) -> Mutation {
    Mutation::Snapshot(SnapshotOp::Disallow { path: path.into() })
}

fn names(fs: &Fs, path: &str, after: &str, limit: usize) -> (Vec<String>, u32) {
    let after = Some(after.as_bytes()).filter(|name| !name.is_empty());
    let page = fs.view().list(&fs.hdfs(), path, after, limit).unwrap().unwrap();
    (Vec::from_iter(page.entries.into_iter().map(|entry| entry.name)), page.remaining)
}

#[test]
fn from_format_6_on_the_copy_for_a_truncation_uses_one_generation_stamp() {
    for (format, used) in [(Format::V5, 2), (Format::V6, 1)] {
        let mut fs = with_root_at(format);
        let source = write(&mut fs, "/r/f", 100);
        fs.must(create_snapshot("/r", "s"));
        let copy = truncate(&mut fs, "/r/f", 50);
        assert_eq!(
            (copy.id, copy.generation_stamp),
            (source.id + 1, source.generation_stamp + used)
        );
    }
}

#[test]
fn snapshots_need_format_5() {
    assert_eq!(Fs::of_format_4().mutate(allow("/")).unwrap_err().kind, ErrorKind::Unsupported);
}

#[test]
fn calls_that_hdfs_refuses_fail_with_its_exceptions() {
    use ErrorKind::*;
    let mut fs = with_root();
    for mutation in
        [put("/r/d/f", "a"), put("/r/d/g", "b"), mkdirs("/p/q"), allow("/p/q"), mkdirs("/e")]
    {
        fs.must(mutation);
    }
    assert_eq!(fs.must(create_snapshot("/r", "s")), Reply::Path("/r/.snapshot/s".into()));
    fs.must(allow("/r"));
    let rename_snapshot = |old: &str, new: &str| {
        Mutation::Snapshot(SnapshotOp::Rename {
            path: "/r".into(),
            old: old.into(),
            new: new.into(),
        })
    };
    let concat = Mutation::Concat { target: "/r/d/f".into(), sources: vec!["/r/d/g".into()] };
    for (mutation, kind, text) in [
        (allow("/r/d"), Snapshot, "the ancestor /r is"),
        (allow("/p"), Snapshot, "the subdirectory /p/q is"),
        (allow("/r/d/f"), PathIsNotDirectory, "/r/d/f"),
        (allow("/none"), FileNotFound, "/none"),
        (disallow("/r"), Snapshot, "has snapshot(s)"),
        (create_snapshot("/e", "s"), Snapshot, "not a snapshottable"),
        (create_snapshot("/r", "s"), Snapshot, "same name"),
        (create_snapshot("/r", "a/b"), InvalidPath, "a/b"),
        (create_snapshot("/r", ".snapshot"), InvalidPath, ".snapshot"),
        (rename_snapshot("s", ".snapshot"), HadoopIllegalArgument, "reserved"),
        (rename_snapshot("s", "a/b"), HadoopIllegalArgument, "cannot contain"),
        (create_snapshot("/r", &"n".repeat(256)), PathComponentTooLong, "255"),
        (delete_snapshot("/r", "t"), Snapshot, "does not exist"),
        (rename_snapshot("t", "u"), Snapshot, "does not exist"),
        (rename_snapshot("s", ".."), InvalidPath, ".."),
        (delete("/r", true), Snapshot, "/r is snapshottable and already has"),
        (rename("/r", "/e", RenameMode::Legacy), Snapshot, "already has snapshots"),
        (rename("/p", "/r/p", RenameMode::NoReplace), Snapshot, "nested"),
        (concat, Snapshot, "is in snapshot"),
        (delete("/r/.snapshot/s/d", true), SnapshotAccessControl, "read-only"),
        (mkdirs("/r/.snapshot/t"), SnapshotAccessControl, "read-only"),
        (rename("/e", "/r/.snapshot/s/e", RenameMode::Legacy), SnapshotAccessControl, "read-only"),
        (chmod("/.reserved/raw/r/.snapshot/s/d/f", 0), SnapshotAccessControl, "read-only"),
    ] {
        let error = fs.mutate(mutation.clone()).unwrap_err();
        assert!(error.kind == kind && error.message.contains(text), "{mutation:?}: {error}");
    }
    for mutation in
        [allow("/e"), disallow("/p/q"), create_snapshot("/r", "t"), delete_snapshot("/r", "s")]
    {
        assert_eq!(fs.as_user("ann", mutation).unwrap_err().kind, AccessControl);
    }
}

#[test]
fn a_deleted_root_is_not_listed_and_cannot_come_back_into_another_one() {
    let mut fs = with_root();
    let undelete = Some(UndeleteSettings { retention_hours: Hours::whole(1) });
    fs.apply(Op::SetSettings(Box::new(Settings { undelete, ..Settings::default() }))).unwrap();
    for mutation in [mkdirs("/p/q"), allow("/p/q"), delete("/p/q", true), allow("/p")] {
        fs.must(mutation);
    }
    let listed = |fs: &Fs| {
        Vec::from_iter(fs.view().snapshottable(&fs.hdfs()).unwrap().into_iter().map(|it| it.path))
    };
    assert_eq!(listed(&fs), ["/p", "/r"]);
    assert_eq!(fs.view().snapshottable(&fs.settings.caller("ann")).unwrap(), []);
    let back =
        Mutation::Undelete(Undelete { id: 1, path: None, target: None, create_parents: false });
    assert_eq!(fs.mutate(back.clone()).unwrap_err().kind, ErrorKind::Snapshot);
    fs.must(disallow("/p"));
    fs.must(back);
    assert_eq!(listed(&fs), ["/r", "/p/q"]);
}

#[test]
fn a_schedule_deletes_only_its_own_snapshots() {
    let mut fs = with_root();
    let (path, schedule) = (|| String::from("/r"), |name: &str| Some(name.to_owned()));
    for (name, schedule) in [
        ("a", schedule("hourly")),
        ("b", schedule("hourly")),
        ("c", schedule("daily")),
        ("d", None),
    ] {
        fs.must(Mutation::Snapshot(SnapshotOp::Create {
            path: path(),
            name: name.into(),
            schedule,
        }));
    }
    fs.must(Mutation::Snapshot(SnapshotOp::Rename {
        path: path(),
        old: "b".into(),
        new: "keep".into(),
    }));
    assert_eq!(fs.view().scheduled_snapshots(&fs.hdfs(), "/r").unwrap().len(), 2);
    for id in 0..5 {
        let expire = SnapshotOp::Expire { path: path(), id, schedule: "hourly".into() };
        assert_eq!(fs.must(Mutation::Snapshot(expire)), Reply::Bool(id == 0));
    }
    assert_eq!(names(&fs, "/r/.snapshot", "", 2), (vec!["c".into(), "d".into()], 1));
    assert_eq!(names(&fs, "/r/.snapshot", "d", 2), (vec!["keep".into()], 0));
}

#[test]
fn a_large_directory_is_listed_in_pages_as_it_was() {
    let mut fs = with_root();
    let caller = fs.hdfs();
    let all = |start, step, make: fn(&str) -> Mutation| {
        let (numbers, caller) = ((start..3000).step_by(step), caller.clone());
        numbers.map(move |number| Op::Client(caller.clone(), make(&format!("/r/{number:04}"))))
    };
    fs.apply_all(all(0, 10, mkdirs));
    fs.must(create_snapshot("/r", "old"));
    fs.apply_all(all(1500, 1, mkdirs).chain(all(0, 20, |path| delete(path, false))));
    fs.must(create_snapshot("/r", "new"));
    fs.apply_all(all(0, 1, |path| delete(path, false)).chain(all(5, 10, mkdirs)));
    for limit in [1, 70, 1000] {
        let (mut listed, mut remaining) = names(&fs, "/r/.snapshot/old", "", limit);
        while remaining > 0 {
            let page;
            (page, remaining) = names(&fs, "/r/.snapshot/old", listed.last().unwrap(), limit);
            listed.extend(page);
        }
        assert_eq!(listed, Vec::from_iter((0..300).map(|number| format!("{number:03}0"))));
    }
}

#[test]
fn a_snapshot_has_the_permissions_of_its_time() {
    let mut fs = with_root();
    for mutation in
        [put("/r/a/b/c/f", "secret"), chmod("/r/a/b/c", 0o700), create_snapshot("/r", "s")]
    {
        fs.must(mutation);
    }
    fs.must(delete("/r/a/b/c", true));
    let (ann, view) = (fs.settings.caller("ann"), fs.view());
    let is_denied = |error| matches!(error, Failure::Fs(e) if e.kind == ErrorKind::AccessControl);
    assert!(is_denied(view.read(&ann, "/r/.snapshot/s/a/b/c/f", 0, None).unwrap_err()));
    let check = |path| view.check_listable(&ann, path, &mut ListCheck::default(), 100);
    assert!(check("/r").unwrap() && is_denied(check("/r/.snapshot/s").unwrap_err()));
    assert_eq!(fs.content("/r/.snapshot/s/a/b/c/f"), b"secret");
    fs.must(chmod("/r", 0o700));
    assert!(fs.view().file_status(&ann, "/r/.snapshot/s/a").unwrap().is_some());
    assert!(is_denied(fs.view().list(&ann, "/r/.snapshot", None, 9).unwrap_err()));
    let error = fs.view().list(&fs.hdfs(), "/r/a/.snapshot", None, 9).unwrap_err();
    assert!(matches!(error, Failure::Fs(e) if e.kind == ErrorKind::Snapshot));
}

#[test]
fn a_snapshot_keeps_the_storage_policy_that_it_inherited() {
    const ALL_SSD: u8 = 12;
    let mut fs = with_root();
    fs.must(put("/r/f", "1"));
    fs.must(create_snapshot("/r", "none"));
    fs.must(set_policy("/", ALL_SSD));
    fs.must(create_snapshot("/r", "ssd"));
    fs.must(set_policy("/r", HOT));
    for (name, policy, by_type) in [("none", 0, [0; 5]), ("ssd", ALL_SSD, [3, 0, 0, 0, 0])] {
        let (view, path) = (fs.view(), &format!("/r/.snapshot/{name}/f"));
        let status = fs.status(path).unwrap();
        assert_eq!(status.storage_policy, policy);
        assert_eq!(view.policy_of(status.file_ref()).unwrap(), StoragePolicy::of(policy));
        assert_eq!(view.content_summary(&fs.hdfs(), path).unwrap().consumed_by_type, by_type);
    }
}

#[test]
fn a_diff_has_the_order_of_hdfs_in_both_directions_and_below_the_root() {
    let mut fs = with_root();
    for mutation in
        [put("/r/a/x/f", "1"), put("/r/b/g", "2"), put("/r/h", "3"), create_snapshot("/r", "s")]
    {
        fs.must(mutation);
    }
    for mutation in [
        rename("/r/a/x", "/r/b/y", RenameMode::NoReplace),
        chmod("/r/b/y/f", 0o600),
        delete("/r/h", false),
        put("/r/h", "4"),
    ] {
        fs.must(mutation);
    }
    let forward = ["M ", "+ h", "- h", "M a", "R a/x b/y", "M b", "M a/x/f"];
    assert_eq!(diff_in_pages(&fs, "/r", "s", "", 1), forward);
    let backward = ["M ", "- h", "+ h", "M a", "R b/y a/x", "M b", "M a/x/f"];
    assert_eq!(diff_in_pages(&fs, "/r", "", "s", 100), backward);
    assert_eq!(diff_in_pages(&fs, "/r/b", "s", "", 100), ["M ", "+ y"]);
    let of_file = fs.view().snapshot_diff(&fs.hdfs(), "/r/h", "s", "", &"".into(), 9);
    assert!(matches!(of_file, Err(Failure::Fs(error)) if error.kind == ErrorKind::AccessControl));
    for (path, to, cursor) in
        [("/", "", ""), ("/r", "none", ""), ("/r", "", "zz"), ("/r", "", "00")]
    {
        assert!(matches!(
            fs.view().snapshot_diff(&fs.hdfs(), path, "s", to, &cursor.into(), 9),
            Err(Failure::Fs(_))
        ));
    }
}

#[test]
fn neither_a_diff_nor_its_cursors_and_errors_have_a_hidden_name() {
    let mut fs = with_root();
    for path in ["/r/open/moved", "/r/closed/secret"] {
        fs.must(mkdirs(path));
    }
    fs.must(chmod("/r/closed", 0o711));
    fs.must(create_snapshot("/r", "s"));
    fs.must(set_xattr("/r/open/moved", "trusted.secret", 1));
    fs.must(create_snapshot("/r", "t"));
    fs.must(mkdirs("/r/closed/secret/secret"));
    fs.must(rename("/r/open/moved", "/r/closed/secret2", RenameMode::NoReplace));
    let ann = fs.settings.caller("ann");
    let is_allowed = |path, to, mut cursor: DiffStart| loop {
        let page = fs.view().snapshot_diff(&ann, path, "s", to, &cursor, 1);
        let text = format!("{page:?}");
        assert!(!text.contains("secret") && !text.contains("736563726574"), "{text}");
        match page.map(|page| page.next) {
            Ok(Some(next)) => cursor = next,
            Ok(None) => break true,
            Err(_) => {
                assert!(text.contains("Permission denied"), "{text}");
                break false;
            }
        }
    };
    assert!(is_allowed("/r", "t", "".into()) && is_allowed("/r/open", "", "".into()));
    assert!(!is_allowed("/r", "", "".into()));
    // A cursor after all rows of a hidden directory gets the same answer as one before them.
    let hidden = fs.status("/r/closed/secret").unwrap().inode;
    assert!(["01", "0a"].iter().all(|at| !is_allowed(
        "/r",
        "",
        format!("{hidden:016x}{at}00").as_str().into()
    )));
}

#[test]
fn names_of_another_time_are_in_no_cursor_and_move_the_end_of_no_page() {
    let mut fs = with_root();
    fs.must(create_snapshot("/r", "s"));
    fs.must(chmod("/r", 0o700));
    let names = ["a", "b", "c", "d"];
    for name in names {
        fs.must(mkdirs(&format!("/r/{name}secret")));
    }
    fs.must(create_snapshot("/r", "closed"));
    for name in names {
        fs.must(rename(&format!("/r/{name}secret"), &format!("/r/{name}"), RenameMode::NoReplace));
    }
    fs.must(chmod("/r", 0o755));
    let ann = fs.settings.caller("ann");
    for budget in 1..4 {
        let step =
            |at: &DiffStart| fs.view().snapshot_diff(&ann, "/r", "s", "", at, budget).unwrap();
        let read = |cursor: &str| {
            let mut page = step(&cursor.into());
            while !page.may_end() {
                page.append(step(page.next.as_ref().unwrap()));
            }
            page
        };
        // Invented cursors just before and after a hidden name: they end in `r` and `t`.
        let (root, entries) = (fs.status("/r").unwrap().inode, table::DENTRY);
        for name in b'a'..=b'd' {
            let guess = |end: u8| read(&format!("{root:016x}{entries:02x}{name:02x}{end:02x}01"));
            assert_eq!(guess(b'r'), guess(b't'));
        }
        let (mut next, mut paths) = (Some(String::new()), Vec::new());
        while let Some(cursor) = next {
            assert!(!cursor.contains("736563726574"), "{cursor}");
            let page = read(&cursor);
            next = page.next_page().map(String::from);
            paths.extend(page.changes.into_iter().map(|change| change.path));
        }
        assert_eq!(paths, ["", "a", "b", "c", "d"]);
    }
}

#[test]
fn a_diff_in_pages_is_complete_while_a_snapshot_between_its_ends_is_merged() {
    let mut fs = with_root();
    fs.must(create_snapshot("/r", "first"));
    fs.must(mkdirs("/r/5"));
    fs.must(create_snapshot("/r", "between"));
    (0..9).for_each(|number| _ = fs.must(mkdirs(&format!("/r/{number}"))));
    fs.must(delete_snapshot("/r", "between"));
    let (mut cursor, mut paths) = (Some(DiffStart::default()), Vec::new());
    while let Some(start) = cursor {
        let page = fs.view().snapshot_diff(&fs.hdfs(), "/r", "first", "", &start, 2).unwrap();
        paths.extend(page.changes.into_iter().map(|change| change.path));
        cursor = page.next;
        fs.apply(Op::MergeSnapshots { max_rows: 3 }).unwrap();
    }
    assert_eq!(paths, ["", "0", "1", "2", "3", "4", "5", "6", "7", "8"]);
}

#[test]
fn a_block_that_is_given_up_stays_in_a_snapshot_and_can_be_recovered_there() {
    let mut fs = with_root();
    let block = write(&mut fs, "/r/f", 100);
    fs.must(create_snapshot("/r", "s"));
    fs.must(Mutation::Append {
        path: "/r/f".into(),
        holder: "writer".into(),
        create: None,
        host: None,
    });
    // The second time, it is given up in the snapshot.
    for awaits_recovery in [true, false, false] {
        _ = fs.apply(Op::Blocks(BlockOp::GiveUp(block)));
        let stored = fs.view().block_by_id(block.id).unwrap().unwrap();
        assert_eq!(stored.block.recovery.is_some(), awaits_recovery);
        assert_eq!(stored.block.is_finished(), !awaits_recovery);
        assert_eq!(fs.status("/r/f").unwrap().length, 0);
        assert_eq!(fs.view().visible_path(stored.file).unwrap().unwrap(), "/r/.snapshot/s/f");
    }
}

#[test]
fn a_file_that_leaves_and_returns_stays_as_it_was() {
    let mut fs = with_root();
    let undelete = Some(UndeleteSettings { retention_hours: Hours::whole(1) });
    fs.apply(Op::SetSettings(Box::new(Settings { undelete, ..Settings::default() }))).unwrap();
    let mv = |src, dst| rename(src, dst, RenameMode::NoReplace);
    let cut = |path: &str, length| Mutation::Truncate { path: path.into(), length };
    for mutation in [
        mkdirs("/r/p"),
        put("/r/f", "first"),
        create_snapshot("/r", "with"),
        mv("/r/f", "/f"),
        create_snapshot("/r", "without"),
        mv("/f", "/r/p/f"),
        cut("/r/p/f", 3),
        mv("/r/p", "/p"),
        cut("/p/f", 1),
        mv("/p/f", "/r/g"),
    ] {
        fs.must(mutation);
    }
    assert_eq!(fs.content("/r/.snapshot/with/f"), b"first");
    let file = fs.status("/r/g").unwrap().inode;
    fs.must(delete("/r/g", false));
    assert_eq!(fs.view().visible_path(file).unwrap().unwrap(), "/r/.snapshot/with/f");
}

/// Records an object with exactly this version of a block.
fn upload(fs: &mut Fs, block: Block) {
    let marks = BlockBackupOp::SetMarks(vec![(block, Mark::of(&block, 0))]);
    fs.apply(Op::Blocks(BlockOp::Backup(marks))).unwrap();
}

#[test]
fn the_lost_end_of_a_shared_block_is_not_replaced_by_other_bytes() {
    let mut fs = with_root();
    let block = write(&mut fs, "/r/f", 60);
    upload(&mut fs, block);
    fs.must(create_snapshot("/r", "early"));
    append(&mut fs, "/r/f", block, 100);
    fs.must(create_snapshot("/r", "s"));
    fs.apply(Op::Blocks(BlockOp::GiveUp(Block { length: 100, ..block }))).unwrap();
    assert_eq!(fs.status("/r/f").unwrap().length, 60);
    let file = fs.view().file_blocks(&fs.hdfs(), "/r/.snapshot/s/f", 0, 100).unwrap();
    assert_eq!((file.blocks[0].1.block.length, file.blocks[0].1.mark), (100, None));
    let open =
        Mutation::Append { path: "/r/f".into(), holder: "writer".into(), create: None, host: None };
    assert!(fs.mutate(open.clone()).unwrap_err().message.contains("has lost bytes"));
    fs.must(delete_snapshot("/r", "s"));
    merge(&mut fs);
    fs.must(open);
}

#[test]
fn with_ordered_deletion_a_snapshot_stays_until_the_older_ones_are_deleted() {
    let settings = Settings { ordered_snapshot_deletion: true, ..Settings::default() };
    let mut fs = Fs::formed(Some(Format::V6), settings);
    fs.must(mkdirs("/r/kept"));
    fs.must(allow("/r"));
    let long = "z".repeat(255);
    for name in ["a", "b", long.as_str(), "c#4", "c"] {
        fs.must(create_snapshot("/r", name));
    }
    fs.must(delete("/r/kept", true));
    let mut listed_without = |names: &[&str]| {
        for name in names {
            fs.must(delete_snapshot("/r", name));
        }
        merge(&mut fs);
        let all = fs.view().snapshots(&fs.hdfs(), "/r", "", 9).unwrap().into_iter();
        Vec::from_iter(all.map(|it| format!("{:.3} {}", it.snapshot.name, it.snapshot.is_deleted)))
    };
    let marked = listed_without(&["b", "b#1", long.as_str(), "c"]);
    assert_eq!(marked, ["a false", "b#1 true", "c true", "c#4 false", "zzz true"]);
    assert_eq!(listed_without(&["a"]), ["c true", "c#4 false"]);
    assert!(listed_without(&["c#4"]).is_empty());
    assert_eq!(counts(&fs, "/r"), [1, 0, 0, 0]);
    fs.must(disallow("/r"));
}

#[test]
fn a_block_that_only_snapshots_have_is_cut_only_to_an_object_with_all_their_bytes() {
    let mut fs = with_root();
    let block = write(&mut fs, "/r/f", 60);
    upload(&mut fs, block);
    fs.must(create_snapshot("/r", "early"));
    append(&mut fs, "/r/f", block, 100);
    fs.must(create_snapshot("/r", "s"));
    fs.must(delete("/r/f", false));
    let block = Block { length: 100, ..block };
    fs.apply(Op::Blocks(BlockOp::GiveUp(block))).unwrap_err();
    assert_eq!(fs.view().block_by_id(block.id).unwrap().unwrap().block.block, block);
    fs.must(delete_snapshot("/r", "s"));
    merge(&mut fs);
    fs.apply(Op::Blocks(BlockOp::GiveUp(block))).unwrap();
    let cut = fs.view().block_by_id(block.id).unwrap().unwrap().block;
    assert!(cut.block.length == 60 && !cut.is_short());
}

#[test]
fn a_copy_is_not_given_up_while_the_store_has_its_source() {
    let mut fs = with_root();
    let block = write(&mut fs, "/r/f", 100);
    upload(&mut fs, block);
    fs.must(create_snapshot("/r", "s"));
    fs.must(Mutation::Truncate { path: "/r/f".into(), length: 90 });
    let (_, copy) = fs.view().file_blocks(&fs.hdfs(), "/r/f", 0, 0).unwrap().last.unwrap();
    let error = fs.apply(Op::Blocks(BlockOp::GiveUp(copy.block))).unwrap_err();
    assert!(error.message.contains("which the store has"), "{error}");
}

/// The snapshot `away` has a version of the file's inode, but none of its block.
#[test]
fn a_diff_passes_a_file_that_was_outside_the_root_during_its_truncation() {
    let mut fs = with_root_at(Format::NEWEST);
    write(&mut fs, "/r/f", 100);
    fs.must(create_snapshot("/r", "before"));
    fs.must(Mutation::Truncate { path: "/r/f".into(), length: 50 });
    fs.must(rename("/r/f", "/f", RenameMode::NoReplace));
    fs.must(create_snapshot("/r", "away"));
    fs.must(rename("/f", "/r/f", RenameMode::NoReplace));
    fs.must(delete("/r/f", false));
    fs.apply(Op::Reap { max_inodes: 10 }).unwrap();
    assert_eq!(diff_in_pages(&fs, "/r", "away", "", 100), Vec::<String>::new());
    assert_eq!(diff_in_pages(&fs, "/r", "before", "away", 100), ["M ", "- f"]);
}

#[test]
fn an_append_after_a_truncation_does_not_lengthen_a_block_in_the_middle_of_a_snapshot() {
    let mut fs = with_root();
    let first = write(&mut fs, "/r/f", 700);
    let second = write(&mut fs, "/r/g", 900);
    fs.must(Mutation::Concat { target: "/r/f".into(), sources: vec!["/r/g".into()] });
    fs.must(create_snapshot("/r", "s"));
    fs.must(Mutation::Truncate { path: "/r/f".into(), length: 700 });
    append(&mut fs, "/r/f", first, 1600);
    assert_eq!(diff_in_pages(&fs, "/r", "s", "", 10), ["M f"]);

    let parts = |length| {
        let file = fs.view().file_blocks(&fs.hdfs(), "/r/.snapshot/s/f", 0, length).unwrap();
        let parts = file.blocks.iter().map(|(offset, row)| (*offset, file.clip(*offset, row)));
        Vec::from_iter(parts.map(|(offset, block)| (offset, block.id, block.length)))
    };
    assert_eq!(parts(u64::MAX), [(0, first.id, 700), (700, second.id, 900)]);
    assert_eq!(parts(1), [(0, first.id, 700)]);
}
