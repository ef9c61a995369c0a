//! A verification finds all damage that a restore would meet, and takes nothing else for damage.

use std::sync::Arc;
use std::time::Duration;

use metafs_backup::status::UploadStatus;
use metafs_backup::verify::{ReadError, Reading, Verified, verify};
use metafs_backup::{Area, Key, Retrier, Row, UploadConfig, run_upload};
use metafs_format::Format;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::sim::cluster::{History, State, leader_replica};
use crate::sim::config::upload_config;
use crate::sim::network::{Faults, Network};
use crate::sim::restore::restore_rows;
use crate::sim::rng::SeededRng;
use crate::sim::store::{Client, Rows, Server};

fn client(rows: Rows, faults: Faults) -> Client {
    let server = Arc::new(Mutex::new(Server { rows, exists: true, ..Server::default() }));
    Client { server, network: Network::new(&SeededRng::new(1), faults) }
}

/// The rows of a backup after each of 12 rounds of writes. `spoil` can change the last write.
async fn backups(history: Option<Duration>, spoil: fn(&mut History)) -> Vec<Rows> {
    let (rng, store) = (SeededRng::new(7), client(Rows::new(), Faults::default()));
    let cluster = History { format: Format::NEWEST, ..History::new("a", State::new()) };
    let config = upload_config(cluster.cluster.clone(), &rng);
    let config = UploadConfig { history, verify_interval: None, ..config };
    let cluster = Arc::new(Mutex::new(cluster));
    let (replica, cancel) = (leader_replica(&cluster), CancellationToken::new());
    let status = watch::Sender::new(UploadStatus::default());
    let upload =
        tokio::spawn(run_upload(replica.clone(), Arc::new(store.clone()), config, status, cancel));
    let mut rounds = Vec::new();
    for round in 1..=12 {
        (0..6).for_each(|_| cluster.lock().write(&rng));
        if round == 12 {
            spoil(&mut cluster.lock());
        }
        replica.apply_up_to(cluster.lock().applied());
        // Simulated time, for heartbeats and garbage collection.
        tokio::time::sleep(Duration::from_secs(5)).await;
        rounds.push(store.server.lock().rows.clone());
    }
    upload.abort();
    rounds
}

async fn check(store: &Client, progress: &(dyn Fn(u8) + Sync)) -> Result<Verified, ReadError> {
    let retrier = Retrier::new(store.network.rng.random(), |_| ());
    let reading = Reading { memory: 500, ..Reading::new(std::env::temp_dir(), progress) };
    verify(store, &retrier, &reading).await
}

const HOUR: Option<Duration> = Some(Duration::from_secs(3600));

#[tokio::test(start_paused = true)]
async fn failed_requests_are_no_damage_and_nothing_is_written() {
    for rows in backups(HOUR, |_| ()).await {
        let store =
            client(rows.clone(), Faults { lost: 200, unanswered: 200, ..Faults::default() });
        let verified = check(&store, &|_| ()).await.unwrap();
        assert_eq!(store.server.lock().rows, rows);
        let restored = restore_rows(rows, &store.network.rng).await.unwrap();
        assert_eq!((verified.index, verified.rows), (restored.index, restored.state.len() as u64));
    }
}

#[tokio::test(start_paused = true)]
async fn each_missing_or_changed_row_is_named_also_in_the_history() {
    let rows = backups(HOUR, |_| ()).await.pop().unwrap();
    let mut in_history = 0;
    for (key, row) in rows.iter().filter(|(key, _)| **key != Key::META) {
        let other = rows.values().rfind(|other| *other != row).unwrap().value.clone();
        let newer = [&[99], &row.value[1..]].concat().into();
        for value in [None, Some(row.value.slice(..row.value.len() - 1)), Some(other), Some(newer)]
        {
            let mut rows = rows.clone();
            rows.remove(key);
            rows.extend(value.map(|value| (*key, Row { value, ..*row })));
            let store = client(rows.clone(), Faults::default());
            let result = check(&store, &|_| ()).await;
            let Err(ReadError::Damaged(damage)) = result else { panic!("{key}: {result:?}") };
            assert!(damage[0].message.contains(&key.to_string()), "{key}: {damage:?}");
            assert_eq!(damage[0].in_base, matches!(key.area, Area::Base(_)));
            // A restore does without the base backup, and without the batch at its start.
            let is_start = key.area == Area::Journal && damage.len() > 1;
            let fails = restore_rows(rows, &store.network.rng).await.is_err();
            assert_eq!(fails, damage[0].is_current && !damage[0].in_base && !is_start, "{key}");
            in_history += u32::from(!damage[0].is_current);
        }
    }
    assert!(in_history > 20, "{in_history}");
}

#[tokio::test(start_paused = true)]
async fn a_change_that_the_upload_has_missed_is_damage() {
    let unlogged = |history: &mut History| {
        let state = Arc::make_mut(&mut history.entries.last_mut().unwrap().state);
        state.insert("\x03unlogged".into(), "value".into());
    };
    let store = client(backups(HOUR, unlogged).await.pop().unwrap(), Faults::default());
    let error = check(&store, &|_| ()).await.unwrap_err().to_string();
    assert!(error.contains("is damaged") && error.contains("rows have checksum"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn garbage_collection_during_a_verification_starts_it_again() {
    let rounds = backups(None, |_| ()).await;
    let store = client(rounds[2].clone(), Faults::default());
    let first = check(&store, &|_| ()).await.unwrap();
    let collect = |_| store.server.lock().rows = rounds[11].clone();
    assert!(check(&store, &collect).await.unwrap().index > first.index);
}

#[tokio::test(start_paused = true)]
async fn a_row_that_arrives_changed_only_once_is_no_damage() {
    let intact = backups(None, |_| ()).await.pop().unwrap();
    let mut rows = intact.clone();
    rows.values_mut().last().unwrap().value.truncate(30);
    let (store, highest) = (client(rows, Faults::default()), Mutex::new(0));
    assert!(matches!(check(&store, &|_| ()).await, Err(ReadError::Damaged(_))));
    let heal_for_the_second_reading = |percent| {
        if percent < std::mem::replace(&mut *highest.lock(), percent) {
            store.server.lock().rows = intact.clone();
        }
    };
    check(&store, &heal_for_the_second_reading).await.unwrap();
}
