//! Tests restores from a backup: their steps, their result, and when clients can read and write.

use bytes::Bytes;
use metafs_namespace::acl::AclChange;
use metafs_namespace::admission::Admission;
use metafs_namespace::backup::{BackupTotals, READ_ONLY, RestorePhase, is_backed_up};
use metafs_namespace::blocks::{BlockPool, Target};
use metafs_namespace::command::{BlockOp, Mutation, RestoreAction, RestoreStep};
use metafs_namespace::error::ErrorKind;
use metafs_namespace::settings::{ExistingBackup, OnRecovered, Tablestore, TablestoreMode};
use metafs_namespace::{Failure, Format, FsError, Op, Reply, Settings};

use crate::fs::{Fs, block_pool, default_entries, mkdirs, modify_acl, options};

pub fn settings(generation: u64, mode: TablestoreMode, on_recovered: OnRecovered) -> Settings {
    let tablestore = Tablestore {
        mode,
        endpoint: "http://127.0.0.1:1".into(),
        instance: "i".into(),
        region: None,
        table_prefix: "p".into(),
        on_recovered,
        takeover: false,
        existing_backup: ExistingBackup::Refuse,
        replace_backup_of: None,
        replaced_backup_retention_hours: 24,
        stands_in_for: None,
    };
    Settings { generation, tablestore: Some(tablestore), ..Settings::default() }
}

pub fn restoring() -> Fs {
    Fs::with_settings(settings(1, TablestoreMode::Recovery, OnRecovered::StayReadOnly))
}

/// A namespace with rows in most tables: an open file, a large ACL, and a deleted tree.
fn source() -> Fs {
    let mut fs = Fs::new();
    fs.must(mkdirs("/a/b"));
    fs.must(mkdirs("/gone/below"));
    let put = |path: &str, content: &'static [u8]| Mutation::PutFile {
        path: path.into(),
        options: options(),
        content: Bytes::from_static(content),
    };
    fs.must(put("/a/f", b"hello"));
    fs.must(put("/gone/f", b"x"));
    // Large enough for a row of its own.
    fs.must(modify_acl("/a/b", default_entries(28, 200)));
    fs.must(Mutation::Create {
        path: "/a/open".into(),
        options: options(),
        holder: "c".into(),
        host: None,
        key: None,
        ec_policy: None,
    });
    fs.must(Mutation::Delete { path: "/gone".into(), recursive: true });
    fs
}

type BackupRows = Vec<(Bytes, Bytes)>;

pub fn backup(fs: &Fs) -> (BackupRows, BackupTotals) {
    let rows = fs.rows.rows.iter().filter(|(key, _)| is_backed_up(key));
    let rows = rows.map(|(key, value)| (Bytes::from(key.clone()), value.clone())).collect();
    (rows, fs.view().backup_totals(77).unwrap())
}

pub fn step(fs: &mut Fs, number: u64, action: RestoreAction) -> Result<Reply, FsError> {
    let cursor = Bytes::from(number.to_string());
    fs.apply(Op::Restore(RestoreStep { number, cursor, action }))
}

/// A cluster of format 4 or later that has begun a restore, and has loaded the rows of `source`.
pub fn loaded(source: &Fs) -> Fs {
    let settings = settings(1, TablestoreMode::Recovery, OnRecovered::AsyncUpload);
    let mut fs = Fs::formed(Some(source.view().format().max(Format::V4)), settings);
    step(&mut fs, 0, RestoreAction::Begin { afresh: false }).unwrap();
    step(&mut fs, 1, RestoreAction::Fresh(backup(source).0)).unwrap();
    fs
}

/// A writable cluster that was restored from a backup of `source`.
pub fn restored(source: &Fs) -> Fs {
    let mut fs = loaded(source);
    step(&mut fs, 2, RestoreAction::Complete(backup(source).1)).unwrap();
    assert_eq!(phase(&fs), RestorePhase::Finished);
    fs
}

pub fn phase(fs: &Fs) -> RestorePhase {
    fs.view().restore_state().unwrap().unwrap().phase
}

fn readable(fs: &Fs) -> Result<(), ErrorKind> {
    fs.view().check_readable().map_err(|failure| match failure {
        Failure::Fs(error) => error.kind,
        Failure::Rows(error) => panic!("{error}"),
    })
}

#[test]
fn restored_namespaces_equal_their_source() {
    let source = source();
    let (rows, totals) = backup(&source);
    let mut fs = restoring();
    assert_eq!(fs.mutate(mkdirs("/x")).unwrap_err().message, READ_ONLY);
    assert_eq!(readable(&fs), Err(ErrorKind::Retriable));
    assert!(step(&mut fs, 0, RestoreAction::Fresh(rows.clone())).is_err());
    step(&mut fs, 0, RestoreAction::Begin { afresh: false }).unwrap();
    // Rows may arrive in any order, but each step is applied once.
    let (second, first) = rows.split_at(rows.len() / 2);
    step(&mut fs, 1, RestoreAction::Fresh(first.to_vec())).unwrap();
    assert!(step(&mut fs, 1, RestoreAction::Fresh(first.to_vec())).is_err());
    assert!(step(&mut fs, 3, RestoreAction::Fresh(second.to_vec())).is_err());
    assert_eq!(readable(&fs), Err(ErrorKind::Retriable));
    step(&mut fs, 2, RestoreAction::Fresh(second.to_vec())).unwrap();
    step(&mut fs, 3, RestoreAction::Complete(totals)).unwrap();
    assert_eq!(phase(&fs), RestorePhase::Finished);
    assert_eq!(readable(&fs), Ok(()));
    assert_eq!(fs.content("/a/f"), b"hello");
    let acl = |fs: &Fs| fs.view().acl_status(&fs.hdfs(), "/a/b").unwrap();
    assert_eq!(acl(&fs), acl(&source));
    assert_eq!(fs.status("/gone"), None);
    let restored = backup(&fs);
    assert_eq!(restored.0, rows);
    let (was, is) = (source.view().totals().unwrap(), fs.view().totals().unwrap());
    assert_eq!((is.directories, is.files, is.length), (was.directories, was.files, was.length));
    assert_eq!((is.open_files, is.reap_pending), (1, true));
    assert!(restored.1.state_id > totals.state_id);

    // The namespace is read-only until the mode changes.
    assert_eq!(fs.mutate(mkdirs("/x")).unwrap_err().message, READ_ONLY);
    assert_eq!(fs.apply(Op::Reap { max_inodes: 9 }).unwrap_err().message, READ_ONLY);
    let upload = settings(2, TablestoreMode::AsyncUpload, OnRecovered::StayReadOnly);
    fs.apply(Op::SetSettings(Box::new(upload))).unwrap();
    fs.must(mkdirs("/x"));
    fs.apply(Op::Reap { max_inodes: 9 }).unwrap();
    let open = fs.status("/a/open").unwrap();
    assert!(open.inode < fs.status("/x").unwrap().inode);
    fs.must(Mutation::Complete {
        path: "/a/open".into(),
        inode: open.inode,
        holder: "c".into(),
        content: Bytes::new(),
    });
    assert_eq!(fs.view().totals().unwrap().open_files, 0);
}

#[test]
fn restored_clusters_keep_their_block_pool_and_skip_block_ids() {
    let mut source = source();
    source.apply(Op::CreateBlockPool(Box::new(block_pool()))).unwrap();
    let inode = source.status("/a/open").unwrap().inode;
    source.must(Mutation::AddBlock {
        path: "/a/open".into(),
        inode,
        holder: "c".into(),
        previous: None,
        pipeline: vec![Target { datanode: "d".into(), storage: "s".into() }],
    });
    let (rows, totals) = backup(&source);
    let mut fs = restoring();
    step(&mut fs, 0, RestoreAction::Begin { afresh: false }).unwrap();
    step(&mut fs, 1, RestoreAction::Fresh(rows)).unwrap();
    // The backup is an hour old at the next command.
    fs.now = totals.time_ms + 3_599_000;
    let gap = (1 << 30) + 64 * 3_600_000;
    step(&mut fs, 2, RestoreAction::Complete(totals)).unwrap();
    assert_eq!(phase(&fs), RestorePhase::Finished);
    let blocks = |fs: &Fs| fs.view().file_blocks(&fs.hdfs(), "/a/open", 0, 1).unwrap();
    assert_eq!(blocks(&fs), blocks(&source));
    let pool = fs.view().block_pool().unwrap();
    let expected = BlockPool {
        last_block: block_pool().last_block + 1 + gap,
        last_generation_stamp: block_pool().last_generation_stamp + 1 + gap,
        gaps: vec![block_pool().last_block + 2..=block_pool().last_block + 1 + gap],
        ..block_pool()
    };
    assert_eq!(pool, Some(expected));
    assert_eq!(fs.view().backup_totals(0).unwrap().state_id, fs.now.unsigned_abs() << 20);
}

#[test]
fn journal_changes_replace_restored_rows() {
    let mut source = source();
    let (before, _) = backup(&source);
    let open = source.status("/a/open").unwrap().inode;
    source.must(Mutation::Complete {
        path: "/a/open".into(),
        inode: open,
        holder: "c".into(),
        content: Bytes::from_static(b"1"),
    });
    source.must(Mutation::Delete { path: "/a/f".into(), recursive: false });
    source.must(modify_acl("/a", default_entries(20, 200)));
    // The ACL moves from a row of its own to the inode's row.
    source.must(Mutation::ModifyAcl { path: "/a/b".into(), change: AclChange::Remove });
    source.must(modify_acl("/a/b", default_entries(1, 100)));
    source.must(mkdirs("/a/b/c"));
    source.apply(Op::Reap { max_inodes: 100 }).unwrap();
    let (after, totals) = backup(&source);
    let mut changed: Vec<_> = after
        .iter()
        .filter(|row| !before.contains(row))
        .map(|(key, value)| (key.clone(), Some(value.clone())))
        .collect();
    let gone = before.iter().filter(|(key, _)| !after.iter().any(|(other, _)| other == key));
    changed.extend(gone.map(|(key, _)| (key.clone(), None)));
    let mut fs = restoring();
    step(&mut fs, 0, RestoreAction::Begin { afresh: false }).unwrap();
    step(&mut fs, 1, RestoreAction::Fresh(before)).unwrap();
    step(&mut fs, 2, RestoreAction::Changed(changed)).unwrap();
    step(&mut fs, 3, RestoreAction::Complete(totals)).unwrap();
    assert_eq!(phase(&fs), RestorePhase::Finished);
    assert_eq!(backup(&fs).0, after);
    for path in ["/a", "/a/b", "/a/b/c"] {
        let acl = |fs: &Fs| fs.view().acl_status(&fs.hdfs(), path).unwrap();
        assert_eq!(acl(&fs), acl(&source), "{path}");
    }
    let totals = fs.view().totals().unwrap();
    assert_eq!((totals.open_files, totals.reap_pending), (0, false));
}

#[test]
fn restores_with_other_totals_fail() {
    let (mut rows, totals) = backup(&source());
    rows.retain(|(key, _)| !key.ends_with(b"f"));
    let mut fs = restoring();
    step(&mut fs, 0, RestoreAction::Begin { afresh: false }).unwrap();
    step(&mut fs, 1, RestoreAction::Fresh(rows)).unwrap();
    step(&mut fs, 2, RestoreAction::Complete(totals)).unwrap();
    let RestorePhase::Failed { reason } = phase(&fs) else { panic!("not failed") };
    assert!(reason.contains("checksum"), "{reason}");
    assert_eq!(readable(&fs), Err(ErrorKind::Io));
    for mode in [TablestoreMode::Disabled, TablestoreMode::AsyncUpload] {
        let next = settings(2, mode, OnRecovered::StayReadOnly);
        assert!(fs.apply(Op::SetSettings(Box::new(next))).is_err());
    }
    assert!(
        fs.apply(Op::SetSettings(Box::new(Settings { generation: 3, ..Settings::default() })))
            .is_err()
    );
}

#[test]
fn restores_ignore_the_time_of_the_backup() {
    let (rows, totals) = backup(&source());
    let mut fs = restoring();
    step(&mut fs, 0, RestoreAction::Begin { afresh: false }).unwrap();
    step(&mut fs, 1, RestoreAction::Fresh(rows)).unwrap();
    let future = BackupTotals { time_ms: i64::MAX, ..totals };
    step(&mut fs, 2, RestoreAction::Complete(future)).unwrap();
    assert_eq!(phase(&fs), RestorePhase::Finished);
    assert_eq!(fs.view().time_ms(), fs.now);
}

#[test]
fn restores_with_too_large_inode_ids_fail() {
    let (rows, totals) = backup(&source());
    let mut fs = restoring();
    step(&mut fs, 0, RestoreAction::Begin { afresh: false }).unwrap();
    step(&mut fs, 1, RestoreAction::Fresh(rows)).unwrap();
    step(&mut fs, 2, RestoreAction::Complete(BackupTotals { next_inode: u64::MAX, ..totals }))
        .unwrap();
    assert!(matches!(phase(&fs), RestorePhase::Failed { .. }));
}

#[test]
fn steps_with_damaged_rows_change_nothing() {
    let (mut rows, _) = backup(&source());
    rows.push((Bytes::from_static(b"\x02short"), Bytes::from_static(b"\x01")));
    let mut fs = restoring();
    step(&mut fs, 0, RestoreAction::Begin { afresh: false }).unwrap();
    let before = fs.rows.clone();
    let error = step(&mut fs, 1, RestoreAction::Fresh(rows)).unwrap_err();
    assert!(error.message.contains("inode"), "{error}");
    let state = metafs_namespace::keys::STATE_KEY;
    let without_time = |fs: &Fs| {
        let mut rows = fs.rows.clone();
        rows.rows.remove(state);
        rows
    };
    assert_eq!(without_time(&fs), {
        let mut rows = before;
        rows.rows.remove(state);
        rows
    });
    step(&mut fs, 1, RestoreAction::Failed { reason: "damaged".into() }).unwrap();
    assert_eq!(phase(&fs), RestorePhase::Failed { reason: "damaged".into() });
}

#[test]
fn restores_need_an_unused_namespace() {
    let mut fs = Fs::new();
    fs.must(mkdirs("/a"));
    fs.must(Mutation::Delete { path: "/a".into(), recursive: true });
    let next = settings(2, TablestoreMode::Recovery, OnRecovered::StayReadOnly);
    let error = fs.apply(Op::SetSettings(Box::new(next.clone()))).unwrap_err();
    assert!(error.message.contains("used"), "{error}");
    fs.must(mkdirs("/b"));
    let mut fs = Fs::new();
    fs.apply(Op::SetSettings(Box::new(next))).unwrap();
    assert_eq!(fs.mutate(mkdirs("/x")).unwrap_err().message, READ_ONLY);
}

#[test]
fn upload_starts_after_the_restore_if_configured() {
    let (rows, totals) = backup(&source());
    let mut fs = Fs::with_settings(settings(1, TablestoreMode::Recovery, OnRecovered::AsyncUpload));
    assert_eq!(fs.view().tablestore_mode().unwrap(), TablestoreMode::Recovery);
    step(&mut fs, 0, RestoreAction::Begin { afresh: false }).unwrap();
    step(&mut fs, 1, RestoreAction::Fresh(rows)).unwrap();
    assert!(fs.mutate(mkdirs("/x")).is_err());
    step(&mut fs, 2, RestoreAction::Complete(totals)).unwrap();
    assert_eq!(fs.view().tablestore_mode().unwrap(), TablestoreMode::AsyncUpload);
    fs.must(mkdirs("/x"));
}

#[test]
fn leases_restart_when_a_restored_namespace_becomes_writable() {
    let (rows, totals) = backup(&source());
    for on_recovered in [OnRecovered::AsyncUpload, OnRecovered::StayReadOnly] {
        let mut fs = Fs::with_settings(settings(1, TablestoreMode::Recovery, on_recovered));
        step(&mut fs, 0, RestoreAction::Begin { afresh: false }).unwrap();
        step(&mut fs, 1, RestoreAction::Fresh(rows.clone())).unwrap();
        fs.now += 86_400_000;
        step(&mut fs, 2, RestoreAction::Complete(totals)).unwrap();
        if on_recovered == OnRecovered::StayReadOnly {
            fs.now += 86_400_000;
            let upload = settings(2, TablestoreMode::AsyncUpload, on_recovered);
            fs.apply(Op::SetSettings(Box::new(upload))).unwrap();
        }
        assert!(!fs.view().leases_expired(fs.now).unwrap(), "{on_recovered:?}");
    }
}

#[test]
fn restores_from_another_backup_start_afresh() {
    let (rows, totals) = backup(&source());
    let mut other = Fs::new();
    other.must(mkdirs("/other/x"));
    other.must(Mutation::Create {
        path: "/other/o".into(),
        options: options(),
        holder: "d".into(),
        host: None,
        key: None,
        ec_policy: None,
    });
    let (others, _) = backup(&other);
    for together in [false, true] {
        let mut fs = restoring();
        step(&mut fs, 0, RestoreAction::Begin { afresh: true }).unwrap();
        step(&mut fs, 1, RestoreAction::Fresh(others.clone())).unwrap();
        let steps = [
            RestoreAction::Begin { afresh: true },
            RestoreAction::Fresh(rows.clone()),
            RestoreAction::Complete(totals),
        ];
        let ops = steps.into_iter().zip(2..).map(|(action, number)| {
            Op::Restore(RestoreStep { number, cursor: Bytes::new(), action })
        });
        if together {
            fs.apply_all(ops);
        } else {
            ops.for_each(|op| drop(fs.apply(op).unwrap()));
        }
        assert_eq!(phase(&fs), RestorePhase::Finished, "{together}");
        assert_eq!(backup(&fs).0, rows);
        assert_eq!(fs.view().totals().unwrap().open_files, 1);
    }
}

fn uploading() -> Settings {
    settings(1, TablestoreMode::AsyncUpload, OnRecovered::StayReadOnly)
}

#[test]
fn new_uploading_clusters_are_closed_until_admitted() {
    let mut fs = Fs::with_settings(uploading());
    assert_eq!(fs.view().admission(), Admission::Closed);
    assert_eq!(fs.mutate(mkdirs("/x")).unwrap_err().kind, ErrorKind::Retriable);
    assert_eq!(readable(&fs), Err(ErrorKind::Retriable));
    assert!(fs.view().is_untouched().unwrap());
    fs.apply(Op::Admit(Admission::Open)).unwrap();
    fs.must(mkdirs("/x"));
    assert!(!fs.view().is_untouched().unwrap());
    // The decision is final.
    for other in [Admission::Closed, Admission::Restoring] {
        assert!(fs.apply(Op::Admit(other)).is_err());
    }
    fs.must(mkdirs("/y"));
}

#[test]
fn clusters_that_restored_an_existing_backup_are_writable() {
    let (rows, totals) = backup(&source());
    let mut fs = Fs::with_settings(uploading());
    fs.apply(Op::Admit(Admission::Restoring)).unwrap();
    assert_eq!(fs.view().tablestore_mode().unwrap(), TablestoreMode::Recovery);
    assert_eq!(readable(&fs), Err(ErrorKind::Retriable));
    step(&mut fs, 0, RestoreAction::Begin { afresh: true }).unwrap();
    step(&mut fs, 1, RestoreAction::Fresh(rows.clone())).unwrap();
    // A change of the mode does not open an incomplete namespace.
    let off = settings(2, TablestoreMode::Disabled, OnRecovered::StayReadOnly);
    assert!(fs.apply(Op::SetSettings(Box::new(off))).is_err());
    let again = Settings { generation: 2, audit_log: false, ..uploading() };
    fs.apply(Op::SetSettings(Box::new(again))).unwrap();
    assert_eq!(fs.mutate(mkdirs("/x")).unwrap_err().message, READ_ONLY);
    step(&mut fs, 2, RestoreAction::Complete(totals)).unwrap();
    assert_eq!(backup(&fs).0, rows);
    assert_eq!(fs.view().tablestore_mode().unwrap(), TablestoreMode::AsyncUpload);
    assert_eq!(fs.view().admission(), Admission::Open);
    assert_eq!(fs.content("/a/f"), b"hello");
    fs.must(mkdirs("/x"));
}

#[test]
fn closed_clusters_open_when_upload_is_disabled() {
    let off = settings(2, TablestoreMode::Disabled, OnRecovered::StayReadOnly);
    for decided in [None, Some(Admission::Restoring)] {
        let mut fs = Fs::with_settings(uploading());
        if let Some(decided) = decided {
            fs.apply(Op::Admit(decided)).unwrap();
        }
        fs.apply(Op::SetSettings(Box::new(off.clone()))).unwrap();
        fs.must(mkdirs("/x"));
        let on = Settings { generation: 3, ..uploading() };
        fs.apply(Op::SetSettings(Box::new(on))).unwrap();
        fs.must(mkdirs("/y"));
        assert!(fs.apply(Op::Admit(Admission::Closed)).is_err(), "the namespace has been used");
    }
}

#[test]
fn a_restore_forgets_the_jumps_of_the_new_cluster_and_keeps_those_of_the_backup() {
    let [mut fs, source] = [(); 2].map(|()| {
        let mut fs = Fs::of_format_4();
        fs.apply(Op::CreateBlockPool(Box::new(block_pool()))).unwrap();
        fs.apply(Op::Blocks(BlockOp::Jump)).unwrap();
        fs
    });
    let recovery = settings(1, TablestoreMode::Recovery, OnRecovered::StayReadOnly);
    fs.apply(Op::SetSettings(Box::new(recovery))).unwrap();
    assert_eq!(fs.view().jumps().unwrap().len(), 1);
    let begin = |afresh| RestoreAction::Begin { afresh };
    let rows = RestoreAction::Fresh(backup(&source).0);
    for (number, (action, jumps)) in
        (0..).zip([(begin(false), 0), (rows, 1), (begin(false), 1), (begin(true), 0)])
    {
        step(&mut fs, number, action).unwrap();
        assert_eq!(fs.view().jumps().unwrap().len(), jumps, "step {number}");
    }
}

#[test]
fn a_second_restore_of_a_backup_gets_higher_state_ids_than_the_first() {
    let mut source = Fs::of_format_4();
    source.apply(Op::CreateBlockPool(Box::new(block_pool()))).unwrap();
    source.apply(Op::Blocks(BlockOp::Jump)).unwrap();
    let totals = backup(&source).1;
    let [first, second] = [60_000, 61_000].map(|now| {
        let mut fs = Fs { now, ..loaded(&source) };
        step(&mut fs, 2, RestoreAction::Complete(totals)).unwrap();
        backup(&fs).1.state_id
    });
    assert!(first > totals.state_id);
    assert_eq!(second - first, 1000 << 20);
}

/// A reader of events must find a gap, and the setting may only come with the backup.
#[test]
fn two_restores_without_datanodes_share_no_txids() {
    let (rows, totals) = backup(&Fs::formed(Some(Format::V5), Settings::default()));
    let [first, second] = [60_000, 61_000].map(|now| {
        let settings = settings(1, TablestoreMode::Recovery, OnRecovered::AsyncUpload);
        let mut fs = Fs { now, ..Fs::formed(Some(Format::V5), settings) };
        step(&mut fs, 0, RestoreAction::Begin { afresh: false }).unwrap();
        step(&mut fs, 1, RestoreAction::Fresh(rows.clone())).unwrap();
        step(&mut fs, 2, RestoreAction::Complete(totals)).unwrap();
        backup(&fs).1.state_id
    });
    assert_eq!(second - first, 1000 << 20);
}

#[test]
fn sorted_rows_have_the_same_result_as_others_and_an_invalid_one_fails_the_whole_step() {
    let (rows, totals) = backup(&source());
    let [sorted, reversed] = [rows.clone(), rows.into_iter().rev().collect()].map(|rows| {
        let settings = settings(1, TablestoreMode::Recovery, OnRecovered::StayReadOnly);
        let mut fs = Fs::formed(Some(Format::V4), settings);
        step(&mut fs, 0, RestoreAction::Begin { afresh: false }).unwrap();
        let invalid = [rows.clone(), vec![(vec![0xEE].into(), vec![1].into())]].concat();
        assert!(step(&mut fs, 1, RestoreAction::Fresh(invalid)).is_err());
        assert_eq!(backup(&fs).0.len(), 1);
        step(&mut fs, 1, RestoreAction::Fresh(rows)).unwrap();
        step(&mut fs, 2, RestoreAction::Complete(totals)).unwrap();
        assert_eq!(phase(&fs), RestorePhase::Finished);
        fs.rows.rows.clone()
    });
    assert_eq!(sorted, reversed);
}
