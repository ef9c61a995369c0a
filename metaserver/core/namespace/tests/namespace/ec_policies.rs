//! The table of erasure coding policies, and the policies of directories and new files.

use metafs_namespace::command::{CreateOptions, RenameMode};
use metafs_namespace::erasure_coding::{NewPolicy, PolicyState, TableChange, policy_xattr};
use metafs_namespace::events::Event;
use metafs_namespace::settings::EventSettings;
use metafs_namespace::snapshots::SnapshotOp;
use metafs_namespace::{Batch, CallId, Command, ErrorKind, Format, Mutation, Op, Settings};

use crate::fs::*;
use crate::restore::restored;

const RS: &str = "RS-6-3-1024k";
const OWN: &str = "RS-LEGACY-4-2-64k";

fn set(path: &str, name: Option<&str>) -> Mutation {
    Mutation::SetEcPolicy { path: path.into(), policy: name.map(Into::into) }
}

fn change(change: TableChange) -> Mutation {
    Mutation::ChangeEcPolicies(Box::new(change))
}

fn add(codec: &str, data: u32, parity: u32, cell: u32) -> Mutation {
    let (codec, options) = (codec.into(), Vec::new());
    change(TableChange::Add(NewPolicy { codec, data, parity, cell, options }))
}

fn create(path: &str, ec_policy: Option<u8>) -> Mutation {
    let options = CreateOptions { block_size: 64 << 10, ..options() };
    Mutation::Create {
        path: path.into(),
        options,
        holder: "c".into(),
        host: None,
        key: None,
        ec_policy,
    }
}

/// `/e` has the policy [`OWN`], whose id is 64.
fn with_policy() -> Fs {
    let events = Some(EventSettings { max_bytes: 1 << 20 });
    let mut fs = Fs::formed(Some(Format::V6), Settings { events, ..Settings::default() });
    fs.must(mkdirs("/e/a/b"));
    fs.must(add("rs-legacy", 4, 2, 64 << 10));
    fs.must(change(TableChange::Enable(OWN.into())));
    fs.must(set("/e", Some(OWN)));
    fs
}

/// The id of the policy, on which all queries must agree.
fn shown(fs: &Fs, path: &str) -> Option<u8> {
    let (view, hdfs) = (fs.view(), fs.hdfs());
    let policy = view.ec_policy_at(&hdfs, path).unwrap();
    let (parent, name) = metafs_namespace::path::split(path).unwrap();
    let listed = view.list(&hdfs, parent, None, 10).unwrap().unwrap().entries;
    let others = [
        fs.status(path).unwrap().ec_policy,
        listed.iter().find(|entry| entry.name == name).unwrap().ec_policy,
        view.content_summary(&hdfs, path).unwrap().scheme.and_then(|it| it.policy()),
        view.inodes_along(&hdfs, path).unwrap().pop().flatten().unwrap().ec_policy(),
    ];
    assert_eq!(others, [policy; 4], "{path}");
    policy.map(|policy| policy.id())
}

#[test]
fn directories_inherit_the_nearest_policy_and_files_keep_their_first() {
    let mut fs = with_policy();
    fs.must(create("/e/a/new/f", None));
    fs.must(put("/e/inline", "x"));
    assert_eq!(fs.status("/e/a/new/f").unwrap().replication, 1);
    assert_eq!(["/e/a/b", "/e/inline"].map(|path| shown(&fs, path)), [Some(64), None]);
    fs.must(set("/e/a", Some("Replication")));
    fs.must(create("/e/a/g", None));
    assert_eq!(["/e/a/b", "/e/a/g"].map(|path| shown(&fs, path)), [None; 2]);
    fs.must(set("/e/a", None));
    assert_eq!(fs.mutate(set("/e/a", None)).unwrap_err().kind, ErrorKind::NoEcPolicySet);
    assert_eq!(["/e/a/b", "/e/a/g"].map(|path| shown(&fs, path)), [Some(64), None]);
    fs.must(rename("/e/a", "/a", RenameMode::NoReplace));
    assert_eq!(["/a/new", "/a/new/f"].map(|path| shown(&fs, path)), [None, Some(64)]);
}

#[test]
fn a_removed_policy_cannot_be_chosen_but_stays_on_directories_and_in_retries() {
    let mut fs = with_policy();
    let call =
        Op::AtMostOnce(CallId { client: [1; 16], call: 1 }, fs.hdfs(), create("/f", Some(64)));
    let reply = fs.apply(call.clone()).unwrap();
    assert_eq!(reply.clone().into_opened().unwrap().ec_policy.unwrap().to_string(), OWN);
    fs.must(change(TableChange::Remove(OWN.into())));
    fs.must(change(TableChange::Disable(OWN.into())));
    assert_eq!(fs.view().ec_policies().unwrap().named(OWN).unwrap().state, PolicyState::Removed);
    assert_eq!(fs.apply(call), Ok(reply));
    for refused in [create("/g", Some(64)), set("/", Some(OWN))] {
        assert!(fs.mutate(refused).unwrap_err().message.contains("policies: [RS-6-3-1024k]"));
    }
    fs.must(create("/e/f", None));
    fs.must(create("/e/g", Some(0)));
    assert_eq!(["/e/f", "/e/g"].map(|path| shown(&fs, path)), [Some(64), None]);
}

#[test]
fn only_a_striped_file_ignores_an_invalid_replication() {
    let mut fs = with_policy();
    let [striped, replicated] = [create("/e/f", None), create("/e/g", Some(0))].map(|mut it| {
        if let Mutation::Create { options, .. } = &mut it {
            options.replication = 0;
        }
        it
    });
    fs.must(striped);
    assert_eq!(fs.status("/e/f").unwrap().replication, 1);
    assert!(fs.mutate(replicated).unwrap_err().message.contains("replication factor of 0"));
}

#[test]
fn invalid_requests_are_refused_with_their_reason() {
    let mut fs = with_policy();
    fs.must(put("/file", ""));
    for (mutation, reason) in [
        (add("lrc", 2, 1, 1024), "lrc is not supported"),
        (add("rs", u32::MAX, 2, 1024), "maximum 16"),
        (add("rs", 2, 0, 1024), "a parity block"),
        (add("rs", 2, 1, 1000), "whole KiB"),
        (add("rs", 2, 1, 5 << 20), "maximum 4194304"),
        (add("xor", 2, 2, 1024), "only one parity"),
        (change(TableChange::Remove(RS.into())), "cannot be removed"),
        (change(TableChange::Enable("x".into())), "does not exist"),
        (set("/", Some(&"x".repeat(2000))), "2000 bytes"),
        (set("/file", Some(RS)), "for a file"),
        (set("/none", Some(RS)), "not found"),
        (create("/small", Some(1)), "less than the cell size"),
    ] {
        let message = fs.mutate(mutation).unwrap_err().message;
        assert!(message.contains(reason), "{message}");
    }
    for mutation in [set("/e", Some(RS)), set("/e", None), add("rs", 2, 1, 1024)] {
        assert_eq!(fs.as_user("eve", mutation.clone()).unwrap_err().kind, ErrorKind::AccessControl);
        let mut older = Fs::formed(Some(Format::V5), Settings::default());
        assert_eq!(older.mutate(mutation).unwrap_err().kind, ErrorKind::Unsupported);
    }
}

#[test]
fn a_full_table_accepts_only_the_policies_that_it_has() {
    let mut fs = with_policy();
    for kib in (1..64).chain([1]) {
        fs.must(add("rs", 2, 1, kib << 10));
    }
    assert_eq!(fs.view().ec_policy(127).unwrap().unwrap().to_string(), "RS-2-1-63k");
    assert!(fs.mutate(add("rs", 3, 1, 1024)).unwrap_err().message.contains("up to 127"));
}

#[test]
fn a_snapshot_keeps_the_policies_of_its_time() {
    let mut fs = with_policy();
    fs.must(Mutation::Snapshot(SnapshotOp::Allow { path: "/e".into() }));
    for (name, next) in [("own", None), ("none", Some(RS))] {
        fs.must(crate::snapshots::create_snapshot("/e", name));
        fs.must(set("/e", next));
    }
    for (name, id) in [("own", Some(64)), ("own/a/b", Some(64)), ("none", None), ("none/a", None)] {
        assert_eq!(shown(&fs, &format!("/e/.snapshot/{name}")), id);
    }
    assert_eq!(fs.status("/e/.snapshot").unwrap().ec_policy, None);
}

#[test]
fn exports_and_backups_carry_the_policies() {
    let mut source = with_policy();
    source.must(create("/e/f", None));
    let mut imported = Fs::formed(Some(Format::V6), Settings::default());
    imported.import(&source);
    for copy in [imported, restored(&source)] {
        assert_eq!(copy.view().ec_policies().unwrap(), source.view().ec_policies().unwrap());
        assert_eq!(["/e/a", "/e/f"].map(|path| shown(&copy, path)), [Some(64); 2]);
    }
}

#[test]
fn events_show_a_policy_as_an_xattr_and_mark_striped_files() {
    let fs = with_policy();
    let mut batch = Batch::new(&fs.rows).unwrap();
    let [created, changed] = [create("/e/f", None), set("/e", Some(RS))].map(|mutation| {
        let op = Op::Client(fs.hdfs(), mutation);
        batch.apply(&Command { time_ms: fs.now, op }).unwrap().unwrap();
        let stored = metafs_format::encode(&batch.take_events()[0]).unwrap();
        metafs_format::decode::<Event>(&stored).unwrap()
    });
    assert!(matches!(created, Event::Create { is_striped: true, .. }));
    let value = Some("\0\0\0\x0cRS-6-3-1024k".into());
    assert_eq!(changed, Event::XAttr { path: "/e".into(), name: policy_xattr(), value });
}
