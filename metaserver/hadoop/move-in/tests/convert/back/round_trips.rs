//! What goes back is what came, and can move in again.

use std::collections::BTreeMap;

use metafs_hdfs_storage::image::{Block, Body, Image, Inode};
use metafs_move_in::back::Written;
use metafs_move_in::rehearsal;
use metafs_namespace::acl::{AclChange, parse_acl_spec};
use metafs_namespace::command::{QuotaChange, RenameMode};
use metafs_namespace::inode::Kind;
use metafs_namespace::move_in::MoveOp;
use metafs_namespace::snapshots::SnapshotOp;
use metafs_namespace::storage_policy::StoragePolicy;
use metafs_namespace::storage_type::StorageType;
use metafs_namespace::xattr::parse_name;
use metafs_namespace::zones::FileKey;
use metafs_namespace::{Format, FsError, Mutation, Op, Rows, Settings, path, read_state};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

use super::{TARGET, serving};
use crate::cluster::Cluster;
use crate::samples::Sample;

pub(super) fn inodes(image: &Image) -> BTreeMap<u64, Inode> {
    let sorted = |mut inode: Inode| {
        inode.xattrs.sort_by_key(|xattr| xattr.name.clone());
        (inode.id, inode)
    };
    image.inodes().unwrap().map(Result::unwrap).map(sorted).collect()
}

/// Goes back and moves in again. Only the snapshots may be missing then.
fn assert_round_trip(cluster: &Cluster, layout: i32) -> Written {
    let (sample, written, _root) = cluster.go_back(layout).unwrap();
    let image = Image::open(&sample.image.path).unwrap();
    let inodes = inodes(&image);
    for (parent, ids) in image.entries().map(Result::unwrap) {
        let name = |id: &u64| Vec::from_iter(inodes[id].name.iter().map(|it| it.cast_signed()));
        assert!(ids.iter().map(name).is_sorted(), "directory {parent}");
    }
    let again = sample.imported();
    let record = again.record();
    assert_eq!(
        (record.txid, record.next_inode),
        (TARGET.txid, read_state(&cluster.rows).unwrap().next_inode)
    );
    let report = rehearsal::compare(&cluster.rows, &again.rows, -67, &mut drop).unwrap();
    assert_eq!(report.errors.count, report.errors.listed.len() as u64);
    for (path, text) in &report.errors.listed {
        assert!(path.contains("/.snapshot/") || text.contains("snapshot ids"), "{path}: {text}");
    }
    assert_eq!(report.compared, written.directories + written.files);
    // A rehearsal ignores the end of an open file.
    let mut open = BTreeMap::new();
    for path in cluster.tree("/") {
        let inode = cluster.view().find(&cluster.caller, &path).unwrap().unwrap();
        if inode.file().is_some_and(|file| file.lease.is_some()) {
            let index = inode.block_count().saturating_sub(1);
            let last = |it: &Cluster| it.rows.block(inode.id, index).unwrap().map(|row| row.block);
            assert_eq!(last(cluster), last(&again), "{path}");
            open.insert(inode.id, path);
        }
    }
    assert_eq!(BTreeMap::from_iter(image.open_files().map(Result::unwrap)), open);
    assert_eq!(written.open_files, open.len() as u64);
    written
}

#[test]
fn an_image_goes_back_with_the_records_that_the_name_node_wrote() {
    for samples in Sample::sets() {
        for sample in &samples[..2] {
            let original = Image::open(&sample.image.path).unwrap();
            let (back, _, root) = sample.imported().go_back(original.layout).unwrap();
            let image = Image::open(&back.image.path).unwrap();
            let mut expected = inodes(&original);
            // A striped file that is open for an append also gets an empty group.
            for inode in expected.values_mut().filter(|it| it.name == b"appended") {
                if let Body::File(file) = &mut inode.body
                    && file.ec_policy.is_some()
                    && file.holder.is_some()
                {
                    let (id, stamp) = (image.info.last_group.unwrap(), image.info.last_stamp);
                    file.blocks.push(Block { id, stamp, length: 0 });
                }
            }
            assert_eq!(inodes(&image), expected);
            let entries = |it: &Image| BTreeMap::from_iter(it.entries().map(Result::unwrap));
            assert_eq!(entries(&image), entries(&original));
            let open = |it: &Image| BTreeMap::from_iter(it.open_files().map(Result::unwrap));
            assert_eq!(open(&image), open(&original));
            let counters = |it: &Image| (it.last_inode, it.info.last_block, it.info.last_stamp);
            assert_eq!(counters(&image), counters(&original));
            metafs_move_in::back::release(root.path()).unwrap();
            assert_eq!(Sample::at(root.path())[0].directory.version, sample.directory.version);
        }
    }
}

#[test]
fn images_with_snapshots_go_back_without_them() {
    for name in ["2.7.7", "2.10.2", "3.1.4", "3.5.0", "whole", "striped"] {
        let sample = Sample::newest(name);
        let cluster = Cluster::serving(&sample.export().unwrap().0);
        assert!(assert_round_trip(&cluster, sample.directory.version.layout).left_out > 0);
    }
}

fn change_randomly(
    cluster: &mut Cluster,
    paths: &[String],
    rng: &mut StdRng,
) -> Result<(), FsError> {
    let path = paths.choose(rng).unwrap().clone();
    let name = ["a", "é", "aé", "az", "~", "日本", "😀", "A"].choose(rng).unwrap();
    let new = path::join(paths.choose(rng).unwrap(), name);
    let quota = QuotaChange::Set(*[0, 1 << 40, 1 << 41, i64::MAX as u64].choose(rng).unwrap());
    let mutation = match rng.random_range(0..20) {
        0..=3 => {
            let permission = rng.random_range(0..=0o1777);
            Mutation::Mkdirs { path: new, permission, unmasked: None, create_parent: true }
        }
        4..=7 => {
            let lengths = &[1 << 20, 1 << 20, 77][rng.random_range(0..=3)..];
            return cluster.write_file(&new, lengths, rng.random_ratio(2, 3));
        }
        8 => Mutation::Rename { src: path, dst: new, mode: RenameMode::Overwrite },
        9 => Mutation::Delete { path, recursive: true },
        10 => Mutation::SetOwner { path, owner: Some(name.to_string()), group: Some("a".into()) },
        11 => Mutation::SetTimes { path, mtime: Some(rng.random()), atime: Some(rng.random()) },
        12 => {
            let user = |number| format!("user:{}{number}:r-x,", name.repeat(20));
            let users = String::from_iter((0..rng.random_range(0..15)).map(user));
            let scope = ["", "default:"].choose(rng).unwrap();
            let entries = parse_acl_spec(&format!("{users}{scope}group:{name}:-w-"), true).unwrap();
            Mutation::ModifyAcl { path, change: AclChange::Modify(entries) }
        }
        13 | 14 => {
            let full = match *["user", "trusted", "raw", "security"].choose(rng).unwrap() {
                "security" => "security.hdfs.unreadable.by.superuser".into(),
                namespace => format!("{namespace}.{name}"),
            };
            let length = if full.starts_with('s') { 0 } else { rng.random_range(0..2000) };
            let (name, value) = (parse_name(&full).unwrap(), vec![0xff; length].into());
            let path = format!("/.reserved/raw{}", path.trim_end_matches('/'));
            Mutation::SetXAttr { path, name, value, create: true, replace: true }
        }
        15 => Mutation::SetQuota { path, namespace: QuotaChange::Set(1 << 20), space: quota },
        16 => {
            let storage_type = *StorageType::ALL.choose(rng).unwrap();
            Mutation::SetTypeQuota { path, storage_type, quota }
        }
        17 => Mutation::SetStoragePolicy {
            path,
            policy: StoragePolicy::ALL.choose(rng).unwrap().id(),
        },
        18 => Mutation::SetReplication { path, replication: rng.random_range(1..=512) },
        _ => {
            cluster.mutate(Mutation::Snapshot(SnapshotOp::Allow { path: path.clone() }))?;
            Mutation::Snapshot(SnapshotOp::Create { path, name: name.to_string(), schedule: None })
        }
    };
    cluster.mutate(mutation).map(drop)
}

#[test]
fn random_namespaces_go_back_and_move_in_again() {
    let mut all = Vec::new();
    for seed in 0..4 {
        // A cluster that has imported an export has inode ids and block ids of 16 digits.
        let mut source = serving();
        source.apply(Op::MoveIn(MoveOp::Finalize)).unwrap();
        let mut cluster = Cluster::following(&source.export_bytes());
        let mut rng = StdRng::seed_from_u64(seed);
        assert!(read_state(&cluster.rows).unwrap().next_inode > 10_u64.pow(15));
        if seed < 2 {
            let keeps = serde_json::from_str(r#"{ "retentionHours": 1 }"#).unwrap();
            let settings = Settings { undelete: Some(keeps), ..Settings::default() };
            cluster.apply(Op::SetSettings(Box::new(settings))).unwrap();
        }
        let mut done = 0;
        for _ in 0..10 {
            let paths = cluster.tree("/");
            done +=
                (0..25).filter(|_| change_randomly(&mut cluster, &paths, &mut rng).is_ok()).count();
        }
        assert!(done > 80, "{done}");
        all.push(assert_round_trip(&cluster, -67));
    }
    assert!(all.iter().any(|it| it.left_out > 0 && it.directory_access_times > 0), "{all:?}");
}

#[test]
fn zones_and_keys_go_back_and_move_in_again_from_format_6_on() {
    let mut cluster = serving();
    let key =
        FileKey { wrapped: vec![1; 16].into(), iv: vec![2; 16].into(), version: "key@0".into() };
    cluster.set_key("/files/one", Kind::File, key.to_xattr().to_vec());
    // Two records of a re-encryption, with and without a time of completion.
    cluster.make_zone("/files", b"\x22\x04\x10\x01\x30\x02");
    cluster.make_zone("/tmp", b"\x22\x02\x10\x01");
    let (sample, _, _root) = cluster.go_back(-67).unwrap();
    let again = sample.imported();
    let (view, zones) = (again.view(), cluster.view().zones(0).unwrap().zones);
    assert_eq!((zones.len(), &view.zones(0).unwrap().zones), (2, &zones));
    for zone in &zones {
        assert_eq!(view.is_being_reencrypted(zone).unwrap(), zone.path == "/tmp");
    }
    let file = view.find(&again.caller, "/files/one").unwrap().unwrap();
    assert_eq!(file.encryption.as_ref().unwrap().file, Some(key));
    let error = sample.export_for(Format::V5).unwrap_err().to_string();
    assert!(error.contains("need format version 6"), "{error}");
}
