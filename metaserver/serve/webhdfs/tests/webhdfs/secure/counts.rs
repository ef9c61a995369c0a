//! Counts and sizes do not show what the caller may not list.

use metafs_namespace::{ListCheck, Mutation, Op};
use proptest::prelude::*;

use super::{DENIED, start};
use crate::common::{Server, settings};

fn mkdir(server: &Server, path: &str, owner: &str, permission: u16) {
    let (path, owner) = (path.to_owned(), Some(owner.to_owned()));
    for mutation in [
        Mutation::Mkdirs {
            path: path.clone(),
            permission: 0o755,
            unmasked: None,
            create_parent: true,
        },
        Mutation::SetPermission { path: path.clone(), permission },
        Mutation::SetOwner { path, owner, group: None },
    ] {
        server.backend.apply(Op::Client(settings().caller("hdfs"), mutation)).unwrap();
    }
}

#[test]
fn a_closed_directory_far_below_denies_the_totals_to_other_users() {
    let server = start();
    (0..1500).for_each(|number| mkdir(&server, &format!("/d/a/{number}"), "ann", 0o755));
    mkdir(&server, "/d/a/z/secret", "ann", 0o711);
    for op in ["GETCONTENTSUMMARY", "GETQUOTAUSAGE"] {
        let count = |user| server.call_as(user, "GET", &format!("/d?op={op}"));
        count("eve").expect_error(403, DENIED, "access=READ_EXECUTE, inode=\"/d/a/z/secret\"");
        assert_eq!(count("ann").expect(200).json(), count("hdfs").json());
        server.call_as("eve", "GET", &format!("/d/none?op={op}")).expect(404);
    }
}

#[test]
fn a_tree_of_equal_directories_needs_no_walk() {
    let server = start();
    (0..50).for_each(|number| mkdir(&server, &format!("/d/{number}/a"), "hdfs", 0o755));
    let (eve, check) = (settings().caller("eve"), &mut ListCheck::default());
    assert_eq!(server.backend.peek(|view| view.check_listable(&eve, "/d", check, 0)), Some(true));
}

#[test]
fn a_check_reads_each_entry_once_and_starts_again_for_another_directory() {
    let (server, eve) = (start(), settings().caller("eve"));
    (0..200).for_each(|number| mkdir(&server, &format!("/d/{number}/a"), "hdfs", 0o775));
    let step = |check: &mut ListCheck| {
        server.backend.peek(|view| view.check_listable(&eve, "/d", check, 50))
    };
    let (mut whole, mut begun) = (ListCheck::default(), ListCheck::default());
    while !step(&mut whole).unwrap() {}
    assert_eq!(whole.cost, 400 + 200, "entries and visits");
    assert_eq!(step(&mut begun), Some(false));
    server.call_as("hdfs", "PUT", "/d?op=RENAME&destination=/e").expect(200);
    mkdir(&server, "/d/0", "hdfs", 0o700);
    assert_eq!(step(&mut begun), None);
}

#[test]
fn the_check_agrees_with_listing_each_directory_whatever_its_steps() {
    let (server, eve) = (start(), settings().caller("eve"));
    let modes = prop::sample::select(&[0o755, 0o755, 0o755, 0o1777, 0o700, 0o055][..]);
    let tree = prop::collection::vec(("(/[ab]){0,4}", "eve|hdfs", modes), 1..8);
    proptest!(|(tree in tree, budget in 1..30_usize)| {
        let top = format!("/{}", rand::random::<u64>());
        for (path, owner, mode) in &tree {
            mkdir(&server, &format!("{top}{path}"), owner, *mode);
        }
        let lists = |path: &str| server.backend.peek(|view| view.list(&eve, path, None, 1));
        let expected = tree.iter().all(|(path, ..)| lists(&format!("{top}{path}")).is_some());
        let check = &mut ListCheck::default();
        let found = server.backend.peek(|view| {
            while !view.check_listable(&eve, &top, check, budget)? {}
            Ok(())
        });
        prop_assert_eq!(found.is_some(), expected);
    });
}
