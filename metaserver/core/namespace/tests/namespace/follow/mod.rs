//! Edits of a NameNode: their order, what stops the following, and the calls that clients repeat.
//!
//! The tests of `metafs-move-in` compare the results with those of real NameNodes.

mod random;

use metafs_namespace::block_ids::Counters;
use metafs_namespace::blocks::{Block, LAST_RESERVED_BLOCK, RECOVERY_HOLDER, Recovery};
use metafs_namespace::command::RenameMode;
use metafs_namespace::export::{Header, Importer, Writer};
use metafs_namespace::follow::*;
use metafs_namespace::inode::{Kind, ROOT};
use metafs_namespace::move_in::{MoveIn, MoveOp, Seal};
use metafs_namespace::zones::key_xattr;
use metafs_namespace::{CallId, Format, Mutation, Op, Reply, Settings, keys};

use crate::fs::*;
use crate::zones::{encrypted, file_key, zone_key};

/// The transaction of the image.
const IMAGE: u64 = 10;
const BLOCK_SIZE: u64 = 100;

/// A cluster that has imported the image of an empty HDFS.
fn following() -> Fs {
    let mut fs = Fs::formed(Some(Format::V5), Settings::default());
    let header =
        Header { settings: None, time_ms: 0, directories: 1, files: 0, length: 0, next_inode: 0 };
    let mut export = Writer::new(Format::V5, &header).unwrap();
    let record = keys::encode(&MoveIn::at_image(IMAGE, ROOT + 1)).unwrap();
    export.push(keys::BLOCK_POOL_KEY, &keys::encode(&block_pool()).unwrap()).unwrap();
    export.push(keys::MOVE_IN_KEY, &record).unwrap();
    export.push(&keys::inode(ROOT), &fs.rows.rows[&keys::inode(ROOT)]).unwrap();
    let mut importer = Importer::new(Format::V5, usize::MAX);
    importer.push(&export.finish().unwrap()).unwrap();
    fs.apply(Op::Import(importer.finish().unwrap())).unwrap();
    fs
}

fn record(fs: &Fs) -> MoveIn {
    fs.view().move_in().unwrap().unwrap()
}

fn batch(first_txid: u64, edits: &[Edit]) -> Op {
    let namespace_id = block_pool().namespace_id;
    Op::Follow(Edits { namespace_id, first_txid, edits: edits.to_vec(), ..Edits::default() })
}

/// Applies the next edits, which must fit.
#[track_caller]
fn follow(fs: &mut Fs, edits: &[Edit]) {
    fs.apply(batch(record(fs).txid + 1, edits)).unwrap();
    assert_eq!(record(fs).stopped, None);
}

fn at(path: &str, action: Action) -> Edit {
    Edit {
        checksum: 1,
        call: None,
        change: Change::At(path.into(), action),
        host: None,
        coding: None,
    }
}

fn new_inode(number: u64, file: Option<NewFile>) -> Action {
    Action::Create(Box::new(NewInode {
        id: ROOT + number,
        owner: "ann".into(),
        group: "staff".into(),
        permission: 0o700,
        mtime: 5000,
        atime: 0,
        acl: Vec::new(),
        xattrs: Vec::new(),
        storage_policy: 0,
        file,
    }))
}

fn new_file(number: u64) -> Action {
    let holder = "writer".into();
    new_inode(
        number,
        Some(NewFile { replication: 2, block_size: BLOCK_SIZE, holder, overwrites: true }),
    )
}

fn block(number: u64, length: u64) -> Block {
    Block { id: LAST_RESERVED_BLOCK + number, generation_stamp: 2000 + number, length }
}

fn close(blocks: &[Block]) -> Action {
    Action::Close { blocks: blocks.to_vec(), mtime: 6000, atime: 0 }
}

fn snapshot(change: SnapshotChange) -> Action {
    Action::Snapshot { change, time: Some(7000) }
}

fn take_over(fs: &mut Fs) -> Result<Reply, metafs_namespace::FsError> {
    let seal = Seal::Directories { txid: record(fs).txid };
    let seal = MoveOp::Seal { name_node: "nn".into(), seal, configured: Default::default() };
    fs.apply(Op::MoveIn(seal)).unwrap();
    fs.apply(Op::MoveIn(MoveOp::TakeOver { reported: Counters::default() }))
}

#[test]
fn repeats_are_skipped_and_a_gap_stops_until_it_is_filled() {
    let mut fs = following();
    let edits = [1, 2, 3].map(|number| at(&format!("/{number}"), new_inode(number, None)));
    fs.apply(batch(IMAGE + 3, &edits[2..])).unwrap();
    assert!(record(&fs).stopped.unwrap().starts_with("The edits 11 to 12 are missing"));
    assert_eq!((record(&fs).txid, fs.status("/3")), (IMAGE, None));
    for count in [1, 1, 3, 2] {
        fs.apply(batch(IMAGE + 1, &edits[..count])).unwrap();
        assert_eq!(record(&fs).stopped, None);
    }
    assert_eq!((record(&fs).txid, fs.status("/").unwrap().children), (IMAGE + 3, 3));
    let status = fs.status("/3").unwrap();
    assert_eq!((status.inode, status.mtime, &*status.owner), (ROOT + 3, 5000, "ann"));
}

#[test]
fn another_checksum_stops_the_following_for_good() {
    let mut fs = following();
    let (first, second) = (at("/a", new_inode(1, None)), at("/b", new_inode(2, None)));
    follow(&mut fs, std::slice::from_ref(&first));
    for checksum in [2, 1] {
        fs.apply(batch(IMAGE + 1, &[Edit { checksum, ..first.clone() }, second.clone()])).unwrap();
        assert!(record(&fs).stopped.unwrap().contains("different edits with the id 11"));
        assert_eq!(fs.status("/b"), None);
    }
    assert!(take_over(&mut fs).unwrap_err().message.contains("different edits"));
}

#[test]
fn an_edit_that_does_not_fit_stops_after_those_before_it() {
    let mut fs = following();
    let edits = [at("/a", new_inode(1, None)), at("/x/y", new_file(2)), at("/b", new_file(3))];
    fs.apply(batch(IMAGE + 1, &edits)).unwrap();
    let reason = "The edit 12 of /x/y cannot be applied: the directory above /x/y does not exist";
    assert_eq!((record(&fs).txid, record(&fs).stopped), (IMAGE + 1, Some(reason.into())));
    assert_eq!(fs.status("/").unwrap().children, 1);
    assert!(take_over(&mut fs).unwrap_err().message.contains(reason));
}

#[test]
fn edits_of_another_hdfs_and_edits_after_the_takeover_are_refused() {
    let mut fs = following();
    let edits = vec![at("/a", new_inode(1, None))];
    let other =
        Edits { namespace_id: 8, first_txid: IMAGE + 1, edits: edits.clone(), ..Edits::default() };
    assert!(fs.apply(Op::Follow(other)).unwrap_err().message.contains("another HDFS"));
    take_over(&mut fs).unwrap();
    assert!(fs.apply(batch(IMAGE + 1, &edits)).unwrap_err().message.contains("has taken over"));
    assert_eq!(fs.status("/a"), None);
}

#[test]
fn a_call_that_hdfs_has_applied_gets_its_reply_after_the_takeover() {
    let mut fs = following();
    let call = |call| CallId { client: [3; 16], call };
    let renamed = Action::Rename { to: "/g".into(), enters: true, time: 5 };
    let edits = [(1, at("/f", new_file(1))), (2, at("/f", renamed))];
    follow(&mut fs, &edits.map(|(id, edit)| Edit { call: Some(call(id)), ..edit }));
    take_over(&mut fs).unwrap();
    let create = Mutation::Create {
        path: "/f".into(),
        options: options(),
        holder: "writer".into(),
        host: None,
        key: None,
        ec_policy: None,
    };
    let opened = fs.apply(Op::AtMostOnce(call(1), fs.hdfs(), create)).unwrap().into_opened();
    assert_eq!((opened.unwrap().inode, fs.status("/f")), (ROOT + 1, None));
    let retry = |id| {
        Op::AtMostOnce(
            call(id),
            Settings::default().caller("hdfs"),
            rename("/f", "/g", RenameMode::Legacy),
        )
    };
    assert_eq!([2, 3].map(|id| fs.apply(retry(id)).unwrap()), [true, false].map(Reply::Bool));
}

#[test]
fn quotas_and_permissions_do_not_limit_edits() {
    let mut fs = following();
    let quotas = Action::Set(Attribute::Quotas { names: Some(1), space: Some(1) });
    follow(
        &mut fs,
        &[
            at("/d", new_inode(1, None)),
            at("/d", quotas),
            at("/d", Action::Set(Attribute::Permission(0))),
            at("/f", new_file(2)),
            at("/f", Action::AddBlock { previous: None, block: block(1, 0) }),
            at("/f", Action::Rename { to: "/d".into(), enters: true, time: 5 }),
            at("/.reserved/raw/d/f", Action::Set(Attribute::Replication(5))),
        ],
    );
    let summary = fs.view().content_summary(&fs.hdfs(), "/d").unwrap();
    assert_eq!((summary.files, summary.space_consumed), (1, 5 * BLOCK_SIZE));
    let pool = fs.view().block_pool().unwrap().unwrap();
    assert_eq!((pool.last_block, pool.last_generation_stamp), (block(1, 0).id, 2001));
}

#[test]
fn recoveries_that_hdfs_has_begun_wait_for_the_leader() {
    let mut fs = following();
    follow(
        &mut fs,
        &[
            at("/lost", new_file(1)),
            at("/lost", Action::AddBlock { previous: None, block: block(1, 0) }),
            at("/lost", Action::Recover),
            at("/cut", new_file(2)),
            at("/cut", close(&[block(2, 80)])),
            at("/", snapshot(SnapshotChange::Allow)),
            at("/", snapshot(SnapshotChange::Create("s".into()))),
            at("/cut", Action::Truncate { length: 30, block: Some(block(3, 80)), time: 5 }),
        ],
    );
    assert_eq!(fs.view().recovering_files(9).unwrap(), [ROOT + 1, ROOT + 2]);
    let end = |number| fs.view().file_end(ROOT + number).unwrap().unwrap();
    assert_eq!(&*end(1).file.lease.unwrap().holder, RECOVERY_HOLDER);
    let (lost, cut) = (end(1).last.unwrap(), end(2).last.unwrap());
    let due = |truncates| Some(Recovery { stamp: None, truncates });
    assert_eq!((lost.recovery, lost.has_unknown_pipeline), (due(false), true));
    assert_eq!(
        (cut.block, cut.recovery, cut.copy_of()),
        (block(3, 30), due(true), Some(block(2, 80)))
    );
    assert_eq!(fs.status("/.snapshot/s/cut").unwrap().length, 80);
}

#[test]
fn snapshots_grow_with_an_open_file_unless_hdfs_captures_it() {
    let read = Attribute::Times { mtime: None, atime: Some(9) };
    for (capture, set, expected) in [
        (Capture::AtChange, None, [30, 150, 150]),
        (Capture::AtOnce, None, [30, 30, 100]),
        (Capture::AtChange, Some(read.clone()), [30, 100, 100]),
        (Capture::NotAtRead, Some(read), [30, 150, 150]),
        // It has this replication already.
        (Capture::NotAtRead, Some(Attribute::Replication(2)), [30, 100, 100]),
    ] {
        let mut fs = following();
        let take = |name: &str| at("/", snapshot(SnapshotChange::Create(name.into())));
        let next = Action::AddBlock { previous: Some(block(1, 100)), block: block(2, 0) };
        let edits = vec![
            at("/", snapshot(SnapshotChange::Allow)),
            at("/d", new_inode(1, None)),
            at("/d/f", new_file(2)),
            at("/d/f", close(&[block(1, 30)])),
            take("closed"),
            at("/d/f", Action::Append { holder: "writer".into(), new_block: false }),
            take("open"),
            at("/d/f", next),
            take("later"),
            set.map_or(at("/x", new_inode(3, None)), |set| at("/d/f", Action::Set(set))),
            at("/d", Action::Rename { to: "/e".into(), enters: false, time: 5 }),
            at("/e/f", close(&[block(1, 100), block(2, 50)])),
            at("/e", Action::Delete { time: 6 }),
        ];
        let (namespace_id, first_txid) = (block_pool().namespace_id, IMAGE + 1);
        let edits = Edits { namespace_id, first_txid, known_txid: 0, capture, edits };
        fs.apply(Op::Follow(edits)).unwrap();
        crate::check::reap(&mut fs.rows, 50);
        for (name, length) in ["closed", "open", "later"].into_iter().zip(expected) {
            let (view, top) = (fs.view(), format!("/.snapshot/{name}"));
            let found = view.file_blocks(&fs.hdfs(), &format!("{top}/d/f"), 0, u64::MAX).unwrap();
            let in_blocks: u64 = found.blocks.iter().map(|(_, row)| row.block.length).sum();
            let counted = view.content_summary(&fs.hdfs(), &top).unwrap().length;
            assert_eq!([found.length, counted], [length; 2], "{name}, {capture:?}");
            assert!(in_blocks >= length, "{name}, {capture:?}");
        }
    }
}

#[test]
fn a_repeated_edit_is_no_sign_of_a_working_follower() {
    let (mut fs, edits) = (following(), [at("/d", new_inode(1, None))]);
    follow(&mut fs, &edits);
    let followed = record(&fs).followed_ms;
    fs.now += 1000;
    fs.apply(batch(IMAGE + 1, &edits)).unwrap();
    assert_eq!(record(&fs).followed_ms, followed);
    fs.apply(batch(0, &[])).unwrap();
    assert!(record(&fs).followed_ms > followed);
}

#[test]
fn edits_bring_zones_and_keys_from_format_6_on() {
    let set = |path, kind, value| {
        at(path, Action::Set(Attribute::XAttrs(vec![(key_xattr(kind), Some(value))])))
    };
    let Action::Create(mut file) = new_file(2) else { unreachable!() };
    file.xattrs.push((key_xattr(Kind::File), file_key("one", 1).to_xattr()));
    let edits = [
        at("/z", new_inode(1, None)),
        set("/z", Kind::Directory, zone_key("one").to_xattr()),
        at("/z/f", Action::Create(file)),
    ];
    let mut fs = following();
    let refused = fs.apply(batch(IMAGE + 1, &edits)).unwrap_err();
    assert!(refused.message.contains("An encryption zone"), "{refused}");
    fs.apply(Op::RaiseFormat(Format::V6)).unwrap();
    follow(&mut fs, &edits);
    assert_eq!(fs.status("/z/f").unwrap().encryption, encrypted("one", Some(1)));
    assert_eq!(fs.view().zones(0).unwrap().zones[0].path, "/z");
    follow(&mut fs, &[set("/z/f", Kind::File, file_key("one", 2).to_xattr())]);
    assert_eq!(fs.status("/z/f").unwrap().encryption, encrypted("one", Some(2)));
}
