//! Tests the record of the locations that a backup has left.

use metafs_namespace::backup::UploadProgress;
use metafs_namespace::backup::moves::{MoveStep, read_move};
use metafs_namespace::block_backup::BlockBackupOp;
use metafs_namespace::command::BlockOp;
use metafs_namespace::settings::TablestoreMode::Disabled;
use metafs_namespace::{Format, Op};

use crate::fs::Fs;
use crate::inherited_blocks::at;
use crate::wishes::set;

#[test]
fn a_move_back_lists_only_the_other_location_and_must_be_copied_again() {
    let place = |prefix: &str| at(&format!("s3://b/{prefix}"), Disabled, None);
    let mut fs = Fs::formed(Some(Format::V6), place("unowned"));
    set(&mut fs, place("p"));
    assert_eq!(read_move(&fs.rows).unwrap(), None);
    fs.apply(Op::RecordUpload(UploadProgress { epoch: 1, ..Default::default() })).unwrap();
    set(&mut fs, place("q"));
    let started_ms = read_move(&fs.rows).unwrap().unwrap().started_ms;
    let copied = || {
        Op::Blocks(BlockOp::Backup(BlockBackupOp::Move { started_ms, step: MoveStep::Copied(7) }))
    };
    fs.apply(copied()).unwrap();
    set(&mut fs, place("p"));
    assert!(fs.apply(copied()).unwrap_err().message.contains("has changed"));
    let record = read_move(&fs.rows).unwrap().unwrap();
    let left = Vec::from_iter(record.left.iter().map(|own| own.prefix.as_str()));
    assert_eq!((left, record.copied_index), (vec!["q"], None));
}
