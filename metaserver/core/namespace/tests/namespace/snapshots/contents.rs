//! Snapshots share the bytes of inline files.

use metafs_namespace::ErrorKind;
use metafs_namespace::command::QuotaChange;

use super::*;
use crate::inode_ids::restored;

fn content(length: u64) -> Vec<u8> {
    Vec::from_iter((0..length).map(|at| (at % 251) as u8))
}

/// `/r/f` has 1,000 bytes and one replica.
fn with_file(format: Format) -> Fs {
    let mut fs = with_root_at(format);
    let options = CreateOptions { replication: 1, ..options() };
    fs.must(Mutation::PutFile { path: "/r/f".into(), options, content: content(1000).into() });
    fs
}

fn cut(length: u64) -> Mutation {
    Mutation::Truncate { path: "/r/f".into(), length }
}

#[test]
fn an_append_saves_no_bytes_from_format_6_on() {
    for (format, copies) in [(Format::V5, 5), (Format::V6, 0)] {
        let mut fs = with_file(format);
        for turn in 0..5 {
            fs.must(create_snapshot("/r", &turn.to_string()));
            append_inline("/r/f", vec![7], |it| Some(fs.must(it)));
        }
        assert_eq!((saved_bytes(&fs).div_ceil(1000), counts(&fs, "/r")[3]), (copies, 1005));
        assert_eq!(fs.content("/r/.snapshot/0/f"), content(1000));
    }
}

#[test]
fn the_copies_of_format_5_count_for_the_limit_of_inline_bytes_and_do_not_grow() {
    let mut fs = with_file(Format::V5);
    for turn in 0..8 {
        if turn == 5 {
            fs.apply(Op::RaiseFormat(Format::V6)).unwrap();
        }
        fs.must(create_snapshot("/r", &turn.to_string()));
        append_inline("/r/f", vec![7], |it| Some(fs.must(it)));
    }
    assert_eq!(saved_bytes(&fs).div_ceil(1000), 5);
    let settings = Settings { max_inline_bytes_per_user: Some(4000), ..fs.settings.clone() };
    fs.apply(Op::SetSettings(settings.into())).unwrap();
    while fs.apply(Op::Census { max_rows: 100 }).unwrap() == Reply::Bool(true) {}
    fs.must(Mutation::SetOwner { path: "/r".into(), owner: Some("ann".into()), group: None });
    let error = fs.as_user("ann", create_snapshot("/r", "more")).unwrap_err();
    assert!(error.message.contains("bytes of inline files, and the limit is 4000"), "{error}");
    // Quotas count each byte that a snapshot shows, whichever copy is left.
    fs.must(cut(0));
    for turn in (0..8_u64).rev() {
        assert_eq!(counts(&fs, "/r")[3], 1000 + turn);
        fs.must(delete_snapshot("/r", &turn.to_string()));
    }
    assert_eq!((saved_bytes(&fs), counts(&fs, "/r")[3]), (0, 0));
}

#[test]
fn truncations_save_their_ends_and_now_and_then_a_whole_version() {
    let mut fs = with_file(Format::V6);
    let mut lengths = Vec::from_iter((931..=1000_u64).rev());
    for length in &lengths {
        fs.must(create_snapshot("/r", &length.to_string()));
        fs.must(cut(length - 1));
    }
    assert_eq!(saved_bytes(&fs).div_ceil(1000), 2);
    while !lengths.is_empty() {
        for length in lengths.iter().step_by(5) {
            assert_eq!(fs.content(&format!("/r/.snapshot/{length}/f")), content(*length));
        }
        let length = lengths.remove(lengths.len() / 2);
        fs.must(delete_snapshot("/r", &length.to_string()));
    }
    assert_eq!((saved_bytes(&fs), counts(&fs, "/r")[3]), (0, 930));
}

#[test]
fn a_truncation_needs_room_only_if_it_raises_the_count() {
    let mut fs = with_file(Format::V6);
    fs.must(quota("/r", QuotaChange::Keep, QuotaChange::Set(1500)));
    fs.must(create_snapshot("/r", "first"));
    assert_eq!(fs.mutate(cut(501)).unwrap_err().kind, ErrorKind::DsQuotaExceeded);
    fs.must(cut(500));
    fs.must(cut(499));
    fs.must(create_snapshot("/r", "second"));
    fs.must(cut(0));
    assert_eq!(counts(&fs, "/r")[3], 1499);
}

#[test]
fn a_content_that_has_moved_to_a_block_counts_when_that_is_cut() {
    for has_second in [false, true] {
        let mut fs = with_file(Format::V6);
        fs.must(create_snapshot("/r", "inline"));
        let inode = fs.status("/r/f").unwrap().inode;
        move_to_block(("/r/f", inode, &content(1000)[..]), |it| Some(fs.must(it)));
        assert_eq!(counts(&fs, "/r")[3], 1000);
        if has_second {
            fs.must(create_snapshot("/r", "block"));
        }
        fs.must(cut(0));
        if has_second {
            fs.must(delete_snapshot("/r", "block"));
        }
        assert_eq!(counts(&fs, "/r")[3], 1000);
        assert_eq!(fs.content("/r/.snapshot/inline/f"), content(1000));
    }
}

#[test]
fn a_restore_keeps_shared_contents_at_each_step_of_a_merge() {
    let mut source = with_file(Format::V6);
    let (path, schedule) = (String::from("/r"), String::from("often"));
    for length in [1000_u64, 800, 600] {
        let (name, schedule) = (length.to_string(), Some(schedule.clone()));
        source.must(Mutation::Snapshot(SnapshotOp::Create { path: path.clone(), name, schedule }));
        source.must(cut(length - 200));
    }
    source.must(create_snapshot("/r", "400"));
    append_inline("/r/f", vec![7; 700], |it| Some(source.must(it)));
    let all = source.view().scheduled_snapshots(&source.hdfs(), &path).unwrap();
    let id = all.iter().find(|it| it.name == "800").unwrap().id;
    source.must(Mutation::Snapshot(SnapshotOp::Expire { path, id, schedule }));
    let compare = |fs: &Fs| {
        for length in [1000, 600, 400] {
            assert_eq!(fs.content(&format!("/r/.snapshot/{length}/f")), content(length));
        }
    };
    let mut is_merging = true;
    while is_merging {
        is_merging = source.view().snapshot_counts().unwrap().merging > 0;
        let mut fs = restored(&source, Format::V6, source.now);
        compare(&fs);
        assert_eq!(counts(&fs, "/r"), counts(&source, "/r"));
        fs.must(cut(0));
        merge(&mut fs);
        compare(&fs);
        assert_eq!(counts(&fs, "/r")[3], 2000);
        source.apply(Op::MergeSnapshots { max_rows: 1 }).unwrap();
    }
}
