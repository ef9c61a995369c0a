//! Tests that removals skip the trees whose directories are alike, with the results of the walk.

use metafs_namespace::acl::{AclChange, AclEntry, AclScope, AclType};
use metafs_namespace::command::RenameMode;
use metafs_namespace::inode::ROOT;
use metafs_namespace::{
    Batch, Caller, Command, ErrorKind, Format, FsError, Mutation, Op, Reply, read_state, survey,
};
use proptest::prelude::*;
use proptest::sample::select;

use crate::check;
use crate::fs::*;
use crate::random::config;
use crate::restore::restored;

const USERS: [&str; 3] = ["ann", "bob", "eve"];
const REMOVED: Result<Reply, FsError> = Ok(Reply::Bool(true));

/// The result of a removal, which is not committed.
fn try_removal(fs: &Fs, user: &str, path: &str) -> Result<Reply, FsError> {
    let op = Op::Client(fs.settings.caller(user), delete(path, true));
    Batch::new(&fs.rows).unwrap().apply(&Command { time_ms: 0, op }).unwrap()
}

fn finish_survey(fs: &mut Fs, inodes_per_step: usize) {
    while let Some(step) = survey::next_step(&fs.rows, inodes_per_step).unwrap() {
        fs.apply(Op::Survey(step)).unwrap();
    }
}

fn mkdirs_with(path: String, permission: u16) -> Mutation {
    Mutation::Mkdirs { path, permission, unmasked: None, create_parent: true }
}

/// Adds the trees `/t/wide` and `/t/deep` of ann, each too large for a walk in a command.
fn with_trees(mut fs: Fs, mode: u16) -> Fs {
    fs.must(chmod("/", 0o777));
    let paths =
        (0..300).map(|n| format!("/t/wide/{n}/x")).chain([format!("/t/deep{}", "/d".repeat(300))]);
    let ann = fs.settings.caller("ann");
    fs.apply_all(paths.map(|path| Op::Client(ann.clone(), mkdirs_with(path, mode))));
    fs
}

#[test]
fn a_tree_with_one_owner_or_one_mode_needs_no_walk() {
    let mut own = with_trees(Fs::of_format_4(), 0o755);
    own.must(chmod("/t/wide/7", 0o1700));
    own.must(put("/t/wide/7/foreign-file", ""));
    assert_eq!(try_removal(&own, "ann", "/t"), REMOVED);
    assert_eq!(try_removal(&own, "bob", "/t").unwrap_err().kind, ErrorKind::AccessControl);

    let mut shared = with_trees(Fs::of_format_4(), 0o777);
    shared.as_user("eve", mkdirs_with("/t/wide/eve/x".into(), 0o777)).unwrap();
    assert_eq!(try_removal(&shared, "bob", "/t"), REMOVED);
}

#[test]
fn the_walk_enters_only_the_directories_above_a_difference() {
    let mut fs = with_trees(Fs::of_format_4(), 0o755);
    fs.must(mkdirs("/t/x"));
    assert_eq!(try_removal(&fs, "ann", "/t"), REMOVED);
    fs.must(mkdirs("/t/x/y"));
    assert_eq!(try_removal(&fs, "ann", "/t").unwrap_err().kind, ErrorKind::AccessControl);
}

#[test]
fn one_mode_does_not_suffice_if_it_grants_an_owner_or_a_group_less_than_others() {
    let bob = || Some("bob".to_owned());
    for (mode, owner, group) in [(0o577, bob(), None), (0o707, None, bob())] {
        let mut fs = Fs::of_format_4();
        fs.must(chmod("/", 0o777));
        for path in ["/t", "/t/a", "/t/a/b"] {
            fs.must(mkdirs_with(path.into(), mode));
        }
        assert_eq!(try_removal(&fs, "bob", "/t"), REMOVED);
        fs.must(Mutation::SetOwner { path: "/t/a".into(), owner, group });
        assert_eq!(try_removal(&fs, "bob", "/t").unwrap_err().kind, ErrorKind::AccessControl);
    }
}

#[test]
fn older_trees_need_no_walk_after_the_survey_which_keeps_the_checksum() {
    let mut old = with_trees(Fs::new(), 0o755);
    // More differences than one step may have.
    let foreign: Vec<_> = (0..300).map(|n| format!("/t/wide/{n}")).collect();
    let hdfs = old.hdfs();
    old.apply_all(
        foreign.iter().map(|path| Op::Client(hdfs.clone(), mkdirs(&format!("{path}/y/z")))),
    );
    let (mut imported, restored) = (Fs::new(), restored(&old));
    imported.apply(Op::RaiseFormat(Format::V4)).unwrap();
    let late = survey::next_step(&imported.rows, 10).unwrap().unwrap();
    imported.import(&old);
    imported.apply(Op::Survey(late)).unwrap();
    assert_eq!(survey::next_step(&old.rows, 10).unwrap(), None);
    old.apply(Op::RaiseFormat(Format::V4)).unwrap();
    for mut fs in [old, imported, restored] {
        let totals = fs.view().totals().unwrap();
        assert_eq!(
            try_removal(&fs, "ann", "/t/deep"),
            Ok(Reply::SubtreeCheckRequired { check: None })
        );
        finish_survey(&mut fs, 10_000);
        assert_eq!(fs.view().totals().unwrap(), totals);
        assert_eq!(try_removal(&fs, "ann", "/t/deep"), REMOVED);
        for path in &foreign {
            assert_eq!(try_removal(&fs, "ann", path).unwrap_err().kind, ErrorKind::AccessControl);
        }
    }
}

#[derive(Clone, Debug)]
enum Event {
    /// A change that passes all permission checks. The user owns what it creates.
    Change(&'static str, Mutation),
    Reap,
    /// The leader reads a step of the survey.
    Read(usize),
    /// The step that was read last is applied, perhaps not for the first time.
    Apply,
}

fn event() -> impl Strategy<Value = Event> {
    let path = |depth| {
        prop::collection::vec(select(vec!["/a", "/b"]), 1..=depth).prop_map(|names| names.concat())
    };
    let user = || prop_oneof![4 => Just("ann"), 1 => select(&USERS[..])];
    let name = || prop::option::of(select(&USERS[..]).prop_map(String::from));
    let mode = || select(vec![0o777_u16, 0o1777, 0o770, 0o707, 0o755, 0o577]);
    let entry =
        (select(vec![AclScope::Access, AclScope::Default]), name(), select(vec![5, 7])).prop_map(
            |(scope, name, permission)| AclEntry { scope, kind: AclType::User, name, permission },
        );
    let mutation = prop_oneof![
        8 => path(5).prop_map(|path| mkdirs_with(path, 0o777)),
        2 => (path(5), mode()).prop_map(|(path, mode)| mkdirs_with(path, mode)),
        2 => path(4).prop_map(|path| put(&format!("{path}/f"), "")),
        2 => (path(3), mode()).prop_map(|(path, mode)| chmod(&path, mode)),
        2 => (path(3), name(), name())
            .prop_map(|(path, owner, group)| Mutation::SetOwner { path, owner, group }),
        1 => (path(3), entry).prop_map(|(path, entry)| modify_acl(&path, vec![entry])),
        1 => path(3).prop_map(|path| Mutation::ModifyAcl { path, change: AclChange::Remove }),
        6 => (path(3), path(3), select(vec![RenameMode::Overwrite, RenameMode::Legacy]))
            .prop_map(|(from, to, mode)| rename(&from, &to, mode)),
        1 => path(4).prop_map(|path| delete(&path, true)),
    ];
    prop_oneof![
        12 => (user(), mutation).prop_map(|(user, mutation)| Event::Change(user, mutation)),
        1 => Just(Event::Reap),
        2 => (1_usize..9).prop_map(Event::Read),
        2 => Just(Event::Apply),
    ]
}

fn compare_all_removals(walking: &Fs, marked: &Fs) {
    let ids = ROOT..read_state(&walking.rows).unwrap().next_inode;
    for path in ids.filter_map(|id| walking.view().path_of(id).unwrap()) {
        for user in USERS {
            let expected = try_removal(walking, user, &path);
            if !matches!(expected, Ok(Reply::SubtreeCheckRequired { .. })) {
                assert_eq!(try_removal(marked, user, &path), expected, "{user} removes {path}");
            }
        }
    }
}

proptest! {
    #![proptest_config(config(1500))]

    #[test]
    fn removals_have_the_results_of_the_walk_at_format_3(
        events in prop::collection::vec(event(), 1..40),
        raise in 0_usize..12,
        is_survey_quick: bool,
    ) {
        let (mut walking, mut marked, mut step) = (Fs::new(), Fs::new(), None);
        let open_root = Event::Change("ann", chmod("/", 0o777));
        for (number, event) in [open_root].into_iter().chain(events).enumerate() {
            if number == raise {
                marked.apply(Op::RaiseFormat(Format::V4)).unwrap();
                if is_survey_quick {
                    finish_survey(&mut marked, 3);
                }
            }
            let op = match event {
                Event::Change(user, mutation) => {
                    let caller = Caller { superuser: true, ..marked.settings.caller(user) };
                    let op = Op::Client(caller, mutation);
                    let _ = walking.apply(op.clone());
                    Some(op)
                }
                Event::Reap => Some(Op::Reap { max_inodes: 2 }),
                Event::Read(inodes) => {
                    step = survey::next_step(&marked.rows, inodes).unwrap();
                    None
                }
                Event::Apply => step.clone().map(Op::Survey),
            };
            let _ = op.map(|op| marked.apply(op));
        }
        if !is_survey_quick {
            compare_all_removals(&walking, &marked);
            finish_survey(&mut marked, 3);
        }
        compare_all_removals(&walking, &marked);
        check::reap(&mut marked.rows, 5);
        check::check_rows(&marked.rows);
    }
}
