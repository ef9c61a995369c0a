//! Applies random edits, of which many do not fit.

use std::collections::{BTreeMap, BTreeSet};

use metafs_namespace::acl::parse_acl_spec;
use metafs_namespace::inode::Kind;
use metafs_namespace::keys::table;
use metafs_namespace::xattr::parse_name;
use proptest::prelude::*;

use super::*;
use crate::check;

const PATHS: [&str; 8] = ["/", "/r", "/r/f", "/r/g", "/r/d", "/r/d/f", "/d", "/d/f"];
const FILES: [&str; 4] = ["/r/f", "/r/g", "/r/d/f", "/d/f"];
const SNAPSHOTS: [&str; 3] = ["a", "b", "c"];

fn pick<T: Copy>(all: &[T], index: u8) -> T {
    all[usize::from(index) % all.len()]
}

/// Makes an edit that is likely to fit. `number` is new for each.
fn edit(fs: &Fs, number: u64, [kind, a, b, c]: [u8; 4]) -> Edit {
    let (path, file, time) = (pick(&PATHS, a), pick(&FILES, a), i64::from(c) * 100);
    let found = fs.view().file_blocks(&fs.hdfs(), file, 0, u64::MAX).ok();
    let rows = found.iter().flat_map(|found| found.blocks.iter().chain(&found.last));
    let mut blocks = Vec::from_iter(rows.map(|(_, row)| row.block));
    blocks.dedup();
    let last = blocks.last().copied();
    if let Some(last) = blocks.last_mut() {
        last.length =
            pick(&[last.length, 30, 60, BLOCK_SIZE, BLOCK_SIZE, u64::MAX], b).max(last.length);
        last.generation_stamp += u64::from(c % 2);
    }
    let name = || String::from(pick(&SNAPSHOTS, b));
    let set = |attribute| at(path, Action::Set(attribute));
    match kind % 28 {
        0 | 1 => at(pick(&["/r/d", "/d", "/r"], a), new_inode(number, None)),
        2..=4 => at(file, new_file(number)),
        5..=7 => at(file, Action::AddBlock { previous: blocks.pop(), block: block(number, 0) }),
        8..=10 => at(file, close(&blocks)),
        11 => at(
            file,
            Action::SetBlocks(blocks[..blocks.len().saturating_sub(usize::from(c % 2))].into()),
        ),
        12 => at(file, Action::Append { holder: "appender".into(), new_block: b % 2 == 0 }),
        13 => at(file, Action::Recover),
        14 | 15 => {
            let cut = pick(&[None, last, Some(block(number, 0))], b);
            at(file, Action::Truncate { length: pick(&[0, 10, 100, 110], c), block: cut, time })
        }
        16 => at(file, Action::Concat { sources: vec![pick(&FILES, b).into()], time }),
        17 | 18 => {
            at(path, Action::Rename { to: pick(&PATHS, b).into(), enters: c % 2 == 0, time })
        }
        19 => at(path, Action::Delete { time }),
        20 => set(Attribute::Replication(u16::from(b % 4))),
        21 => set(Attribute::StoragePolicy(pick(&[0, 2, 7, 10, 99], b))),
        22 => {
            let value = (c % 2 == 0).then(|| name().into());
            set(Attribute::XAttrs(vec![(parse_name("user.x").unwrap(), value)]))
        }
        23 => {
            let full = "user::rwx,user:joe:r--,group::---,mask::r--,other::---";
            let spec = pick(&[full, "user:joe:r--", "default:user:joe:r--"], b);
            set(Attribute::Acl(parse_acl_spec(spec, true).unwrap()))
        }
        24 => {
            at(path, snapshot(pick(&[|| SnapshotChange::Allow, || SnapshotChange::Disallow], b)()))
        }
        25 | 26 => at("/r", snapshot(SnapshotChange::Create(name()))),
        _ => at("/r", snapshot(SnapshotChange::Delete(name()))),
    }
}

fn without_meta(fs: &Fs) -> Vec<(&Vec<u8>, &bytes::Bytes)> {
    Vec::from_iter(fs.rows.rows.iter().filter(|(key, _)| key[0] != table::META))
}

/// The length of each file in each snapshot of `/r`, by the snapshot's name and the file's id.
type Lengths = BTreeMap<(String, u64), u64>;

/// Adds the files below `path` to `lengths`. Returns whether all directories count their sums.
fn walk(fs: &Fs, snapshot: &str, path: &str, lengths: &mut Lengths) -> bool {
    let (view, mut sum, mut is_right) = (fs.view(), 0, true);
    for entry in view.list(&fs.hdfs(), path, None, 999).unwrap().unwrap().entries {
        let below = format!("{path}/{}", entry.name);
        sum += view.content_summary(&fs.hdfs(), &below).unwrap().length;
        match entry.kind {
            Kind::Directory => is_right &= walk(fs, snapshot, &below, lengths),
            Kind::File => drop(lengths.insert((snapshot.into(), entry.inode), entry.length)),
        }
    }
    is_right && sum == view.content_summary(&fs.hdfs(), path).unwrap().length
}

/// Knows which snapshots grow with which open files.
#[derive(Default)]
struct Growth {
    lengths: Lengths,
    growing: BTreeSet<(String, u64)>,
    /// During a truncation, directories count more bytes than a snapshot shows.
    has_truncated: bool,
}

impl Growth {
    fn check(&mut self, fs: &Fs, edit: &Edit) {
        let Change::At(_, action) = &edit.change else { return };
        self.has_truncated |= matches!(action, Action::Truncate { block: Some(_), .. });
        let mut lengths = Lengths::new();
        for name in SNAPSHOTS {
            let top = format!("/r/.snapshot/{name}");
            if fs.view().file_status(&fs.hdfs(), &top).is_ok_and(|found| found.is_some()) {
                assert!(walk(fs, name, &top, &mut lengths) || self.has_truncated, "{edit:?}");
            }
        }
        let live = |id| fs.view().file_end(id).unwrap().map(|end| end.file);
        let is_open = |id| live(id).is_some_and(|file| file.lease.is_some());
        for (key, length) in &lengths {
            match self.lengths.get(key) {
                None => self.growing.extend(is_open(key.1).then(|| key.clone())),
                Some(former) if former == length => {}
                Some(_) => {
                    assert!(self.growing.contains(key), "{key:?} has changed by {edit:?}");
                    assert!(self.has_truncated || live(key.1).unwrap().length == *length);
                }
            }
        }
        self.growing.retain(|key| lengths.contains_key(key) && is_open(key.1));
        self.lengths = lengths;
    }
}

/// The leases then get the same time in all batches.
fn apply_at_same_time(fs: &mut Fs, edits: &[Edit]) {
    fs.apply_all([batch(record(fs).txid + 1, edits)].into_iter());
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn edits_fit_or_change_nothing_and_batches_do_not_matter(
        steps in prop::collection::vec(any::<[u8; 4]>(), 0..200),
    ) {
        let (mut apart, mut together) = (following(), following());
        let allow = snapshot(SnapshotChange::Allow);
        let mut applied = vec![at("/r", new_inode(1, None)), at("/r", allow)];
        apply_at_same_time(&mut apart, &applied);
        let mut growth = Growth::default();
        for (number, step) in (2..).zip(steps) {
            let (edit, mut before) = (edit(&apart, number, step), apart.rows.clone());
            apply_at_same_time(&mut apart, std::slice::from_ref(&edit));
            if record(&apart).stopped.is_none() {
                growth.check(&apart, &edit);
                applied.push(edit);
            } else {
                let key = keys::MOVE_IN_KEY;
                before.rows.insert(key.into(), apart.rows.rows[key].clone());
                prop_assert!(before == apart.rows, "{edit:?} has changed rows");
            }
        }
        apply_at_same_time(&mut together, &applied);
        prop_assert_eq!(without_meta(&apart), without_meta(&together));

        for root in apart.view().snapshottable(&apart.hdfs()).unwrap() {
            for listed in apart.view().snapshots(&apart.hdfs(), &root.path, "", 9).unwrap() {
                let delete = snapshot(SnapshotChange::Delete(listed.snapshot.name));
                follow(&mut apart, &[at(&root.path, delete)]);
            }
        }
        check::reap(&mut apart.rows, 50);
        // A truncation keeps the source of its copy until it ends.
        for file in apart.view().recovering_files(99).unwrap() {
            if let Some(path) = apart.view().path_of(file).unwrap() {
                follow(&mut apart, &[at(&path, Action::Delete { time: 0 })]);
            }
        }
        while apart.view().snapshot_counts().unwrap().merging > 0 {
            apart.apply(Op::MergeSnapshots { max_rows: 50 }).unwrap();
        }
        check::check_rows(&apart.rows);
        prop_assert_eq!(apart.view().snapshot_counts().unwrap().kept, Default::default());
    }
}
