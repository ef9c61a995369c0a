//! Tests that no answer names a path that the caller cannot find by listing directories.

use metafs_namespace::command::{CreateOptions, QuotaChange, RenameMode};
use metafs_namespace::storage_type::StorageType;
use metafs_namespace::xattr::parse_name;
use metafs_namespace::{ErrorKind, Failure, Format, Mutation, Settings};

use crate::fs::*;

const FILE: &str = "/top/secret-directory/secret-file";
const HIDDEN: [&str; 4] =
    ["/top/secret-directory", FILE, "/top/secret-closed", "/top/secret-closed/secret-file"];

fn with_top(mode: u16) -> Fs {
    let mut fs = Fs::formed(Some(Format::NEWEST), Settings::default());
    for mutation in [
        put(FILE, "text"),
        put(HIDDEN[3], "text"),
        put("/own/f", "text"),
        chmod(FILE, 0o600),
        chmod(HIDDEN[2], 0o700),
        chmod("/own", 0o777),
        chmod("/top", mode),
    ] {
        fs.must(mutation);
    }
    fs
}

fn by_id(fs: &Fs, path: &str) -> String {
    format!("/.reserved/.inodes/{}", fs.status(path).unwrap().inode)
}

/// Each mutation that resolves a path, with valid and with invalid arguments.
fn mutations(at: &str) -> Vec<Mutation> {
    let (path, holder, one) = (|| at.to_owned(), || "client".to_owned(), QuotaChange::Set(1));
    let mut all = vec![
        mkdirs(at),
        delete(at, false),
        delete(at, true),
        chmod(at, 0o777),
        set_policy(at, HOT),
        quota(at, one, one),
        modify_acl(at, default_entries(1, 1)),
        set_xattr(at, "user.a", 1),
        set_xattr(at, "trusted.a", 1),
        Mutation::RemoveXAttr { path: path(), name: parse_name("user.a").unwrap() },
        Mutation::SetTypeQuota { path: path(), storage_type: StorageType::Disk, quota: one },
        Mutation::SetOwner { path: path(), owner: Some("bob".into()), group: None },
        Mutation::SetTimes { path: path(), mtime: Some(1), atime: None },
        Mutation::Truncate { path: path(), length: 99 },
        Mutation::RecoverLease { path: path(), holder: holder() },
        Mutation::AppendNewBlock { path: path(), holder: holder(), host: None },
        Mutation::Append { path: path(), holder: holder(), create: None, host: None },
        Mutation::Concat { target: path(), sources: vec!["/own/f".into()] },
        Mutation::Concat { target: "/own/f".into(), sources: vec![path()] },
    ];
    for (replication, block_size) in [(1, 1 << 20), (0, 1 << 20), (1000, 1 << 20), (1, 0)] {
        let options = || CreateOptions { replication, block_size, ..options() };
        all.extend([
            Mutation::SetReplication { path: path(), replication },
            Mutation::PutFile { path: path(), options: options(), content: "a".into() },
            Mutation::Create {
                path: path(),
                options: options(),
                holder: holder(),
                host: None,
                key: None,
                ec_policy: None,
            },
            Mutation::Append {
                path: path(),
                holder: holder(),
                create: Some(options()),
                host: None,
            },
        ]);
    }
    for mode in [RenameMode::Legacy, RenameMode::Overwrite, RenameMode::ToTrash] {
        all.extend([rename(at, "/own", mode), rename("/own/f", at, mode), rename(at, at, mode)]);
    }
    all
}

/// What bob gets from each query and each mutation.
fn answers(fs: &mut Fs, path: &str) -> Vec<String> {
    let (view, bob) = (fs.view(), &fs.settings.caller("bob"));
    let mut all = vec![
        format!("{:?}", view.file_status(bob, path)),
        format!("{:?}", view.list(bob, path, None, 9).err()),
        format!("{:?}", view.storage_policy(bob, path)),
        format!("{:?}", view.content_summary(bob, path)),
        format!("{:?}", view.quota_usage(bob, path)),
        format!("{:?}", view.acl_status(bob, path)),
        format!("{:?}", view.xattrs(bob, path, None)),
        format!("{:?}", view.list_xattrs(bob, path)),
        format!("{:?}", view.check_access(bob, path, 7)),
        format!("{:?}", view.read(bob, path, 0, None)),
        format!("{:?}", view.file_blocks(bob, path, 0, 9)),
    ];
    all.extend(mutations(path).into_iter().map(|one| format!("{:?}", fs.as_user("bob", one))));
    all
}

#[test]
fn no_answer_for_an_inode_id_names_a_hidden_path() {
    for mode in [0o700, 0o711, 0o744] {
        let mut fs = with_top(mode);
        for start in HIDDEN.map(|path| by_id(&fs, path)) {
            for rest in ["", "/..", "/new", "/new/deeper", &"/a".repeat(999)] {
                for answer in answers(&mut fs, &format!("{start}{rest}")) {
                    assert!(!answer.contains("secret"), "{mode:o}, {rest:.20}: {answer:.300}");
                }
            }
        }
    }
}

#[test]
fn answers_for_a_path_in_a_closed_directory_do_not_depend_on_what_is_there() {
    let (mut full, mut empty) = (with_top(0o700), with_top(0o700));
    empty.must(delete(HIDDEN[0], true));
    empty.must(delete(HIDDEN[2], true));
    for path in HIDDEN {
        for path in [path.to_owned(), format!("{path}/new"), format!("/.reserved/raw{path}")] {
            assert_eq!(answers(&mut full, &path), answers(&mut empty, &path));
        }
    }
}

#[test]
fn an_invalid_request_for_an_inode_id_is_a_denial_only_in_a_closed_directory() {
    for (mode, text) in [(0o700, "access=EXECUTE, inode=\"/top\""), (0o755, FILE)] {
        let mut fs = with_top(mode);
        let mutation = Mutation::SetReplication { path: by_id(&fs, FILE), replication: 1000 };
        let error = fs.as_user("bob", mutation).unwrap_err();
        assert_eq!(error.kind == ErrorKind::AccessControl, mode == 0o700);
        assert!(error.message.contains(text), "{error}");
    }
}

#[test]
fn a_listing_does_not_compare_its_entries_with_a_hidden_name() {
    let fs = with_top(0o700);
    let (after, bob) = (by_id(&fs, FILE), fs.settings.caller("bob"));
    let listed = fs.view().list(&bob, "/own", Some(after.as_bytes()), 9);
    assert!(matches!(listed, Err(Failure::Fs(e)) if e.kind == ErrorKind::StartAfterNotFound));
}

#[test]
fn a_quota_does_not_tell_a_writer_where_its_file_was_moved() {
    let (mut fs, path, holder) = (with_top(0o700), "/own/open".to_owned(), "client".to_owned());
    let create = Mutation::Create {
        path: path.clone(),
        options: options(),
        holder: holder.clone(),
        host: None,
        key: None,
        ec_policy: None,
    };
    fs.as_user("bob", create).unwrap();
    let inode = fs.status(&path).unwrap().inode;
    fs.must(rename(&path, HIDDEN[0], RenameMode::Legacy));
    fs.must(quota(HIDDEN[0], QuotaChange::Keep, QuotaChange::Set(1)));
    let complete = Mutation::Complete { path, inode, holder, content: "text".into() };
    let error = fs.as_user("bob", complete).unwrap_err();
    assert_eq!(error.kind, ErrorKind::DsQuotaExceeded);
    assert!(!error.message.contains("secret"), "{error}");
}
