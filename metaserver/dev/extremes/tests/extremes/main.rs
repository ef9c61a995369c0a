//! Calls every RPC method and every HTTP route as an ordinary user, on a tree and on one that is
//! ten times as extreme. The rows and the allocated bytes may grow about as much.
//!
//! - `tree`: the shapes. `rpc` and `http`: the calls. `cost`: the rule.
//! - `server`: the frontends of a secure cluster, on rows in memory.
//! - `member`: a whole server and a worker, for the routes about these processes.
//! - `coverage`: finds the methods and routes without a call.
//!
//! `--nocapture` prints all costs.

#[allow(unsafe_code)]
mod allocator;
mod call;
mod client;
mod cost;
mod coverage;
mod http;
mod member;
mod page_host;
mod rpc;
mod server;
mod tree;

use allocator::Counter;
use cost::Cost;
use metafs_frontend::walk::Walk;
use metafs_namespace::Settings;
use server::Server;
use tree::{PLAIN, Place, Shape, Tree};

/// Returns the cost of each call. Each finds the tree unchanged.
async fn measure(shape: Shape, faults: &mut Vec<String>) -> Vec<(String, Cost)> {
    let mut server = Server::start().await;
    let tree = Tree::build(&server, shape);
    let (rows, mut costs) = (server.backend.copy_of_rows(), Vec::new());
    for call in rpc::calls(&tree).into_iter().chain(http::calls(&tree)) {
        let (answer, cost) = server.measure(&call, &rows).await;
        let label = format!("{} at {:?}", call.name, call.place);
        if !call.accepts(&answer, shape) {
            faults.push(format!("{label}: {:.300}", format!("unexpected answer {answer:?}")));
        }
        costs.push((label, cost));
    }
    costs
}

/// `shape` gets the factors 1 and 10.
async fn check(shape: fn(usize) -> Shape) {
    Counter::start().join();
    let mut faults = Vec::new();
    let small = measure(shape(1), &mut faults).await;
    for ((label, small), (_, large)) in small.iter().zip(measure(shape(10), &mut faults).await) {
        println!("{label}: {small}, then {large}");
        if !small.allows(&large) {
            faults.push(format!("{label}: grows from {small} to {large}"));
        }
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

#[tokio::test]
async fn costs_are_linear_in_the_depth() {
    check(|n| Shape { depth: 10 * n, name: 70, ..PLAIN }).await;
}

#[tokio::test]
async fn costs_are_linear_in_the_width() {
    check(|n| Shape { width: 30 * n, ..PLAIN }).await;
}

#[tokio::test]
async fn costs_are_linear_in_depth_and_width_together() {
    check(|n| Shape { depth: 8 * n, width: 8 * n, ..PLAIN }).await;
}

#[tokio::test]
async fn costs_are_linear_in_the_length_of_names() {
    check(|n| Shape { depth: 10, width: 10, name: 25 * n, ..PLAIN }).await;
}

#[tokio::test]
async fn costs_are_linear_in_acls_and_attributes() {
    check(|n| Shape { attributes: 3 * n, name: 200, ..PLAIN }).await;
}

#[tokio::test]
async fn costs_are_linear_in_the_number_of_snapshots() {
    check(|n| Shape { snapshots: 15 * n, ..PLAIN }).await;
}

#[tokio::test]
async fn costs_are_linear_in_the_number_of_blocks() {
    check(|n| Shape { blocks: 30 * n, ..PLAIN }).await;
}

#[tokio::test]
async fn costs_are_linear_in_a_path_that_renames_have_made_too_long() {
    check(|n| Shape { depth: 8 * n, name: 255, by_id: true, ..PLAIN }).await;
}

#[tokio::test]
async fn costs_are_linear_in_a_path_that_renames_have_made_too_deep() {
    check(|n| Shape { depth: 110 * n, by_id: true, ..PLAIN }).await;
}

#[tokio::test]
async fn the_walk_of_a_superuser_finds_all_entries_of_a_tree_that_is_too_deep_for_its_owner() {
    Counter::start().join();
    let (server, hdfs) = (Server::start().await, Settings::default().caller("hdfs"));
    let tree = Tree::build(&server, Shape { depth: 2500, width: 200, by_id: true, ..PLAIN });
    let (backend, top) = (&*server.backend, tree.path(Place::Top));
    let (mut walk, mut paths, before) = (Walk::new(&top), Vec::new(), backend.used_rows());
    while let Some(mut step) = walk.next(backend, &hdfs).await.unwrap() {
        while let Some(entry) = step.next_entry() {
            paths.push(entry.path.clone());
        }
    }
    assert!(backend.used_rows() - before < 10 * paths.len() as u64);
    let all = backend.peek(|view| view.content_summary(&hdfs, &top)).unwrap();
    assert_eq!(paths.len() as u64, all.directories + all.files);
    assert!(paths.is_sorted_by(|first, second| first < second));
    assert!(paths.contains(&backend.peek(|view| Ok(view.path_of(tree.open)?)).flatten().unwrap()));
}
