//! Changes the namespace after an import with snapshots.

use std::collections::BTreeMap;

use metafs_namespace::blocks::RECOVERY_HOLDER;
use metafs_namespace::command::RenameMode;
use metafs_namespace::snapshots::SnapshotOp;
use metafs_namespace::xattr::parse_name;
use metafs_namespace::{Mutation, keys, path};
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};

use crate::answers::{Answer, answer};
use crate::cluster::{Cluster, snapshot_path};
use crate::samples::{PLAIN, Sample};

/// Random changes happen below these directories.
const TOPS: [&str; 6] = ["/s/", "/t/", "/outside/", "/random/", "/whole/", "/xor/"];

fn with_snapshots() -> impl Iterator<Item = Cluster> {
    let exports = Sample::all().into_iter().map(|sample| sample.export().unwrap());
    exports
        .filter(|(_, summary)| summary.snapshots > 0)
        .map(|(export, _)| Cluster::serving(&export))
}

/// What all snapshots show.
fn contents(cluster: &Cluster) -> BTreeMap<String, Answer> {
    cluster
        .snapshot_paths()
        .into_iter()
        .map(|path| (path.clone(), answer(cluster, &path)))
        .collect()
}

fn assert_unchanged(cluster: &Cluster, expected: &BTreeMap<String, Answer>) {
    let found = contents(cluster);
    assert_eq!(Vec::from_iter(found.keys()), Vec::from_iter(expected.keys()));
    found.iter().for_each(|(path, answer)| assert_eq!(*answer, expected[path], "{path}"));
}

fn change(cluster: &Cluster, rng: &mut StdRng, step: u32) -> Mutation {
    let mut paths = cluster.tree("/");
    paths.retain(|path| TOPS.iter().any(|top| path.starts_with(top)));
    let mut pick = || paths.choose(rng).cloned().unwrap_or("/missing".into());
    let (path, new) = (pick(), path::join(&pick(), &format!("new{step}")));
    match rng.random_range(0..8) {
        0 => Mutation::Delete { path, recursive: true },
        1 | 2 => Mutation::Rename { src: path, dst: new, mode: RenameMode::Legacy },
        3 => Mutation::Truncate { path, length: 0 },
        4 => Mutation::SetReplication { path, replication: rng.random_range(1..4) },
        5 => {
            Mutation::Mkdirs { path: new, permission: 0o700, unmasked: None, create_parent: false }
        }
        6 => Mutation::SetPermission { path, permission: rng.random_range(0..0o777) },
        _ => {
            let (name, value) = (parse_name("user.0").unwrap(), vec![step as u8].into());
            Mutation::SetXAttr { path, name, value, create: true, replace: true }
        }
    }
}

#[test]
fn snapshots_outlast_changes_and_each_other_and_then_leave_nothing() {
    for (seed, mut cluster) in (0..).zip(with_snapshots()) {
        let (mut rng, mut expected) = (StdRng::seed_from_u64(seed), contents(&cluster));
        let mut snapshots = cluster.snapshots();
        snapshots.shuffle(&mut rng);
        let (mut applied, steps) = (0, if snapshots.len() == 1 { 32 } else { 8 });
        for (round, snapshot) in (0..).zip(snapshots) {
            for step in 0..steps {
                let mutation = change(&cluster, &mut rng, steps * round + step);
                applied += u32::from(cluster.mutate(mutation).is_ok());
            }
            let top = snapshot_path(&snapshot);
            expected.retain(|path, _| !path::starts_with(path, &top));
            cluster.delete_snapshot(snapshot);
            assert_unchanged(&cluster, &expected);
        }
        assert!(applied > 5, "{applied}");
        cluster.assert_only_live_rows();
    }
}

#[test]
fn snapshots_outlast_a_change_of_every_inode_and_its_deletion() {
    for mut cluster in with_snapshots() {
        cluster.assert_only_reachable_blocks();
        let expected = contents(&cluster);
        for path in cluster.tree("/").into_iter().rev() {
            cluster
                .mutate(Mutation::SetPermission { path: path.clone(), permission: 0o1 })
                .unwrap();
            // Only the directories with snapshots, and those above them, refuse this.
            cluster.mutate(Mutation::Delete { path, recursive: true }).ok();
        }
        cluster.settle();
        assert_eq!(cluster.view().totals().unwrap().files, 0);
        assert_unchanged(&cluster, &expected);
    }
}

#[test]
fn a_file_that_no_snapshot_has_frees_its_blocks_at_once() {
    let mut cluster = Cluster::serving(&Sample::newest("whole").export().unwrap().0);
    for path in ["/whole/newer", "/whole/new-tree"] {
        cluster.mutate(Mutation::Delete { path: path.into(), recursive: true }).unwrap();
    }
    cluster.settle();
    cluster.assert_only_reachable_blocks();
}

#[test]
fn the_unfinished_block_of_a_deleted_file_awaits_its_recovery() {
    let cluster = Cluster::serving(&Sample::newest("whole").export().unwrap().0);
    let (view, path) = (cluster.view(), "/.snapshot/first/whole/open");
    let (_, last) = view.file_blocks(&cluster.caller, path, 0, 0).unwrap().last.unwrap();
    assert!(last.is_being_written() && last.recovery.is_some(), "{last:?}");
    assert!(cluster.rows.rows.contains_key(&keys::lease(RECOVERY_HOLDER)));
}

#[test]
fn quotas_count_what_only_snapshots_keep() {
    let mut cluster = Cluster::serving(&Sample::of(PLAIN)[3].export().unwrap().0);
    let kept = |cluster: &Cluster| {
        let kept = cluster.view().content_summary(&cluster.caller, "/s").unwrap().in_snapshots;
        (kept.directories, kept.files, kept.length)
    };
    // The trees `tree`, `leaves` and `crosses`, and the files `deleted`, `renamed` and `out`.
    assert_eq!(kept(&cluster), (5, 6, 2048 + 30 + 40 + 3 * 1524));
    cluster.delete_snapshot(("/s".into(), "first".into()));
    assert_eq!(kept(&cluster), (5, 4, 2048 + 30 + 40 + 1524));
}

#[test]
fn a_diff_has_the_changes_between_imported_snapshots() {
    let mut cluster = Cluster::serving(&Sample::of(PLAIN)[3].export().unwrap().0);
    let create = SnapshotOp::Create { path: "/s".into(), name: "new".into(), schedule: None };
    cluster.mutate(Mutation::Snapshot(create)).unwrap();
    let diff = |from, to| {
        let page = cluster
            .view()
            .snapshot_diff(&cluster.caller, "/s", from, to, &"".into(), 10_000)
            .unwrap();
        let report = metafs_namespace::snapshots::report(page.changes, page.is_from_earlier);
        let mut lines =
            Vec::from_iter(report.iter().map(|it| format!("{} {}", it.kind.label(), it.path)));
        lines.sort();
        lines.join(", ")
    };
    assert_eq!(
        diff("first", "second 😀"),
        "+ dir/created, + entered, - dir/deleted, M , M dir, M dir/appended, M dir/attributes, \
         M dir/cut, R dir/renamed"
    );
    assert_eq!(
        diff("second 😀", "new"),
        "+ dir/deleted, - crosses, - dir/out, - leaves, - tree, M , M dir, M dir/appended"
    );
}
