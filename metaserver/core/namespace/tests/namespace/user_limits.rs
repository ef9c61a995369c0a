//! The limits of one user or directory, and their counts.

use std::collections::BTreeMap;

use metafs_namespace::command::{CreateOptions, IfExists, RenameMode};
use metafs_namespace::inode::Inode;
use metafs_namespace::keys::{self, ACCOUNT_PREFIX, table};
use metafs_namespace::settings::{BackupMode, EventSettings};
use metafs_namespace::snapshots::{SnapshotOp, is_holder};
use metafs_namespace::user_limits::excesses;
use metafs_namespace::{
    Batch, Command, Format, MemoryRows, Mutation, Op, Reply, Settings, read_state,
};

use crate::fs::*;
use crate::wishes::{in_mode, load, set};

/// Compares complete accounts with a count of all rows.
pub fn check_accounts(rows: &MemoryRows) {
    if read_state(rows).unwrap().census != Some(Default::default()) {
        return;
    }
    let (mut stored, mut counted) = (BTreeMap::new(), BTreeMap::<_, [u64; 2]>::new());
    for (key, value) in &rows.rows {
        if let Some(holder) = key.strip_prefix(ACCOUNT_PREFIX) {
            stored.insert(holder.to_vec(), postcard::from_bytes::<[u64; 2]>(&value[1..]).unwrap());
        } else if key[0] == table::OLD && key[9] == table::CONTENT {
            counted.entry([&b"s"[..], &key[1..9]].concat()).or_default()[1] += value.len() as u64;
        } else if key[0] == table::INODE {
            let inode: Inode = keys::decode(key, value).unwrap();
            let Some(file) = inode.file().filter(|_| !is_holder(inode.id)) else { continue };
            let [open, bytes] = counted.entry(format!("u{}", inode.owner).into()).or_default();
            *open += u64::from(file.lease.is_some());
            *bytes += if inode.is_inline() { file.length } else { 0 };
        }
    }
    stored.retain(|_, counts| *counts != [0, 0]);
    counted.retain(|_, counts| *counts != [0, 0]);
    assert_eq!(stored, counted);
}

/// A namespace in which ann and bob own snapshottable directories with their names.
fn with_homes(format: Format, settings: Settings) -> Fs {
    let mut fs = Fs::formed(Some(format), settings);
    for user in ["ann", "bob"] {
        let path = format!("/{user}");
        fs.must(mkdirs(&path));
        fs.must(chown(&path, user));
        fs.must(Mutation::Snapshot(SnapshotOp::Allow { path }));
    }
    fs
}

fn chown(path: &str, owner: &str) -> Mutation {
    Mutation::SetOwner { path: path.into(), owner: Some(owner.into()), group: None }
}

fn create(path: &str) -> Mutation {
    Mutation::Create {
        path: path.into(),
        options: options(),
        holder: "c".into(),
        host: None,
        key: None,
        ec_policy: None,
    }
}

fn append(path: &str) -> Mutation {
    Mutation::Append { path: path.into(), holder: "c".into(), create: None, host: None }
}

fn complete(fs: &Fs, path: &str, content: &'static str) -> Mutation {
    let inode = fs.status(path).unwrap().inode;
    Mutation::Complete { path: path.into(), inode, holder: "c".into(), content: content.into() }
}

fn snapshot(path: &str, name: &str, schedule: Option<&str>) -> Mutation {
    let schedule = schedule.map(Into::into);
    Mutation::Snapshot(SnapshotOp::Create { path: path.into(), name: name.into(), schedule })
}

#[track_caller]
fn bob_may<const N: usize>(fs: &mut Fs, mutations: [Mutation; N]) {
    for mutation in mutations {
        fs.as_user("bob", mutation).unwrap();
    }
}

#[track_caller]
fn bob_fails_with(fs: &mut Fs, mutation: Mutation, text: &str) {
    let message = fs.as_user("bob", mutation).unwrap_err().message;
    assert!(message.contains(text), "{message}");
}

/// Who is above a limit, and whether that one is enforced.
fn above(fs: &Fs) -> Vec<(String, bool)> {
    excesses(&fs.rows, fs.now).unwrap().into_iter().map(|it| (it.holder, it.is_enforced)).collect()
}

#[test]
fn a_user_at_the_limit_of_open_files_can_renew_close_and_delete() {
    let settings = Settings { max_open_files_per_user: Some(2), ..Settings::default() };
    let fs = &mut with_homes(Format::V6, settings);
    bob_may(fs, [create("/bob/a"), create("/bob/b"), put("/bob/closed", "")]);
    let text = "User bob has 2 open files, and the limit is 2 (setting maxOpenFilesPerUser, field \
                spec.limits.maxOpenFilesPerUser)";
    bob_fails_with(fs, create("/bob/c"), text);
    bob_fails_with(fs, append("/bob/closed"), text);
    fs.as_user("ann", create("/ann/a")).unwrap();
    let close = complete(fs, "/bob/a", "");
    bob_may(fs, [Mutation::RenewLease { holder: "c".into() }, close, delete("/bob/b", false)]);
    bob_may(fs, [create("/bob/c"), append("/bob/closed")]);
    assert_eq!(above(fs), []);
    fs.must(append("/bob/a"));
    assert_eq!(above(fs), [("user bob".into(), true)]);
}

#[test]
fn inline_bytes_are_limited_for_an_owner_and_for_the_snapshots_of_a_directory() {
    let settings = Settings { max_inline_bytes_per_user: Some(4), ..Settings::default() };
    let fs = &mut with_homes(Format::V6, settings);
    let options = CreateOptions { if_exists: IfExists::Overwrite, ..options() };
    let replace = Mutation::PutFile { path: "/bob/a".into(), options, content: "5678".into() };
    bob_may(fs, [put("/bob/a", "1234"), replace.clone(), create("/bob/b")]);
    for mutation in [put("/bob/c", "1"), complete(fs, "/bob/b", "1")] {
        bob_fails_with(fs, mutation, "spec.limits.maxInlineBytesPerUser");
    }
    fs.as_user("ann", put("/ann/a", "1234")).unwrap();
    bob_may(fs, [snapshot("/bob", "s", None), replace]);
    bob_fails_with(fs, snapshot("/bob", "t", None), "the snapshots of /bob keep");
    assert_eq!(above(fs), [("directory /bob".into(), true)]);
    bob_may(fs, [Mutation::Snapshot(SnapshotOp::Delete { path: "/bob".into(), name: "s".into() })]);
    fs.apply(Op::MergeSnapshots { max_rows: 100 }).unwrap();
    bob_may(fs, [snapshot("/bob", "t", None)]);
}

#[test]
fn the_limit_of_snapshots_stops_no_schedule_and_no_other_directory() {
    let settings = Settings { max_snapshots_per_directory: Some(1), ..Settings::default() };
    let fs = &mut with_homes(Format::V6, settings);
    bob_may(fs, [snapshot("/bob", "a", None)]);
    let text = "there are already 1 snapshot(s) and the per directory snapshot limit is 1";
    bob_fails_with(fs, snapshot("/bob", "b", None), text);
    fs.as_user("ann", snapshot("/ann", "a", None)).unwrap();
    fs.must(snapshot("/bob", "daily-1", Some("daily")));
    let [own, scheduled] = ["a", "daily-1"].map(|old| {
        let (path, new) = ("/bob".into(), format!("{old}-kept"));
        Mutation::Snapshot(SnapshotOp::Rename { path, old: old.into(), new })
    });
    bob_may(fs, [own]);
    bob_fails_with(fs, scheduled, "spec.limits.maxSnapshotsPerDirectory");
    assert_eq!(above(fs), [("directory /bob".into(), true)]);
}

fn with_events() -> Settings {
    Settings {
        generation: 2,
        events: Some(EventSettings { max_bytes: 1 << 20 }),
        ..Settings::default()
    }
}

fn long_path(end: &str) -> String {
    format!("/bob{}{end}", format!("/{}", "€".repeat(85)).repeat(90))
}

/// Lets bob send small requests with over 1 MiB of events. Returns whether one was refused.
fn flood(fs: &mut Fs) -> bool {
    let path = long_path("");
    fs.must(mkdirs(&path));
    fs.must(chown(&path, "bob"));
    let by_id = format!("/.reserved/.inodes/{}", fs.status(&path).unwrap().inode);
    let error = (0..60).find_map(|mode| fs.as_user("bob", chmod(&by_id, 0o700 + mode)).err());
    error.inspect(|it| assert!(it.message.contains("maxEventBytesPerUser"), "{it}")).is_some()
}

#[test]
fn large_events_stop_only_their_user_for_a_while_and_no_deletion() {
    let fs = &mut with_homes(Format::V6, with_events());
    bob_may(fs, [create("/bob/f")]);
    assert!(flood(fs));
    assert_eq!(above(fs), [("user bob".into(), true)]);
    let close = complete(fs, "/bob/f", "");
    fs.now -= 10_000;
    bob_may(fs, [close, delete("/bob/f", false)]);
    fs.as_user("ann", mkdirs("/ann/d")).unwrap();
    bob_fails_with(fs, mkdirs(&long_path("/d")), "bytes of events");
    fs.now += 600_000;
    bob_may(fs, [mkdirs(&long_path("/d"))]);
}

#[test]
fn above_the_limit_of_events_short_paths_and_the_trash_work() {
    let fs = &mut with_homes(Format::V6, with_events());
    let (file, trash) = (long_path("/f"), format!("/user/bob/.Trash/Current{}", long_path("")));
    for mutation in [mkdirs("/user/bob"), chown("/user/bob", "bob"), put(&file, "")] {
        fs.must(mutation);
    }
    assert!(flood(fs));
    fs.now -= 10_000;
    let moved = format!("{trash}/f");
    bob_may(fs, [put("/bob/f", ""), mkdirs(&trash), rename(&file, &moved, RenameMode::ToTrash)]);
    for dst in [file, format!("{trash}/g")] {
        bob_fails_with(fs, rename(&moved, &dst, RenameMode::ToTrash), "bytes of events");
    }
}

#[test]
fn above_the_limit_events_that_cannot_be_refused_name_their_directory_by_its_id() {
    let (fs, file) = (&mut with_homes(Format::V6, with_events()), long_path("/f"));
    for mutation in [create(&file), chown(&file, "bob"), chown(&long_path(""), "bob")] {
        fs.must(mutation);
    }
    let path_of = |fs: &Fs, op| {
        let mut batch = Batch::new(&fs.rows).unwrap();
        batch.apply(&Command { time_ms: fs.now, op }).unwrap().unwrap();
        batch.take_events()[0].path().to_owned()
    };
    let ops = [complete(fs, &file, ""), delete(&file, false)]
        .map(|mutation| Op::Client(fs.settings.caller("bob"), mutation));
    assert_eq!(ops.clone().map(|op| path_of(fs, op)), [file.as_str(); 2]);
    assert!(flood(fs));
    let by_id = format!("/.reserved/.inodes/{}/f", fs.status(&long_path("")).unwrap().inode);
    assert_eq!(ops.map(|op| path_of(fs, op)), [by_id.as_str(); 2]);
    assert_eq!(path_of(fs, Op::Client(fs.hdfs(), delete(&file, false))), file);
}

#[test]
fn the_trash_is_no_way_around_the_limit_of_events() {
    let fs = &mut with_homes(Format::V6, with_events());
    let (file, trash) = (long_path("/f"), format!("/user/bob/.Trash/Current{}", long_path("")));
    for mutation in [mkdirs(&trash), chown(&trash, "bob"), put(&file, "")] {
        fs.must(mutation);
    }
    assert!(flood(fs));
    fs.now -= 10_000;
    let counted = |fs: &Fs| excesses(&fs.rows, 0).unwrap()[0].used;
    let before = counted(fs);
    let moved = rename(&file, &format!("{trash}/a/b/f"), RenameMode::ToTrash);
    bob_may(fs, [mkdirs(&format!("{trash}/a/b")), moved]);
    assert!(counted(fs) <= before);
}

#[test]
fn large_values_of_extended_attributes_count_as_large_events() {
    let fs = &mut with_homes(Format::V6, with_events());
    let error = (0..100).find_map(|number| {
        let path = format!("/bob/{number}");
        bob_may(fs, [mkdirs(&path)]);
        fs.as_user("bob", set_xattr(&path, "user.a", 16_000)).err()
    });
    assert!(error.unwrap().message.contains("maxEventBytesPerUser"));
    bob_may(fs, [set_xattr("/bob", "user.a", 1000)]);
}

#[test]
fn a_stated_limit_of_events_stops_usual_calls_but_no_deletion_and_no_other_user() {
    let settings = Settings { max_event_bytes_per_user: Some(1000), ..with_events() };
    let (fs, trash) = (&mut with_homes(Format::V6, settings), "/user/bob/.Trash/Current");
    fs.must(mkdirs("/user/bob"));
    fs.must(chown("/user/bob", "bob"));
    bob_may(fs, [create("/bob/f")]);
    let fill = |fs: &mut Fs, parent: &str| {
        let error = (0..20).find_map(|n| fs.as_user("bob", mkdirs(&format!("{parent}/{n}"))).err());
        assert!(error.unwrap().message.contains("maxEventBytesPerUser"));
    };
    fill(fs, "/bob");
    assert_eq!(above(fs), [("user bob".into(), true)]);
    fs.as_user("ann", mkdirs("/ann/d")).unwrap();
    bob_may(fs, [mkdirs(trash)]);
    fill(fs, trash);
    let moved = rename("/bob/0", &format!("{trash}/moved"), RenameMode::ToTrash);
    let close = complete(fs, "/bob/f", "");
    bob_may(fs, [close, moved, delete("/bob/f", false)]);
    fs.now += 2 * 3_600_000;
    bob_may(fs, [mkdirs("/bob/later")]);
}

#[test]
fn a_default_only_warns_after_a_raise_an_import_a_restore_or_the_removal_of_its_setting() {
    let stated = Settings { max_event_bytes_per_user: Some(1 << 20), ..with_events() };
    let source = with_homes(Format::V6, with_events());
    let mut raised = with_homes(Format::V5, with_events());
    raised.apply(Op::RaiseFormat(Format::V6)).unwrap();
    let mut imported = Fs::formed(Some(Format::V6), with_events());
    imported.import(&source);
    let recovery = in_mode(BackupMode::Recovery);
    let mut restored = Fs::formed(Some(Format::V6), recovery);
    load(&mut restored, &source);
    for fs in &mut [raised, imported, restored, with_homes(Format::V6, stated.clone())] {
        set(fs, with_events());
        assert_eq!(fs.apply(Op::Census { max_rows: 100 }), Ok(Reply::Bool(false)));
        assert!(!flood(fs));
        assert_eq!(above(fs), [("user bob".into(), false)]);
        set(fs, stated.clone());
        bob_fails_with(fs, mkdirs(&long_path("/d")), "bytes of events");
    }
}

#[test]
fn a_census_between_writes_ends_with_exact_counts_however_it_is_batched() {
    let path = |number: usize| format!("/{}/{number}", ["ann", "bob"][number % 2]);
    let [mut apart, mut together] = [(); 2].map(|()| {
        let mut fs = with_homes(Format::V5, Settings::default());
        (0..24).for_each(|number| _ = fs.must(put(&path(number), "content")));
        for number in 0..2 {
            fs.must(snapshot(&path(number)[..4], "s", None));
            fs.must(delete(&path(number), false));
        }
        fs.apply(Op::RaiseFormat(Format::V6)).unwrap();
        fs
    });
    let mut ops = Vec::new();
    for step in 0..22 {
        let old = &path(2 + step * 7 % 22);
        let changes = [delete(old, false), append(old), chown(old, "bob")];
        let writes = [changes[step % 3].clone(), put(&path(100 + step), "new")];
        ops.extend(writes.map(|mutation| Op::Client(apart.hdfs(), mutation)));
        ops.push(Op::Census { max_rows: 2 });
    }
    assert!(apart.view().needs_census().unwrap());
    together.apply_all(ops.iter().cloned());
    ops.into_iter().for_each(|op| apart.apply_all([op].into_iter()));
    assert_eq!(apart.rows.rows, together.rows.rows);
    assert!(!apart.view().needs_census().unwrap());
    check_accounts(&apart.rows);
}

#[test]
fn a_limit_of_no_open_file_is_invalid() {
    let settings = Settings { max_open_files_per_user: Some(0), ..Settings::default() };
    assert!(settings.check().unwrap_err().message.starts_with("maxOpenFilesPerUser is 0, but"));
}
