//! Tests attributes, quotas, ACLs, xattrs and queries, with the exceptions and messages of HDFS.

use metafs_namespace::acl::{AclChange, AclEntry, AclScope, AclType, parse_acl_spec};
use metafs_namespace::command::{Mutation, QuotaChange, RenameMode};
use metafs_namespace::inode::Kind;
use metafs_namespace::xattr::{RequestedXAttrs, parse_name};
use metafs_namespace::{Caller, ErrorKind, Failure, Reply, Settings};

use crate::fs::*;

#[test]
fn exceeded_quotas_fail_with_the_messages_of_hdfs() {
    use QuotaChange::{Clear, Keep, Set};
    let mut fs = Fs::new();
    fs.must(mkdirs("/q"));
    fs.must(put("/f", ""));
    assert_error(
        fs.as_user("ann", quota("/q", Set(1), Keep)),
        ErrorKind::AccessControl,
        "Access denied for user ann. Superuser privilege is required",
    );
    assert_error(
        fs.mutate(quota("/missing", Set(1), Keep)),
        ErrorKind::FileNotFound,
        "Directory does not exist: /missing",
    );
    assert_error(
        fs.mutate(quota("/f", Set(1), Keep)),
        ErrorKind::PathIsNotDirectory,
        "`/f': Is not a directory",
    );
    assert_error(
        fs.mutate(quota("/", Clear, Keep)),
        ErrorKind::IllegalArgument,
        "Cannot clear namespace quota on root.",
    );
    fs.must(quota("/q", Set(1), Keep));
    let message = "The NameSpace quota (directories and files) of directory /q is exceeded: \
                   quota=1 file count=2";
    assert_error(fs.mutate(mkdirs("/q/a")), ErrorKind::NsQuotaExceeded, message);
    assert_error(fs.mutate(mkdirs("/q/a/b/c")), ErrorKind::NsQuotaExceeded, message);
    assert_error(fs.mutate(put("/q/a/f", "x")), ErrorKind::NsQuotaExceeded, message);
    let reply = fs.mutate(rename("/f", "/q/f", RenameMode::Legacy));
    assert_error(reply, ErrorKind::NsQuotaExceeded, message);
    // The error is about the first excess: a missing parent, then the file, then its content.
    fs.must(quota("/q", Set(2), Keep));
    fs.must(mkdirs("/q/d"));
    fs.must(quota("/q/d", Keep, Set(1)));
    for path in ["/q/d/f", "/q/d/a/f"] {
        assert_error(
            fs.mutate(put(path, "x")),
            ErrorKind::NsQuotaExceeded,
            "The NameSpace quota (directories and files) of directory /q is exceeded: \
             quota=2 file count=3",
        );
    }
    fs.must(delete("/q/d", true));
    fs.must(quota("/q", Clear, Set(2048)));
    fs.must(put("/q/a", "xy"));
    let summary = fs.view().content_summary(&fs.hdfs(), "/q").unwrap();
    assert_eq!((summary.quota, summary.space_quota), (None, Some(2048)));
    assert_eq!((summary.directories, summary.files), (1, 1));
    assert_eq!((summary.length, summary.space_consumed), (2, 6));
    assert_error(
        fs.mutate(Mutation::PutFile {
            path: "/q/b".into(),
            options: options(),
            content: vec![b'x'; 1024].into(),
        }),
        ErrorKind::DsQuotaExceeded,
        "The DiskSpace quota of /q is exceeded: quota = 2048 B = 2 KB but diskspace consumed = \
         3078 B = 3.01 KB",
    );
    fs.must(quota("/q", Keep, Set(1)));
    assert_eq!(fs.must(delete("/q/a", false)), Reply::Bool(true));
    fs.must(quota("/q", Keep, Clear));
    let root = fs.view().content_summary(&fs.hdfs(), "/").unwrap();
    assert_eq!(root.quota, Some(i64::MAX as u64), "as `-count -q /` of HDFS shows it");
}

#[test]
fn only_owners_change_attributes() {
    let mut fs = Fs::new();
    fs.must(put("/f", "abc"));
    let chown = |owner: Option<&str>, group: Option<&str>| Mutation::SetOwner {
        path: "/f".into(),
        owner: owner.map(Into::into),
        group: group.map(Into::into),
    };
    fs.must(chown(Some("ann"), None));
    assert_error(
        fs.as_user("bob", chmod("/f", 0o777)),
        ErrorKind::AccessControl,
        "Permission denied. user=bob is not the owner of inode=/f",
    );
    assert_error(
        fs.as_user("ann", chown(Some("bob"), None)),
        ErrorKind::AccessControl,
        "User ann is not a super user (non-super user cannot change owner).",
    );
    assert_error(
        fs.as_user("ann", chown(None, Some("staff"))),
        ErrorKind::AccessControl,
        "User ann does not belong to staff",
    );
    fs.as_user("ann", chown(Some("ann"), Some("ann"))).unwrap();
    let missing = "Directory/File does not exist /x";
    assert_error(fs.mutate(chmod("/x", 0o777)), ErrorKind::FileNotFound, missing);
    let missing_path =
        Mutation::SetOwner { path: "/x".into(), owner: Some("ann".into()), group: None };
    assert_error(fs.mutate(missing_path), ErrorKind::FileNotFound, missing);
    let times = |path: &str, mtime| Mutation::SetTimes {
        path: path.into(),
        mtime: Some(mtime),
        atime: None,
    };
    assert_error(
        fs.mutate(times("/x", 5)),
        ErrorKind::FileNotFound,
        "File/Directory /x does not exist.",
    );
    let before = fs.status("/f").unwrap();
    fs.must(times("/f", 5));
    fs.must(times("/f", -1));
    let after = fs.status("/f").unwrap();
    assert_eq!((after.mtime, after.atime), (5, before.atime));
    for (path, result) in [("/f", true), ("/", false), ("/x", false)] {
        let reply = fs.must(Mutation::SetReplication { path: path.into(), replication: 2 });
        assert_eq!(reply, Reply::Bool(result));
    }
    let root = fs.view().content_summary(&fs.hdfs(), "/").unwrap();
    assert_eq!(root.space_consumed, 6);
}

#[test]
fn queries_have_the_results_of_hdfs() {
    let mut fs = Fs::new();
    fs.must(put("/d/f", "0123456789"));
    fs.must(put("/d/e/x", ""));
    fs.must(chmod("/d/e", 0o700));
    let (hdfs, ann) = (fs.hdfs(), fs.settings.caller("ann"));
    let view = fs.view();
    assert_eq!(view.file_status(&hdfs, "/d/f/below").unwrap(), None);
    let error = |failure: Failure| match failure {
        Failure::Fs(error) => (error.kind, error.message),
        Failure::Rows(fatal) => panic!("{fatal}"),
    };
    assert_eq!(
        error(view.file_status(&ann, "/d/f/below").unwrap_err()),
        (ErrorKind::AccessControl, "/d/f (is not a directory)".into())
    );
    assert_eq!(
        error(view.list(&ann, "/d/e", None, 10).unwrap_err()),
        (
            ErrorKind::AccessControl,
            "Permission denied: user=ann, access=READ_EXECUTE, \
             inode=\"/d/e\":hdfs:supergroup:drwx------"
                .into()
        )
    );
    let file = view.list(&ann, "/d/f", None, 10).unwrap().unwrap();
    assert_eq!((file.entries.len(), &*file.entries[0].name), (1, ""));
    assert_eq!(view.list(&ann, "/x", None, 10).unwrap(), None);
    let page = view.list(&ann, "/d", None, 1).unwrap().unwrap();
    assert_eq!((&*page.entries[0].name, page.remaining), ("e", 1));
    let page = view.list(&ann, "/d", Some(b"e"), 1).unwrap().unwrap();
    assert_eq!((&*page.entries[0].name, page.remaining), ("f", 0));
    for (offset, length, data) in
        [(0, None, &b"0123456789"[..]), (3, Some(2), b"34"), (8, Some(100), b"89"), (10, None, b"")]
    {
        let content = view.read(&ann, "/d/f", offset, length).unwrap();
        assert_eq!(&content.data[..], data);
    }
    for (failure, kind, message) in [
        (
            view.read(&ann, "/d", 0, None).unwrap_err(),
            ErrorKind::FileNotFound,
            "Path is not a file: /d",
        ),
        (
            view.read(&ann, "/x", 0, None).unwrap_err(),
            ErrorKind::FileNotFound,
            "File does not exist: /x",
        ),
        (
            view.content_summary(&ann, "/x").unwrap_err(),
            ErrorKind::FileNotFound,
            "File does not exist: /x",
        ),
        (
            view.check_access(&ann, "/x", 4).unwrap_err(),
            ErrorKind::FileNotFound,
            "Path not found: /x",
        ),
        (
            view.quota_usage(&ann, "/x").unwrap_err(),
            ErrorKind::FileNotFound,
            "File/Directory does not exist: /x",
        ),
        (view.acl_status(&ann, "/x").unwrap_err(), ErrorKind::FileNotFound, "cannot find /x"),
    ] {
        assert_eq!(error(failure), (kind, message.to_owned()));
    }
    view.check_access(&ann, "/d/f", 4).unwrap();
    assert!(view.check_access(&ann, "/d/f", 2).is_err());
    assert_eq!(view.home_directory(&ann), "/user/ann");
    assert_eq!(view.trash_root(&ann, "/d"), "/user/ann/.Trash");
    assert_eq!(view.file_status(&ann, "/").unwrap().unwrap().kind, Kind::Directory);
}

#[test]
fn disabled_permissions_still_protect_the_mode() {
    let mut fs = Fs::with_settings(Settings { permissions_enabled: false, ..Settings::default() });
    fs.as_user("ann", mkdirs("/a")).unwrap();
    fs.as_user("bob", put("/a/f", "")).unwrap();
    assert_eq!(fs.status("/a/f").unwrap().owner, "bob");
    let reply = fs.as_user("ann", chmod("/a/f", 0o600));
    assert_eq!(reply.unwrap_err().kind, ErrorKind::AccessControl);
}

#[test]
fn acls_are_stored_inherited_and_checked() {
    let mut fs = Fs::new();
    fs.must(mkdirs("/d"));
    let change = |path: &str, spec: &str| Mutation::ModifyAcl {
        path: path.into(),
        change: AclChange::Modify(parse_acl_spec(spec, true).unwrap()),
    };
    fs.must(change("/d", "user:ann:rwx,default:user:ann:rwx"));
    fs.as_user("ann", put("/d/x/f", "mine")).unwrap();
    let inherited = fs.view().acl_status(&fs.hdfs(), "/d/x").unwrap();
    let ann =
        |scope| AclEntry { scope, kind: AclType::User, name: Some("ann".into()), permission: 7 };
    assert!(inherited.entries.contains(&ann(AclScope::Access)));
    assert!(inherited.entries.contains(&ann(AclScope::Default)));
    assert!(fs.status("/d/x").unwrap().has_acl);
    assert_error(
        fs.as_user("ann", change("/d", "user:bob:rwx")),
        ErrorKind::AccessControl,
        "Permission denied. user=ann is not the owner of inode=/d",
    );
    fs.must(Mutation::ModifyAcl { path: "/d".into(), change: AclChange::Remove });
    assert!(!fs.status("/d").unwrap().has_acl);
    let reply = fs.as_user("ann", put("/d/g", ""));
    assert_eq!(reply.unwrap_err().kind, ErrorKind::AccessControl);
}

#[test]
fn xattrs_are_stored_and_filtered_by_caller() {
    let mut fs = Fs::new();
    fs.must(put("/f", "secret"));
    fs.must(chmod("/f", 0o666));
    let set = |name: &str, value: &'static str| Mutation::SetXAttr {
        path: "/f".into(),
        name: parse_name(name).unwrap(),
        value: value.into(),
        create: true,
        replace: false,
    };
    fs.must(set("trusted.t", "1"));
    fs.as_user("ann", set("user.u", "2")).unwrap();
    assert_error(
        fs.mutate(set("user.u", "3")),
        ErrorKind::Io,
        "XAttr: u already exists. The REPLACE flag must be specified.",
    );
    let (hdfs, ann) = (fs.hdfs(), fs.settings.caller("ann"));
    let names = |caller: &Caller| -> Vec<String> {
        let names = fs.view().list_xattrs(caller, "/f").unwrap();
        names.iter().map(ToString::to_string).collect()
    };
    assert_eq!(names(&ann), ["user.u"]);
    assert_eq!(names(&hdfs), ["user.u", "trusted.t"]);
    let request = |name| RequestedXAttrs::new([parse_name(name).unwrap()], &fs.settings).unwrap();
    let found = fs.view().xattrs(&ann, "/f", request("user.u").as_ref()).unwrap();
    assert_eq!(&found[0].value[..], b"2");
    let error = fs.view().xattrs(&ann, "/f", request("user.none").as_ref()).unwrap_err();
    assert_eq!(
        error.to_string(),
        "XAttrNotFoundException: At least one of the attributes provided was not found."
    );
    fs.must(set("security.hdfs.unreadable.by.superuser", ""));
    assert!(fs.view().read(&hdfs, "/f", 0, None).is_err());
    assert!(fs.view().read(&ann, "/f", 0, None).is_ok());
    fs.must(delete("/f", false));
    assert!(fs.rows.rows.keys().all(|key| key[0] != 3), "its xattrs are removed, too");
}

#[test]
fn names_of_xattrs_and_policies_need_the_permission_to_read() {
    let mut fs = Fs::new();
    fs.must(put("/d/f", ""));
    let ann = fs.settings.caller("ann");
    for (path, mode, is_allowed) in
        [("/d/f", 0o604, true), ("/d/f", 0o600, false), ("/d", 0o733, false)]
    {
        fs.must(chmod(path, mode));
        assert_eq!(fs.view().list_xattrs(&ann, path).is_ok(), is_allowed, "{mode:o}");
        assert_eq!(fs.view().storage_policy(&ann, path).ok(), is_allowed.then_some(0), "{mode:o}");
    }
    let error = |path| fs.view().storage_policy(&fs.hdfs(), path).unwrap_err().to_string();
    assert!(error("/d/f/x").starts_with("AccessControlException"));
    assert!(error("/d/x").starts_with("FileNotFoundException"));
}

#[test]
fn from_format_6_on_the_quota_of_the_root_can_be_cleared() {
    let mut fs = Fs::formed(Some(metafs_namespace::Format::V6), Settings::default());
    let of_root =
        |fs: &Fs| fs.view().find(&fs.hdfs(), "/").unwrap().unwrap().directory().unwrap().quota;
    let default = of_root(&fs);
    fs.must(quota("/", QuotaChange::Set(1), QuotaChange::Keep));
    fs.must(quota("/", QuotaChange::Clear, QuotaChange::Keep));
    assert_eq!(of_root(&fs), default);
}

#[test]
fn the_root_always_has_a_list_of_snapshots_and_no_reserved_path_leads_to_reserved() {
    let fs = Fs::new();
    let list = |path| fs.view().list(&fs.hdfs(), path, None, 10).unwrap();
    assert!(fs.status("/.snapshot").is_some() && fs.status("/.snapshot/s").is_none());
    assert!(list("/.snapshot").unwrap().entries.is_empty());
    assert!(fs.view().snapshots(&fs.hdfs(), "/", "", 10).unwrap().is_empty());
    assert!(fs.status("/.reserved").is_some() && fs.status("/.reserved/raw/.reserved").is_none());
    assert!(list("/.reserved/raw/.reserved").is_none());
}
