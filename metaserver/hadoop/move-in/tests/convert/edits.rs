//! Applies the edits of real NameNodes to their older images, and compares with the newer ones.

use std::collections::BTreeSet;
use std::io::Write as _;

use metafs_hdfs_storage::edits::{Next, Record, Tail};
use metafs_hdfs_storage::image::Image;
use metafs_move_in::edits::{Found, Source, decode};
use metafs_move_in::rehearsal::{Cause, Loader, Report, compare};
use metafs_namespace::command::QuotaChange;
use metafs_namespace::follow::{Action, Attribute, Change, Edit, Edits};
use metafs_namespace::keys::table;
use metafs_namespace::move_in::MoveIn;
use metafs_namespace::snapshots::SnapshotOp;
use metafs_namespace::storage_type::StorageType;
use metafs_namespace::xattr::parse_name;
use metafs_namespace::{Format, Mutation, Op, Rows};

use crate::cluster::Cluster;
use crate::samples::{PLAIN, Sample};

impl Sample {
    pub fn imported(&self) -> Cluster {
        Cluster::following(&self.export().unwrap().0)
    }

    /// The records of its directory after the image.
    pub fn later_records(&self) -> Vec<Record> {
        let mut tail = Tail::open(self.directory.root()).unwrap();
        tail.seek(self.image.txid + 1);
        let next = || match tail.read().unwrap() {
            Next::Record(record) => Some(record),
            Next::End | Next::Gap(_) => None,
        };
        std::iter::from_fn(next).collect()
    }

    fn compare(&self, cluster: &Cluster) -> Report {
        let mut loader = Loader::new(&std::env::temp_dir()).unwrap();
        loader.write_all(&self.export().unwrap().0).unwrap();
        let layout = Image::open(&self.image.path).unwrap().layout;
        compare(&cluster.rows, &loader.finish().unwrap(), layout, &mut drop).unwrap()
    }
}

impl Cluster {
    pub fn record(&self) -> MoveIn {
        self.view().move_in().unwrap().unwrap()
    }

    pub fn follow(&mut self, edits: &[Edit]) {
        let namespace_id = self.view().block_pool().unwrap().unwrap().namespace_id;
        let (first_txid, edits) = (self.record().txid + 1, edits.to_vec());
        self.apply(Op::Follow(Edits { namespace_id, first_txid, edits, ..Edits::default() }))
            .unwrap();
    }

    /// Does what a follower does that has just started.
    fn follow_until(&mut self, sample: &Sample) {
        let mut source = Source::open(sample.directory.root()).unwrap();
        source.continue_after(self.record().txid);
        while let Found::Edits(edits) = source.read(sample.image.txid).unwrap() {
            self.apply(Op::Follow(edits)).unwrap();
        }
        let MoveIn { txid, stopped, .. } = self.record();
        assert_eq!((txid, stopped), (sample.image.txid, None), "{:?}", sample.image);
    }
}

#[test]
fn each_image_with_its_edits_equals_all_later_images() {
    for images in Sample::sets() {
        for (index, older) in images.iter().enumerate() {
            let mut cluster = older.imported();
            for newer in &images[index + 1..] {
                cluster.follow_until(newer);
                let report = newer.compare(&cluster);
                let place = format!("{} to {}", older.image.txid, newer.image.path.display());
                assert_eq!(report.errors, Default::default(), "{place}");
                assert!(report.compared > 20, "{place}");
                let is_old = Image::open(&newer.image.path).unwrap().layout > -66;
                for (cause, found) in &report.expected {
                    let is_possible = |(_, text): &(String, String)| match cause {
                        Cause::SnapshotTime => is_old,
                        Cause::TimeInSnapshot => text.starts_with("the modification time"),
                        Cause::OpenInSnapshot | Cause::QuotaOfSnapshot => false,
                    };
                    assert!(found.listed.iter().all(is_possible), "{place}: {found:?}");
                }
                cluster.settle();
            }
        }
    }
}

#[test]
fn images_and_edits_bring_the_hosts_of_writers_if_the_format_has_them() {
    let hosts = |cluster: &Cluster| {
        let view = cluster.view();
        let host = |id: u64| view.file_end(id).unwrap()?.file.lease?.host;
        Vec::from_iter(view.open_files(0).unwrap().into_iter().filter_map(host))
    };
    let (mut followed, newest) = (Sample::of(PLAIN)[0].imported(), Sample::newest(PLAIN));
    followed.follow_until(&newest);
    assert!(!hosts(&followed).is_empty());
    assert_eq!(hosts(&followed), hosts(&newest.imported()));
    assert!(hosts(&Cluster::following(&newest.export_for(Format::V5).unwrap().0)).is_empty());
}

#[test]
fn the_name_quota_that_a_restart_of_hdfs_adds_is_no_difference() {
    let cluster = Cluster::serving(&Sample::of(PLAIN)[1].export().unwrap().0);
    // Only the first directory has quotas by storage type.
    let largest = i64::MAX as u64;
    for (path, quota, errors) in
        [("/policies", largest, 0), ("/policies", 9, 1), ("/tmp", largest, 1)]
    {
        let (mut image, namespace) = (cluster.clone(), QuotaChange::Set(quota));
        let set = Mutation::SetQuota { path: path.into(), namespace, space: QuotaChange::Keep };
        image.mutate(set).unwrap();
        let report = compare(&cluster.rows, &image.rows, -67, &mut drop).unwrap();
        assert_eq!(report.errors.count, errors, "{path} {quota}");
    }
}

#[test]
fn the_rows_do_not_depend_on_the_batches() {
    for images in Sample::sets() {
        let edits = Vec::from_iter(images[0].later_records().iter().map(decode));
        let [one, few, all] = [1, 7, edits.len()].map(|size| {
            let mut cluster = images[0].imported();
            edits.chunks(size).for_each(|batch| cluster.follow(batch));
            assert_eq!(cluster.record().txid, edits.len() as u64);
            cluster.rows
        });
        assert!(one == few && one == all, "{:?}", images[0].image);
        assert!(one.rows.keys().any(|key| key[0] == table::OLD));
    }
}

#[test]
fn nothing_is_left_of_followed_snapshots_after_their_deletion() {
    for images in Sample::sets() {
        for older in [&images[0], &images[images.len() - 2]] {
            let mut cluster = older.imported();
            cluster.follow_until(&images[images.len() - 1]);
            cluster.take_over();
            cluster.snapshots().into_iter().for_each(|it| cluster.delete_snapshot(it));
            cluster.assert_only_live_rows();
        }
    }
}

#[test]
fn the_samples_have_every_opcode_that_changes_the_namespace() {
    let all = [0..=4, 7..=9, 13..=16, 22..=33, 40..=40, 43..=48].into_iter().flatten();
    for images in Sample::versions() {
        let found = BTreeSet::from_iter(images[0].later_records().iter().map(|it| it.opcode));
        let missing = Vec::from_iter(all.clone().filter(|opcode| !found.contains(opcode)));
        assert!(missing.is_empty(), "{:?} lacks {missing:?}", images[0].image);
    }
}

#[test]
fn a_segment_in_progress_counts_as_active_until_a_later_image_appears() {
    let images = Sample::of(PLAIN);
    let (copy, _directory) = images[0].copy();
    let (current, segment) =
        (copy.directory.current(), &images[0].directory.segments().unwrap()[0]);
    std::fs::copy(&segment.path, current.join("edits_inprogress_0000000000000000001")).unwrap();
    let mut source = Source::open(&current).unwrap();
    assert!(matches!(source.read(u64::MAX).unwrap(), Found::Edits(_)));
    source.continue_after(segment.last.unwrap());
    assert!(source.is_active());
    let later = &images[2].image.path;
    std::fs::copy(later, current.join(later.file_name().unwrap())).unwrap();
    assert!(!source.is_active());
}

#[test]
fn links_stop_the_following() {
    let image = &Sample::of("obstacles")[0];
    let edits = Vec::from_iter(image.later_records().iter().map(decode));
    let reasons = Vec::from_iter(edits.iter().filter_map(|edit| match &edit.change {
        Change::Unsupported(reason) if edit.coding.is_none() => Some(reason),
        _ => None,
    }));
    assert!(reasons[0].contains("symbolic links"), "{reasons:?}");
    let mut cluster = image.imported();
    cluster.follow(&edits);
    assert!(cluster.record().stopped.unwrap().ends_with(reasons[0]));
}

#[test]
fn a_zone_of_a_real_namenode_arrives_with_its_edit() {
    let image = &Sample::of("obstacles")[0];
    let mut edits = Vec::from_iter(image.later_records().iter().map(decode));
    edits.retain(|edit| matches!(&edit.change, Change::At(path, _) if path == "/zone"));
    let mut cluster = image.imported();
    cluster.follow(&edits);
    let zones = cluster.view().zones(0).unwrap().zones;
    assert_eq!((&*zones[0].path, &*zones[0].key.name), ("/zone", "key"));
}

#[test]
fn the_rehearsal_names_what_a_wrong_edit_has_changed() {
    let sample = Sample::newest(PLAIN);
    let intact = sample.imported();
    let is_closed_with_blocks = |path: &String| {
        let inode = intact.view().find(&intact.caller, path).unwrap().unwrap();
        inode.block_count() > 0 && inode.file().is_some_and(|file| file.lease.is_none())
    };
    let file = intact.tree("/").into_iter().find(is_closed_with_blocks).unwrap();
    let (root, snapshot) = intact.snapshots().remove(0);
    let deleted = metafs_namespace::follow::SnapshotChange::Delete(snapshot.clone());
    let xattr = vec![(parse_name("user.wrong").unwrap(), Some("1".into()))];
    let set = Action::Set;
    for (path, action, expected) in [
        (&file, set(Attribute::Permission(0o1001)), "the mode is \"1001\" in the cluster"),
        (&file, set(Attribute::Replication(9)), "the replication is 9 in the cluster"),
        (&file, set(Attribute::Times { mtime: None, atime: Some(3) }), "the access time is 3"),
        (&file, set(Attribute::XAttrs(xattr)), "user.wrong"),
        (&file, Action::Truncate { length: 0, block: None, time: 0 }, "block 0 is \"missing\""),
        (&file, Action::Append { holder: "x".into(), new_block: true }, "the lease holder"),
        (&file, Action::Delete { time: 0 }, "only the image has it"),
        (&root, set(Attribute::Quotas { names: Some(77), space: None }), "the name quota"),
        (&root, Action::Snapshot { change: deleted, time: Some(0) }, "the list of snapshot ids"),
    ] {
        let (mut cluster, change) = (intact.clone(), Change::At(path.clone(), action));
        cluster.follow(&[Edit { checksum: 0, call: None, change, host: None, coding: None }]);
        let listed = sample.compare(&cluster).errors.listed;
        assert!(listed.iter().any(|it| it.0 == *path && it.1.contains(expected)), "{listed:?}");
        assert!(listed.iter().all(|it| it.0.starts_with(path)), "{listed:?}");
    }
}

#[test]
fn the_rehearsal_compares_large_directories_across_pages() {
    let sample = &Sample::of(PLAIN)[0];
    let mkdir = sample.later_records().into_iter().find(|record| record.opcode == 3).unwrap();
    let Edit { change: Change::At(_, Action::Create(template)), .. } = decode(&mkdir) else {
        panic!("{mkdir:?}");
    };
    let without = |skipped: [u64; 2]| {
        let create = |number: u64| {
            let mut new = template.clone();
            new.id += number;
            let change = Change::At(format!("/{number:04}"), Action::Create(new));
            Edit { checksum: 0, call: None, change, host: None, coding: None }
        };
        let mut cluster = sample.imported();
        cluster.follow(&Vec::from_iter((0..2100).filter(|it| !skipped.contains(it)).map(create)));
        cluster.rows
    };
    let sides: [&dyn Rows; 2] = [&without([5, 1001]), &without([1000, 2099])];
    let report = compare(sides[0], sides[1], -67, &mut drop).unwrap();
    let paths = Vec::from_iter(report.errors.listed.iter().map(|(path, _)| path));
    assert_eq!(paths, ["/0005", "/1000", "/1001", "/2099"]);
    assert_eq!(report.compared, 1 + 2100 - 4);
}

#[test]
fn only_the_top_of_a_snapshot_may_have_another_quota() {
    let with_quota_in_snapshot = |of: &str, bytes| {
        let mut cluster = Cluster::serving(&Sample::of(PLAIN)[1].export().unwrap().0);
        let set = |bytes| Mutation::SetTypeQuota {
            path: of.into(),
            storage_type: StorageType::Disk,
            quota: QuotaChange::Set(bytes),
        };
        let snapshot = SnapshotOp::Create { path: "/".into(), name: "s".into(), schedule: None };
        let allow = SnapshotOp::Allow { path: "/".into() };
        for step in
            [set(bytes), Mutation::Snapshot(allow), Mutation::Snapshot(snapshot), set(1 << 50)]
        {
            cluster.mutate(step).unwrap();
        }
        cluster
    };
    for (of, errors) in [("/", 0), ("/tmp", 1)] {
        let [own, image] = [1 << 40, 1 << 50].map(|bytes| with_quota_in_snapshot(of, bytes));
        let report = compare(&own.rows, &image.rows, -67, &mut drop).unwrap();
        assert_eq!(report.errors.count, errors, "{report:?}");
        assert_eq!(report.expected.contains_key(&Cause::QuotaOfSnapshot), errors == 0);
    }
}
