//! The verification, the seal, and the files that are there already.

use std::collections::BTreeMap;
use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::{Path, PathBuf};

use metafs_hdfs_storage::directory::NameDirectory;
use metafs_hdfs_storage::seal::Locked;
use metafs_move_in::back::{self, BackError, Image, Target};
use metafs_namespace::blocks::BlockPool;
use metafs_namespace::command::RenameMode;
use metafs_namespace::snapshots::SnapshotOp;
use metafs_namespace::{Mutation, keys};

use super::{TARGET, serving, write};
use crate::cluster::Cluster;
use crate::samples::{PLAIN, Sample};

fn files(root: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let entries = root.join("current").read_dir().unwrap().map(Result::unwrap);
    entries.map(|entry| (entry.file_name().into(), fs::read(entry.path()).unwrap())).collect()
}

fn image_of(cluster: &Cluster, layout: i32) -> Vec<u8> {
    let (sample, _, _root) = cluster.go_back(layout).unwrap();
    sample.bytes()
}

fn layout(root: &Path) -> i32 {
    NameDirectory::open(root).unwrap().version.layout
}

#[test]
fn only_a_release_takes_the_seal_off() {
    let cluster = serving();
    let (sample, _, root) = cluster.go_back(-64).unwrap();
    let (root, pool_id) = (root.path(), cluster.view().block_pool().unwrap().unwrap().pool_id);
    let sealed = Image { txid: TARGET.txid, pool_id, is_sealed: true };
    let lock = Locked::new(&sample.directory).unwrap();
    assert!(lock.unseal("nn").is_err() && lock.seal("nn").is_err());
    drop(lock);
    assert_eq!((back::inspect(root).unwrap(), layout(root)), (sealed.clone(), i32::MIN));
    for new in [7, 8] {
        assert_eq!(back::mark(root, new).unwrap(), 7);
        assert_eq!((back::inspect(root).unwrap(), layout(root)), (sealed.clone(), i32::MIN));
    }
    for _ in 0..2 {
        back::release(root).unwrap();
        let released = Image { is_sealed: false, ..sealed.clone() };
        assert_eq!((back::inspect(root).unwrap(), layout(root)), (released, -64));
        assert_eq!(back::mark(root, 9).unwrap(), 7);
    }
    // Nor does it take off the seal of an old NameNode.
    let (old, root) = Sample::newest(PLAIN).copy();
    Locked::new(&old.directory).unwrap().seal("nn").unwrap();
    assert!(back::release(root.path()).is_err() && layout(root.path()) == i32::MIN);
}

#[test]
fn an_image_that_changes_after_its_verification_is_noticed() {
    let (sample, _, root) = serving().go_back(-67).unwrap();
    let mut bytes = sample.bytes();
    bytes[100] ^= 1;
    fs::write(&sample.image.path, &bytes).unwrap();
    assert!(back::inspect(root.path()).unwrap_err().to_string().contains("MD5 digest"));
    sample.write(&bytes);
    assert!(back::inspect(root.path()).unwrap_err().to_string().contains("have changed"));
}

#[test]
fn the_verification_notices_a_wrong_image() {
    let right = serving();
    let changed = |mutation: Mutation| {
        let mut cluster = right.clone();
        cluster.mutate(mutation).unwrap();
        image_of(&cluster, -67)
    };
    let (path, dst) = (String::from("/files/one"), String::from("/tmp/one"));
    let bytes = image_of(&right, -67);
    let mut other_path = bytes.clone();
    other_path[bytes.windows(9).position(|it| it == b"/open/log").unwrap() + 8] = b'x';
    let snapshots = Mutation::Snapshot(SnapshotOp::Allow { path: "/tmp".into() });
    let rename = Mutation::Rename { src: path.clone(), dst, mode: RenameMode::NoReplace };
    for (wrong, expected) in [
        (changed(Mutation::SetPermission { path, permission: 0o666 }), "an inode is"),
        (changed(rename), "a directory with its entries is"),
        (changed(snapshots), "the record of the snapshots is"),
        (other_path, "an open file is"),
        (image_of(&right, -66), "VERSION is"),
    ] {
        let root = tempfile::tempdir().unwrap();
        // The digest is checked first. So this is as if the writer had made the mistake.
        let mut replace = |step: String| {
            if step.ends_with("MiB of the image") {
                let sample = Sample::at(root.path()).remove(0);
                fs::remove_file(&sample.image.path).unwrap();
                sample.write(&wrong);
            }
        };
        let scratch = std::env::temp_dir();
        match back::write(&right.export(), TARGET, root.path(), &scratch, &mut replace) {
            Err(BackError::Differs(text)) => assert!(text.starts_with(expected), "{text}"),
            other => panic!("{expected}: {other:?}"),
        }
        assert!(back::inspect(root.path()).is_err() && back::release(root.path()).is_err());
        assert_eq!(layout(root.path()), i32::MIN);
    }
}

#[test]
fn a_write_can_be_interrupted_at_each_step_and_repeated() {
    let (export, scratch) = (serving().export(), std::env::temp_dir());
    let (root, mut steps) = (tempfile::tempdir().unwrap(), 0);
    let root = &root.path().join("new/name");
    back::write(&export, TARGET, root, &scratch, &mut |_| steps += 1).unwrap();
    let expected = files(root);
    assert!(steps >= 4 && expected.len() == 4, "{steps} {:?}", expected.keys());
    let former = Target { txid: 5, ..TARGET };
    for last in 0..steps {
        write(&export, former, root).unwrap();
        let mut done = 0..;
        let mut interrupt = |_| {
            if done.next() == Some(last) {
                resume_unwind(Box::new(()));
            }
        };
        let attempt = || back::write(&export, TARGET, root, &scratch, &mut interrupt);
        assert!(catch_unwind(AssertUnwindSafe(attempt)).is_err());
        assert_eq!(layout(root), i32::MIN);
        assert!(!back::inspect(root).is_ok_and(|image| image.txid != former.txid));
        write(&export, TARGET, root).unwrap();
        assert!(files(root) == expected, "after step {last}");
    }
    // It was interrupted before its first file was complete.
    fs::remove_dir_all(root).unwrap();
    fs::create_dir_all(root.join("current")).unwrap();
    fs::write(root.join("current/VERSION.metafs"), "#Wri").unwrap();
    write(&export, TARGET, root).unwrap();
    assert!(files(root) == expected);
}

#[test]
fn nothing_but_a_sealed_attempt_for_the_same_pool_is_overwritten() {
    let cluster = serving();
    let assert_kept = |cluster: &Cluster, root: &Path, expected: &str| {
        let before = files(root);
        let text = write(&cluster.export(), TARGET, root).unwrap_err().to_string();
        assert!(text.contains(expected) && files(root) == before, "{text}");
    };
    let (old, root) = Sample::newest(PLAIN).copy();
    assert_kept(&cluster, root.path(), "belongs to a NameNode");
    Locked::new(&old.directory).unwrap().seal("nn").unwrap();
    assert_kept(&cluster, root.path(), "belongs to a NameNode");
    fs::remove_file(root.path().join("current/VERSION")).unwrap();
    assert_kept(&cluster, root.path(), "current/fsimage_");

    let (_, _, root) = cluster.go_back(-67).unwrap();
    for name in ["notes", "current/edits_inprogress_1"] {
        fs::write(root.path().join(name), "").unwrap();
        assert!(back::check_directory(root.path()).is_err());
        assert_kept(&cluster, root.path(), name);
        fs::remove_file(root.path().join(name)).unwrap();
    }
    back::check_directory(root.path()).unwrap();
    let (mut other, pool) = (cluster.clone(), cluster.view().block_pool().unwrap().unwrap());
    let pool = BlockPool { pool_id: "BP-2".into(), cluster_id: " a:b\\é😀\n".into(), ..pool };
    other.rows.rows.insert(keys::BLOCK_POOL_KEY.to_vec(), keys::encode(&pool).unwrap());
    assert_eq!(other.go_back(-67).unwrap().0.directory.version.cluster_id, pool.cluster_id);
    assert_kept(&other, root.path(), "another block pool");
    back::release(root.path()).unwrap();
    assert_kept(&cluster, root.path(), "belongs to a NameNode");
}
