//! Tests leases, append, truncate and concat, with the exceptions and messages of HDFS.

use metafs_namespace::command::{MAX_CONCAT_SOURCES, Mutation, RenameMode};
use metafs_namespace::{ErrorKind, Op, Reply, Settings};

use crate::fs::*;

fn create(path: &str, holder: &str) -> Mutation {
    Mutation::Create {
        path: path.into(),
        options: options(),
        holder: holder.into(),
        host: None,
        key: None,
        ec_policy: None,
    }
}

fn append(path: &str, holder: &str) -> Mutation {
    Mutation::Append { path: path.into(), holder: holder.into(), create: None, host: None }
}

fn complete(inode: u64, holder: &str, content: &'static str) -> Mutation {
    Mutation::Complete { path: "/f".into(), inode, holder: holder.into(), content: content.into() }
}

fn opened(reply: Reply) -> u64 {
    match reply {
        Reply::Opened(status) => status.inode,
        other => panic!("{other:?}"),
    }
}

#[test]
fn lease_conflicts_fail_with_the_messages_of_hdfs() {
    let mut fs = Fs::new();
    let inode = opened(fs.must(create("/f", "c1")));
    assert!(fs.status("/f").unwrap().under_construction);
    assert_eq!(fs.view().totals().unwrap().open_files, 1);
    assert_error(
        fs.mutate(create("/f", "c1")),
        ErrorKind::AlreadyBeingCreated,
        "Failed to CREATE_FILE /f for c1 because c1 is already the current lease holder.",
    );
    assert_error(
        fs.mutate(append("/f", "c2")),
        ErrorKind::AlreadyBeingCreated,
        "Failed to APPEND_FILE /f for c2 because this file lease is currently owned by c1",
    );
    assert_error(
        fs.mutate(complete(inode, "c2", "x")),
        ErrorKind::LeaseExpired,
        &format!(
            "Client (=c2) is not the lease owner (=c1: /f (inode {inode}) Holder c2 does not \
             have any open files."
        ),
    );
    fs.must(rename("/f", "/g", RenameMode::Legacy));
    fs.must(complete(inode, "c1", "found by its id"));
    assert_eq!(fs.content("/g"), b"found by its id");
    assert_eq!(fs.view().totals().unwrap().open_files, 0);
    assert_error(
        fs.mutate(complete(inode, "c1", "x")),
        ErrorKind::LeaseExpired,
        &format!(
            "File is not open for writing: /f (inode {inode}) Holder c1 does not have any open \
             files."
        ),
    );
    let again = opened(fs.must(append("/g", "c1")));
    fs.must(delete("/g", false));
    assert_error(
        fs.mutate(complete(again, "c1", "x")),
        ErrorKind::FileNotFound,
        &format!("File does not exist: /f (inode {again}) Holder c1 does not have any open files."),
    );
    assert_error(
        fs.mutate(append("/g", "c1")),
        ErrorKind::FileNotFound,
        "Failed to append to non-existent file /g for client c1",
    );
    assert_error(
        fs.mutate(append("/", "c1")),
        ErrorKind::FileAlreadyExists,
        "Cannot append to directory /; already exists as a directory.",
    );
    let reply = fs.mutate(create("/n", "nul\0"));
    assert_eq!(reply.unwrap_err().kind, ErrorKind::HadoopIllegalArgument);
}

#[test]
fn expired_leases_are_taken_over_or_closed() {
    let mut fs = Fs::new();
    opened(fs.must(create("/a", "c1")));
    opened(fs.must(create("/b", "c1")));
    opened(fs.must(create("/c", "c2")));
    fs.now += 61_000;
    fs.must(Mutation::RenewLease { holder: "c2".into() });
    opened(fs.must(append("/a", "c3")));
    assert_eq!(fs.view().totals().unwrap().open_files, 3);

    assert!(!fs.view().leases_expired(fs.now).unwrap());
    fs.now += 1_200_000;
    fs.must(Mutation::RenewLease { holder: "c2".into() });
    assert!(fs.view().leases_expired(fs.now).unwrap());
    let reply = fs.apply(Op::ExpireLeases { max_files: 1 });
    assert_eq!(reply, Ok(Reply::Progress { done: 1, more: true }));
    let reply = fs.apply(Op::ExpireLeases { max_files: 5 });
    assert_eq!(reply, Ok(Reply::Progress { done: 1, more: false }));
    assert!(!fs.view().leases_expired(fs.now).unwrap());
    assert!(!fs.status("/a").unwrap().under_construction);
    assert!(fs.status("/c").unwrap().under_construction);

    let take_over = Mutation::RecoverLease { path: "/c".into(), holder: "c9".into() };
    assert_eq!(fs.must(take_over), Reply::Bool(true));
    assert_eq!(fs.view().totals().unwrap().open_files, 0);
}

#[test]
fn abandon_removes_new_files_and_keeps_others() {
    let mut fs = Fs::new();
    fs.must(put("/old", "kept"));
    let new = opened(fs.must(create("/d/new", "c")));
    let old = opened(fs.must(append("/old", "c")));
    for inode in [new, old] {
        fs.must(Mutation::Abandon { path: "/d/new".into(), inode, holder: "c".into() });
    }
    assert!(fs.status("/d/new").is_none());
    assert_eq!(fs.content("/old"), b"kept");
}

#[test]
fn truncate_and_concat_fail_with_the_messages_of_hdfs() {
    let mut fs = Fs::new();
    fs.must(put("/d/a", "aaa"));
    fs.must(put("/d/b", "bb"));
    fs.must(put("/d/empty", ""));
    fs.must(put("/c", "c"));
    let truncate = |path: &str, length| Mutation::Truncate { path: path.into(), length };
    assert_error(
        fs.mutate(truncate("/d/a", 4)),
        ErrorKind::HadoopIllegalArgument,
        "Cannot truncate to a larger file size. Current size: 3, truncate size: 4.",
    );
    assert_error(fs.mutate(truncate("/d", 0)), ErrorKind::FileNotFound, "Path is not a file: /d");
    assert_error(fs.mutate(truncate("/x", 0)), ErrorKind::FileNotFound, "File does not exist: /x");
    assert_eq!(fs.must(truncate("/d/a", 1)), Reply::Bool(true));
    let concat = |sources: &[&str]| Mutation::Concat {
        target: "/d/a".into(),
        sources: sources.iter().map(|s| (*s).to_owned()).collect(),
    };
    for (sources, kind, message) in [
        (&[][..], ErrorKind::IllegalArgument, "No sources given"),
        (
            &["/c"],
            ErrorKind::HadoopIllegalArgument,
            "Source file /c is not in the same directory with the target /d/a",
        ),
        (
            &["/d/a"],
            ErrorKind::HadoopIllegalArgument,
            "concat: the src file /d/a is the same with the target file /d/a",
        ),
        (
            &["/d/empty"],
            ErrorKind::HadoopIllegalArgument,
            "concat: source file /d/empty is invalid or empty or underConstruction",
        ),
        (
            &["/d/b", "/d/b"],
            ErrorKind::HadoopIllegalArgument,
            "concat: at least two of the source files are the same",
        ),
    ] {
        assert_error(fs.mutate(concat(sources)), kind, message);
    }
    fs.must(concat(&["/d/b"]));
    assert_eq!(fs.content("/d/a"), b"abb");
    assert!(fs.status("/d/b").is_none());
}

#[test]
fn concats_with_too_many_sources_fail_before_the_lookup() {
    let mut fs = Fs::new();
    fs.must(put("/a", "a"));
    let concat =
        |count| Mutation::Concat { target: "/a".into(), sources: vec!["/b".into(); count] };
    assert_error(
        fs.mutate(concat(MAX_CONCAT_SOURCES + 1)),
        ErrorKind::HadoopIllegalArgument,
        "concat: 1001 source files are too many: at most 1000 are allowed. Append them in several \
         calls",
    );
    assert_error(
        fs.mutate(concat(MAX_CONCAT_SOURCES)),
        ErrorKind::FileNotFound,
        "File does not exist: /b",
    );
}

#[test]
fn restarted_leases_last_their_full_time() {
    let mut fs = Fs::new();
    opened(fs.must(create("/a", "c1")));
    fs.now += 86_400_000;
    assert!(fs.view().leases_expired(fs.now).unwrap());
    fs.apply(Op::RestartLeases).unwrap();
    assert!(!fs.view().leases_expired(fs.now).unwrap());
    let reply = fs.apply(Op::ExpireLeases { max_files: 9 });
    assert_eq!(reply, Ok(Reply::Progress { done: 0, more: false }));
    let reply = fs.mutate(append("/a", "c2"));
    assert_eq!(reply.unwrap_err().kind, ErrorKind::AlreadyBeingCreated);
    fs.now += 61_000;
    opened(fs.must(append("/a", "c2")));
    fs.now += 1_201_000;
    assert!(fs.view().leases_expired(fs.now).unwrap());
    let reply = fs.apply(Op::ExpireLeases { max_files: 9 });
    assert_eq!(reply, Ok(Reply::Progress { done: 1, more: false }));
}

#[test]
fn reap_steps_remove_limited_bytes_of_contents() {
    let settings = Settings { inline_limit: 1 << 20, ..Settings::default() };
    let mut fs = Fs::with_settings(settings);
    for number in 0..12 {
        fs.must(Mutation::PutFile {
            path: format!("/d/{number}"),
            options: options(),
            content: vec![7; 1 << 20].into(),
        });
    }
    fs.must(delete("/d", true));
    assert_eq!(reap_steps(&mut fs), [4, 4, 4, 1]);
}

#[test]
fn reap_steps_remove_limited_bytes_of_attributes() {
    let settings = Settings { max_xattr_size: 32 << 10, ..Settings::default() };
    let mut fs = Fs::with_settings(settings);
    let file: fn(&str) -> Mutation = |path| put(path, "");
    // Directories are removed after their parent.
    for (create, steps) in [(file, &[4, 4, 4, 1][..]), (mkdirs, &[17, 4, 4])] {
        for number in 0..12 {
            let path = format!("/d/{number}");
            fs.must(create(&path));
            // Together they have 1 MiB.
            for attribute in 0..32 {
                fs.must(set_xattr(&path, &format!("user.{attribute}"), (32 << 10) - 2));
            }
        }
        fs.must(delete("/d", true));
        assert_eq!(reap_steps(&mut fs), steps);
    }
}

/// Removes the rows of deleted trees like the leader. Returns the number of inodes of each step.
pub fn reap_steps(fs: &mut Fs) -> Vec<u32> {
    let mut steps = Vec::new();
    while let Ok(Reply::Progress { done, more }) = fs.apply(Op::Reap { max_inodes: 512 }) {
        steps.push(done);
        if !more {
            break;
        }
    }
    steps
}
