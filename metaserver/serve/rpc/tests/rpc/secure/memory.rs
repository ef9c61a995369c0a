//! What a call keeps between its steps counts against the memory for requests.

use metafs_namespace::Mutation;
use metafs_namespace::command::RenameMode;

use super::*;
use crate::common::CLIENT;
use crate::inline::mutate;

#[test]
fn a_count_of_a_deep_tree_is_refused_while_another_one_has_all_the_memory() {
    let capacity = Capacity { connections: 10, memory: 1 };
    let server = start_backend(start(&ALL).backend.clone(), Limits::default(), capacity, 1);
    let mkdirs = |path, permission| {
        mutate(&server, Mutation::Mkdirs { path, permission, unmasked: None, create_parent: true });
    };
    // Their modes differ from those above, so the check must read them in several steps.
    mkdirs("/wide".into(), 0o755);
    (0..4000).for_each(|number| mkdirs(format!("/wide/{number}"), 0o775));
    let dst = "/deep".repeat(100);
    mkdirs(dst.clone(), 0o755);
    mutate(&server, Mutation::Rename { src: "/wide".into(), dst, mode: RenameMode::Legacy });

    let (mut user, top) = (client(&server, "counter", Protection::Authentication), "/".to_owned());
    assert_works(&mut user);
    let pause = server.backend.pause_queries();
    for _ in 0..2 {
        user.send_call(CLIENT, "getContentSummary", &top);
    }
    server.wait_for_calls(2);
    drop(pause);
    assert!(user.receive().unwrap().exception().1.contains("no memory"));
    user.receive().unwrap().message::<()>();
    user.call("getContentSummary", &top).message::<()>();
}
