//! Tests the counts and quotas by storage type.

use metafs_namespace::block_backup::BlockBackupOp;
use metafs_namespace::command::{BlockOp, QuotaChange, RenameMode};
use metafs_namespace::storage_policy::StoragePolicy;
use metafs_namespace::storage_type::StorageType;
use metafs_namespace::{Command, ErrorKind, Format, MemoryRows, Mutation, Op, View};
use proptest::prelude::*;
use proptest::sample::{Index, select};

use crate::blocks::{add, create, write};
use crate::fs::*;
use crate::model::{Model, types};
use crate::random::{apply_one, config, formed, run};
use crate::steps::{USERS, settings, steps};
use crate::{check, tiers};

const ONE_SSD: u8 = StoragePolicy::OneSsd.id();

fn limit(path: &str, storage_type: StorageType, bytes: u64) -> Mutation {
    Mutation::SetTypeQuota { path: path.into(), storage_type, quota: QuotaChange::Set(bytes) }
}

fn ssd_and_disk(fs: &Fs) -> [u64; 2] {
    let summary = fs.view().content_summary(&fs.hdfs(), "/").unwrap();
    [StorageType::Ssd, StorageType::Disk].map(|own| summary.consumed(own))
}

#[test]
fn a_new_block_needs_the_quota_of_each_type_also_after_an_import() {
    let mut source = tiers::new();
    write(&mut source, "/q/ssd/f", &[100, 1]);
    source.must(set_policy("/q/ssd", ONE_SSD));
    source.must(limit("/q", StorageType::Ssd, 200));
    let mut fs = Fs::formed(Some(Format::V5), Default::default());
    fs.import(&source);
    assert_eq!(ssd_and_disk(&fs), [101, 101]);
    let inode = create(&mut fs, "/q/ssd/g");
    let message = "Quota by storage type : SSD on path : /q is exceeded. quota = 200 B but space \
                   consumed = 201 B";
    assert_error(fs.mutate(add(inode, None)), ErrorKind::TypeQuotaExceeded, message);
    fs.must(set_policy("/q/ssd/g", HOT));
    fs.must(add(inode, None));
}

#[test]
fn policies_of_format_4_keep_their_files_on_disk_below_a_later_policy() {
    let mut fs = Fs::of_format_4();
    for path in ["/d/e/hot", "/moved"] {
        fs.must(put(path, "0123456789"));
        fs.must(set_policy(path, HOT));
    }
    fs.must(put("/d/f", "a"));
    assert_eq!(fs.mutate(set_policy("/d", ONE_SSD)).unwrap_err().kind, ErrorKind::Unsupported);
    fs.apply(Op::RaiseFormat(Format::V5)).unwrap();
    assert_eq!(ssd_and_disk(&fs), [0, 60]);
    for change in [set_policy("/d", ONE_SSD), rename("/moved", "/d/g", RenameMode::NoReplace)] {
        fs.must(change);
        tiers::settle(&mut fs);
        assert_eq!(ssd_and_disk(&fs), [1, 62]);
    }
}

fn by_superuser(mutation: Mutation) -> Command {
    Command { time_ms: 0, op: Op::Client(settings().caller(USERS[0].name), mutation) }
}

/// Random commands and policies. The format is 4 until a position in `raise`.
fn histories(raise: std::ops::Range<usize>) -> impl Strategy<Value = Vec<Command>> {
    let paths = select(&["/", "/a", "/a/b", "/a/c", "/b", "/b/b"]);
    let ids = select([&[0, HOT][..], &types::POLICIES.map(|(id, _)| id)].concat());
    let policies = prop::collection::vec((any::<Index>(), paths, ids), 0..16);
    (steps(60), policies, raise).prop_map(|(sequence, policies, raise)| {
        let mut log = run(&mut formed(), &mut Model::new(), &sequence);
        for (at, path, policy) in policies {
            log.insert(at.index(log.len()), by_superuser(set_policy(path, policy)));
        }
        for (at, format) in [(raise.min(log.len()), Format::V5), (0, Format::V4)] {
            log.insert(at, Command { time_ms: 0, op: Op::RaiseFormat(format) });
        }
        log
    })
}

/// Compares the counts of each path with the model, and returns those of the root.
fn compare(rows: &MemoryRows) -> [u64; 5] {
    let (view, caller) = (View::new(rows).unwrap(), settings().caller(USERS[0].name));
    types::count(rows, "/", &mut |path, expected| {
        assert_eq!(
            view.content_summary(&caller, path).unwrap().consumed_by_type,
            expected,
            "{path}"
        );
    })
}

/// Whether a quota of the root refuses the command exactly if its result exceeds the quota.
fn is_limited_by_result(command: &Command) -> bool {
    use Mutation::{Complete, Concat, PutFile, SetReplication};
    matches!(
        command.op,
        Op::Client(_, PutFile { .. } | Complete { .. } | Concat { .. } | SetReplication { .. })
    )
}

proptest! {
    #![proptest_config(config(400))]

    #[test]
    fn counts_and_quotas_by_type_are_those_of_the_model(log in histories(0..1)) {
        let (mut rows, mut before) = (formed(), [0; 5]);
        for command in &log {
            let former = rows.clone();
            let is_checked = apply_one(&mut rows, command).is_ok() && is_limited_by_result(command);
            let after = compare(&rows);
            for own in StorageType::ALL.into_iter().filter(|_| is_checked) {
                let (before, after) = (before[own as usize], after[own as usize]);
                for quota in [after.saturating_sub(1), after] {
                    let mut limited = former.clone();
                    apply_one(&mut limited, &by_superuser(limit("/", own, quota))).unwrap();
                    let error = apply_one(&mut limited, command).err().map(|error| error.kind);
                    let exceeds = after > before.max(quota);
                    prop_assert_eq!(error, exceeds.then_some(ErrorKind::TypeQuotaExceeded));
                }
            }
            before = after;
        }
    }

    #[test]
    fn counts_by_type_are_those_of_the_model_after_a_raise(mut log in histories(0..50)) {
        let op = Op::Blocks(BlockOp::Backup(BlockBackupOp::ApplyTiers));
        log.push(Command { time_ms: 0, op });
        let (mut rows, mut at_once) = (formed(), formed());
        log.iter().for_each(|command| drop(apply_one(&mut rows, command)));
        check::apply(&mut at_once, &log);
        prop_assert_eq!(&at_once, &rows);
        compare(&rows);
        check::reap(&mut rows, 2);
        check::check_rows(&rows);
    }
}
