//! Tests the space that blocks reserve while they are written, and quotas by storage type.

use metafs_namespace::blocks::Block;
use metafs_namespace::command::{QuotaChange, RenameMode};
use metafs_namespace::storage_type::StorageType;
use metafs_namespace::{Command, ErrorKind, Format, Mutation, Op};
use proptest::prelude::*;
use proptest::sample::{Index, select};

use crate::blocks::{
    add, added, append, commit_recovery, complete, complete_inline, create, start_recovery, sync,
    with_pool, write,
};
use crate::check;
use crate::fs::*;
use crate::model::Model;
use crate::random::{apply_one, config, formed, run};
use crate::restore::restored;
use crate::steps::{USERS, settings, steps};

fn raised() -> Fs {
    let mut fs = with_pool();
    fs.apply(Op::RaiseFormat(Format::V4)).unwrap();
    fs
}

/// Blocks have 100 bytes and two replicas.
#[track_caller]
fn assert_space(fs: &Fs, space: u64) {
    assert_eq!(fs.view().content_summary(&fs.hdfs(), "/q").unwrap().space_consumed, space);
    check::check_rows(&fs.rows);
}

#[test]
fn parallel_writers_do_not_exceed_a_quota() {
    let mut fs = raised();
    let [a, b] = ["/q/a", "/q/b"].map(|path| create(&mut fs, path));
    fs.must(quota("/q", QuotaChange::Keep, QuotaChange::Set(300)));
    let first = Block { length: 40, ..added(fs.must(add(a, None))).block };
    assert_eq!(fs.mutate(add(b, None)).unwrap_err().kind, ErrorKind::DsQuotaExceeded);
    // Neither a retry nor a flush reserves more.
    fs.must(add(a, None));
    fs.must(sync(a, 30));
    assert_space(&fs, 200);
    let second = Block { length: 10, ..added(fs.must(add(a, Some(first)))).block };
    assert_space(&fs, 280);
    fs.must(complete(a, Some(second)));
    assert_space(&fs, 100);
    fs.must(add(b, None));
    assert_space(&fs, 300);
}

#[test]
fn append_and_truncation_reserve_the_last_block_until_the_file_is_closed() {
    let mut fs = raised();
    let last = write(&mut fs, "/q/f", &[100, 30])[1];
    let inode = append(&mut fs, "/q/f");
    assert_space(&fs, 400);
    fs.must(complete_inline(inode, ""));
    assert_space(&fs, 260);
    fs.must(Mutation::Truncate { path: "/q/f".into(), length: 110 });
    assert_space(&fs, 400);
    let cut = start_recovery(&mut fs, Block { length: 10, ..last });
    commit_recovery(&mut fs, cut).unwrap();
    assert_space(&fs, 220);
}

#[test]
fn the_recovery_of_a_lease_gives_the_reserved_space_back() {
    for length in [0, 7] {
        let mut fs = raised();
        let inode = create(&mut fs, "/q/f");
        let block = added(fs.must(add(inode, None))).block;
        fs.must(Mutation::RecoverLease { path: "/q/f".into(), holder: "other".into() });
        let recovered = Block { length, ..start_recovery(&mut fs, block) };
        assert_space(&fs, 200);
        commit_recovery(&mut fs, recovered).unwrap();
        assert_space(&fs, 2 * length);
    }
}

#[test]
fn files_that_were_opened_at_format_3_keep_correct_counts() {
    let mut old = with_pool();
    let files = ["/q/a", "/q/b", "/q/c"].map(|path| create(&mut old, path));
    let blocks = files.map(|inode| Block { length: 30, ..added(old.must(add(inode, None))).block });
    old.must(sync(files[0], 10));
    let (mut imported, restored) = (Fs::of_format_4(), restored(&old));
    imported.import(&old);
    old.apply(Op::RaiseFormat(Format::V4)).unwrap();
    for mut fs in [old, imported, restored] {
        assert_space(&fs, 20);
        fs.must(complete(files[0], Some(blocks[0])));
        fs.must(delete("/q/c", false));
        assert_space(&fs, 60);
        fs.must(sync(files[1], 10));
        assert_space(&fs, 260);
        fs.must(complete(files[1], Some(blocks[1])));
        assert_space(&fs, 120);
    }
}

#[test]
fn a_quota_for_disk_limits_the_files_under_a_storage_policy() {
    let set =
        |storage_type, quota| Mutation::SetTypeQuota { path: "/q".into(), storage_type, quota };
    let disk = set(StorageType::Disk, QuotaChange::Set(205));
    assert_eq!(Fs::new().mutate(disk.clone()).unwrap_err().kind, ErrorKind::Unsupported);
    let mut fs = raised();
    let inode = create(&mut fs, "/q/hot/f");
    fs.must(set_policy("/q/hot", HOT));
    assert_eq!(fs.as_user("ann", disk.clone()).unwrap_err().kind, ErrorKind::AccessControl);
    fs.must(disk);
    fs.must(set(StorageType::Ssd, QuotaChange::Set(0)));
    write(&mut fs, "/q/plain", &[100, 100]);
    fs.must(add(inode, None));
    assert_error(
        fs.mutate(put("/q/hot/g", "ab")),
        ErrorKind::TypeQuotaExceeded,
        "Quota by storage type : DISK on path : /q is exceeded. quota = 205 B but space consumed \
         = 206 B",
    );
    let usage = |fs: &Fs| {
        let summary = fs.view().quota_usage(&fs.hdfs(), "/q").unwrap();
        (summary.type_quotas.get(StorageType::Disk), summary.consumed(StorageType::Disk))
    };
    assert_eq!(usage(&fs), (Some(205), 200));
    fs.must(rename("/q/hot/f", "/q/f", RenameMode::NoReplace));
    assert_eq!(usage(&fs), (Some(205), 0));
    fs.must(set_policy("/", HOT));
    assert_eq!(fs.mutate(put("/q/g", "a")).unwrap_err().kind, ErrorKind::TypeQuotaExceeded);
    fs.must(set(StorageType::Disk, QuotaChange::Clear));
    fs.must(put("/q/g", "a"));
    assert_eq!(usage(&fs), (None, 603));
}

proptest! {
    #![proptest_config(config(1000))]

    #[test]
    fn counts_stay_correct_whenever_the_format_is_raised_or_a_policy_is_set(
        sequence in steps(60),
        raise in 0_usize..25,
        policies in prop::collection::vec(
            (any::<Index>(), select(vec!["/a", "/a/b", "/a/c", "/b/b"]), select(vec![0, HOT])),
            0..12,
        ),
    ) {
        let mut log = run(&mut formed(), &mut Model::new(), &sequence);
        log.insert(raise.min(log.len()), Command { time_ms: 0, op: Op::RaiseFormat(Format::V4) });
        for (at, path, policy) in policies {
            let op = Op::Client(settings().caller(USERS[0].name), set_policy(path, policy));
            log.insert(at.index(log.len()), Command { time_ms: 0, op });
        }
        let (mut rows, mut at_once) = (formed(), formed());
        for command in &log {
            let _ = apply_one(&mut rows, command);
        }
        check::apply(&mut at_once, &log);
        prop_assert_eq!(&at_once, &rows);
        check::reap(&mut rows, 2);
        check::check_rows(&rows);
    }
}
