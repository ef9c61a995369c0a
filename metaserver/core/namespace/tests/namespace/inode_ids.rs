//! Tests that an inode id never names a second file after an import or a restore.

use metafs_namespace::Format;
use metafs_namespace::command::RestoreAction;
use metafs_namespace::settings::{OnRecovered, Settings, TablestoreMode};

use crate::fs::{Fs, mkdirs};
use crate::restore::{backup, settings, step};

const NOW: i64 = 1_800_000_000_000;

fn imported(source: &Fs, format: Format, now: i64) -> Fs {
    let mut fs = Fs::formed(Some(format), Settings::default());
    fs.now = now;
    fs.import(source);
    fs
}

pub fn restored(source: &Fs, format: Format, now: i64) -> Fs {
    let settings = settings(1, TablestoreMode::Recovery, OnRecovered::AsyncUpload);
    let (mut fs, (rows, totals)) = (Fs::formed(Some(format), settings), backup(source));
    fs.now = now;
    step(&mut fs, 0, RestoreAction::Begin { afresh: false }).unwrap();
    step(&mut fs, 1, RestoreAction::Fresh(rows)).unwrap();
    step(&mut fs, 2, RestoreAction::Complete(totals)).unwrap();
    fs
}

fn new_id(fs: &mut Fs, path: &str) -> u64 {
    fs.must(mkdirs(path));
    fs.status(path).unwrap().inode
}

#[test]
fn a_loaded_namespace_skips_the_ids_of_lost_ones_from_format_5_on() {
    for load in [imported, restored] {
        let mut source = Fs::new();
        let kept = new_id(&mut source, "/kept");
        let mut old = load(&source, Format::V4, NOW);
        let [mut first, mut second] = [NOW, NOW + 1000].map(|now| load(&source, Format::V5, now));
        assert_eq!(first.status("/kept").unwrap().inode, kept);
        let ids = [&mut source, &mut first, &mut second].map(|fs| new_id(fs, "/new"));
        assert!(ids[0] + 1_000_000 < ids[1] && ids[1] + 1_000_000 < ids[2], "{ids:?}");
        assert_eq!(new_id(&mut old, "/new"), ids[0]);
    }
}

#[test]
fn ids_are_skipped_and_stay_exact_in_json_after_a_clock_was_far_ahead() {
    for load in [imported, restored] {
        let mut ahead = load(&Fs::new(), Format::V5, 100 * NOW);
        let used = new_id(&mut ahead, "/kept");
        let next = new_id(&mut load(&ahead, Format::V5, NOW), "/new");
        assert!((used + 1_000_000..1 << 53).contains(&next), "{used}, {next}");
    }
}
