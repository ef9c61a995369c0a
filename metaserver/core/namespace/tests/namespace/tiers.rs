//! The rows of blocks follow the storage policies of their files.

use metafs_namespace::block_backup::BlockBackupOp;
use metafs_namespace::command::{BlockOp, RenameMode};
use metafs_namespace::settings::{
    BackupMode, BackupSettings, BlockBackupSettings, Location, S3Location,
};
use metafs_namespace::storage_policy::StoragePolicy;
use metafs_namespace::{Format, Mutation, Op, Settings};
use proptest::prelude::*;

use crate::blocks::write;
use crate::fs::*;

const WARM: u8 = StoragePolicy::Warm.id();
const COLD: u8 = StoragePolicy::Cold.id();

pub fn new() -> Fs {
    let mut fs = Fs::formed(Some(Format::V5), Settings::default());
    fs.apply(Op::CreateBlockPool(Box::new(block_pool()))).unwrap();
    fs
}

fn step(fs: &mut Fs) {
    fs.apply(Op::Blocks(BlockOp::Backup(BlockBackupOp::ApplyTiers))).unwrap();
}

pub fn settle(fs: &mut Fs) {
    while fs.view().tier_totals().unwrap().queued > 0 {
        step(fs);
    }
}

fn tier(fs: &Fs, block: u64) -> StoragePolicy {
    fs.view().block_by_id(block).unwrap().unwrap().block.tier
}

proptest! {
    #[test]
    fn each_block_gets_the_policy_of_its_file(
        acts in prop::collection::vec((0..10_usize, "(/[ab]){1,3}", "(/[ab]){1,3}"), 40),
    ) {
        let mut fs = new();
        for (number, (act, path, other)) in acts.into_iter().enumerate() {
            match act {
                0..4 => drop(fs.mutate(set_policy(&path, [0, HOT, WARM, COLD][act]))),
                4 | 5 => drop(write(&mut fs, &format!("{path}/{number}"), &[100, 1])),
                6 | 7 => drop(fs.mutate(rename(&path, &other, RenameMode::Legacy))),
                8 => drop(fs.mutate(set_policy(&path, StoragePolicy::AllSsd.id()))),
                _ => step(&mut fs),
            }
        }
        settle(&mut fs);
        for id in fs.view().block_ids(0, usize::MAX).unwrap() {
            let file = fs.view().block_by_id(id).unwrap().unwrap().file;
            let status = fs.status(&fs.view().path_of(file).unwrap().unwrap()).unwrap();
            prop_assert_eq!(tier(&fs, id), StoragePolicy::of(status.storage_policy));
        }
    }
}

#[test]
fn a_large_directory_takes_several_steps_which_an_import_continues() {
    let mut fs = new();
    let ids =
        Vec::from_iter((1000..1600).map(|name| write(&mut fs, &format!("/d/{name}"), &[1])[0].id));
    fs.must(set_policy("/d", COLD));
    step(&mut fs);
    assert_eq!((tier(&fs, ids[0]), tier(&fs, ids[599])), (StoragePolicy::Cold, StoragePolicy::Hot));
    fs.must(rename("/d/1599", "/d/0", RenameMode::NoReplace));

    let mut copy = Fs::formed(Some(Format::V5), Settings::default());
    copy.import(&fs);
    settle(&mut copy);
    assert!(ids.iter().all(|id| tier(&copy, *id) == StoragePolicy::Cold));
    assert_eq!(
        copy.view().tiered_trees(20).unwrap(),
        (vec![("/d".into(), StoragePolicy::Cold)], 1)
    );
}

#[test]
fn blocks_keep_their_tier_in_the_trash_and_take_that_of_a_concatenation() {
    let mut fs = new();
    let id = write(&mut fs, "/cold/f", &[1])[0].id;
    fs.must(set_policy("/cold", COLD));
    settle(&mut fs);
    fs.must(mkdirs("/user/joe/.Trash"));
    fs.must(rename("/cold/f", "/user/joe/.Trash/f", RenameMode::ToTrash));
    fs.must(set_policy("/user", HOT));
    settle(&mut fs);
    assert_eq!(tier(&fs, id), StoragePolicy::Cold);
    fs.must(rename("/user/joe/.Trash/f", "/f", RenameMode::NoReplace));
    write(&mut fs, "/warm", &[1]);
    fs.must(set_policy("/warm", StoragePolicy::Warm.id()));
    settle(&mut fs);
    assert_eq!(tier(&fs, id), StoragePolicy::Hot);
    fs.must(Mutation::Concat { target: "/warm".into(), sources: vec!["/f".into()] });
    settle(&mut fs);
    assert_eq!(tier(&fs, id), StoragePolicy::Warm);
    fs.must(delete("/cold", true));
    assert_eq!(fs.view().tier_totals().unwrap().trees, 1);
}

/// The Mover sees the policy of the path, so this makes it agree with the leader.
#[test]
fn blocks_in_the_trash_follow_a_policy_that_the_trash_itself_has() {
    let mut fs = new();
    let id = write(&mut fs, "/ssd/f", &[1])[0].id;
    fs.must(set_policy("/ssd", StoragePolicy::AllSsd.id()));
    settle(&mut fs);
    fs.must(mkdirs("/user/joe/.Trash/Current"));
    fs.must(rename("/ssd/f", "/user/joe/.Trash/Current/f", RenameMode::ToTrash));
    settle(&mut fs);
    assert_eq!(tier(&fs, id), StoragePolicy::AllSsd);
    fs.must(set_policy("/user/joe/.Trash", HOT));
    settle(&mut fs);
    assert_eq!(tier(&fs, id), StoragePolicy::Hot);
}

#[test]
fn only_the_location_of_the_objects_confirms_that_they_are_left() {
    let with = |bucket: &str, leave: Option<&str>| {
        let location = Location::S3(S3Location { bucket: bucket.into(), ..Default::default() });
        let mut backup = BackupSettings::new(BackupMode::AsyncUpload, location, "p".into());
        let leave_store = leave.map(String::from);
        backup.blocks =
            Some(BlockBackupSettings { enabled: true, leave_store, ..Default::default() });
        Settings { backup: Some(backup), ..Settings::default() }
    };
    let (first, location) = (with("a", None), "s3://a/p/blocks");
    assert_eq!(first.store_left_by(&first), None);
    for next in [Settings::default(), with("b", None), with("b", "yes".into())] {
        assert_eq!(first.store_left_by(&next).unwrap(), location);
        assert_eq!(with("a", location.into()).store_left_by(&next), None);
    }
    let second = with("b", location.into());
    assert_eq!(first.store_left_by(&second), None);
    assert!(second.store_left_by(&with("c", location.into())).is_some());
}
