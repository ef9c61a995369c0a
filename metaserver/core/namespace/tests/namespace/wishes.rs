//! Tests that a wrong clock releases no kept tree, and what a restore does before clients write.

use metafs_namespace::admission::Admission;
use metafs_namespace::backup::{READ_ONLY, RestorePhase, read_restored_settings};
use metafs_namespace::command::RestoreAction;
use metafs_namespace::settings::TablestoreMode::{AsyncUpload, Disabled, Recovery};
use metafs_namespace::settings::{BackupMode, Hours, OnRecovered, UndeleteSettings};
use metafs_namespace::undelete::Release;
use metafs_namespace::{Format, Mutation, Op, Settings};

use crate::fs::{Fs, mkdirs, options};
use crate::restore::{self, backup, phase, step};

const HOUR_MS: i64 = 3_600_000;

pub fn in_mode(mode: BackupMode) -> Settings {
    restore::settings(1, mode, OnRecovered::StayReadOnly)
}

fn inheriting(settings: Settings, stated: &[&str]) -> Settings {
    let names = Settings::backed_up_names().filter(|name| !stated.contains(name));
    let mut settings = Settings { inherit: names.map(Into::into).collect(), ..settings };
    settings.limit_inherit_to(Format::V5);
    settings
}

/// A cluster with settings of its own and a tree that is kept for three hours.
fn source(format: Format) -> Fs {
    let mut settings = Settings {
        supergroup: "admins".into(),
        trash_interval_minutes: 60,
        min_block_size: Some(1 << 20),
        observers: ["old-2".into()].into(),
        undelete: Some(UndeleteSettings { retention_hours: Hours::whole(3) }),
        ..in_mode(Disabled)
    };
    settings.tablestore.as_mut().unwrap().takeover = true;
    let mut fs = Fs::formed(Some(format), settings);
    fs.must(mkdirs("/deleted"));
    fs.must(Mutation::Delete { path: "/deleted".into(), recursive: true });
    fs
}

pub fn load(fs: &mut Fs, source: &Fs) {
    let (rows, totals) = backup(source);
    step(fs, 0, RestoreAction::Begin { afresh: true }).unwrap();
    step(fs, 1, RestoreAction::Fresh(rows)).unwrap();
    step(fs, 2, RestoreAction::Complete(totals)).unwrap();
    assert_eq!(phase(fs), RestorePhase::Finished);
}

pub fn set(fs: &mut Fs, settings: Settings) {
    fs.apply(Op::SetSettings(Box::new(settings))).unwrap();
}

pub fn settings(fs: &Fs) -> Settings {
    Settings::clone(&fs.view().settings().unwrap())
}

fn is_kept_after(fs: &mut Fs, hours: i64) -> bool {
    fs.now += hours * HOUR_MS;
    let is_due = fs.view().next_kept_expiry_ms().unwrap().unwrap() <= fs.now;
    fs.apply(Op::ExpireKept).unwrap();
    assert_eq!(fs.view().kept_totals().unwrap().deletions == 0, is_due);
    !is_due
}

#[test]
fn kept_trees_age_by_running_time() {
    let mut fs = source(Format::V5);
    assert!(is_kept_after(&mut fs, 1));
    fs.now += 96 * HOUR_MS;
    for _ in 0..2 {
        fs.apply(Op::RecordTime { jumped_from_ms: Some(0) }).unwrap();
    }
    assert!(is_kept_after(&mut fs, 1));
    assert!(!is_kept_after(&mut fs, 1));
}

#[test]
fn kept_trees_do_not_age_between_their_backup_and_its_restore() {
    let mut fs = Fs::formed(Some(Format::V5), in_mode(Recovery));
    fs.now += 96 * HOUR_MS;
    load(&mut fs, &source(Format::V5));
    set(&mut fs, in_mode(Disabled));
    assert!(is_kept_after(&mut fs, 2));
    assert!(!is_kept_after(&mut fs, 1));
}

#[test]
fn settings_that_omit_a_long_lease_limit_close_no_file_at_once() {
    let mut fs =
        Fs::with_settings(Settings { lease_hard_limit_seconds: 86_400, ..Settings::default() });
    fs.must(Mutation::Create {
        path: "/f".into(),
        options: options(),
        holder: "c".into(),
        host: None,
        key: None,
        ec_policy: None,
    });
    fs.now += HOUR_MS;
    set(&mut fs, Settings::default());
    assert!(!fs.view().leases_expired(fs.now + 1000).unwrap());
    assert!(fs.view().leases_expired(fs.now + HOUR_MS).unwrap());
}

#[test]
fn a_restore_inherits_what_is_not_stated_but_no_request_and_no_member() {
    let mut source = source(Format::V4);
    source.apply(Op::RaiseFormat(Format::V5)).unwrap();
    for mode in [Recovery, AsyncUpload] {
        // The trash is stated with its default, and the block size contradicts the minimum.
        let stated = Settings { default_block_size: 512, ..in_mode(mode) };
        let sent = inheriting(stated.clone(), &["trashIntervalMinutes", "defaultBlockSize"]);
        let mut fs = Fs::formed(Some(Format::V5), sent.clone());
        if mode == AsyncUpload {
            fs.apply(Op::Admit(Admission::Restoring)).unwrap();
        }
        load(&mut fs, &source);
        let Settings { supergroup, undelete, .. } = source.settings.clone();
        let expected = Settings { supergroup, undelete, ..stated };
        assert_eq!(settings(&fs), expected);
        set(&mut fs, sent);
        assert_eq!(settings(&fs), expected, "the same manifest again");
        let restored = read_restored_settings(&fs.rows).unwrap().unwrap();
        assert_eq!((restored.trash_interval_minutes, restored.backup()), (60, None));
    }
}

#[test]
fn the_note_of_authentication_outlasts_its_omission_and_a_restore_into_an_open_cluster() {
    let noting = |is_on, mode| Settings { authenticates: Some(is_on), ..in_mode(mode) };
    let restore_openly = |source: &Fs| {
        let mut fs = Fs::formed(Some(Format::V6), inheriting(noting(false, Recovery), &[]));
        load(&mut fs, source);
        assert_eq!(settings(&fs).authenticates, Some(false));
        set(&mut fs, noting(false, Disabled));
        fs
    };
    let found = |fs: &Fs| read_restored_settings(&fs.rows).unwrap().unwrap().authenticates;
    let mut secure = Fs::formed(Some(Format::V6), noting(true, Disabled));
    set(&mut secure, Settings { trash_interval_minutes: 5, ..in_mode(Disabled) });
    let open = restore_openly(&secure);
    assert_eq!([found(&open), found(&restore_openly(&open))], [Some(true); 2]);
    set(&mut secure, noting(false, Disabled));
    assert_eq!(found(&restore_openly(&secure)), None);
}

#[test]
fn a_backup_without_settings_changes_none() {
    let mut fs = Fs::formed(Some(Format::V5), in_mode(Disabled));
    set(&mut fs, inheriting(in_mode(Recovery), &[]));
    load(&mut fs, &source(Format::V4));
    assert_eq!(settings(&fs), in_mode(Recovery));
    assert_eq!(read_restored_settings(&fs.rows).unwrap(), None);
}

#[test]
fn an_import_leaves_the_own_settings_in_the_backup() {
    let mut importing = Fs::formed(Some(Format::V5), in_mode(Disabled));
    importing.import(&source(Format::V5));
    let mut fs = Fs::formed(Some(Format::V5), in_mode(Recovery));
    load(&mut fs, &importing);
    assert_eq!(read_restored_settings(&fs.rows).unwrap(), Some(Settings::default()));
}

#[test]
fn a_resumed_restore_takes_no_write_before_it_has_the_later_changes() {
    let resume = || RestoreAction::Begin { afresh: false };
    let mut source = source(Format::V4);
    let mut fs = Fs::formed(Some(Format::V4), in_mode(Recovery));
    load(&mut fs, &source);
    assert!(step(&mut fs, 3, resume()).is_err());
    fs.apply(Op::RaiseFormat(Format::V5)).unwrap();
    step(&mut fs, 3, resume()).unwrap();
    set(&mut fs, in_mode(AsyncUpload));
    assert_eq!(fs.mutate(mkdirs("/early")).unwrap_err().message, READ_ONLY);

    source.must(mkdirs("/later"));
    let (rows, totals) = backup(&source);
    let changes = rows.into_iter().map(|(key, row)| (key, Some(row))).collect();
    step(&mut fs, 4, RestoreAction::Changed(changes)).unwrap();
    step(&mut fs, 5, RestoreAction::Complete(totals)).unwrap();
    assert!(fs.status("/later").is_some());
    fs.must(mkdirs("/own"));
    assert!(step(&mut fs, 6, resume()).is_err(), "a writable cluster never resumes");
}

fn keeping_for(hours: u16) -> Settings {
    let undelete = Some(UndeleteSettings { retention_hours: Hours::whole(hours) });
    Settings { undelete, ..in_mode(Disabled) }
}

#[test]
fn an_inherited_retention_does_not_shorten_one_that_was_stated_since() {
    let mut fs = Fs::formed(Some(Format::V5), inheriting(in_mode(Recovery), &[]));
    load(&mut fs, &source(Format::V5));
    set(&mut fs, keeping_for(168));
    set(&mut fs, keeping_for(0));
    set(&mut fs, inheriting(in_mode(Disabled), &[]));
    assert!(is_kept_after(&mut fs, 100));
    set(&mut fs, keeping_for(3));
    assert!(!is_kept_after(&mut fs, 0));
}

#[test]
fn a_resumed_restore_keeps_trees_as_long_as_their_owner_last_wished() {
    let mut source = source(Format::V5);
    let mut fs = Fs::formed(Some(Format::V5), inheriting(in_mode(Recovery), &[]));
    load(&mut fs, &source);
    set(&mut source, keeping_for(168));
    step(&mut fs, 3, RestoreAction::Begin { afresh: false }).unwrap();
    set(&mut fs, inheriting(in_mode(AsyncUpload), &[]));
    let (rows, totals) = backup(&source);
    let changes = rows.into_iter().map(|(key, row)| (key, Some(row))).collect();
    step(&mut fs, 4, RestoreAction::Changed(changes)).unwrap();
    step(&mut fs, 5, RestoreAction::Complete(totals)).unwrap();
    assert!(is_kept_after(&mut fs, 167));
    assert!(!is_kept_after(&mut fs, 2));
}

#[test]
fn a_resumed_restore_updates_the_inherited_settings_but_no_stated_one() {
    let mut source = source(Format::V5);
    let stated = Settings { trash_interval_minutes: 60, ..in_mode(Recovery) };
    let mut fs = Fs::formed(Some(Format::V5), inheriting(stated, &["trashIntervalMinutes"]));
    load(&mut fs, &source);
    let newer = Settings {
        supergroup: "newer".into(),
        trash_interval_minutes: 1,
        max_directory_items: 5,
        ..settings(&source)
    };
    set(&mut source, newer);
    step(&mut fs, 3, RestoreAction::Begin { afresh: false }).unwrap();
    let own = Settings { tablestore: in_mode(AsyncUpload).tablestore, ..settings(&fs) };
    // The limit is stated only now, with the value that it has inherited.
    set(&mut fs, inheriting(own.clone(), &["trashIntervalMinutes", "maxDirectoryItems"]));
    let (rows, totals) = backup(&source);
    let changes = rows.into_iter().map(|(key, row)| (key, Some(row))).collect();
    step(&mut fs, 4, RestoreAction::Changed(changes)).unwrap();
    step(&mut fs, 5, RestoreAction::Complete(totals)).unwrap();
    assert_eq!(settings(&fs), Settings { supergroup: "newer".into(), ..own });
}

#[test]
fn a_repeated_release_spares_a_later_deletion_of_the_same_path() {
    let mut fs = source(Format::V5);
    fs.must(Mutation::Release(Release::One(1)));
    fs.must(mkdirs("/deleted"));
    fs.must(Mutation::Delete { path: "/deleted".into(), recursive: true });
    fs.mutate(Mutation::Release(Release::One(1))).unwrap_err();
    assert!(is_kept_after(&mut fs, 0));
}

#[test]
fn a_drill_deletes_no_kept_tree_or_checkpoint_and_closes_no_file() {
    let (mut source, checkpoint) = (source(Format::V5), "/user/ann/.Trash/200101000000");
    source.must(mkdirs(checkpoint));
    source.must(Mutation::Create {
        path: "/f".into(),
        options: options(),
        holder: "c".into(),
        host: None,
        key: None,
        ec_policy: None,
    });
    let mut fs = Fs::formed(Some(Format::V5), inheriting(in_mode(Recovery), &[]));
    load(&mut fs, &source);
    fs.now += 96 * HOUR_MS;
    let errors = [
        fs.apply(Op::ExpireKept).unwrap_err(),
        fs.apply(Op::ExpireLeases { max_files: 9 }).unwrap_err(),
        fs.mutate(Mutation::Release(Release::One(1))).unwrap_err(),
        fs.mutate(Mutation::Delete { path: checkpoint.into(), recursive: true }).unwrap_err(),
    ];
    assert_eq!(errors.map(|error| error.message), [READ_ONLY; 4]);
}
