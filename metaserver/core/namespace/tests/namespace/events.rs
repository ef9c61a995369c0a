//! The events that commands emit for inotify.

use metafs_namespace::command::RenameMode;
use metafs_namespace::events::Event;
use metafs_namespace::settings::{EventSettings, Hours, UndeleteSettings};
use metafs_namespace::undelete::Undelete;
use metafs_namespace::{Batch, CallId, Command, Format, Mutation, Op, Settings};

use crate::fs::*;

fn with_events() -> Fs {
    let events = Some(EventSettings { max_bytes: 1 << 20 });
    let undelete = Some(UndeleteSettings { retention_hours: Hours::whole(1) });
    Fs::formed(Some(Format::V5), Settings { events, undelete, ..Settings::default() })
}

/// Applies an operation an hour after the last one. Returns the kind and the path of its events.
fn events_of(fs: &mut Fs, op: Op) -> Vec<String> {
    fs.now += 3_600_000;
    let mut batch = Batch::new(&fs.rows).unwrap();
    _ = batch.apply(&Command { time_ms: fs.now, op }).unwrap();
    let (events, changes) = (batch.take_events(), batch.finish().unwrap());
    fs.rows.apply(changes);
    let describe = |event: &Event| match event {
        Event::Rename { path, destination, .. } => format!("Rename {path} {destination}"),
        _ => format!("{} {}", format!("{event:?}").split(' ').next().unwrap(), event.path()),
    };
    Vec::from_iter(events.iter().map(describe))
}

#[test]
fn each_change_has_the_events_of_hdfs_with_real_paths() {
    let mut fs = with_events();
    let append = Mutation::Append {
        path: "/x/b/f".into(),
        holder: "writer".into(),
        create: None,
        host: None,
    };
    let concat = Mutation::Concat { target: "/a/b/f".into(), sources: vec!["/a/b/g".into()] };
    let undelete =
        Undelete { id: 1, path: None, target: Some("/y/z".into()), create_parents: true };
    let steps: [(Mutation, &[&str]); _] = [
        (put("/a/b/f", "12"), &["Create /a", "Create /a/b", "Create /a/b/f", "Close /a/b/f"]),
        (put("/a/b/f", "12"), &[]),
        (mkdirs("/a"), &[]),
        (put("/.reserved/raw/a/b/g", "3"), &["Create /a/b/g", "Close /a/b/g"]),
        (concat, &["Append /a/b/f", "Unlink /a/b/g", "Close /a/b/f"]),
        (Mutation::Truncate { path: "/a/b/f".into(), length: 1 }, &["Truncate /a/b/f"]),
        (chmod("/a", 0o700), &["Permission /a"]),
        (chmod("/a", 0o700), &[]),
        (modify_acl("/a", default_entries(1, 1)), &["Acl /a"]),
        (set_xattr("/a", "user.a", 1), &["XAttr /a"]),
        (set_policy("/a", HOT), &[]),
        (mkdirs("/x"), &["Create /x"]),
        (rename("/a/b", "/x", RenameMode::Legacy), &["Rename /a/b /x/b"]),
        (append, &["Append /x/b/f"]),
        (delete("/none", true), &[]),
        (delete("/x", true), &["Unlink /x"]),
        (Mutation::Undelete(undelete), &["Create /y", "Create /y/z"]),
        (put("/.metafs-move-1", ""), &[]),
    ];
    for (mutation, expected) in steps {
        let op = Op::Client(fs.hdfs(), mutation.clone());
        assert_eq!(events_of(&mut fs, op), expected, "{mutation:?}");
    }
    assert_eq!(events_of(&mut fs, Op::ExpireLeases { max_files: 9 }), ["Close /y/z/b/f"]);
}

#[test]
fn a_repeated_call_and_a_cluster_without_the_setting_have_no_events() {
    let mut fs = with_events();
    let op =
        Op::AtMostOnce(CallId { client: [1; 16], call: 1 }, fs.hdfs(), set_xattr("/", "user.a", 1));
    assert_eq!(events_of(&mut fs, op.clone()), ["XAttr /"]);
    fs.now -= 3_600_000;
    assert_eq!(events_of(&mut fs, op.clone()), [""; 0]);
    assert_eq!(events_of(&mut Fs::new(), op), [""; 0]);
}
