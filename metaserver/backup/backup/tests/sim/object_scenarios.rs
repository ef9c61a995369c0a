//! The adapter for object stores, in situations that random schedules do not have.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use metafs_backup::StoreErrorKind::{self, ForeignTable, NoPermission, NoTable, Unsafe};
use metafs_backup::objects::ObjectBackup;
use metafs_backup::{Expect, Key, OperationError, Row, Store};
use parking_lot::Mutex;

use crate::objects::ObjectServer;
use crate::sim::network::{Backend, Faults, Network};
use crate::sim::rng::SeededRng;
use crate::sim::store::Rows;

fn network() -> Network {
    Network::new(&SeededRng::new(1), Faults::default())
}

async fn revise(store: &ObjectBackup, tag: i64, value: Bytes) -> Result<(), OperationError> {
    let expect = if tag == 1 { Expect::Absent } else { Expect::Tag(tag - 1) };
    store.put(Key::META, Row { tag, value }, expect).await
}

async fn heartbeat(store: &ObjectBackup, tag: i64) -> Result<(), OperationError> {
    revise(store, tag, "meta".into()).await
}

async fn commit(store: &ObjectBackup, batch: u64) -> Result<(), OperationError> {
    store.put(Key::journal(1, batch), Row { tag: 1, value: "batch".into() }, Expect::Absent).await
}

/// A backup at revision 2, and its owner.
async fn backup() -> (ObjectServer, Arc<ObjectBackup>) {
    let server = ObjectServer::new(network(), Box::new(|_| ()));
    let owner = server.client();
    owner.prepare(true).await.unwrap();
    heartbeat(&owner, 1).await.unwrap();
    heartbeat(&owner, 2).await.unwrap();
    (server, owner)
}

#[track_caller]
fn assert_fails(result: Result<(), OperationError>, kind: StoreErrorKind, text: &str) {
    let Err(OperationError::Store(error)) = result else { panic!("{result:?}") };
    assert!(error.kind == kind && error.message.contains(text), "{error:?}");
}

#[tokio::test(start_paused = true)]
async fn a_store_that_ignores_conditions_is_refused_at_the_start_and_within_an_hour() {
    let (server, owner) = backup().await;
    let before = server.bucket.lock().objects.clone();
    server.bucket.lock().quirks.ignores_conditions = Some(1);
    assert_fails(server.client().prepare(true).await, Unsafe, "memory://bucket/p");
    // A restore writes without creating anything.
    assert_fails(heartbeat(&server.client(), 3).await, Unsafe, "create if absent");
    tokio::time::advance(Duration::from_secs(3600)).await;
    assert_fails(heartbeat(&owner, 3).await, Unsafe, "create if absent");
    assert_fails(commit(&owner, 1).await, Unsafe, "create if absent");
    assert_eq!(server.bucket.lock().objects, before);
    server.bucket.lock().quirks.ignores_conditions = None;
    commit(&owner, 1).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_batch_takes_one_request_and_a_heartbeat_three() {
    let (server, owner) = backup().await;
    let requests = || std::mem::take(&mut server.bucket.lock().requests);
    requests();
    commit(&owner, 1).await.unwrap();
    assert_eq!(requests(), 1);
    heartbeat(&owner, 3).await.unwrap();
    assert_eq!(requests(), 3);
}

#[tokio::test(start_paused = true)]
async fn a_backup_without_its_marker_is_neither_absent_nor_replaced() {
    let (server, owner) = backup().await;
    let marker = "p/meta/0-metafs-backup";
    server.bucket.lock().objects.remove(marker).unwrap();
    for create in [false, true] {
        assert_fails(server.client().prepare(create).await, ForeignTable, "0-metafs-backup");
    }
    server.bucket.lock().objects.insert(marker.into(), Bytes::new());
    heartbeat(&owner, 3).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn nothing_of_a_deleted_backup_reaches_the_next_one_and_other_objects_stay() {
    let (server, owner) = backup().await;
    let others = ["p/journal/notes", "p/meta/.a", "p/meta/.b"];
    server.bucket.lock().objects.extend(others.map(|name| (name.into(), Bytes::new())));
    let next = server.client();
    next.destroy(&|_| ()).await.unwrap();
    assert!(server.bucket.lock().objects.keys().eq(others));
    commit(&owner, 1).await.unwrap();
    assert_fails(heartbeat(&owner, 3).await, NoTable, "no backup");
    assert_fails(commit(&owner, 2).await, NoTable, "no backup");

    next.prepare(true).await.unwrap();
    heartbeat(&next, 1).await.unwrap();
    commit(&next, 1).await.unwrap();
    assert_eq!(heartbeat(&owner, 3).await, Err(OperationError::ConditionFailed));
    heartbeat(&next, 2).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn the_next_owner_finishes_an_interrupted_deletion() {
    let (server, owner) = backup().await;
    server.bucket.lock().objects.insert("p/meta/0-deleted".into(), Bytes::new());
    assert_fails(owner.prepare(false).await, NoTable, "no backup");
    owner.prepare(true).await.unwrap();
    assert!(server.bucket.lock().objects.keys().eq(["p/meta/0-metafs-backup"]));
}

#[tokio::test(start_paused = true)]
async fn a_revision_that_is_created_again_is_neither_confirmed_nor_read() {
    let history = Arc::new(Mutex::new(Vec::new()));
    let recorded = history.clone();
    let record = move |rows: &Rows| recorded.lock().push(rows[&Key::META].value.clone());
    let server = ObjectServer::new(network(), Box::new(record));
    server.client().prepare(true).await.unwrap();
    heartbeat(&server.client(), 1).await.unwrap();
    *server.network.faults.lock() =
        Faults { slow_ms: 10, late: 100, late_ms: 500, ..Faults::default() };
    let writer = async |id: u8| {
        let store = server.client();
        for _ in 0..500 {
            let Ok(Some(Row { tag, value })) = store.get(Key::META).await else { continue };
            assert_eq!(history.lock()[tag as usize - 1], value, "read {tag}");
            if revise(&store, tag + 1, vec![id].into()).await.is_ok() {
                assert_eq!(history.lock()[tag as usize], vec![id], "wrote after {tag}");
            }
        }
    };
    join_all((0..6).map(writer)).await;
    assert!(history.lock().len() > 100);
    assert!(server.bucket.lock().objects.len() < 20, "old revisions stay");
}

#[tokio::test(start_paused = true)]
async fn a_store_that_ignores_conditions_now_and_then_stays_refused() {
    let server = ObjectServer::new(network(), Box::new(|_| ()));
    let store = server.client();
    for every in [1].into_iter().chain([97; 20]) {
        server.bucket.lock().quirks.ignores_conditions = Some(every);
        assert_fails(store.prepare(true).await, Unsafe, "create if absent");
    }
}

#[tokio::test(start_paused = true)]
async fn a_denied_deletion_leaves_the_backup_as_it_was() {
    let (server, owner) = backup().await;
    server.bucket.lock().quirks.refuses_deletions = true;
    assert_fails(server.client().destroy(&|_| ()).await, NoPermission, "denied");
    assert_eq!(server.client().finish_deletion(&|_| ()).await, Ok(false));
    heartbeat(&owner, 3).await.unwrap();
}
