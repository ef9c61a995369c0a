//! Tests how deleted trees are kept, listed, brought back and released.

use std::cell::Cell;
use std::ops::{Bound, ControlFlow};

use metafs_namespace::blocks::Block;
use metafs_namespace::command::{BlockOp, CreateOptions, IfExists, QuotaChange, RenameMode};
use metafs_namespace::inode::{ROOT, Usage};
use metafs_namespace::keys::{self, table};
use metafs_namespace::settings::{Hours, UndeleteSettings};
use metafs_namespace::undelete::{
    DeletionCause, Kept, KeptFilter, Release, Undelete, before_trash,
};
use metafs_namespace::{
    Batch, Command, ErrorKind, Format, Mutation, Op, Reply, Rows, RowsError, Settings, View, survey,
};
use proptest::prelude::*;

use crate::blocks::{self, added};
use crate::fs::*;
use crate::model::Model;
use crate::steps::{self, NAMES};
use crate::{check, random, restore};

const HOUR_MS: i64 = 3_600_000;

fn retention(hours: u16) -> Option<UndeleteSettings> {
    Some(UndeleteSettings { retention_hours: Hours::whole(hours) })
}

fn keeping_with(settings: Settings) -> Fs {
    let mut fs = Fs::formed(Some(Format::V4), Settings { undelete: retention(1), ..settings });
    fs.apply(Op::CreateBlockPool(Box::new(block_pool()))).unwrap();
    fs
}

fn set_retention(fs: &mut Fs, undelete: Option<UndeleteSettings>) {
    fs.apply(Op::SetSettings(Box::new(Settings { undelete, ..fs.settings.clone() }))).unwrap();
}

fn keeping() -> Fs {
    let mut fs = keeping_with(Settings::default());
    fs.must(chmod("/", 0o777));
    fs
}

/// The tree `/t` has rows in all tables of closed files.
fn with_tree() -> Fs {
    let mut fs = keeping();
    fs.must(put("/t/a/inline", "hello"));
    blocks::write(&mut fs, "/t/b/blocks", &[100, 30]);
    fs.must(set_xattr("/t/a/inline", "user.x", 9));
    fs.must(modify_acl("/t", default_entries(28, 200)));
    fs.must(set_policy("/t/b", HOT));
    fs.must(chmod("/t/a", 0o710));
    fs.must(Mutation::SetOwner { path: "/t/a".into(), owner: Some("ann".into()), group: None });
    fs
}

fn undelete(id: u64) -> Mutation {
    Mutation::Undelete(Undelete { id, ..Undelete::default() })
}

fn undelete_to(id: u64, target: &str) -> Mutation {
    Mutation::Undelete(Undelete { id, target: Some(target.into()), ..Undelete::default() })
}

fn undelete_part(id: u64, path: &str) -> Mutation {
    Mutation::Undelete(Undelete { id, path: Some(path.into()), target: None, create_parents: true })
}

fn at(path: &str) -> KeptFilter {
    KeptFilter { path: Some(path.into()), ..KeptFilter::default() }
}

/// Reads all pages of a listing.
fn list(fs: &Fs, filter: &KeptFilter) -> Vec<Kept> {
    let (mut all, mut cursor) = (Vec::new(), None);
    loop {
        let page = fs.view().list_kept(filter, cursor, 7).unwrap();
        assert!(page.entries.len() <= 7);
        all.extend(page.entries);
        let Some(next) = page.next else { return all };
        cursor = Some(next);
    }
}

fn ids(fs: &Fs, filter: &KeptFilter) -> Vec<u64> {
    list(fs, filter).iter().map(|kept| kept.id).collect()
}

/// The rows of files and directories, without that of the root, whose time changes.
fn tree_rows(fs: &Fs) -> Vec<(Vec<u8>, bytes::Bytes)> {
    let is_of_tree = |key: &[u8]| keys::is_covered(key) && key[0] != table::KEPT;
    let rows = fs.rows.rows.clone().into_iter();
    rows.filter(|(key, _)| is_of_tree(key) && *key != keys::inode(ROOT)).collect()
}

fn check_all(fs: &mut Fs) {
    check::reap(&mut fs.rows, 100);
    check::check_rows(&fs.rows);
}

fn delete_many(fs: &mut Fs, count: usize) {
    let hdfs = fs.hdfs();
    let mutations = (0..count).flat_map(|_| [put("/many", ""), delete("/many", false)]);
    fs.apply_all(mutations.map(|mutation| Op::Client(hdfs.clone(), mutation)));
}

#[test]
fn a_deleted_tree_is_out_of_reach_and_comes_back_with_the_same_rows() {
    let mut fs = with_tree();
    let (before, file) = (tree_rows(&fs), fs.status("/t/b/blocks").unwrap().inode);
    fs.must(delete("/t", true));
    check_all(&mut fs);
    let usage = Usage { directories: 3, files: 2, length: 135, space: 275 };
    assert_eq!(fs.view().kept_totals().unwrap().usage, usage);
    assert_eq!(fs.view().totals().unwrap().files, 0);
    assert_eq!(fs.view().block_ids(0, 9).unwrap().len(), 2);
    let by_id = format!("/.reserved/.inodes/{file}");
    assert!(fs.view().file_blocks(&fs.hdfs(), &by_id, 0, 1).is_err());
    assert_eq!(fs.mutate(delete(&by_id, false)).unwrap_err().kind, ErrorKind::FileNotFound);

    fs.must(undelete(1));
    assert_eq!(tree_rows(&fs), before);
    check_all(&mut fs);
    let gone = "Deletion 1 is no longer kept: it has expired, or was released or undeleted";
    assert_error(fs.mutate(undelete_to(1, "/twice")), ErrorKind::FileNotFound, gone);
}

#[test]
fn the_rows_that_an_undelete_changes_do_not_depend_on_the_size_of_the_tree() {
    let changed = [10, 2000].map(|files| {
        let mut fs = keeping();
        let hdfs = fs.hdfs();
        let put = |number| Op::Client(hdfs.clone(), put(&format!("/t/{number}/f"), ""));
        fs.apply_all((0..files).map(put));
        fs.must(delete("/t", true));
        let mut batch = Batch::new(&fs.rows).unwrap();
        batch.apply(&Command { time_ms: 0, op: Op::Client(hdfs, undelete(1)) }).unwrap().unwrap();
        batch.finish().unwrap().rows.len()
    });
    assert_eq!(changed[0], changed[1]);
}

#[test]
fn each_overwritten_version_is_kept_but_no_temporary_file_of_a_server() {
    let mut fs = keeping();
    let options = CreateOptions { if_exists: IfExists::Overwrite, ..options() };
    fs.must(put("/f", "1"));
    let first = fs.status("/f").unwrap().inode;
    fs.must(Mutation::PutFile { path: "/f".into(), options: options.clone(), content: "2".into() });
    assert_eq!(fs.view().file_end(first).unwrap(), None);
    fs.must(put("/g", "3"));
    fs.must(rename("/g", "/.reserved/raw/f", RenameMode::Overwrite));
    fs.must(Mutation::Create {
        path: "/f".into(),
        options,
        holder: "c".into(),
        host: None,
        key: None,
        ec_policy: None,
    });
    fs.must(put("/.metafs-move-7", ""));
    fs.must(delete("/.metafs-move-7", false));
    assert_eq!(ids(&fs, &at("/")), [3, 2, 1]);
    for Kept { id, deletion, .. } in list(&fs, &at("/")) {
        assert_eq!((&*deletion.path, deletion.cause), ("/f", DeletionCause::Overwritten));
        fs.must(undelete_to(id, &format!("/{id}/")));
        assert_eq!(fs.content(&format!("/{id}")), id.to_string().as_bytes());
    }
    check_all(&mut fs);
}

#[test]
fn a_part_comes_back_below_parents_with_their_former_rights() {
    let mut fs = with_tree();
    let rights = |fs: &Fs| ["/t", "/t/a"].map(|at| fs.view().acl_status(&fs.hdfs(), at).unwrap());
    let before = rights(&fs);
    fs.must(delete("/t", true));
    fs.must(undelete_part(1, "/t/a/inline"));
    assert_eq!((fs.content("/t/a/inline"), rights(&fs)), (b"hello".to_vec(), before));
    assert_eq!(list(&fs, &at("/t"))[0].usage.files, 1);
    check_all(&mut fs);
    fs.must(undelete_to(1, "/rest"));
    assert!(fs.status("/rest/b/blocks").is_some() && fs.status("/rest/a/inline").is_none());
    check_all(&mut fs);
}

#[test]
fn a_parent_whose_rights_are_unknown_exposes_nothing() {
    let mut fs = keeping();
    // The default ACL grants all to the user "0".
    fs.must(modify_acl("/", default_entries(1, 1)));
    fs.must(put("/private/f", "secret"));
    fs.must(chmod("/private", 0o700));
    fs.must(delete("/private/f", false));
    fs.must(delete("/private", false));
    fs.must(undelete_part(1, "/private/f"));
    let may_read = |fs: &Fs| {
        let read = |user| fs.view().read(&fs.settings.caller(user), "/private/f", 0, None).is_ok();
        ["eve", "0"].map(read)
    };
    assert_eq!(may_read(&fs), [false; 2]);
    fs.must(chmod("/private", 0o755));
    assert_eq!(may_read(&fs), [true; 2]);
}

#[test]
fn a_refused_undelete_or_release_changes_nothing() {
    use ErrorKind::*;
    let mut fs = with_tree();
    fs.must(delete("/t", true));
    fs.must(put("/t", "new"));
    fs.must(mkdirs("/few"));
    fs.must(quota("/few", QuotaChange::Set(5), QuotaChange::Keep));
    fs.must(mkdirs("/small"));
    fs.must(quota("/small", QuotaChange::Keep, QuotaChange::Set(274)));
    let before = fs.view().totals().unwrap();
    for (user, mutation, kind) in [
        ("ann", undelete_to(1, "/free"), AccessControl),
        ("ann", Mutation::Release(Release::One(1)), AccessControl),
        ("hdfs", Mutation::Release(Release::One(0)), FileNotFound),
        ("hdfs", undelete(u64::MAX), FileNotFound),
        ("hdfs", undelete(1), FileAlreadyExists),
        ("hdfs", undelete_to(1, "/"), FileAlreadyExists),
        ("hdfs", undelete_to(1, "/no/parent"), FileNotFound),
        ("hdfs", undelete_to(1, "relative"), InvalidPath),
        ("hdfs", undelete_to(1, "/.reserved"), HadoopIllegalArgument),
        ("hdfs", undelete_to(1, "/few/t"), NsQuotaExceeded),
        ("hdfs", undelete_to(1, "/small/t"), DsQuotaExceeded),
        ("hdfs", undelete_part(1, "/t/a/inline"), ParentNotDirectory),
        ("hdfs", undelete_part(1, "/ta"), FileNotFound),
        ("hdfs", undelete_part(1, "/t/a/inline/below"), FileNotFound),
    ] {
        assert_eq!(fs.as_user(user, mutation.clone()).unwrap_err().kind, kind, "{mutation:?}");
    }
    fs.apply(Op::Blocks(BlockOp::SetSafeMode(true))).unwrap();
    assert_eq!(fs.mutate(Mutation::Release(Release::One(1))).unwrap_err().kind, SafeMode);
    assert_eq!(fs.view().totals().unwrap(), before);
}

#[test]
fn a_listing_finds_trees_by_path_user_and_time() {
    let mut fs = keeping();
    let mut times = Vec::new();
    for (user, file, deleted) in [
        ("ann", "/a/x/f", "/a/x/f"),
        ("ann", "/a/x/g", "/a"),
        ("bob", "/ab/f", "/ab"),
        ("hdfs", "/user/ann/.Trash/260101/a/x/h", "/user/ann/.Trash/260101"),
    ] {
        fs.as_user(user, put(file, "")).unwrap();
        fs.as_user(user, delete(deleted, true)).unwrap();
        times.push(Some(fs.now));
    }
    let paths: Vec<_> = list(&fs, &at("/a/x")).into_iter().map(|kept| kept.path).collect();
    assert_eq!(paths, ["/user/ann/.Trash/260101/a/x", "/a/x", "/a/x/f"]);
    assert_eq!(ids(&fs, &at("/a/x/f")), [1]);
    assert_eq!(ids(&fs, &KeptFilter { user: Some("ann".into()), ..at("/") }), [2, 1]);
    let between = KeptFilter { since_ms: times[1], until_ms: times[2], ..at("/") };
    assert_eq!(ids(&fs, &between), [3, 2]);
    fs.must(undelete(3));
    assert_eq!(ids(&fs, &between), [2]);
}

#[test]
fn only_a_path_inside_a_checkpoint_comes_from_elsewhere() {
    assert_eq!(before_trash("/user/ann/.Trash/260301120000/a/b"), Some("/a/b"));
    assert_eq!(before_trash("/z/.Trash/ann/260301120000/z/b"), Some("/z/b"));
    assert_eq!(before_trash("/user/ann/.Trash/ann/Current/user/ann/b"), Some("/user/ann/b"));
    for path in [
        "/user/ann/.Trash/Current",
        "/user/ann/x/.Trash/Current/a",
        "/user/ann/.Trash2/a/b",
        "/a/b",
    ] {
        assert_eq!(before_trash(path), None, "{path}");
    }
}

#[test]
fn a_file_is_found_by_its_first_path_however_the_trash_was_emptied() {
    let trash = |rest: &str| format!("/user/ann/.Trash{rest}");
    for deleted in ["", "/260102", "/260102/a", "/260102/a/f"] {
        let mut fs = keeping();
        for file in ["/260101/a/f", "/260102/a/f", "/Current/b"] {
            fs.must(put(&trash(file), ""));
        }
        fs.must(delete(&trash(deleted), true));
        let paths = Vec::from_iter(list(&fs, &at("/a/f")).into_iter().map(|kept| kept.path));
        assert_eq!(paths, [trash("/260102/a/f")], "{deleted}");
        assert_eq!(["/a", "/ab", "/a/g"].map(|path| list(&fs, &at(path)).len()), [1, 0, 0]);
    }
}

/// Counts the removed rows that scans pass, as those of RocksDB do until a compaction.
struct Tombstones<'a> {
    before: &'a dyn Rows,
    now: &'a dyn Rows,
    passed: Cell<usize>,
}

impl Rows for Tombstones<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<bytes::Bytes>, RowsError> {
        self.now.get(key)
    }

    fn scan(
        &self,
        prefix: &[u8],
        from: Bound<&[u8]>,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>,
    ) -> Result<(), RowsError> {
        self.before.scan(prefix, from, &mut |key, _| {
            let value = self.get(key).unwrap();
            self.passed.set(self.passed.get() + usize::from(value.is_none()));
            value.map_or(ControlFlow::Continue(()), |value| visit(key, &value))
        })
    }
}

#[test]
fn a_listing_passes_each_released_deletion_once() {
    let mut fs = keeping();
    delete_many(&mut fs, 2001);
    let (before, hdfs) = (fs.rows.clone(), fs.hdfs());
    let release = |id| Op::Client(hdfs.clone(), Mutation::Release(Release::One(id)));
    fs.apply_all((2..=2001).map(release));
    let rows = Tombstones { before: &before, now: &fs.rows, passed: Cell::new(0) };
    let page = View::new(&rows).unwrap().list_kept(&at("/"), None, 9).unwrap();
    assert_eq!((page.entries.len(), rows.passed.get()), (1, 2000));
}

#[test]
fn many_deletions_are_listed_and_released_in_bounded_steps() {
    let mut fs = keeping();
    delete_many(&mut fs, 600);
    let first_ms = fs.now;
    fs.must(put("/needle", ""));
    fs.must(delete("/needle", false));
    delete_many(&mut fs, 17_000);
    let page = fs.view().list_kept(&at("/needle"), None, 9).unwrap();
    assert!(page.entries.is_empty() && page.next.is_some());
    assert_eq!(ids(&fs, &at("/needle")), [601]);
    let first = KeptFilter { until_ms: Some(first_ms), ..at("/") };
    assert_eq!(ids(&fs, &first), Vec::from_iter((1..=600).rev()));
    for (done, more) in [(512, true), (88, false), (0, false)] {
        let reply = fs.must(Mutation::Release(Release::Until(first_ms)));
        assert_eq!(reply, Reply::Progress { done, more });
    }
    assert_eq!(fs.view().kept_totals().unwrap().deletions, 17_001);
}

#[test]
fn a_tree_expires_with_the_present_retention_and_not_early_without_one() {
    for (undelete, hours) in [(retention(1), 1), (retention(3), 3), (retention(0), 1), (None, 1)] {
        let mut fs = with_tree();
        fs.must(delete("/t", true));
        let due = fs.now + hours * HOUR_MS;
        set_retention(&mut fs, undelete);
        assert_eq!(fs.view().next_kept_expiry_ms().unwrap(), Some(due));
        for (now, left) in [(due - 1, 1), (due, 0)] {
            fs.now = now;
            fs.apply_all([Op::ExpireKept].into_iter());
            assert_eq!(list(&fs, &at("/")).len(), left);
        }
        check_all(&mut fs);
        assert_eq!((tree_rows(&fs), fs.view().next_kept_expiry_ms().unwrap()), (vec![], None));
    }
}

#[test]
fn a_raised_retention_outlasts_its_setting() {
    let mut source = with_tree();
    source.must(delete("/t", true));
    let due = Some(source.now + 720 * HOUR_MS);
    let mut imported = Fs::of_format_4();
    set_retention(&mut imported, retention(720));
    imported.import(&source);
    set_retention(&mut source, retention(720));
    for mut fs in [restore::restored(&source), imported, source] {
        set_retention(&mut fs, None);
        assert_eq!(fs.view().next_kept_expiry_ms().unwrap(), due);
    }
}

#[test]
fn a_new_retention_changes_no_row_of_a_running_restore() {
    let mut source = with_tree();
    source.must(delete("/t", true));
    let mut fs = restore::loaded(&source);
    set_retention(&mut fs, retention(720));
    assert_eq!(fs.view().settings().unwrap().undelete, retention(720));
    assert_eq!(fs.view().kept_totals().unwrap(), source.view().kept_totals().unwrap());
}

#[test]
fn a_file_that_is_deleted_while_it_is_written_keeps_its_recovered_bytes() {
    for deleted in ["/t", "/t/d/f"] {
        let mut fs = keeping();
        let (live, file) = (blocks::create(&mut fs, "/live"), blocks::create(&mut fs, "/t/d/f"));
        let block = added(fs.must(blocks::add(file, None))).block;
        fs.must(delete(deleted, true));
        assert_eq!(fs.mutate(blocks::sync(file, 5)).unwrap_err().kind, ErrorKind::FileNotFound);
        let mut cursor = Vec::new();
        let found = [(); 2].map(|()| fs.view().open_kept_files(&mut cursor, 1).unwrap()).concat();
        assert!(cursor.is_empty());
        fs.apply(Op::CloseKept { files: [found, vec![live]].concat() }).unwrap();
        assert_eq!(fs.view().recovering_files(9).unwrap(), [file]);
        assert!(fs.view().open_kept_files(&mut cursor, 9).unwrap().is_empty());

        let started = fs.apply(Op::Blocks(BlockOp::StartRecovery(block)));
        let Ok(Reply::GenerationStamp(generation_stamp)) = started else { panic!("{started:?}") };
        let recovered = Block { generation_stamp, length: 40, ..block };
        fs.apply(Op::Blocks(BlockOp::CommitRecovery(recovered))).unwrap();
        assert_eq!(fs.view().open_files(0).unwrap(), [live]);
        check_all(&mut fs);
        fs.must(undelete(1));
        assert_eq!(fs.status("/t/d/f").unwrap().length, 40);
        check_all(&mut fs);
    }
}

#[test]
fn kept_trees_survive_exports_and_backups_and_stay_protected() {
    let mut source = keeping();
    source.as_user("ann", mkdirs("/t/own")).unwrap();
    source.must(put("/t/own/foreign/f", "hello"));
    source.must(delete("/t", true));
    let mut imported = Fs::of_format_4();
    imported.import(&source);
    for mut fs in [imported, restore::restored(&source)] {
        assert_eq!(list(&fs, &at("/")), list(&source, &at("/")));
        while let Some(step) = survey::next_step(&fs.rows, 9).unwrap() {
            fs.apply(Op::Survey(step)).unwrap();
        }
        fs.must(undelete(1));
        assert_eq!(fs.content("/t/own/foreign/f"), b"hello");
        let removal = fs.as_user("ann", delete("/t", true));
        assert_eq!(removal.unwrap_err().kind, ErrorKind::AccessControl);
        check_all(&mut fs);
    }
}

#[test]
fn format_3_refuses_the_setting_and_the_commands() {
    let mut fs = Fs::new();
    for op in [
        Op::SetSettings(Box::new(Settings { undelete: retention(1), ..Settings::default() })),
        Op::Client(fs.hdfs(), undelete(1)),
        Op::Client(fs.hdfs(), Mutation::Release(Release::Until(0))),
        Op::ExpireKept,
        Op::CloseKept { files: Vec::new() },
    ] {
        let error = fs.apply(op).unwrap_err();
        assert!(error.message.starts_with("undelete needs format"), "{error}");
    }
}

/// Commands whose results `rules.rs` records. They are ten minutes apart.
pub fn history() -> impl Iterator<Item = Command> {
    let set = |undelete| Op::SetSettings(Box::new(Settings { undelete, ..Settings::default() }));
    let client = |mutation| Op::Client(Settings::default().caller("hdfs"), mutation);
    let mutations = [
        put("/p/t/a/f", "1"),
        put("/g", "2"),
        rename("/g", "/p/t/a/f", RenameMode::Overwrite),
        Mutation::Create {
            path: "/p/t/open".into(),
            options: options(),
            holder: "c".into(),
            host: None,
            key: None,
            ec_policy: None,
        },
        delete("/p/t", true),
        delete("/p", false),
        undelete_part(2, "/p/t/a/f"),
        undelete(2),
        Mutation::Release(Release::One(3)),
    ];
    let close = Op::CloseKept { files: Vec::from_iter(ROOT..ROOT + 9) };
    let end = [Op::ExpireKept, close, set(retention(9)), set(None), Op::ExpireKept];
    let ops = [set(retention(1))].into_iter().chain(mutations.map(client)).chain(end);
    ops.zip(0..).map(|(op, step)| Command { time_ms: step * 600_000, op })
}

/// Chooses an operation on what is kept.
fn random_op(fs: &Fs, [action, which, name]: [usize; 3]) -> Option<Op> {
    let (all, name) = (list(fs, &at("/")), NAMES[name % NAMES.len()]);
    let Kept { id, path, deletion, .. } = all.get(which.checked_rem(all.len())?)?;
    let mutation = match action {
        0 => undelete_part(*id, path),
        1 | 2 => undelete_part(*id, &format!("{path}/{name}")),
        3 => undelete_to(*id, &format!("/{name}/{id}")),
        4 => Mutation::Release(Release::One(*id)),
        5 => Mutation::Release(Release::Until(deletion.time_ms)),
        6 => delete(&format!("/{name}"), true),
        7 => return Some(Op::CloseKept { files: fs.view().open_files(0).unwrap() }),
        8 => return Some(Op::ExpireKept),
        _ => return None,
    };
    Some(Op::Client(fs.hdfs(), mutation))
}

proptest! {
    #![proptest_config(random::config(2000))]

    #[test]
    fn random_histories_keep_the_rows_consistent_in_batches_of_any_size(
        sequence in steps::steps(80),
        choices in prop::collection::vec([0_usize..24, 0..60, 0..60], 80),
    ) {
        let (mut fs, mut log) = (keeping_with(steps::settings()), Vec::new());
        let mut at_once = keeping_with(steps::settings());
        let commands = random::run(&mut random::formed(), &mut Model::new(), &sequence);
        for (command, choice) in commands.into_iter().zip(choices) {
            let extra = random_op(&fs, choice).map(|op| Command { time_ms: command.time_ms, op });
            for command in extra.into_iter().chain([command]) {
                let _ = random::apply_one(&mut fs.rows, &command);
                log.push(command);
            }
        }
        check::apply(&mut at_once.rows, &log);
        prop_assert_eq!(&at_once.rows, &fs.rows);
        check_all(&mut fs);
        fs.must(Mutation::Release(Release::Until(i64::MAX)));
        check_all(&mut fs);
        prop_assert_eq!(fs.view().kept_totals().unwrap().usage, Usage::default());
    }
}

#[test]
fn a_path_that_renames_have_lengthened_is_shortened_in_lists_errors_and_deletions() {
    for format in [Format::V5, Format::V6] {
        let mut fs =
            Fs::formed(Some(format), Settings { undelete: retention(1), ..Settings::default() });
        fs.must(put("/t/f", "kept"));
        let (id, levels) = (fs.status("/t/f").unwrap().inode, format!("/{:255}", 0).repeat(30));
        for _ in 0..8 {
            fs.must(mkdirs(&format!("/u{levels}")));
            fs.must(rename("/t", &format!("/u{levels}/t"), RenameMode::NoReplace));
            fs.must(rename("/u", "/t", RenameMode::NoReplace));
        }
        let (by_id, real) =
            (format!("/.reserved/.inodes/{id}"), fs.view().path_of(id).unwrap().unwrap());
        assert_eq!(fs.view().visible_path(id).unwrap().unwrap(), by_id);
        let error = fs.as_user("ann", delete(&by_id, false)).unwrap_err().message;
        assert!(error.starts_with("Permission denied") && error.len() < real.len() / 2);

        fs.must(delete(&by_id, false));
        let path = fs.view().kept(1, None).unwrap().unwrap().path;
        match format {
            Format::V5 => assert_eq!(path, real),
            _ => {
                assert!(path.len() <= 8000 && real.starts_with(path.strip_suffix(".../f").unwrap()))
            }
        }
        fs.must(undelete_to(1, "/back"));
        assert_eq!(fs.content("/back"), b"kept");
    }
}
