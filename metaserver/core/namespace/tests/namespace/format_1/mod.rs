//! Tests that what release c32c2f0 stored opens whole.
//!
//! Its code wrote the three files here from one namespace. That has a backup, a directory `/a` with
//! a large default ACL, and a file `/a/f` that has inherited it.

mod rules;

use metafs_namespace::backup::RestorePhase;
use metafs_namespace::command::RestoreAction;
use metafs_namespace::export::Importer;
use metafs_namespace::format_1::heads;
use metafs_namespace::settings::{OnRecovered, TablestoreMode};
use metafs_namespace::{
    Batch, Command, Format, FsError, MemoryRows, Op, Reply, Settings, keys, read_state,
};

use crate::check::check_rows;
use crate::fs::{Fs, chmod, default_entries, delete, mkdirs, modify_acl};
use crate::restore::{backup, phase, restoring, settings, step};

/// A list of encoded commands.
const LOG: &[u8] = include_bytes!("log.bin");
/// A map of keys and values.
const ROWS: &[u8] = include_bytes!("rows.bin");
const EXPORT: &[u8] = include_bytes!("export.bin");

fn uploading() -> Settings {
    settings(1, TablestoreMode::AsyncUpload, OnRecovered::StayReadOnly)
}

fn volume() -> Fs {
    let rows = MemoryRows { rows: postcard::from_bytes(ROWS).unwrap() };
    Fs { rows, now: 0, settings: uploading() }
}

fn import(fs: &mut Fs) -> Result<Reply, FsError> {
    let mut importer = Importer::new(fs.view().format(), usize::MAX);
    assert_eq!(importer.push(EXPORT), Ok(Vec::new()));
    let header = importer.header().unwrap();
    assert_eq!(header.settings, Some(uploading()));
    assert_eq!((header.directories, header.files, header.length), (2, 1, 5));
    fs.apply(Op::Import(importer.finish().unwrap()))
}

#[test]
fn the_log_gives_the_rows_that_were_flushed() {
    let mut fs = Fs { rows: MemoryRows::default(), ..volume() };
    let mut batch = Batch::new(&fs.rows).unwrap();
    for bytes in postcard::from_bytes::<Vec<&[u8]>>(LOG).unwrap() {
        let command = metafs_format::decode(bytes).ok().or_else(|| heads::command(bytes));
        batch.apply_format_1(&command.unwrap()).unwrap().unwrap();
    }
    fs.rows.apply(batch.finish().unwrap());
    assert_eq!(backup(&fs), backup(&volume()));
    assert_eq!(read_state(&fs.rows).unwrap(), read_state(&volume().rows).unwrap());
    assert_eq!(fs.view().settings(), volume().view().settings());
    assert_eq!(*fs.view().settings().unwrap(), uploading());
}

#[test]
fn a_large_acl_stays_in_its_inode_until_it_is_set_again() {
    let mut fs = volume();
    let acl = |fs: &Fs| fs.view().acl_status(&fs.hdfs(), "/a").unwrap().entries;
    let (entries, key) = (acl(&fs), keys::acl(fs.status("/a").unwrap().inode));
    for (mutation, has_own_row) in [
        (mkdirs("/a/b/c"), false),
        (chmod("/a", 0o700), false),
        (delete("/a/f", false), false),
        (modify_acl("/a", default_entries(3, 200)), true),
    ] {
        fs.must(mutation);
        check_rows(&fs.rows);
        assert_eq!((&acl(&fs), fs.rows.rows.contains_key(&key)), (&entries, has_own_row));
    }
    assert!(fs.rows.rows.contains_key(&keys::acl(fs.status("/a/b/c").unwrap().inode)));
}

/// In format 3, a member may run metafs 0.1.0, which rejects these rows.
#[test]
fn an_export_with_a_large_acl_is_imported_from_format_4_on() {
    let mut fs = Fs::new();
    let error = import(&mut fs).unwrap_err();
    assert!(error.message.contains("c32c2f0 stored needs format version 4"), "{error}");
    fs.apply(Op::RaiseFormat(Format::V4)).unwrap();
    import(&mut fs).unwrap();
    assert_eq!(backup(&fs).0, backup(&volume()).0);
    assert_eq!(fs.view().totals().unwrap(), volume().view().totals().unwrap());
}

#[test]
fn a_backup_with_a_large_acl_is_restored_from_format_4_on() {
    let (rows, totals) = backup(&volume());
    for (format, is_whole) in [(Format::V3, false), (Format::V4, true)] {
        let mut fs = restoring();
        fs.apply(Op::RaiseFormat(format)).unwrap();
        step(&mut fs, 0, RestoreAction::Begin { afresh: false }).unwrap();
        step(&mut fs, 1, RestoreAction::Fresh(rows.clone())).unwrap();
        step(&mut fs, 2, RestoreAction::Complete(totals)).unwrap();
        assert_eq!(phase(&fs) == RestorePhase::Finished, is_whole);
        assert_eq!(backup(&fs).0 == rows, is_whole);
    }
}

#[test]
fn truncated_values_are_not_taken_for_format_1() {
    let mut later = uploading();
    later.tablestore.as_mut().unwrap().stands_in_for = Some("lost".into());
    let bytes = metafs_format::encode(&later).unwrap();
    assert!(metafs_format::decode::<Settings>(&bytes[..bytes.len() - 4]).is_err());

    let write = Op::Client(later.caller("hdfs"), crate::fs::put("/f", "hello"));
    for op in [write, Op::SetSettings(Box::new(later))] {
        let bytes = metafs_format::encode(&Command { time_ms: 1, op }).unwrap();
        let truncated = &bytes[..bytes.len() - 4];
        assert!(metafs_format::decode::<Command>(truncated).is_err());
        assert_eq!(heads::command(truncated), None);
    }
}
