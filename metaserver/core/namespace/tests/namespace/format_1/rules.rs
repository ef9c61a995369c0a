//! Tests each rule that has changed since format 1, against the checksum that c32c2f0 computes.

use metafs_namespace::blocks::RECOVERY_HOLDER;
use metafs_namespace::command::{ImportChunk, RenameMode, RestoreAction, RestoreStep};
use metafs_namespace::inode::ROOT;
use metafs_namespace::settings::{OnRecovered, TablestoreMode};
use metafs_namespace::{Batch, Command, MemoryRows, Mutation, Op, Settings, keys, read_state};

use crate::fs::{
    Fs, block_pool, chmod, default_entries, delete, mkdirs, modify_acl, options, put, rename,
    set_xattr,
};
use crate::restore::{backup, settings};

fn by(user: &str, mutation: Mutation) -> Op {
    Op::Client(Settings::default().caller(user), mutation)
}

fn ann(mutation: Mutation) -> Op {
    by("ann", mutation)
}

fn set(settings: Settings) -> Op {
    Op::SetSettings(Box::new(settings))
}

fn create(path: &str, holder: &str) -> Op {
    ann(Mutation::Create {
        path: path.into(),
        options: options(),
        holder: holder.into(),
        host: None,
        key: None,
        ec_policy: None,
    })
}

/// Forms a namespace in which all users may write, and whose leases end at once.
fn formed(ops: impl IntoIterator<Item = Op>) -> Vec<Op> {
    [set(short_leases(0)), by("hdfs", chmod("/", 0o1777))].into_iter().chain(ops).collect()
}

fn short_leases(generation: u64) -> Settings {
    Settings {
        generation,
        lease_soft_limit_seconds: 1,
        lease_hard_limit_seconds: 1,
        ..Settings::default()
    }
}

/// A command follows each second.
fn commands(ops: &[Op]) -> Vec<Command> {
    (1..).zip(ops).map(|(second, op)| Command { time_ms: second * 1000, op: op.clone() }).collect()
}

fn checksum(commands: &[Command], in_format_1: bool) -> u128 {
    let mut rows = MemoryRows::default();
    for command in commands {
        let mut batch = Batch::new(&rows).unwrap();
        let apply = if in_format_1 { Batch::apply_format_1 } else { Batch::apply };
        let _reply = apply(&mut batch, command).unwrap();
        rows.apply(batch.finish().unwrap());
    }
    read_state(&rows).unwrap().checksum
}

#[track_caller]
fn assert_replay(ops: &[Op], expected: u128) {
    assert_eq!(checksum(&commands(ops), true), expected);
    assert_ne!(checksum(&commands(ops), false), expected, "the later rules give the same");
}

#[test]
fn a_user_removes_a_large_tree_at_once() {
    let to_trash = rename("/d", "/trash", RenameMode::ToTrash);
    let ops = [mkdirs(&"/d".repeat(200)), to_trash, delete("/trash", true)];
    assert_replay(&formed(ops.map(ann)), 0x82721f7c_929853a0_1df6ae2a_19028a2a);
}

#[test]
fn names_and_attributes_have_no_fixed_limits() {
    let long = "n".repeat(2000);
    let ops = formed([
        set(Settings { supergroup: long.clone(), max_xattr_size: 1 << 20, ..short_leases(1) }),
        set(Settings { superuser: String::new(), ..short_leases(2) }),
        by(&long, mkdirs("/d")),
        by(&long, set_xattr("/d", "user.a", 40_000)),
        create("/rejected", &long),
    ]);
    assert_replay(&ops, 0x203630fc_fd2f95ad_64ddb198_5799a2ab);
}

#[test]
fn any_number_of_levels_inherits_a_large_acl() {
    let ops = [mkdirs("/d"), modify_acl("/d", default_entries(28, 200)), mkdirs(&"/d".repeat(99))];
    assert_replay(&formed(ops.map(ann)), 0x013283c6_1971fb74_f3b6dab3_911ae238);
}

#[test]
fn a_file_is_completed_at_any_depth() {
    let (file, target) = ("/a".repeat(600), "/b".repeat(600));
    let (inode, holder, content) = (ROOT + 600, "c".into(), "data".into());
    let ops = formed([
        create(&file, "c"),
        ann(mkdirs(&target)),
        ann(rename("/a", &target, RenameMode::Legacy)),
        ann(Mutation::Complete { path: file, inode, holder, content }),
    ]);
    assert_replay(&ops, 0x33056144_a89694d6_0a66c989_ee6d8129);
}

#[test]
fn a_step_reaps_any_number_of_bytes() {
    let mut ops = formed((0..70).map(|number| {
        let (path, content) = (format!("/d/{number}"), vec![7; 64 << 10].into());
        ann(Mutation::PutFile { path, options: options(), content })
    }));
    ops.extend([ann(delete("/d", true)), Op::Reap { max_inodes: 100 }]);
    assert_replay(&ops, 0xe775ec81_eb558de2_52c9280c_eddf2ed1);
}

#[test]
fn a_concat_removes_a_source_with_attributes_at_once() {
    let concat = Mutation::Concat { target: "/a".into(), sources: vec!["/b".into()] };
    let ops = [put("/a", "a"), put("/b", "b"), set_xattr("/b", "user.a", 1), concat];
    assert_replay(&formed(ops.map(ann)), 0x379c75f8_2ebb8def_38ad8386_7017ae67);
}

#[test]
fn a_rename_overwrites_in_a_sticky_directory() {
    let overwrite = ann(rename("/a", "/b", RenameMode::Overwrite));
    let ops = formed([ann(put("/a", "a")), by("bob", put("/b", "b")), overwrite]);
    assert_replay(&ops, 0x08ca0f26_a94c35c7_7250969c_c1abd5c6);
}

#[test]
fn the_lease_of_any_holder_expires_despite_new_settings() {
    let expire = Op::ExpireLeases { max_files: 9 };
    let ops = formed([create("/f", RECOVERY_HOLDER), set(short_leases(1)), expire]);
    assert_replay(&ops, 0x0b009eb2_d64d5b00_31804d9d_8d203c8c);
}

#[test]
fn an_import_rejects_later_tables_and_does_not_stop_housekeeping() {
    let mut source = Fs::new();
    source.must(put("/d/f", "f"));
    source.must(delete("/d", true));
    let pool = (keys::BLOCK_POOL_KEY.into(), keys::encode(&block_pool()).unwrap());
    let import = |rows| Op::Import(ImportChunk { sequence: 0, rows, finish: None });
    let reap = Op::Reap { max_inodes: 9 };
    let ops = formed([import(vec![pool]), import(backup(&source).0), reap]);
    assert_replay(&ops, 0x209017a1_62f361bb_3147d53c_be7eedca);
}

#[test]
fn a_restore_adopts_the_time_of_its_backup() {
    let mut source = Fs { now: 1_000_000, ..Fs::new() };
    source.must(chmod("/", 0o777));
    let (rows, totals) = backup(&source);
    let step = |number, action| Op::Restore(RestoreStep { number, cursor: "".into(), action });
    let ops = [
        set(settings(1, TablestoreMode::Recovery, OnRecovered::AsyncUpload)),
        step(0, RestoreAction::Begin { afresh: false }),
        step(1, RestoreAction::Fresh(rows)),
        step(2, RestoreAction::Complete(totals)),
        ann(mkdirs("/d")),
    ];
    assert_replay(&ops, 0x225326ae_96962054_9dbfd54f_92d9790c);
}

#[test]
fn a_log_that_restarts_the_leases_has_the_later_rules() {
    let mut ops = formed([by("hdfs", modify_acl("/", default_entries(3, 200)))]);
    ops.insert(0, Op::RestartLeases);
    assert_eq!(checksum(&commands(&ops), true), checksum(&commands(&ops), false));
}
