//! What snapshots keep counts for summaries and quotas.

use metafs_namespace::ErrorKind;
use metafs_namespace::command::{IfExists, QuotaChange, RenameMode};
use metafs_namespace::storage_type::StorageType;

use super::*;
use crate::check;

/// Files, bytes and space, and the snapshots' part of the files and the space.
fn summary(fs: &Fs) -> [u64; 5] {
    let all = fs.view().content_summary(&fs.hdfs(), "/r").unwrap();
    [all.files, all.length, all.space_consumed, all.in_snapshots.files, all.in_snapshots.space]
}

/// The numbers are those of a NameNode 3.5.0.
#[test]
fn deletions_moves_truncations_and_appends_count_as_in_hdfs() {
    let mut fs = with_root();
    let blocks = ["/r/1", "/r/2", "/r/3", "/r/4", "/r/5"].map(|path| write(&mut fs, path, 1000));
    fs.must(create_snapshot("/r", "s"));
    fs.must(delete("/r/1", false));
    assert_eq!(summary(&fs), [5, 5000, 5000, 1, 1000]);
    fs.must(rename("/r/2", "/r/two", RenameMode::NoReplace));
    assert_eq!(summary(&fs), [6, 6000, 6000, 2, 2000]);
    fs.must(rename("/r/3", "/three", RenameMode::NoReplace));
    assert_eq!(summary(&fs), [6, 6000, 6000, 3, 3000]);
    assert_ne!(truncate(&mut fs, "/r/4", 400).id, blocks[3].id);
    assert_eq!(summary(&fs), [6, 5400, 6400, 3, 3000]);
    append(&mut fs, "/r/5", blocks[4], 1050);
    fs.must(delete("/r/5", false));
    assert_eq!(summary(&fs), [6, 5450, 6450, 4, 4050]);
    assert_eq!(counts(&fs, "/r/.snapshot/s"), [1, 5, 5000, 5000]);
    let listed = fs.view().snapshots(&fs.hdfs(), "/r", "", 10).unwrap();
    assert_eq!(listed[0].kept.space, 5050);
    fs.must(delete_snapshot("/r", "s"));
    assert_eq!(summary(&fs), [2, 1400, 1400, 0, 0]);
    merge(&mut fs);
    assert_eq!(fs.view().block_ids(0, 10).unwrap().len(), 3);
    check::check_rows(&fs.rows);
}

#[test]
fn bytes_that_were_appended_to_a_shared_block_count_after_their_directory_is_deleted() {
    let mut fs = with_root();
    let block = write(&mut fs, "/r/user/d/f", 1);
    fs.must(create_snapshot("/r", "first"));
    fs.must(create_snapshot("/r", "second"));
    append(&mut fs, "/r/user/d/f", block, 4000);
    fs.must(delete("/r/user/d", true));
    check::reap(&mut fs.rows, 5);
    assert_eq!(counts(&fs, "/r/user"), [2, 1, 4000, 4000]);
    fs.must(delete_snapshot("/r", "second"));
    merge(&mut fs);
    assert_eq!(counts(&fs, "/r/user"), [2, 1, 4000, 4000]);
}

#[test]
fn a_shared_block_that_is_deleted_during_an_append_takes_the_space_of_a_full_one() {
    let mut fs = with_root();
    let previous = write(&mut fs, "/r/f", 1);
    fs.must(create_snapshot("/r", "s"));
    let holder = || String::from("writer");
    fs.must(Mutation::Append { path: "/r/f".into(), holder: holder(), create: None, host: None });
    let stamp = fs.must(Mutation::NewGenerationStamp { holder: holder(), block: previous.id });
    let Reply::GenerationStamp(generation_stamp) = stamp else { panic!() };
    let (next, pipeline) = (
        Block { generation_stamp, ..previous },
        vec![Target { datanode: "n".into(), storage: "s".into() }],
    );
    fs.must(Mutation::UpdatePipeline { holder: holder(), previous, next, pipeline });
    fs.must(delete("/r/f", false));
    assert_eq!(summary(&fs)[1..3], [1, 4096]);
}

#[test]
fn a_lower_replication_frees_no_replica_and_no_quota_of_a_snapshot() {
    let mut fs = with_root();
    let block = write(&mut fs, "/r/f", 100);
    let replicate = |replication| Mutation::SetReplication { path: "/r/f".into(), replication };
    let found =
        |fs: &Fs| (fs.view().block_by_id(block.id).unwrap().unwrap().replication, summary(fs)[2]);
    fs.must(replicate(3));
    fs.must(create_snapshot("/r", "s"));
    fs.must(replicate(1));
    assert_eq!(found(&fs), (3, 300));
    fs.must(replicate(4));
    assert_eq!(found(&fs), (4, 400));
    fs.must(replicate(2));
    fs.must(delete_snapshot("/r", "s"));
    merge(&mut fs);
    assert_eq!(found(&fs), (2, 200));
}

#[test]
fn a_snapshot_is_no_way_around_a_quota() {
    let by_type = Mutation::SetTypeQuota {
        path: "/r/d".into(),
        storage_type: StorageType::Disk,
        quota: QuotaChange::Set(20),
    };
    for (limit, kind) in [
        (quota("/r/d", QuotaChange::Set(3), QuotaChange::Keep), ErrorKind::NsQuotaExceeded),
        (quota("/r/d", QuotaChange::Keep, QuotaChange::Set(20)), ErrorKind::DsQuotaExceeded),
        (quota("/", QuotaChange::Keep, QuotaChange::Set(20)), ErrorKind::DsQuotaExceeded),
        (by_type, ErrorKind::TypeQuotaExceeded),
    ] {
        let mut fs = with_root();
        fs.must(put("/r/d/e/f", "12345"));
        fs.must(set_policy("/r", HOT));
        fs.must(limit);
        fs.must(create_snapshot("/r", "s"));
        let options = CreateOptions { if_exists: IfExists::Overwrite, ..options() };
        let replace =
            Mutation::PutFile { path: "/r/d/e/f".into(), options, content: "abcde".into() };
        assert_eq!(fs.mutate(replace).unwrap_err().kind, kind);
        fs.must(delete("/r/d/e", true));
        assert_eq!(fs.mutate(put("/r/d/g", "12345")).unwrap_err().kind, kind);
        fs.must(delete_snapshot("/r", "s"));
        merge(&mut fs);
        fs.must(put("/r/d/g", "12345"));
    }
}

#[test]
fn temporary_files_leave_no_rows() {
    let mut fs = with_root();
    fs.must(create_snapshot("/r", "s"));
    let rows = ["/r/1", "/r/2", "/r/3"].map(|path| {
        fs.must(put(path, "temporary"));
        fs.must(delete(path, false));
        fs.rows.rows.len()
    });
    assert_eq!(rows, [rows[0]; 3]);
}

#[test]
fn a_snapshot_keeps_nothing_that_came_after_it_or_was_deleted_before_it() {
    let mut fs = with_root();
    write(&mut fs, "/outside/d/f", 10);
    write(&mut fs, "/r/gone/d/f", 10);
    fs.must(delete("/r/gone", true));
    fs.must(create_snapshot("/r", "first"));
    fs.must(rename("/outside", "/r/inside", RenameMode::NoReplace));
    fs.must(create_snapshot("/r", "second"));
    write(&mut fs, "/r/inside/new", 10);
    fs.must(delete("/r/inside", true));
    check::reap(&mut fs.rows, 5);
    assert_eq!(fs.view().block_ids(0, 10).unwrap().len(), 1);
    fs.must(delete_snapshot("/r", "second"));
    merge(&mut fs);
    assert_eq!((fs.view().block_ids(0, 10).unwrap().len(), summary(&fs)), (0, [0; 5]));
}

#[test]
fn a_rename_needs_room_for_what_a_snapshot_keeps_unless_it_goes_to_the_trash() {
    let mut fs = with_root();
    let moved = |src: &str, dst: &str| rename(src, dst, RenameMode::NoReplace);
    for path in ["/r/a", "/r/b", "/r/c", "/r/.Trash/Current/d"] {
        fs.must(put(path, "x"));
    }
    fs.must(create_snapshot("/r", "s"));
    fs.must(put("/r/new", "x"));
    fs.must(quota("/r", QuotaChange::Set(8), QuotaChange::Keep));
    fs.must(moved("/r/a", "/r/at format 5"));
    fs.apply(Op::RaiseFormat(Format::V6)).unwrap();
    assert_eq!(fs.mutate(moved("/r/b", "/r/e")).unwrap_err().kind, ErrorKind::NsQuotaExceeded);
    fs.must(moved("/r/at format 5", "/r/again"));
    fs.must(moved("/r/new", "/r/newer"));
    fs.must(rename("/r/b", "/r/newer", RenameMode::Overwrite));
    fs.must(rename("/r/c", "/r/.Trash/Current/c", RenameMode::ToTrash));
    fs.must(moved("/r/.Trash/Current", "/r/.Trash/checkpoint"));
}

#[test]
fn repeated_moves_to_a_trash_cannot_fill_a_quota_further_up() {
    let (set, keep) = (QuotaChange::Set, || QuotaChange::Keep);
    for (names, space, moves) in [(set(3), keep(), 7), (keep(), set(100), 3)] {
        let mut fs = with_root_at(Format::V6);
        write(&mut fs, "/r/f", 100);
        fs.must(mkdirs("/r/.Trash"));
        fs.must(chmod("/r", 0o777));
        fs.must(chmod("/r/.Trash", 0o777));
        fs.must(quota("/r", names, space));
        let to_trash = || rename("/r/f", "/r/.Trash/f", RenameMode::ToTrash);
        for turn in 0..moves {
            fs.must(create_snapshot("/r", &turn.to_string()));
            fs.as_user("alice", to_trash()).unwrap();
            fs.as_user("alice", rename("/r/.Trash/f", "/r/f", RenameMode::NoReplace)).unwrap();
        }
        fs.must(create_snapshot("/r", "last"));
        let error = fs.as_user("alice", to_trash()).unwrap_err();
        assert!(error.message.contains("/r is exceeded"), "{error}");
        // The leader's checkpoints are those of the superuser.
        fs.must(to_trash());
        fs.as_user("alice", delete("/r/.Trash/f", false)).unwrap();
    }
}

#[test]
fn during_a_merge_a_count_neither_grows_nor_falls_below_the_final_one() {
    for files in [2_u64, 100] {
        let mut fs = with_root_at(Format::V6);
        let paths = || (0..files).map(|number| format!("/r/d/{number}"));
        for path in paths() {
            fs.must(put(&path, "x"));
        }
        fs.must(create_snapshot("/r", "first"));
        fs.must(put("/r/d/later", "x"));
        fs.must(create_snapshot("/r", "second"));
        for path in paths().chain([String::from("/r/d/later")]) {
            fs.must(delete(&path, false));
        }
        fs.must(delete_snapshot("/r", "second"));
        let is_merging = |fs: &Fs| fs.view().snapshot_counts().unwrap().merging > 0;
        let found = |fs: &Fs| ["/", "/r", "/r/d"].map(|path| counts(fs, path)[1]);
        assert_eq!(is_merging(&fs), files == 100);
        while is_merging(&fs) {
            assert!(
                found(&fs).iter().all(|it| [files, files + 1].contains(it)),
                "{:?}",
                found(&fs)
            );
            fs.apply(Op::MergeSnapshots { max_rows: 1 }).unwrap();
        }
        assert_eq!(found(&fs), [files; 3]);
    }
}

#[test]
fn a_file_below_more_than_1000_levels_is_charged_from_format_6_on() {
    for (format, space) in [(Format::V5, 0), (Format::V6, 100)] {
        let (mut fs, half) = (with_root_at(format), "/d".repeat(510));
        fs.must(mkdirs(&format!("/r{half}")));
        let block = write(&mut fs, &format!("{half}/f"), 100);
        fs.must(rename("/d", &format!("/r{half}/d"), RenameMode::NoReplace));
        fs.must(create_snapshot("/r", "s"));
        fs.must(delete(&format!("/r{half}{half}/f"), false));
        assert_eq!(summary(&fs)[2], space);
        let holder = fs.view().block_by_id(block.id).unwrap().unwrap().file;
        assert!(fs.view().visible_path(holder).unwrap().is_some());
    }
}

/// `/r/u/d` is outside of the root during these snapshots.
fn leave_and_return(fs: &mut Fs, names: std::ops::Range<u32>) {
    fs.must(rename("/r/u/d", "/d", RenameMode::NoReplace));
    for name in names {
        fs.must(create_snapshot("/r", &name.to_string()));
    }
    fs.must(rename("/d", "/r/u/d", RenameMode::NoReplace));
}

#[test]
fn a_snapshot_that_lacks_a_file_keeps_none_of_its_bytes() {
    for names in [&["before"][..], &["before", "after"], &["after", "before"]] {
        let mut fs = with_root_at(Format::V6);
        let block = write(&mut fs, "/r/u/d/f", 100);
        fs.must(put("/r/u/d/inline", "more bytes than the other fields of a row have"));
        let space = counts(&fs, "/r/u")[3];
        fs.must(create_snapshot("/r", "before"));
        leave_and_return(&mut fs, 0..20);
        leave_and_return(&mut fs, 20..40);
        if names.contains(&"after") {
            fs.must(create_snapshot("/r", "after"));
        }
        fs.must(delete("/r/u/d", true));
        check::reap(&mut fs.rows, 5);
        let kept =
            |fs: &Fs| [fs.view().block_by_id(block.id).unwrap().is_some(), saved_bytes(fs) > 0];
        for name in names {
            assert!(kept(&fs) == [true; 2] && counts(&fs, "/r/u")[3] >= space);
            assert_eq!(counts(&fs, "/r")[3], counts(&fs, "/r/u")[3]);
            fs.must(delete_snapshot("/r", name));
            merge(&mut fs);
        }
        assert_eq!((kept(&fs), summary(&fs)[2]), ([false; 2], 0));
    }
}

#[test]
fn after_any_number_of_absences_a_directory_counts_what_is_kept_of_its_files() {
    for (absences, deletes_between) in [(9, false), (10, false), (30, false), (30, true)] {
        let mut fs = with_root_at(Format::V6);
        let block = write(&mut fs, "/r/u/d/f", 100);
        fs.must(put("/r/u/d/inline", "more bytes than the other fields of a row have"));
        let (space, shown) = (counts(&fs, "/r/u")[3] + 50, copy::copy(&fs, "/r/u/d"));
        fs.must(create_snapshot("/r", "with"));
        (0..absences).for_each(|name| leave_and_return(&mut fs, name..name + 1));
        append(&mut fs, "/r/u/d/f", block, 150);
        fs.must(delete("/r/u/d/f", false));
        fs.must(delete("/r/u/d/inline", false));
        assert!(counts(&fs, "/r")[3] >= space);
        // An export has the searches that are under way.
        let mut imported = Fs::formed(Some(Format::V6), fs.settings.clone());
        imported.now = fs.now;
        imported.import(&fs);
        let mut fs = imported;
        for name in (15..25).filter(|_| deletes_between) {
            fs.must(delete_snapshot("/r", &name.to_string()));
        }
        merge(&mut fs);
        assert_eq!([counts(&fs, "/r/u")[3], counts(&fs, "/r")[3]], [space; 2], "{absences}");
        let kept = copy::copy(&fs, "/r/.snapshot/with/u/d");
        assert_eq!(kept["inline"].content, shown["inline"].content);
        assert!(fs.view().block_by_id(block.id).unwrap().is_some());

        fs.must(delete_snapshot("/r", "with"));
        merge(&mut fs);
        assert!(fs.view().block_by_id(block.id).unwrap().is_none());
        assert_eq!((saved_bytes(&fs), summary(&fs)[2]), (0, 0));
    }
}

#[test]
fn a_replaced_file_frees_what_its_snapshot_will_not_be_charged_for() {
    // Where the file is replaced, what is appended to its shared block, and the bytes that it frees.
    for (format, path, appended, freed) in [
        (Format::V6, "/r/q/f", 0, 0),
        (Format::V6, "/r/q/f", 50, 0),
        (Format::V6, "/r/q/g", 0, 100),
        (Format::V6, "/r/q/g", 50, 100),
        (Format::V6, "/q/f", 0, 100),
        (Format::V5, "/q/f", 0, 0),
    ] {
        let (mut fs, top) = (with_root_at(format), path.rsplit_once('/').unwrap().0);
        let block = write(&mut fs, "/r/q/f", 100);
        fs.must(mkdirs("/q"));
        fs.must(create_snapshot("/r", "s"));
        fs.must(rename("/r/q/f", path, RenameMode::Legacy));
        append(&mut fs, path, block, 100 + appended);
        let limit = counts(&fs, top)[3] + 1;
        fs.must(quota(top, QuotaChange::Keep, QuotaChange::Set(limit)));
        write(&mut fs, "/large", freed + 2);
        write(&mut fs, "/fitting", freed + 1);
        let error = fs.mutate(rename("/large", path, RenameMode::Overwrite)).unwrap_err();
        assert_eq!(error.kind, ErrorKind::DsQuotaExceeded);
        fs.must(rename("/fitting", path, RenameMode::Overwrite));
        assert!(format == Format::V5 || counts(&fs, top)[3] == limit, "{path} {appended}");
    }
}
