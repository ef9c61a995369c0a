//! Tests which block backup a restored cluster has if its settings omit a part of it.

use metafs_namespace::admission::Admission;
use metafs_namespace::block_backup::BlockBackupOp;
use metafs_namespace::command::{BlockOp, RestoreAction};
use metafs_namespace::settings::BackupMode;
use metafs_namespace::settings::TablestoreMode::{AsyncUpload, Disabled, Recovery};
use metafs_namespace::settings::{
    BackupSettings, BackupUrl, BlockBackupSettings, DirectoryLocation, Hours, INHERIT_OPTIONS,
    INHERIT_TIERING,
};
use metafs_namespace::storage_policy::StoragePolicy;
use metafs_namespace::{Format, Op, Settings};

use crate::fs::{Fs, block_pool, mkdirs, set_policy};
use crate::restore::{backup, step};
use crate::wishes::{load, set, settings};

const BUCKET: &str = "s3://b/p";
const TABLE: &str = "tablestore://i/p?endpoint=http://127.0.0.1:1";

pub fn at(url: &str, mode: BackupMode, blocks: Option<BlockBackupSettings>) -> Settings {
    let BackupUrl { location, prefix } = url.parse().unwrap();
    let plain = BackupSettings::new(mode, location, prefix.unwrap());
    let mut settings = Settings::default();
    settings.set_backup(Some(BackupSettings { blocks, ..plain }));
    settings
}

fn enabled() -> BlockBackupSettings {
    BlockBackupSettings { enabled: true, ..Default::default() }
}

fn original() -> BlockBackupSettings {
    BlockBackupSettings {
        directory: Some(DirectoryLocation { path: "/objects".into() }),
        max_bytes_per_second: Some(1 << 20),
        tiering: true,
        retention_hours: Some(Hours::whole(0)),
        leave_store: Some("file:///objects/p/blocks".into()),
        ..enabled()
    }
}

/// A cluster with an era and a COLD tree.
fn source(format: Format, url: &str) -> Fs {
    let mut fs = Fs::formed(Some(format), at(url, Disabled, Some(original())));
    fs.apply(Op::CreateBlockPool(Box::new(block_pool()))).unwrap();
    let open = BlockBackupOp::OpenEra { name: 1, cluster: "source".into() };
    fs.apply(Op::Blocks(BlockOp::Backup(open))).unwrap();
    fs.must(mkdirs("/cold"));
    fs.must(set_policy("/cold", StoragePolicy::Cold.id()));
    fs
}

fn restored(source: &Fs, first: Settings) -> Fs {
    let mut fs = Fs::formed(Some(Format::V6), first.clone());
    if first.backup_mode() == Some(AsyncUpload) {
        fs.apply(Op::Admit(Admission::Restoring)).unwrap();
    }
    load(&mut fs, source);
    fs
}

fn describe(settings: &Settings) -> String {
    let backup = settings.backup().filter(BackupSettings::includes_blocks);
    let Some(place) = backup.and_then(|backup| backup.block_place()) else { return "off".into() };
    match (settings.tiers_blocks(), settings.pauses_evictions()) {
        (true, true) => format!("{place}, paused"),
        (true, false) => format!("{place}, tiering"),
        (false, _) => place.to_string(),
    }
}

const INHERITED: &str = "file:///objects/p/blocks, paused";

#[test]
fn a_restore_inherits_the_block_backup_but_no_request_and_no_old_retention() {
    for (format, limit) in [(Format::V5, None), (Format::V6, Some(1 << 20))] {
        for (url, mode) in [(BUCKET, Recovery), (BUCKET, AsyncUpload), (TABLE, Recovery)] {
            let mut fs = restored(&source(format, url), at(url, mode, None));
            for _ in 0..3 {
                assert_eq!(describe(&settings(&fs)), INHERITED, "{format} {url} {mode:?}");
                let blocks = settings(&fs).blocks().cloned().unwrap();
                assert_eq!(blocks.max_bytes_per_second, limit);
                assert_eq!((blocks.leave_store, blocks.retention_hours), (None, None));
                set(&mut fs, at(url, AsyncUpload, None));
            }
            assert_eq!(describe(&settings(&restored(&fs, at(url, Recovery, None)))), INHERITED);
        }
    }
}

#[test]
fn only_a_stated_false_ends_an_inherited_block_backup_or_its_tiering() {
    let stating = |blocks| at(BUCKET, AsyncUpload, blocks);
    let partial = Settings { inherit: vec![INHERIT_TIERING.into()], ..stating(Some(enabled())) };
    let mut fs = restored(&source(Format::V6, BUCKET), partial.clone());
    let tiering = BlockBackupSettings { tiering: true, ..enabled() };
    for (next, expected) in [
        (partial.clone(), INHERITED),
        (stating(Some(tiering)), "file:///objects/p/blocks, tiering"),
        (stating(None), INHERITED),
        (stating(Some(enabled())), "file:///objects/p/blocks"),
        (partial, "file:///objects/p/blocks"),
        (stating(Some(Default::default())), "off"),
        (stating(None), "off"),
    ] {
        set(&mut fs, next);
        assert_eq!(describe(&settings(&fs)), expected);
    }
    assert_eq!(describe(&settings(&restored(&fs, stating(None)))), "off");
}

#[test]
fn another_backup_location_inherits_no_store_of_the_original() {
    for format in [Format::V5, Format::V6] {
        let source = source(format, BUCKET);
        for (url, expected) in [
            ("s3://b/q", "s3://b/q/blocks, paused"),
            ("s3://b/p?endpoint=http://127.0.0.1:1", "s3://b/p/blocks, paused"),
            (TABLE, "off"),
        ] {
            for first in
                [at(url, Recovery, None), at(BUCKET, Recovery, None), at(BUCKET, AsyncUpload, None)]
            {
                let mut fs = restored(&source, first);
                set(&mut fs, at(url, AsyncUpload, None));
                assert_eq!(describe(&settings(&fs)), expected);
                let former = fs.view().restored_backup().unwrap().unwrap();
                assert_eq!(former.lacks_store_in(&settings(&fs).backup().unwrap()), url == TABLE);
            }
        }
    }
}

#[test]
fn a_resumed_restore_takes_the_newer_block_backup_unless_one_was_stated() {
    for (stated, expected) in [(None, "s3://b/p/blocks"), (Some(original()), INHERITED)] {
        let mut source = source(Format::V6, BUCKET);
        let mut fs = restored(&source, at(BUCKET, Recovery, stated));
        set(&mut source, at(BUCKET, Disabled, Some(enabled())));
        step(&mut fs, 3, RestoreAction::Begin { afresh: false }).unwrap();
        set(&mut fs, at(BUCKET, AsyncUpload, None));
        let (rows, totals) = backup(&source);
        let changes = rows.into_iter().map(|(key, row)| (key, Some(row))).collect();
        step(&mut fs, 4, RestoreAction::Changed(changes)).unwrap();
        step(&mut fs, 5, RestoreAction::Complete(totals)).unwrap();
        assert_eq!(describe(&settings(&fs)), expected);
    }
}

#[test]
fn at_format_5_only_the_leader_completes_the_settings() {
    let mut fs = Fs::formed(Some(Format::V5), at(BUCKET, Recovery, None));
    load(&mut fs, &source(Format::V5, BUCKET));
    assert_eq!(describe(&settings(&fs)), "off");
    assert_eq!(describe(&fs.view().settings_after_restore().unwrap()), INHERITED);
    let opened = fs.view().with_inherited_blocks(&at(BUCKET, AsyncUpload, None)).unwrap();
    set(&mut fs, opened.clone());
    assert_eq!(describe(&settings(&fs)), INHERITED);
    let newer = Settings { inherit: vec![INHERIT_TIERING.into()], ..opened };
    let error = fs.apply(Op::SetSettings(Box::new(newer))).unwrap_err();
    assert!(error.message.contains("no setting of a backup"), "{}", error.message);
}

fn every(seconds: Option<u32>) -> Option<BlockBackupSettings> {
    Some(BlockBackupSettings { open_files_interval_seconds: seconds, ..enabled() })
}

fn interval(fs: &Fs) -> Option<u64> {
    fs.view().open_files_interval().unwrap().map(|interval| interval.as_secs())
}

#[test]
fn only_a_block_backup_that_begins_at_format_6_includes_open_files_by_default() {
    let formed = |blocks| Fs::formed(Some(Format::V5), at(BUCKET, Disabled, blocks));
    let mut paused = source(Format::V5, BUCKET);
    set(&mut paused, at(BUCKET, Disabled, Some(Default::default())));
    for (mut fs, expected) in [
        (formed(every(None)), None),
        (paused, None),
        (formed(None), Some(60)),
        (formed(Some(Default::default())), Some(60)),
    ] {
        assert_eq!(interval(&fs), None);
        for _ in 0..2 {
            fs.apply(Op::RaiseFormat(Format::V6)).unwrap();
            set(&mut fs, at(BUCKET, Disabled, every(None)));
            assert_eq!(interval(&fs), expected);
        }
    }
}

#[test]
fn the_interval_for_open_files_outlasts_its_omission_and_a_restore() {
    for (format, stated, expected) in [
        (Format::V5, None, None),
        (Format::V6, None, Some(60)),
        (Format::V6, Some(0), None),
        (Format::V6, Some(7), Some(7)),
    ] {
        let mut source = source(format, BUCKET);
        for blocks in [every(stated), every(None)] {
            set(&mut source, at(BUCKET, Disabled, blocks));
            assert_eq!(interval(&source), expected);
        }
        for (blocks, expected) in
            [(None, expected), (every(None), expected), (every(Some(9)), Some(9))]
        {
            let mut fs = restored(&source, at(BUCKET, Recovery, blocks));
            set(&mut fs, at(BUCKET, AsyncUpload, every(None)));
            assert_eq!(interval(&fs), expected, "{format} {stated:?}");
        }
    }
}

#[test]
fn format_5_holds_back_the_interval_but_not_the_block_backup() {
    for (seconds, held_back) in [(0, 0), (7, 1)] {
        let mut settings = at(BUCKET, AsyncUpload, every(Some(seconds)));
        assert_eq!(settings.limit_to(Format::V5).len(), held_back);
        assert_eq!(settings.blocks(), Some(&enabled()));
    }
}

#[test]
fn a_restore_inherits_only_a_longer_retention_of_replaced_backups() {
    for (hours, expected) in [(0, 24), (100, 100)] {
        let (mut former, mut first) =
            (at(BUCKET, Disabled, Some(original())), at(BUCKET, Recovery, None));
        former.backup.as_mut().unwrap().replaced_backup_retention_hours = hours;
        first.inherit.push(INHERIT_OPTIONS.into());
        let mut source = source(Format::V6, BUCKET);
        set(&mut source, former);
        let section = settings(&restored(&source, first)).backup().unwrap();
        assert_eq!(section.replaced_backup_retention_hours, expected);
    }
}
