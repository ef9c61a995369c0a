//! Fixed scenarios: damaged rows, and several clusters with one backup.
//!
//! If a row is damaged, missing or in the place of another, a restore either does not need it, or
//! fails and names it.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use metafs_backup::status::UploadStatus;
use metafs_backup::{
    FailureKind, Key, Retrier, Row, UploadConfig, UploadOutcome, delete_replaced, inspect,
    reinstate, release, run_upload,
};
use metafs_format::Format;
use metafs_types::UploadPhase;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;

use crate::sim::cluster::{History, SharedHistory, State, leader_replica};
use crate::sim::config::{RETENTION, upload_config};
use crate::sim::network::{Faults, Network};
use crate::sim::restore::{Restored, restore_into, restore_rows};
use crate::sim::rng::SeededRng;
use crate::sim::store::{Client, Rows, Server};

/// An upload in progress.
struct Upload {
    status: watch::Receiver<UploadStatus>,
    cancel: CancellationToken,
    task: JoinHandle<UploadOutcome>,
    apply_up_to: Box<dyn Fn(u64)>,
}

fn client(server: &Arc<Mutex<Server>>, rng: &SeededRng) -> Client {
    let network = Network::new(rng, Faults { slow_ms: 2, ..Faults::default() });
    Client { server: server.clone(), network }
}

fn start_upload(
    history: &SharedHistory,
    server: &Arc<Mutex<Server>>,
    rng: &SeededRng,
    takeover: bool,
) -> Upload {
    start_upload_replacing(history, server, rng, takeover, None)
}

/// Like [`start_upload`], with permission to replace the backup of cluster `of`.
fn start_upload_replacing(
    history: &SharedHistory,
    server: &Arc<Mutex<Server>>,
    rng: &SeededRng,
    takeover: bool,
    of: Option<&str>,
) -> Upload {
    history.lock().leader += 1;
    let replica = leader_replica(history);
    let cluster = history.lock().cluster.clone();
    let replace_backup_of = of.map(str::to_owned);
    let config = UploadConfig { takeover, replace_backup_of, ..upload_config(cluster, rng) };
    let (sender, status) = watch::channel(UploadStatus::default());
    let cancel = CancellationToken::new();
    let store = Arc::new(client(server, rng));
    let task = tokio::spawn(run_upload(replica.clone(), store, config, sender, cancel.clone()));
    Upload { status, cancel, task, apply_up_to: Box::new(move |index| replica.apply_up_to(index)) }
}

async fn wait_until_synced(upload: &mut Upload, index: u64) {
    let synced = upload.status.wait_for(|s| s.synced() && s.uploaded.index >= index);
    timeout(Duration::from_secs(60), synced).await.unwrap().unwrap();
}

fn cluster(id: &str, rng: &SeededRng) -> SharedHistory {
    let mut history = History::new(id, State::new());
    for _ in 0..15 {
        history.write(rng);
    }
    Arc::new(Mutex::new(history))
}

#[tokio::test(start_paused = true)]
async fn no_state_from_the_time_of_an_import_is_backed_up() {
    for starts_before in [true, false] {
        let (rng, server) = (&SeededRng::new(1), Arc::new(Mutex::new(Server::default())));
        let history = cluster("a", rng);
        let write = || {
            (0..9).for_each(|_| history.lock().write(rng));
            history.lock().applied()
        };
        let restored = async || {
            let rows = server.lock().rows.clone();
            restore_rows(rows, rng).await.ok().map(|restored| restored.state)
        };
        let (mut before, first) = (None, history.lock().applied());
        if starts_before {
            let mut upload = start_upload(&history, &server, rng, false);
            wait_until_synced(&mut upload, first).await;
            before = restored().await;
            upload.cancel.cancel();
            upload.task.await.unwrap();
        }
        let next = history.lock().applied() + 1;
        history.lock().importing = next..u64::MAX;
        write();
        let mut upload = start_upload(&history, &server, rng, false);
        let behind = upload.status.wait_for(|status| status.lag_ms > 30_000);
        timeout(Duration::from_secs(60), behind).await.unwrap().unwrap();
        assert_eq!((before.is_some(), restored().await), (starts_before, before));

        let last = write();
        history.lock().importing.end = last;
        (upload.apply_up_to)(last);
        wait_until_synced(&mut upload, last).await;
        assert_eq!(restored().await, Some((*history.lock().last().state).clone()));
    }
}

/// A backup with a base backup, parts and batches, written in two epochs.
async fn backup(rng: &SeededRng) -> (Rows, State) {
    let server = Arc::new(Mutex::new(Server::default()));
    let history = cluster("a", rng);
    for _ in 0..2 {
        let mut upload = start_upload(&history, &server, rng, false);
        let first = history.lock().applied();
        wait_until_synced(&mut upload, first).await;
        for _ in 0..4 {
            let index = {
                let mut history = history.lock();
                for _ in 0..3 {
                    history.write(rng);
                }
                history.applied()
            };
            (upload.apply_up_to)(index);
            wait_until_synced(&mut upload, index).await;
        }
        upload.cancel.cancel();
        assert_eq!(upload.task.await.unwrap(), UploadOutcome::Cancelled);
    }
    let rows = server.lock().rows.clone();
    let state = (*history.lock().last().state).clone();
    (rows, state)
}

/// Restores rows of which `key` was changed. Returns false if the restore failed and named the row.
async fn check_restore(rows: Rows, key: Key, state: &State, rng: &SeededRng) -> bool {
    match restore_rows(rows, rng).await {
        Ok(Restored { state: restored, .. }) => {
            assert_eq!(restored, *state, "with another {key}");
            true
        }
        Err(reason) => {
            assert!(reason.contains(&key.to_string()), "{key}: {reason}");
            false
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_restore_names_a_damaged_row() {
    let rng = SeededRng::new(7);
    let (rows, state) = backup(&rng).await;
    assert!(check_restore(rows.clone(), Key::META, &state, &rng).await);
    let mut failed = 0;
    for (key, row) in &rows {
        let mut flipped = row.value.to_vec();
        let at = rng.below(flipped.len() as u64) as usize;
        flipped[at] ^= 1 << rng.below(8);
        let cut = row.value.slice(..row.value.len() - 1);
        for value in [Bytes::from(flipped), cut, Bytes::new()] {
            let mut rows = rows.clone();
            rows.insert(*key, Row { tag: row.tag, value });
            failed += u32::from(!check_restore(rows, *key, &state, &rng).await);
        }
    }
    assert!(failed > 10, "{failed} of {}", rows.len());
}

#[tokio::test(start_paused = true)]
async fn a_restore_names_a_row_that_is_in_the_place_of_another() {
    let rng = SeededRng::new(8);
    let (rows, state) = backup(&rng).await;
    for key in rows.keys().filter(|key| **key != Key::META) {
        for (other, row) in rows.iter().filter(|(other, _)| other.area == key.area) {
            // A seal in the place of a batch only ends the journal earlier.
            if other != key && row.tag == rows[key].tag {
                let mut rows = rows.clone();
                rows.insert(*key, row.clone());
                check_restore(rows, *key, &state, &rng).await;
            }
        }
    }
}

/// The journal is closed first. In an open run, a missing last batch looks as if it never existed.
#[tokio::test(start_paused = true)]
async fn a_restore_names_a_missing_row() {
    let rng = SeededRng::new(9);
    let server = Arc::new(Mutex::new(Server::default()));
    let (mut rows, state) = backup(&rng).await;
    // The release writes the end of the journal into the metadata row.
    server.lock().rows = std::mem::take(&mut rows);
    let client = client(&server, &rng);
    release(&client, &History::new("a", State::new()).cluster).await;
    let rows = server.lock().rows.clone();
    let mut failed = 0;
    for key in rows.keys().filter(|key| **key != Key::META) {
        let mut rows = rows.clone();
        rows.remove(key);
        failed += u32::from(!check_restore(rows, *key, &state, &rng).await);
    }
    assert!(failed > 3, "{failed} of {}", rows.len());
    let nothing = restore_rows(Rows::new(), &rng).await.err().unwrap();
    assert!(nothing.starts_with("there is no "), "{nothing}");
}

#[tokio::test(start_paused = true)]
async fn a_cluster_waits_for_a_live_owner_and_a_takeover_fences_the_owner() {
    let rng = SeededRng::new(1);
    let server = Arc::new(Mutex::new(Server::default()));
    let (a, b) = (cluster("a", &rng), cluster("b", &rng));
    let mut first = start_upload(&a, &server, &rng, false);
    let index = a.lock().applied();
    wait_until_synced(&mut first, index).await;

    // The second cluster waits as long as the owner is alive, and names it.
    let mut second = start_upload_replacing(&b, &server, &rng, false, Some("a"));
    let waiting = |s: &UploadStatus| match (s.phase, &s.owner) {
        (UploadPhase::WaitingForOwner, Some(owner)) => {
            owner.name == "name-a" && owner.cluster_id == "a"
        }
        _ => false,
    };
    second.status.wait_for(waiting).await.unwrap();
    tokio::time::sleep(Duration::from_secs(60)).await;
    assert!(waiting(&second.status.borrow()));
    second.cancel.cancel();

    // With `takeover` it does not wait, and the first one reports that it is fenced.
    let mut second = start_upload_replacing(&b, &server, &rng, true, Some("a"));
    let index = b.lock().applied();
    wait_until_synced(&mut second, index).await;
    let UploadOutcome::Fenced(owner) = first.task.await.unwrap() else { panic!("not fenced") };
    assert_eq!(owner.cluster.id, "b");
    assert_eq!(first.status.borrow().phase, UploadPhase::Fenced);
    assert_eq!(first.status.borrow().owner.as_ref().unwrap().cluster_id, "b");

    // The next leader of the first cluster stays away, even if the second owner is dead.
    second.cancel.cancel();
    tokio::time::sleep(Duration::from_secs(60)).await;
    let fenced = start_upload(&a, &server, &rng, false);
    assert!(matches!(fenced.task.await.unwrap(), UploadOutcome::Fenced(_)));

    // A third cluster takes over once the owner has timed out.
    let c = cluster("c", &rng);
    let started = Instant::now();
    let mut third = start_upload_replacing(&c, &server, &rng, false, Some("b"));
    let index = c.lock().applied();
    wait_until_synced(&mut third, index).await;
    assert!(started.elapsed() >= Duration::from_secs(3));
    third.cancel.cancel();

    // After a release, the next cluster takes over at once.
    let client = client(&server, &rng);
    let own = c.lock().cluster.clone();
    release(&client, &own).await;
    let d = cluster("d", &rng);
    let started = Instant::now();
    let mut fourth = start_upload_replacing(&d, &server, &rng, false, Some("c"));
    let index = d.lock().applied();
    wait_until_synced(&mut fourth, index).await;
    assert!(started.elapsed() < Duration::from_secs(2));
    fourth.cancel.cancel();
}

#[tokio::test(start_paused = true)]
async fn a_long_journal_is_replaced_by_a_new_base_backup_and_deleted() {
    let rng = SeededRng::new(3);
    let server = Arc::new(Mutex::new(Server::default()));
    let history = cluster("a", &rng);
    let mut upload = start_upload(&history, &server, &rng, false);
    for _ in 0..200 {
        let index = {
            let mut history = history.lock();
            history.write(&rng);
            history.applied()
        };
        (upload.apply_up_to)(index);
        wait_until_synced(&mut upload, index).await;
    }
    // Far fewer rows are left than were written.
    let left = server.lock().rows.len();
    let counters = upload.status.borrow().counters;
    assert!(counters.batches > 100 && counters.deleted > 100, "{counters:?}");
    assert!(left < 90, "{left} rows are left");
    let rows = server.lock().rows.clone();
    let restored = restore_rows(rows, &rng).await.unwrap();
    assert_eq!(restored.state, *history.lock().last().state);
    upload.cancel.cancel();
}

#[tokio::test(start_paused = true)]
async fn an_upload_that_starts_during_an_outage_reports_its_lag() {
    let rng = SeededRng::new(10);
    let history = cluster("a", &rng);
    let applied = history.lock().applied();
    history.lock().upload_progress.index = applied - 3;
    let network = Network::new(&rng, Faults { lost: 1000, ..Faults::default() });
    let store = Arc::new(Client { server: Arc::default(), network });
    let config = upload_config(history.lock().cluster.clone(), &rng);
    let (sender, status) = watch::channel(UploadStatus::default());
    let cancel = CancellationToken::new();
    tokio::spawn(run_upload(leader_replica(&history), store, config, sender, cancel.clone()));
    tokio::time::sleep(Duration::from_secs(30)).await;
    let status = status.borrow().clone();
    assert_eq!((status.phase, status.lag_entries), (UploadPhase::Starting, 3));
    assert!((29_000..=30_000).contains(&status.lag_ms), "{status:?}");
    cancel.cancel();
}

/// A new, empty cluster with the configuration of a lost one finds the backup of the lost one.
#[tokio::test(start_paused = true)]
async fn the_backup_of_another_cluster_is_not_changed_until_it_is_given_up() {
    let rng = SeededRng::new(4);
    let server = Arc::new(Mutex::new(Server::default()));
    let lost = cluster("a", &rng);
    let mut upload = start_upload(&lost, &server, &rng, false);
    let index = lost.lock().applied();
    wait_until_synced(&mut upload, index).await;
    upload.task.abort();
    let rows = server.lock().rows.clone();

    let new = Arc::new(Mutex::new(History::new("b", State::new())));
    for (takeover, of) in [(false, None), (true, None), (true, Some("c"))] {
        let mut second = start_upload_replacing(&new, &server, &rng, takeover, of);
        let found = second.status.wait_for(|s| s.phase == UploadPhase::BackupExists);
        let backup = found.await.unwrap().existing_backup.clone().unwrap();
        assert_eq!((&backup.cluster_id[..], backup.files), ("a", files(&lost)));
        tokio::time::sleep(Duration::from_secs(3600)).await;
        second.task.abort();
        assert!(server.lock().rows == rows, "something was written");
    }

    // When it is given up, it is replaced. It is kept for a while and can be reinstated.
    let mut second = start_upload_replacing(&new, &server, &rng, false, Some("a"));
    wait_until_synced(&mut second, 0).await;
    second.task.abort();
    let client = client(&server, &rng);
    let retrier = Retrier::new(rng.random(), |_| ());
    let contents = inspect(&client, &retrier).await.unwrap().unwrap();
    assert_eq!(contents.backup.unwrap().summary.cluster_id, "b");
    assert_eq!(contents.replaced[0].0.summary.files, files(&lost));
    reinstate(&client, &retrier, "a").await.unwrap();
    let rows = server.lock().rows.clone();
    let restored = restore_rows(rows, &rng).await.unwrap();
    assert_eq!(restored.cluster, "a");
    assert!(restored.state == *lost.lock().last().state, "not the lost state");

    // An administrator can delete a replaced backup before its retention ends.
    delete_replaced(&client, &retrier, "b").await.unwrap();
    let contents = inspect(&client, &retrier).await.unwrap().unwrap();
    assert!(contents.replaced.is_empty());
    assert!(delete_replaced(&client, &retrier, "b").await.is_err());
}

fn files(history: &SharedHistory) -> u64 {
    history.lock().last().state.len() as u64
}

#[tokio::test(start_paused = true)]
async fn a_namespace_that_was_reset_does_not_replace_its_own_newer_backup() {
    let rng = SeededRng::new(5);
    let server = Arc::new(Mutex::new(Server::default()));
    let history = cluster("a", &rng);
    let mut upload = start_upload(&history, &server, &rng, false);
    let index = history.lock().applied();
    wait_until_synced(&mut upload, index).await;
    upload.cancel.cancel();
    let files = files(&history);
    history.lock().entries.truncate(5);
    let mut upload = start_upload(&history, &server, &rng, false);
    let found = upload.status.wait_for(|s| s.phase == UploadPhase::BackupExists);
    let backup = found.await.unwrap().existing_backup.clone().unwrap();
    assert_eq!((&backup.cluster_id[..], backup.files), ("a", files));
    upload.cancel.cancel();
}

/// Only the time in which an owner is alive counts for the retention.
#[tokio::test(start_paused = true)]
async fn a_replaced_backup_is_deleted_when_its_retention_ends() {
    let rng = SeededRng::new(6);
    let server = Arc::new(Mutex::new(Server::default()));
    let (a, b) = (cluster("a", &rng), cluster("b", &rng));
    let mut first = start_upload(&a, &server, &rng, false);
    let index = a.lock().applied();
    wait_until_synced(&mut first, index).await;
    first.task.abort();
    let mut second = start_upload_replacing(&b, &server, &rng, true, Some("a"));
    let index = b.lock().applied();
    wait_until_synced(&mut second, index).await;
    let client = client(&server, &rng);
    let retrier = Retrier::new(rng.random(), |_| ());
    let kept = async || inspect(&client, &retrier).await.unwrap().unwrap().replaced.len();
    tokio::time::sleep(RETENTION - Duration::from_secs(3)).await;
    assert_eq!(kept().await, 1);
    tokio::time::sleep(Duration::from_secs(10)).await;
    assert_eq!(kept().await, 0);
    let epochs: Vec<u64> = server.lock().rows.keys().map(|key| key.epoch).collect();
    // The seal of the first epoch stays.
    assert_eq!(epochs.iter().filter(|epoch| **epoch == 1).count(), 1, "{epochs:?}");
    second.cancel.cancel();
}

#[tokio::test(start_paused = true)]
async fn after_a_raise_no_cluster_of_a_lower_format_takes_the_backup_over() {
    let rng = &SeededRng::new(1);
    let (server, history) = (Arc::new(Mutex::new(Server::default())), cluster("a", rng));
    let mut upload = start_upload(&history, &server, rng, false);
    for (format, mark) in [(Format::V3, 1), (Format::V4, 4)] {
        history.lock().format = format;
        history.lock().write(rng);
        let index = history.lock().applied();
        (upload.apply_up_to)(index);
        wait_until_synced(&mut upload, index).await;
        assert_eq!(server.lock().rows[&Key::META].value[0], mark);
    }
    upload.cancel.cancel();
    upload.task.await.unwrap();

    let store = Arc::new(client(&server, rng));
    let reason = restore_into(Format::V3, store.clone(), rng).await.err().unwrap();
    assert_eq!(FailureKind::of(&reason), FailureKind::NewerFormat, "{reason}");
    let mut other = start_upload_replacing(&cluster("b", rng), &server, rng, true, Some("a"));
    let refused = timeout(Duration::from_secs(60), other.status.wait_for(|s| s.outage.is_some()));
    let message = refused.await.unwrap().unwrap().outage.clone().unwrap().message;
    assert!(message.starts_with("The backup needs format version 4"), "{message}");
    let restored = restore_into(Format::V4, store, rng).await.unwrap();
    assert_eq!(restored.state, *history.lock().last().state);
}
