//! What the converter refuses, and how it says so.

use std::fs;

use metafs_hdfs_storage::image::{Body, Image};
use metafs_move_in::convert::ConvertError;

use crate::cluster::Cluster;
use crate::samples::{PLAIN, Sample};

#[track_caller]
fn assert_refused(sample: &Sample, words: &str) {
    let error = sample.export().err().map(|error| error.to_string()).unwrap_or_default();
    assert!(error.contains(words), "{words:?} is not in {error:?}");
}

/// Replaces the last occurrence of `from`.
fn replaced(mut bytes: Vec<u8>, from: &[u8], to: &[u8]) -> Vec<u8> {
    let at = bytes.windows(from.len()).rposition(|window| window == from).unwrap();
    bytes[at..][..to.len()].copy_from_slice(to);
    bytes
}

fn varint(mut number: u64) -> Vec<u8> {
    let mut bytes = Vec::new();
    while number >= 0x80 {
        bytes.push(number as u8 | 0x80);
        number >>= 7;
    }
    [bytes, vec![number as u8]].concat()
}

#[test]
fn a_changed_byte_or_a_missing_digest_is_refused() {
    let (sample, _directory) = Sample::newest(PLAIN).copy();
    fs::write(&sample.image.path, replaced(sample.bytes(), b"three", b"Three")).unwrap();
    assert_refused(&sample, "the image is damaged or cut off: its MD5 digest is");
    fs::remove_file(sample.image.path.with_added_extension("md5")).unwrap();
    assert_refused(&sample, ".md5: No such file");
}

#[test]
fn a_cut_image_is_refused_even_with_its_digest() {
    for name in [PLAIN, "3.1.4"] {
        let (sample, _directory) = Sample::newest(name).copy();
        let bytes = sample.bytes();
        for length in (8..bytes.len()).step_by(37) {
            sample.write(&bytes[..length]);
            assert_refused(&sample, "the image is damaged");
        }
        sample.write(&[]);
        assert_refused(&sample, "this is not an fsimage");
    }
}

#[test]
fn other_codecs_layouts_and_sections_are_named() {
    let (sample, _directory) = Sample::newest("3.1.4").copy();
    let bytes = sample.bytes();
    let layout = |layout: i32| varint(layout.cast_unsigned().into());
    for (from, to, words) in [
        (
            &b"DefaultCodec"[..],
            &b"Zstandard..."[..],
            "compress.Zstandard...\". Set dfs.image.compression",
        ),
        (&layout(-64), &layout(-68), "layout version -68"),
        (&layout(-64), &layout(-60), "layout version -60"),
        (b"CACHE_MANAGER", b"OTHER", "does not know its sections [\"OTHER_MANAGER\"]"),
    ] {
        sample.write(&replaced(bytes.clone(), from, to));
        assert_refused(&sample, words);
    }
}

#[test]
fn inodes_that_form_no_tree_are_refused() {
    let (sample, _directory) = Sample::of(PLAIN)[1].copy();
    let (bytes, image) = (sample.bytes(), Image::open(&sample.image.path).unwrap());
    let inodes: Vec<_> = image.inodes().unwrap().map(Result::unwrap).collect();
    let inode = |name: &str| inodes.iter().find(|inode| inode.name == name.as_bytes()).unwrap();
    let id = |name| varint(inode(name).id);
    let block = |name| match &inode(name).body {
        // The tag of the generation stamp follows.
        Body::File(file) => [varint(file.blocks[0].id), vec![16]].concat(),
        _ => panic!("{name} is no file"),
    };
    // The last place of an id is in the entries of its directory, or else at their start.
    let entries_of = |name| [vec![8], id(name), vec![18]].concat();
    for (from, to, words) in [
        (b"three".to_vec(), b"empty".to_vec(), "has \"empty\" twice"),
        (b"three".to_vec(), b"th/ee".to_vec(), "has the name \"th/ee\""),
        (b"three".to_vec(), b"th\xffee".to_vec(), "/files/th\u{fffd}ee: The name of a file"),
        (block("one"), block("full"), "twice"),
        (
            block("one"),
            varint(image.info.last_block + 1),
            "/files/one: metafs cannot manage blocks",
        ),
        (id("one"), id("cold"), "twice"),
        (id("one"), varint(image.last_inode + 1), "is missing"),
        (entries_of("files"), entries_of("cold"), "has entries, but is no directory"),
    ] {
        sample.write(&replaced(bytes.clone(), &from, &to));
        assert_refused(&sample, words);
    }
    // `/quotas/in` now lists the entries of `/quotas`, and so itself.
    sample.write(&replaced(bytes, &entries_of("quotas"), &entries_of("in")));
    let (export, summary) = sample.export().unwrap();
    assert_eq!(summary.unreachable, 2);
    Cluster::serving(&export).assert_only_live_rows();
}

#[test]
fn an_obstacle_is_refused_with_its_path() {
    let Err(ConvertError::Obstacle { place, .. }) = Sample::newest("obstacles").export() else {
        panic!("it is not refused as an obstacle");
    };
    assert_eq!(place, "/links/link");
}

#[test]
fn a_snapshottable_directory_below_another_one_is_refused() {
    let (sample, _directory) = Sample::newest(PLAIN).copy();
    let image = Image::open(&sample.image.path).unwrap();
    let roots = image.snapshots().unwrap().roots;
    let inodes: Vec<_> = image.inodes().unwrap().map(Result::unwrap).collect();
    let id = |name: &str| inodes.iter().find(|inode| inode.name == name.as_bytes()).unwrap().id;
    let list = |moved| {
        let ids = roots.iter().map(|root| if *root == id("tmp") { moved } else { *root });
        Vec::from_iter(ids.flat_map(varint))
    };
    sample.write(&replaced(sample.bytes(), &list(id("tmp")), &list(id("entered"))));
    assert_refused(&sample, "/s/entered: A directory that allows snapshots cannot be below");
}

#[test]
fn an_unfinished_upgrade_or_the_version_of_another_hdfs_is_refused() {
    let (sample, directory) = Sample::newest(PLAIN).copy();
    let other = Sample { directory: Sample::newest("3.1.4").directory, ..sample.clone() };
    assert_refused(&other, "but VERSION has another one");
    fs::create_dir(directory.path().join("previous")).unwrap();
    assert_refused(&sample, "previous: An upgrade of HDFS is not finalized");
}

#[test]
fn the_check_refuses_what_only_the_conversion_finds_and_names_the_path() {
    let (sample, _directory) = Sample::of(PLAIN)[1].copy();
    sample.write(&replaced(sample.bytes(), b"three", b"empty"));
    let survey = metafs_move_in::check::Survey::at(&sample.image.path, &mut drop).unwrap();
    let examples = &survey.findings.obstacles[0].examples;
    assert_eq!(*examples, ["/files: the directory has \"empty\" twice"]);
}

#[test]
fn a_block_size_of_zero_becomes_one_as_in_a_namenode() {
    let (sample, _directory) = Sample::of(PLAIN)[1].copy();
    let last_size = || {
        let image = Image::open(&sample.image.path).unwrap();
        let sizes = image.inodes().unwrap().filter_map(|inode| match inode.unwrap().body {
            Body::File(file) => Some(file.block_size),
            _ => None,
        });
        sizes.last().unwrap()
    };
    // The size is between its own tag and that of the permission.
    let field = |size: Vec<u8>| [vec![32], size, vec![41]].concat();
    let size = varint(last_size());
    let zero = size.iter().map(|byte| byte & 0x80).collect();
    sample.write(&replaced(sample.bytes(), &field(size), &field(zero)));
    assert_eq!(last_size(), 1);
    sample.export().unwrap();
}
