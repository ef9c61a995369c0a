//! Accepted losses of blocks that snapshots or kept trees have.

use metafs_namespace::block_backup::{BlockBackupOp, Mark};
use metafs_namespace::losses::{Acceptance, SnapshotLoss};
use metafs_namespace::settings::{Hours, UndeleteSettings};

use super::*;

fn cut(fs: &mut Fs, block: Block, kept: u64) {
    let loss = Acceptance { block, marked: kept, kept, cuts: true };
    fs.apply(Op::Blocks(BlockOp::AcceptLosses(vec![loss]))).unwrap();
}

#[test]
fn the_acceptance_of_an_open_block_in_a_snapshot_leaves_no_open_file() {
    let mut fs = with_root_at(Format::V6);
    let block = write(&mut fs, "/r/f", 60);
    fs.must(Mutation::Append {
        path: "/r/f".into(),
        holder: "writer".into(),
        create: None,
        host: None,
    });
    fs.must(create_snapshot("/r", "s"));
    cut(&mut fs, block, 0);
    assert!(fs.view().open_files(0).unwrap().is_empty());
    assert!(fs.view().block_by_id(block.id).unwrap().unwrap().block.has_accepted_loss());
    assert_eq!(["/r/f", "/r/.snapshot/s/f"].map(|path| fs.status(path).unwrap().length), [0, 60]);
    fs.must(delete_snapshot("/r", "s"));
    merge(&mut fs);
    assert_eq!(fs.view().block_by_id(block.id).unwrap(), None);
}

#[test]
fn an_outdated_or_repeated_cut_does_nothing_and_only_later_snapshots_lose_bytes() {
    let mut fs = with_root_at(Format::V6);
    let block = write(&mut fs, "/r/f", 60);
    let marks = BlockBackupOp::SetMarks(vec![(block, Mark::of(&block, 0))]);
    fs.apply(Op::Blocks(BlockOp::Backup(marks))).unwrap();
    fs.must(create_snapshot("/r", "early"));
    append(&mut fs, "/r/f", block, 100);
    fs.must(create_snapshot("/r", "s"));
    for (kept, length) in [(0, 100), (60, 60), (60, 60)] {
        cut(&mut fs, Block { length: 100, ..block }, kept);
        assert_eq!(fs.status("/r/f").unwrap().length, length);
    }
    let stored = fs.view().block_by_id(block.id).unwrap().unwrap();
    assert_eq!(stored.block.lost_from, Some(60));
    let losses = fs.view().snapshot_losses(stored.file, &[(&stored.block, 60)]).unwrap();
    assert_eq!(losses, [SnapshotLoss { path: "/r/.snapshot/s/f".into(), lost_bytes: 40 }]);
}

#[test]
fn a_file_in_a_kept_tree_is_named_by_its_former_path() {
    let mut fs = with_root_at(Format::V6);
    let undelete = Some(UndeleteSettings { retention_hours: Hours::whole(1) });
    fs.apply(Op::SetSettings(Box::new(Settings { undelete, ..Settings::default() }))).unwrap();
    fs.must(put("/r/d/e/f", "a"));
    let file = fs.status("/r/d/e/f").unwrap().inode;
    fs.must(delete("/r/d", true));
    assert_eq!(fs.view().kept_paths(&[file]).unwrap()[&file], (1, "/r/d/e/f".to_owned()));
}
