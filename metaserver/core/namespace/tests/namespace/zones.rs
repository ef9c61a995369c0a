//! Encryption zones: each file has its own key on every way to it, and no plain text is stored.

use bytes::Bytes;
use metafs_namespace::command::{CreateOptions, IfExists, RenameMode, RestoreAction};
use metafs_namespace::inode::Kind;
use metafs_namespace::settings::{Hours, OnRecovered, TablestoreMode, UndeleteSettings};
use metafs_namespace::snapshots::SnapshotOp;
use metafs_namespace::undelete::Undelete;
use metafs_namespace::xattr::check_supported;
use metafs_namespace::zones::{AES_CTR, Encryption, FileKey, NewKey, ZoneKey, key_xattr};
use metafs_namespace::{CallId, Command, ErrorKind, Format, Mutation, Op, Settings, keys};

use crate::check::{check_rows, reap};
use crate::fs::*;
use crate::{blocks, restore};

pub fn zone_key(name: &str) -> ZoneKey {
    ZoneKey { suite: AES_CTR, name: name.into() }
}

pub fn file_key(name: &str, number: u8) -> FileKey {
    let (wrapped, iv) = (vec![number; 16].into(), vec![!number; 16].into());
    FileKey { wrapped, iv, version: format!("{name}@0") }
}

pub fn encrypted(name: &str, number: Option<u8>) -> Option<Box<Encryption>> {
    Some(Box::new(Encryption { zone: zone_key(name), file: number.map(|it| file_key(name, it)) }))
}

fn create_zone(path: &str, name: &str) -> Mutation {
    Mutation::CreateZone { path: path.into(), key: zone_key(name) }
}

fn create(path: &str, key: Option<(&str, u8)>) -> Mutation {
    let key =
        key.map(|(name, it)| Box::new(NewKey { name: name.into(), file: file_key(name, it) }));
    let options = CreateOptions { if_exists: IfExists::Overwrite, ..options() };
    Mutation::Create {
        path: path.into(),
        options,
        holder: "c".into(),
        host: None,
        key,
        ec_policy: None,
    }
}

fn append(path: &str) -> Mutation {
    Mutation::Append { path: path.into(), holder: "c".into(), create: None, host: None }
}

fn complete(inode: u64, content: &'static str) -> Mutation {
    Mutation::Complete { path: "/any".into(), inode, holder: "c".into(), content: content.into() }
}

fn set_key(path: &str, kind: Kind, value: Bytes) -> Mutation {
    let (path, name) = (format!("/.reserved/raw{path}"), key_xattr(kind));
    Mutation::SetXAttr { path, name, value, create: true, replace: true }
}

fn add_zone(fs: &mut Fs, path: &str, name: &str) {
    fs.must(mkdirs(path));
    fs.must(create_zone(path, name));
}

/// Opens and closes a file. Returns what its writer has learned.
fn write(fs: &mut Fs, open: Mutation) -> Option<Box<Encryption>> {
    let status = fs.must(open).into_opened().unwrap();
    fs.must(complete(status.inode, ""));
    status.encryption
}

/// The zones `/d/z` and `/d/z/inner`, each with a file `f`.
fn with_zones(settings: Settings) -> Fs {
    let mut fs = Fs::formed(Some(Format::V6), settings);
    add_zone(&mut fs, "/d/z", "one");
    add_zone(&mut fs, "/d/z/inner", "two");
    write(&mut fs, create("/d/z/f", Some(("one", 1))));
    write(&mut fs, create("/d/z/inner/f", Some(("two", 2))));
    fs
}

/// What a reader learns. All queries must agree.
#[track_caller]
fn seen(fs: &Fs, path: &str) -> Option<Box<Encryption>> {
    let (view, hdfs, status) = (fs.view(), &fs.hdfs(), fs.status(path).unwrap());
    let (parent, name) = metafs_namespace::path::split(path).unwrap();
    let list = |path| view.list(hdfs, path, None, 100).unwrap().unwrap().entries;
    let entry = list(parent).into_iter().find(|entry| entry.name == name).unwrap();
    assert_eq!(entry.encryption, status.encryption);
    let directory = view.inodes_along(hdfs, parent).unwrap().pop().flatten().unwrap();
    let page = view.page_in(hdfs, (parent, &*directory), "", 100).unwrap();
    assert_eq!(page.entries().find(|it| it.1 == name).unwrap().0.encryption, status.encryption);
    if status.kind == Kind::File {
        assert_eq!(list(path)[0].encryption, status.encryption);
        assert_eq!(view.file_blocks(hdfs, path, 0, 1).unwrap().encryption, status.encryption);
    }
    status.encryption
}

fn listed(fs: &Fs) -> Vec<String> {
    fs.view().zones(0).unwrap().zones.into_iter().map(|zone| zone.path).collect()
}

fn zone_of(fs: &Fs, user: &str, path: &str) -> Option<String> {
    fs.view().zone_of(&fs.settings.caller(user), path).unwrap().map(|zone| zone.path)
}

#[track_caller]
fn refuses(fs: &mut Fs, mutation: Mutation, text: &str) {
    let before = fs.view().totals().unwrap();
    let error = fs.mutate(mutation).unwrap_err();
    assert!(error.message.contains(text), "{error}");
    assert_eq!(fs.view().totals().unwrap(), before);
}

#[test]
fn a_superuser_makes_an_empty_directory_a_zone() {
    let fs = &mut with_zones(Settings::default());
    refuses(fs, create_zone("/x", "one"), "cannot find /x");
    refuses(fs, create_zone("/d", "one"), "for a non-empty directory.");
    refuses(fs, create_zone("/d/z", "one"), "Directory /d/z is already an encryption zone.");
    refuses(fs, create_zone("/d/z/f", "one"), "for a file.");
    refuses(fs, create_zone("/d", ""), "Must specify a key name");
    let denied = fs.as_user("ann", create_zone("/d", "one")).unwrap_err();
    assert!(denied.message.contains("Superuser privilege is required"), "{denied}");
    assert_eq!(listed(fs), ["/d/z", "/d/z/inner"]);
    assert_eq!(zone_of(fs, "ann", "/d"), None);
    assert_eq!(zone_of(fs, "ann", "/d/z/inner/no/such").unwrap(), "/d/z/inner");
    let by_id = format!("/.reserved/.inodes/{}", fs.status("/d/z").unwrap().inode);
    assert_eq!(zone_of(fs, "ann", &format!("{by_id}/f")), Some(by_id));
    let trash = |path| fs.view().trash_root(&fs.settings.caller("ann"), path);
    assert_eq!(["/d/z", "/d/z/inner"].map(trash), ["/user/ann/.Trash", "/d/z/.Trash/ann"]);
}

#[test]
fn the_xattrs_have_the_bytes_of_hdfs() {
    assert_eq!(zone_key("k").to_xattr()[..], b"\x08\x02\x10\x02\x1a\x01k"[..]);
    // Field 4 is the progress of a re-encryption.
    assert_eq!(ZoneKey::from_xattr(b"\x08\x02\x10\x02\x1a\x01k\x22\x00"), Some(zone_key("k")));
    let key = FileKey { wrapped: "w".into(), iv: "i".into(), version: "v".into() };
    assert_eq!(key.to_xattr()[..], b"\x0a\x01w\x12\x01i\x1a\x01v"[..]);
}

#[test]
fn only_normal_paths_show_the_key_of_a_file() {
    let fs = &mut with_zones(Settings::default());
    assert_eq!(seen(fs, "/d"), None);
    assert_eq!(seen(fs, "/d/z"), encrypted("one", None));
    assert_eq!(seen(fs, "/d/z/inner"), encrypted("two", None));
    assert_eq!(seen(fs, "/d/z/inner/f"), encrypted("two", Some(2)));
    for (path, key) in [("/d/z/f", Some(1)), ("/.reserved/raw/d/z/f", None)] {
        assert_eq!(seen(fs, path), encrypted("one", key));
        assert_eq!(write(fs, append(path)), encrypted("one", key));
    }
    assert_eq!(write(fs, create("/d/plain", Some(("one", 3)))), None);
    assert_eq!(write(fs, create("/.reserved/raw/d/z/g", Some(("one", 3)))), encrypted("one", None));
    assert_eq!(seen(fs, "/d/z/g"), encrypted("one", None));
}

#[test]
fn an_overwrite_needs_a_key_of_the_zone_and_its_retry_gets_the_stored_one() {
    let fs = &mut with_zones(Settings::default());
    let mut call = |key| {
        let id = CallId { client: [1; 16], call: 1 };
        let op = Op::AtMostOnce(id, fs.hdfs(), create("/d/z/f", key));
        let logged = keys::encode(&Command { time_ms: 0, op }).unwrap();
        let reply = fs.apply(keys::decode::<Command>(b"", &logged).unwrap().op);
        reply.map(|it| it.into_opened().unwrap().encryption).map_err(|error| error.kind)
    };
    assert_eq!(call(None), Err(ErrorKind::RetryStartFile));
    assert_eq!(call(Some(("two", 3))), Err(ErrorKind::RetryStartFile));
    assert_eq!(call(Some(("one", 4))), Ok(encrypted("one", Some(4))));
    assert_eq!(call(Some(("one", 5))), Ok(encrypted("one", Some(4))));
    assert_eq!(seen(fs, "/d/z/f"), encrypted("one", Some(4)));
    check_rows(&fs.rows);
}

#[test]
fn a_zone_takes_no_plain_text() {
    let fs = &mut with_zones(Settings::default());
    assert_eq!(fs.view().zone_for_write("/d/z/new/g").unwrap(), Some(zone_key("one")));
    refuses(fs, put("/d/z/new/g", "plain"), "cannot be stored inline");
    let open = fs.must(append("/d/z/f")).into_opened().unwrap();
    refuses(fs, complete(open.inode, "plain"), "cannot be stored inline");
    write(fs, create("/.reserved/raw/d/z/g", None));
    refuses(fs, append("/d/z/g"), "has no key");
    let concat = Mutation::Concat { target: "/d/z/g".into(), sources: vec!["/d/z/f".into()] };
    refuses(fs, concat, "concat can not be called for files in an encryption zone.");
}

#[test]
fn a_rename_stays_in_its_zone() {
    let fs = &mut with_zones(Settings::default());
    add_zone(fs, "/y", "one");
    for mode in [RenameMode::Legacy, RenameMode::Overwrite] {
        refuses(fs, rename("/d/z/f", "/f", mode), "/d/z/f can't be moved from an encryption zone.");
        refuses(fs, rename("/y", "/d/z/y", mode), "/y can't be moved into an encryption zone.");
        refuses(fs, rename("/d/z/f", "/y/f", mode), "encryption zone /d/z to encryption zone /y.");
    }
    fs.must(rename("/d/z/f", "/d/z/g", RenameMode::NoReplace));
    fs.must(rename("/d/z", "/z", RenameMode::NoReplace));
    assert_eq!(seen(fs, "/z/g"), encrypted("one", Some(1)));
    assert_eq!(listed(fs), ["/z", "/z/inner", "/y"]);
}

#[test]
fn a_raw_copy_is_readable_and_keeps_its_keys() {
    let fs = &mut Fs::formed(Some(Format::V6), Settings::default());
    let of_file = |path, name, number| set_key(path, Kind::File, file_key(name, number).to_xattr());
    let of_zone = |path, name| set_key(path, Kind::Directory, zone_key(name).to_xattr());
    write(fs, create("/.reserved/raw/z/f", None));
    fs.must(of_file("/z/f", "one", 1));
    assert_eq!(seen(fs, "/z/f"), None);
    refuses(fs, append("/z/f"), "in no encryption zone");
    for mutation in [of_zone("/z", "one"), of_zone("/z", "one"), of_file("/z/f", "one", 1)] {
        fs.must(mutation);
        assert_eq!(seen(fs, "/z/f"), encrypted("one", Some(1)));
    }
    refuses(fs, of_zone("/z", "two"), "cannot change");
    refuses(fs, of_zone("/z/f", "one"), "on a directory");
    refuses(fs, of_file("/z/f", "two", 1), "its encryption zone has the key one");
    refuses(fs, of_file("/z/f", "one", 2), "with another key");
    fs.must(put("/inline", "x"));
    refuses(fs, of_file("/inline", "one", 1), "is stored inline");
    for (path, kind) in [("/z", Kind::Directory), ("/z/f", Kind::File)] {
        refuses(fs, set_key(path, kind, "x".into()), "Could not parse");
        let path = format!("/.reserved/raw{path}");
        refuses(fs, Mutation::RemoveXAttr { path, name: key_xattr(kind) }, "be deleted");
    }
    check_rows(&fs.rows);
}

#[test]
fn from_format_7_on_a_zone_keeps_the_first_date_of_its_key_until_its_xattr_is_set_again() {
    let undelete = Some(UndeleteSettings { retention_hours: Hours::whole(1) });
    let fs = &mut with_zones(Settings { undelete, ..Settings::default() });
    let paths = ["/d", "/d/z", "/d/z/inner"];
    let id = |fs: &Fs, path| fs.status(path).unwrap().inode;
    let dates = |fs: &Fs| paths.map(|path| fs.view().key_date(id(fs, path)).unwrap());
    let ids = [id(fs, "/d"), id(fs, "/d/z/inner")];
    let record = |date| Op::RecordKeyDates(ids.map(|id| (id, date)).into());
    assert!(fs.apply(record(16)).is_err());
    fs.apply(Op::RaiseFormat(Format::V7)).unwrap();
    fs.apply(record(17)).unwrap();
    fs.apply(record(18)).unwrap();
    assert_eq!(dates(fs), [None, None, Some(17)]);

    let mut imported = Fs::formed(Some(Format::V7), Settings::default());
    imported.import(fs);
    assert_eq!(dates(&imported), dates(fs));

    fs.must(delete("/d", true));
    let path = Some("/d/z/inner/f".to_owned());
    let back = Undelete { id: 1, path: path.clone(), target: path, create_parents: true };
    fs.must(Mutation::Undelete(back));
    assert_eq!(dates(fs), [None, None, Some(17)]);

    fs.must(set_key("/d/z/inner", Kind::Directory, zone_key("two").to_xattr()));
    assert_eq!(dates(fs), [None; 3]);
    check_rows(&fs.rows);
}

#[test]
fn from_format_7_on_only_a_closed_empty_file_takes_another_key() {
    let fs = &mut blocks::with_pool();
    fs.apply(Op::RaiseFormat(Format::V7)).unwrap();
    let rekey = |path, name, number| set_key(path, Kind::File, file_key(name, number).to_xattr());
    fs.must(mkdirs("/z"));
    blocks::write(fs, "/z/full", &[10]);
    fs.must(rekey("/z/full", "one", 1));
    fs.must(set_key("/z", Kind::Directory, zone_key("one").to_xattr()));
    write(fs, create("/z/empty", Some(("one", 1))));
    fs.must(create("/z/open", Some(("one", 1))));
    snapshot(fs, "/z");

    for path in ["/z/full", "/z/open"] {
        refuses(fs, rekey(path, "one", 2), "with another key");
    }
    refuses(fs, rekey("/z/empty", "two", 2), "its encryption zone has the key one");
    fs.must(rekey("/z/empty", "one", 2));
    assert_eq!(write(fs, append("/z/empty")), encrypted("one", Some(2)));

    fs.must(Mutation::Truncate { path: "/z/full".into(), length: 0 });
    fs.must(rekey("/z/full", "one", 3));
    assert_eq!(seen(fs, "/z/full"), encrypted("one", Some(3)));
    assert_eq!(seen(fs, "/z/.snapshot/s/full"), encrypted("one", Some(1)));
}

#[test]
fn xattrs_of_an_older_format_mean_nothing_until_they_are_set_again() {
    let fs = &mut Fs::of_format_4();
    let zone = set_key("/z", Kind::Directory, zone_key("one").to_xattr());
    let file = set_key("/z/f", Kind::File, file_key("one", 1).to_xattr());
    for mutation in [put("/z/f", ""), zone.clone(), file.clone()] {
        fs.must(mutation);
    }
    refuses(fs, create_zone("/z", "one"), "An encryption zone");
    let refused = check_supported(&key_xattr(Kind::File), Format::V5).unwrap_err();
    assert_eq!(refused.kind, ErrorKind::Unsupported);
    fs.apply(Op::RaiseFormat(Format::V6)).unwrap();
    assert_eq!(seen(fs, "/z/f"), None);
    fs.must(zone);
    assert_eq!(seen(fs, "/z/f"), encrypted("one", None));
    fs.must(file);
    assert_eq!(seen(fs, "/z/f"), encrypted("one", Some(1)));
}

fn snapshot(fs: &mut Fs, path: &str) {
    fs.must(Mutation::Snapshot(SnapshotOp::Allow { path: path.into() }));
    let create = SnapshotOp::Create { path: path.into(), name: "s".into(), schedule: None };
    fs.must(Mutation::Snapshot(create));
}

#[test]
fn a_snapshot_shows_the_zones_and_keys_of_its_moment() {
    let fs = &mut with_zones(Settings::default());
    fs.must(put("/d/plain", "x"));
    snapshot(fs, "/d");
    write(fs, create("/d/z/f", Some(("one", 3))));
    fs.must(delete("/d/z", true));
    fs.must(delete("/d/plain", false));
    reap(&mut fs.rows, 100);
    fs.must(create_zone("/d", "three"));
    assert_eq!(seen(fs, "/d/.snapshot/s/plain"), None);
    assert_eq!(seen(fs, "/d/.snapshot/s/z/f"), encrypted("one", Some(1)));
    assert_eq!(seen(fs, "/d/.snapshot/s/z/inner/f"), encrypted("two", Some(2)));
    assert_eq!(zone_of(fs, "ann", "/d/.snapshot/s/z/f").unwrap(), "/d/z");
    assert_eq!(listed(fs), ["/d"]);

    add_zone(fs, "/above", "one");
    write(fs, create("/above/r/f", Some(("one", 4))));
    snapshot(fs, "/above/r");
    assert_eq!(seen(fs, "/above/r/.snapshot/s/f"), encrypted("one", Some(4)));
}

#[test]
fn undelete_needs_the_former_key_and_creates_parents_as_zones() {
    let undelete = Some(UndeleteSettings { retention_hours: Hours::whole(1) });
    let fs = &mut with_zones(Settings { undelete, ..Settings::default() });
    let back = |id, path: &str, target: &str| {
        let (path, target) = (Some(path.into()), Some(target.into()));
        Mutation::Undelete(Undelete { id, path, target, create_parents: true })
    };
    fs.must(put("/d/plain", "x"));
    write(fs, create("/d/z/f", Some(("one", 3))));
    fs.must(delete("/d", true));
    assert_eq!(listed(fs), [""; 0]);
    refuses(fs, back(1, "/d/z/f", "/d/z/f"), "with the key one");
    refuses(fs, back(2, "/d/z/inner/f", "/f"), "with the key two");
    fs.must(back(2, "/d/z/inner/f", "/d/z/inner/f"));
    assert_eq!(seen(fs, "/d/z/inner/f"), encrypted("two", Some(2)));
    assert_eq!(listed(fs), ["/d/z", "/d/z/inner"]);
    refuses(fs, back(1, "/d/z/f", "/d/z/inner/g"), "with the key one");
    refuses(fs, back(2, "/d/plain", "/d/z/plain"), "was in no encryption zone");
    fs.must(back(1, "/d/z/f", "/d/z/f"));
    assert_eq!(seen(fs, "/d/z/f"), encrypted("one", Some(1)));
    check_rows(&fs.rows);
}

#[test]
fn a_restore_and_an_import_bring_zones_and_keys() {
    let source = with_zones(Settings::default());
    let mut imported = Fs::formed(Some(Format::V6), Settings::default());
    imported.import(&source);
    let settings = restore::settings(1, TablestoreMode::Recovery, OnRecovered::AsyncUpload);
    let mut restored = Fs::formed(Some(Format::V6), settings);
    let (rows, totals) = restore::backup(&source);
    restore::step(&mut restored, 0, RestoreAction::Begin { afresh: false }).unwrap();
    restore::step(&mut restored, 1, RestoreAction::Fresh(rows)).unwrap();
    restore::step(&mut restored, 2, RestoreAction::Complete(totals)).unwrap();
    for fs in [imported, restored] {
        assert_eq!(listed(&fs), listed(&source));
        assert_eq!(seen(&fs, "/d/z/inner/f"), encrypted("two", Some(2)));
    }
}

#[test]
fn a_step_through_deleted_zones_is_bounded() {
    let fs = &mut Fs::formed(Some(Format::V6), Settings::default());
    (0..150).for_each(|number| add_zone(fs, &format!("/gone/{number}"), "one"));
    add_zone(fs, "/z", "one");
    fs.must(delete("/gone", true));
    let first = fs.view().zones(0).unwrap();
    let second = fs.view().zones(first.next.unwrap()).unwrap();
    assert_eq!((first.zones.len(), second.zones.len(), second.next), (0, 1, None));
    reap(&mut fs.rows, 100);
    assert_eq!(listed(fs), ["/z"]);
    check_rows(&fs.rows);
}
