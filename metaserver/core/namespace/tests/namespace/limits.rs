//! Tests the limits of requests, and of the work that a request causes.

use std::cell::Cell;
use std::ops::{Bound, ControlFlow};

use bytes::Bytes;
use metafs_namespace::acl::{AclChange, AclEntry, MAX_ENTRIES};
use metafs_namespace::command::{MAX_CONCAT_PATHS, Mutation, RenameMode};
use metafs_namespace::keys::table;
use metafs_namespace::principal::MAX_NAME_LENGTH;
use metafs_namespace::settings::MAX_XATTR_SIZE;
use metafs_namespace::xattr::{RequestedXAttrs, XAttrName, parse_name};
use metafs_namespace::{
    Batch, Caller, Command, ErrorKind, MemoryRows, Op, Reply, Rows, RowsError, Settings,
};

use crate::check;
use crate::fs::*;

/// Rows that count the bytes of values that are read.
struct CountedRows<'r> {
    rows: &'r MemoryRows,
    bytes: Cell<usize>,
}

impl Rows for CountedRows<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RowsError> {
        let value = self.rows.get(key)?;
        self.bytes.set(self.bytes.get() + value.as_ref().map_or(0, Bytes::len));
        Ok(value)
    }

    fn scan(
        &self,
        prefix: &[u8],
        from: Bound<&[u8]>,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<(), RowsError> {
        self.rows.scan(prefix, from, &mut |key, value| {
            self.bytes.set(self.bytes.get() + value.len());
            visit(key, value)
        })
    }
}

/// Applies a mutation of the superuser, which must succeed. Returns the bytes that it read.
fn bytes_read(fs: &mut Fs, mutation: Mutation) -> usize {
    let op = Op::Client(fs.hdfs(), mutation);
    let rows = CountedRows { rows: &fs.rows, bytes: Cell::new(0) };
    let mut batch = Batch::new(&rows).unwrap();
    batch.apply(&Command { time_ms: fs.now, op }).unwrap().unwrap();
    let changes = batch.finish().unwrap();
    let bytes = rows.bytes.get();
    fs.rows.apply(changes);
    bytes
}

fn set_owner(owner: Option<&str>, group: Option<&str>) -> Mutation {
    let (owner, group) = (owner.map(Into::into), group.map(Into::into));
    Mutation::SetOwner { path: "/d".into(), owner, group }
}

#[test]
fn long_and_unprintable_names_fail_when_applied() {
    let mut fs = Fs::new();
    fs.must(mkdirs("/d"));
    let long = "n".repeat(MAX_NAME_LENGTH + 1);
    for name in [&long[..], "a\tb", "a\nb"] {
        for mutation in [
            set_owner(Some(name), None),
            set_owner(None, Some(name)),
            modify_acl(
                "/d",
                vec![AclEntry { name: Some(name.into()), ..default_entries(1, 1).remove(0) }],
            ),
        ] {
            assert_eq!(fs.mutate(mutation).unwrap_err().kind, ErrorKind::HadoopIllegalArgument);
        }
        let caller = Caller { user: name.into(), groups: Vec::new(), superuser: true };
        let reply = fs.apply(Op::Client(caller, mkdirs("/new")));
        assert_eq!(reply.unwrap_err().kind, ErrorKind::HadoopIllegalArgument);
        for settings in [
            Settings { generation: 9, superuser: name.into(), ..Settings::default() },
            Settings { generation: 9, supergroup: name.into(), ..Settings::default() },
            Settings {
                generation: 9,
                groups: [("a".into(), vec![name.into()])].into(),
                ..Settings::default()
            },
            Settings {
                generation: 9,
                groups: [(name.into(), vec!["a".into()])].into(),
                ..Settings::default()
            },
        ] {
            let reply = fs.apply(Op::SetSettings(Box::new(settings)));
            assert_eq!(reply.unwrap_err().kind, ErrorKind::IllegalArgument);
        }
    }
    // `hadoop fs -chown` accepts these names.
    fs.must(set_owner(Some("hdfs/hadoop-core@apache.org"), Some("hadoop-core@apache.org/100")));
    fs.must(set_owner(Some(&long[1..]), None));
}

#[test]
fn names_of_lease_holders_have_a_limit() {
    let mut fs = Fs::new();
    let holder = "h".repeat(1 << 20);
    for mutation in [
        Mutation::RenewLease { holder: holder.clone() },
        Mutation::Create {
            path: "/f".into(),
            options: options(),
            holder: holder.clone(),
            host: None,
            key: None,
            ec_policy: None,
        },
        Mutation::Abandon { path: "/f".into(), inode: 1, holder },
    ] {
        let error = fs.mutate(mutation).unwrap_err();
        assert_eq!(error.kind, ErrorKind::HadoopIllegalArgument);
        assert!(error.message.len() < 200, "{}", error.message);
    }
}

#[test]
fn impossible_acls_fail_before_replication() {
    let too_many = default_entries(MAX_ENTRIES + 1, 4);
    let repeated = [default_entries(1, 4), default_entries(1, 4)].concat();
    let check = |change| Mutation::ModifyAcl { path: "/d".into(), change }.check();
    for change in [AclChange::Modify, AclChange::Set] {
        let error = check(change(too_many.clone())).unwrap_err();
        assert_eq!(
            (error.kind, &*error.message),
            (
                ErrorKind::Acl,
                "Invalid ACL: ACL has 33 default entries, which exceeds maximum of 32. Path: /d"
            )
        );
        let error = check(change(repeated.clone())).unwrap_err();
        assert_eq!(
            (error.kind, &*error.message),
            (
                ErrorKind::Acl,
                "Invalid ACL: multiple entries with same scope, type and name. Path: /d"
            )
        );
        assert_eq!(check(change(default_entries(MAX_ENTRIES, 4))), Ok(()));
    }
    assert!(check(AclChange::RemoveEntries(too_many)).is_err());
    assert_eq!(check(AclChange::RemoveEntries(repeated)), Ok(()));
}

#[test]
fn large_xattrs_and_concats_fail_before_replication() {
    let name = |length| XAttrName { name: "n".repeat(length), ..parse_name("user.a").unwrap() };
    let set = |length: usize, value: usize| Mutation::SetXAttr {
        path: "/f".into(),
        name: name(length),
        value: vec![0; value].into(),
        create: true,
        replace: false,
    };
    let remove = |length| Mutation::RemoveXAttr { path: "/f".into(), name: name(length) };
    let concat = |bytes: usize| Mutation::Concat {
        target: "/f".into(),
        sources: vec!["s".repeat(bytes / 256); 256],
    };
    let limit = MAX_XATTR_SIZE as usize;
    for (allowed, too_large) in [
        (set(1, limit - 1), set(1, limit)),
        (set(limit, 0), set(limit + 1, 0)),
        (remove(limit), remove(limit + 1)),
        (concat(MAX_CONCAT_PATHS), concat(MAX_CONCAT_PATHS + 256)),
    ] {
        assert_eq!(allowed.check(), Ok(()));
        let error = too_large.check().unwrap_err();
        assert_eq!(error.kind, ErrorKind::HadoopIllegalArgument);
        assert!(error.message.len() < 200, "{}", error.message);
    }
    let settings = Settings { max_xattr_size: MAX_XATTR_SIZE + 1, ..Settings::default() };
    assert_eq!(settings.check().unwrap_err().kind, ErrorKind::IllegalArgument);
}

#[test]
fn deep_paths_below_a_large_default_acl_fail() {
    let mut fs = Fs::new();
    fs.must(mkdirs("/d"));
    // The unnamed entries and the mask take four of the 32.
    fs.must(modify_acl("/d", default_entries(28, MAX_NAME_LENGTH)));
    let deep = format!("/d{}", "/a".repeat(990));
    for mutation in [mkdirs(&deep), put(&deep, "")] {
        let error = fs.mutate(mutation).unwrap_err();
        assert_eq!(error.kind, ErrorKind::Acl);
        assert!(error.message.starts_with("Cannot create 990 levels at once in /d: "), "{error}");
    }
    assert_eq!(fs.status("/d/a"), None);
    // A few levels at a time are allowed.
    let some = format!("/d{}", "/a".repeat(40));
    assert_eq!(fs.must(mkdirs(&some)), Reply::Bool(true));
    assert!(fs.status(&some).unwrap().has_acl);
}

#[test]
fn deep_paths_share_a_small_default_acl() {
    let mut fs = Fs::new();
    fs.must(mkdirs("/d"));
    fs.must(modify_acl("/d", default_entries(4, 8)));
    let deep = format!("/d{}", "/a".repeat(990));
    let op = Op::Client(fs.hdfs(), mkdirs(&deep));
    let mut batch = Batch::new(&fs.rows).unwrap();
    batch.apply(&Command { time_ms: 1, op }).unwrap().unwrap();
    let changes = batch.finish().unwrap();
    let mut acls: Vec<_> = changes
        .inodes
        .iter()
        .filter_map(|(_, inode)| inode.as_ref()?.acl.as_ref())
        .map(|acl| acl.as_ptr())
        .collect();
    assert_eq!(acls.len(), 991);
    acls.sort_unstable();
    acls.dedup();
    assert!(acls.len() <= 4, "{} copies of the ACL in memory", acls.len());
    fs.rows.apply(changes);
    let (first, last) = (fs.view().acl_status(&fs.hdfs(), "/d/a").unwrap(), deep);
    assert_eq!(fs.view().acl_status(&fs.hdfs(), &last).unwrap().entries, first.entries);
}

#[test]
fn files_without_a_path_are_not_found_by_id() {
    let mut fs = Fs::new();
    let deep = |name: &str| format!("/{name}{}", "/d".repeat(900));
    fs.must(mkdirs(&deep("a")));
    fs.must(mkdirs(&deep("b")));
    let file = format!("{}/f", deep("a"));
    fs.must(Mutation::Create {
        path: file.clone(),
        options: options(),
        holder: "c".into(),
        host: None,
        key: None,
        ec_policy: None,
    });
    let inode = fs.status(&file).unwrap().inode;
    fs.must(rename("/a", &format!("{}/a", deep("b")), RenameMode::NoReplace));
    let complete =
        Mutation::Complete { path: file, inode, holder: "c".into(), content: "x".into() };
    assert_eq!(fs.mutate(complete).unwrap_err().kind, ErrorKind::FileNotFound);
}

#[test]
fn repeated_xattr_names_are_answered_once() {
    let mut fs = Fs::new();
    fs.must(put("/f", ""));
    for name in ["user.a", "user.b"] {
        fs.must(set_xattr("/f", name, 1000));
    }
    let name = |text: &str| parse_name(text).unwrap();
    let names = [name("user.b"), name("user.a")].into_iter().cycle().take(60_000);
    let requested = RequestedXAttrs::new(names, &fs.settings).unwrap();
    let found = fs.view().xattrs(&fs.hdfs(), "/f", requested.as_ref()).unwrap();
    let names: Vec<String> = found.iter().map(|attr| attr.name.to_string()).collect();
    assert_eq!(names, ["user.b", "user.a"]);
    // A file has at most 32 attributes and `security.hdfs.unreadable.by.superuser`.
    let different = |count| (0..count).map(|number| name(&format!("user.{number}")));
    assert!(RequestedXAttrs::new(different(33), &fs.settings).is_ok());
    let error = RequestedXAttrs::new(different(34), &fs.settings).unwrap_err();
    assert_eq!(error.kind, ErrorKind::HadoopIllegalArgument);
    assert_eq!(RequestedXAttrs::new(Vec::<XAttrName>::new(), &fs.settings), Ok(None));
}

#[test]
fn only_owners_replace_files_in_sticky_directories() {
    let mut fs = Fs::new();
    fs.must(mkdirs("/tmp"));
    fs.must(chmod("/tmp", 0o1777));
    fs.as_user("ann", put("/tmp/anns", "ann")).unwrap();
    fs.as_user("bob", put("/tmp/bobs", "bob")).unwrap();
    let replace = || rename("/tmp/bobs", "/tmp/anns", RenameMode::Overwrite);
    assert_error(
        fs.as_user("bob", replace()),
        ErrorKind::AccessControl,
        "Permission denied by sticky bit: user=bob, path=\"/tmp/anns\":ann:supergroup:-rw-r--r--, \
         parent=\"/tmp\":hdfs:supergroup:drwxrwxrwt",
    );
    assert_eq!(fs.content("/tmp/anns"), b"ann");
    fs.as_user("bob", put("/tmp/new", "new")).unwrap();
    fs.as_user("bob", rename("/tmp/new", "/tmp/bobs", RenameMode::Overwrite)).unwrap();
    fs.must(replace());
    assert_eq!(fs.content("/tmp/anns"), b"new");
}

#[test]
fn large_acls_are_written_only_when_they_change() {
    let mut fs = Fs::new();
    fs.must(mkdirs("/d"));
    fs.must(modify_acl("/d", default_entries(28, MAX_NAME_LENGTH)));
    let acl = fs.view().acl_status(&fs.hdfs(), "/d").unwrap();
    assert_eq!(acl.entries.len(), 32);
    fs.must(chmod("/d", 0o700));
    assert_eq!(fs.view().acl_status(&fs.hdfs(), "/d").unwrap().entries, acl.entries);

    // A new file changes the directory's inode, but not its ACL.
    let op = Op::Client(fs.hdfs(), put("/d/f", "x"));
    let mut batch = Batch::new(&fs.rows).unwrap();
    batch.apply(&Command { time_ms: 1, op }).unwrap().unwrap();
    let changes = batch.finish().unwrap();
    let written = |tag| changes.rows.iter().filter(|row| row.key[0] == tag).count();
    assert_eq!((written(table::INODE), written(table::ACL)), (3, 1), "only the file's own ACL");
    fs.rows.apply(changes);

    let stored = |fs: &Fs| fs.rows.rows.keys().filter(|key| key[0] == table::ACL).count();
    assert_eq!(stored(&fs), 2);
    fs.must(Mutation::ModifyAcl { path: "/d".into(), change: AclChange::Remove });
    assert_eq!(stored(&fs), 1);
    fs.must(delete("/d/f", false));
    assert_eq!(stored(&fs), 0);
    check::check_rows(&fs.rows);
}

#[test]
fn setting_an_xattr_does_not_read_the_others() {
    let mut fs = Fs::new();
    fs.must(put("/f", ""));
    for number in 0..32 {
        let set = set_xattr("/f", &format!("user.{number}"), 16_000);
        let bytes = bytes_read(&mut fs, set);
        assert!(bytes < 16_000, "{bytes}");
    }
    // This attribute does not count towards the limit of 32.
    fs.must(set_xattr("/f", "security.hdfs.unreadable.by.superuser", 0));
    assert_eq!(fs.mutate(set_xattr("/f", "user.more", 1)).unwrap_err().kind, ErrorKind::Io);
    fs.must(Mutation::RemoveXAttr { path: "/f".into(), name: parse_name("user.0").unwrap() });
    fs.must(set_xattr("/f", "user.more", 1));
}

#[test]
fn concats_leave_the_xattrs_of_sources_to_the_reap_queue() {
    let mut fs = Fs::new();
    fs.must(put("/d/target", "t"));
    let sources: Vec<String> = (0..20).map(|number| format!("/d/{number}")).collect();
    for path in &sources {
        fs.must(put(path, "s"));
        fs.must(set_xattr(path, "user.a", 16_000));
    }
    let bytes = bytes_read(&mut fs, Mutation::Concat { target: "/d/target".into(), sources });
    assert!(bytes < 16_000, "{bytes}");
    assert_eq!(fs.content("/d/target").len(), 21);
    assert_eq!(fs.status("/d/0"), None);
    check::reap(&mut fs.rows, 7);
    check::check_rows(&fs.rows);
}

#[test]
fn batches_are_full_after_16_mib_of_changed_values() {
    let mut fs = Fs::with_settings(Settings { inline_limit: 1 << 20, ..Settings::default() });
    let caller = fs.hdfs();
    let write = |number: usize| Mutation::PutFile {
        path: format!("/{number}"),
        options: options(),
        content: vec![7; 1 << 20].into(),
    };
    let remove = |number: usize| delete(&format!("/{number}"), false);
    let mutations: [&dyn Fn(usize) -> Mutation; 2] = [&write, &remove];
    for mutation in mutations {
        let mut batch = Batch::new(&fs.rows).unwrap();
        let mut applied = 0;
        while !batch.is_full() && applied < 20 {
            let op = Op::Client(caller.clone(), mutation(applied));
            batch.apply(&Command { time_ms: fs.now, op }).unwrap().unwrap();
            applied += 1;
        }
        assert_eq!(applied, 16);
        let changes = batch.finish().unwrap();
        fs.rows.apply(changes);
    }
}

#[test]
fn a_removal_is_short_only_if_it_removes_little() {
    let mut fs = Fs::new();
    fs.must(put("/tree/small", "content"));
    fs.must(put("/attributes", ""));
    fs.must(set_xattr("/attributes", "user.a", 1));
    let content = vec![0; 4 << 10].into();
    fs.must(Mutation::PutFile { path: "/large".into(), options: options(), content });
    let command = |mutation| Command { time_ms: 0, op: Op::Client(fs.hdfs(), mutation) };
    let mut batch = Batch::new(&fs.rows).unwrap();
    let paths = ["/tree/small", "/new", "/tree", "/attributes", "/large"];
    let short = paths.map(|path| batch.is_short(&command(delete(path, true))));
    assert_eq!(short, [true, true, false, false, false]);

    batch.apply(&command(rename("/large", "/new", RenameMode::NoReplace))).unwrap().unwrap();
    assert!(!batch.is_short(&command(delete("/new", true))));
}
