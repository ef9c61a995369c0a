//! Tests of the log on disk: restarts, damage and crashes.

use std::fs;
use std::path::Path;

use openraft::EntryPayload;
use openraft::vote::RaftLeaderId;
use proptest::prelude::*;
use tempfile::TempDir;

use super::rows::entry_key;
use super::*;
use crate::node::common::copy;
use crate::types::CommandBytes;

fn id(term: u64, index: u64) -> LogId {
    LogId::new(RaftLeaderId::new(term, 1), index)
}

fn entry(term: u64, index: u64, size: usize) -> Entry {
    let bytes = vec![index as u8; size];
    Entry { log_id: id(term, index), payload: EntryPayload::Normal(CommandBytes(bytes.into())) }
}

async fn open(dir: &Path) -> io::Result<LogStore> {
    // The previous user of the volume may not have unlocked it yet.
    let volume = loop {
        match Identity::open(dir) {
            Ok(volume) => break volume,
            Err(crate::identity::IdentityError::Locked(_)) => tokio::task::yield_now().await,
            Err(e) => panic!("{e}"),
        }
    };
    LogStore::open(Arc::new(volume), Fatal::default(), ConsensusMetrics::default())
}

/// Appends entries and waits until they are durable.
async fn append(log: &mut LogStore, entries: Vec<Entry>) -> io::Result<()> {
    let (done, wait) = oneshot::channel();
    let callback = IOFlushed::signal(openraft_sender(done));
    log.append(entries, callback).await?;
    wait.await.map_err(io::Error::other)?
}

/// Converts a sender to openraft's type.
fn openraft_sender(
    done: oneshot::Sender<io::Result<()>>,
) -> openraft::alias::OneshotSenderOf<TypeConfig, io::Result<()>> {
    use openraft::type_config::TypeConfigExt;
    let (tx, rx) = TypeConfig::oneshot();
    tokio::spawn(async move {
        let _ = done.send(rx.await.unwrap_or_else(|e| Err(io::Error::other(e))));
    });
    tx
}

fn indexes(entries: &[Entry]) -> Vec<(u64, u64)> {
    entries.iter().map(|e| (e.log_id.leader_id.term, e.log_id.index)).collect()
}

/// A read lease ends with its epoch.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn votes_and_memberships_start_an_epoch_and_commands_do_not() {
    let dir = TempDir::new().unwrap();
    let mut log = open(dir.path()).await.unwrap();
    log.save_vote(&Vote::new(1, 1)).await.unwrap();
    append(&mut log, vec![entry(1, 0, 10)]).await.unwrap();
    assert_eq!(log.epoch(), 1);
    let membership = EntryPayload::Membership(openraft::Membership::default());
    let entries = vec![entry(1, 1, 10), Entry { log_id: id(1, 2), payload: membership }];
    append(&mut log, entries).await.unwrap();
    assert_eq!(log.epoch(), 2);
    log.save_vote(&Vote::new(2, 2)).await.unwrap();
    assert_eq!(log.epoch(), 3);
    log.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn log_is_the_same_after_a_restart() {
    let dir = TempDir::new().unwrap();
    let mut log = open(dir.path()).await.unwrap();
    assert!(log.is_empty());
    append(&mut log, (0..5).map(|i| entry(1, i, 10)).collect()).await.unwrap();
    append(&mut log, vec![entry(1, 5, 10), entry(1, 6, 10)]).await.unwrap();
    log.truncate_after(Some(id(1, 3))).await.unwrap();
    append(&mut log, vec![entry(2, 4, 10)]).await.unwrap();
    log.save_vote(&Vote::new_committed(2, 1)).await.unwrap();
    log.save_committed(Some(id(1, 2))).await.unwrap();
    log.purge(id(1, 1)).await.unwrap();
    assert!(append(&mut log, vec![entry(2, 9, 1)]).await.is_err());
    let expected = [(1, 2), (1, 3), (2, 4)];
    assert_eq!(indexes(&log.try_get_log_entries(..).await.unwrap()), expected);
    log.close().await;
    assert!(append(&mut log, vec![entry(2, 5, 1)]).await.is_err());
    drop(log);

    let mut log = open(dir.path()).await.unwrap();
    assert_eq!(indexes(&log.try_get_log_entries(..).await.unwrap()), expected);
    assert_eq!(log.purged(), Some(id(1, 1)));
    assert_eq!(log.last(), Some(id(2, 4)));
    assert_eq!(log.vote(), Some(Vote::new_committed(2, 1)));
    assert_eq!(log.committed(), Some(id(1, 2)));

    // A purge beyond the end, as after the installation of a snapshot.
    log.purge(id(3, 100)).await.unwrap();
    append(&mut log, vec![entry(3, 101, 10)]).await.unwrap();
    log.close().await;
    drop(log);
    let mut log = open(dir.path()).await.unwrap();
    assert_eq!(indexes(&log.try_get_log_entries(..).await.unwrap()), [(3, 101)]);
    log.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn purge_frees_disk_space() {
    let dir = TempDir::new().unwrap();
    let mut log = open(dir.path()).await.unwrap();
    for i in 0..160 {
        append(&mut log, vec![entry(1, i, 512 << 10)]).await.unwrap();
    }
    let full = log.disk_bytes();
    assert!(full > 64 << 20, "{full}");
    log.purge(id(1, 150)).await.unwrap();
    append(&mut log, vec![entry(1, 160, 10)]).await.unwrap();
    let (mut freed, deadline) = (log.disk_bytes(), std::time::Instant::now());
    while freed > full / 2 && deadline.elapsed().as_secs() < 30 {
        tokio::time::sleep(std::time::Duration::from_millis(20)).await;
        log.purge(id(1, 150)).await.unwrap();
        freed = log.disk_bytes();
    }
    assert!(freed <= full / 2, "{freed} of {full}");
    assert_eq!(log.try_get_log_entries(..).await.unwrap().len(), 10);
    log.close().await;
}

/// Changes the row of an entry directly in the database.
fn set_row(log: &LogStore, index: u64, record: Option<&[u8]>) {
    let family = rows::family(log.db(), ENTRIES).unwrap();
    match record {
        Some(record) => log.db().put_cf(family, entry_key(index), record).unwrap(),
        None => log.db().delete_cf(family, entry_key(index)).unwrap(),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn error_of_a_damaged_entry_names_the_entry() {
    let dir = TempDir::new().unwrap();
    let mut log = open(dir.path()).await.unwrap();
    for index in 0..5 {
        append(&mut log, vec![entry(1, index, 10)]).await.unwrap();
    }
    log.close().await;
    set_row(&log, 2, Some(&[9, 9, 9]));
    drop(log);

    let mut log = open(dir.path()).await.unwrap();
    let error = log.try_get_log_entries(0..5).await.unwrap_err().to_string();
    assert!(error.contains("log entry 2 is corrupt: format version 9"), "{error}");
    set_row(&log, 2, None);
    let error = log.try_get_log_entries(1..5).await.unwrap_err().to_string();
    assert!(error.contains("log entry 2 is missing"), "{error}");
    let mut other = Vec::new();
    codec::encode_entry(&entry(1, 3, 1), &mut other).unwrap();
    set_row(&log, 2, Some(&other));
    let error = log.try_get_log_entries(1..5).await.unwrap_err().to_string();
    assert!(error.contains("log entry 2 is corrupt: the record is of entry 3"), "{error}");
    set_row(&log, 0, None);
    log.close().await;
    drop(log);
    let error = open(dir.path()).await.err().unwrap().to_string();
    assert!(error.contains("log entry 0 is missing"), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn damaged_write_ahead_file_is_an_error() {
    let dir = TempDir::new().unwrap();
    let mut log = open(dir.path()).await.unwrap();
    for i in 0..20 {
        append(&mut log, vec![entry(1, i, 1000)]).await.unwrap();
    }
    log.close().await;
    drop(log);
    let wal = newest_wal(dir.path());
    let mut bytes = fs::read(&wal).unwrap();
    bytes[5000] ^= 1;
    fs::write(&wal, bytes).unwrap();
    let error = open(dir.path()).await.err().expect("an error").to_string();
    assert!(error.contains("Corruption"), "{error}");
}

fn newest_wal(dir: &Path) -> std::path::PathBuf {
    let mut files: Vec<_> = fs::read_dir(Identity::log_dir(dir))
        .unwrap()
        .map(|e| e.unwrap().path())
        .filter(|p| p.extension().is_some_and(|e| e == "log"))
        .collect();
    files.sort();
    files.pop().unwrap()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    /// Truncations, purges and reads start in the middle of runs. The log starts in format 1.
    #[test]
    fn rows_have_the_entries_of_a_vector(
        steps in prop::collection::vec((0..5u8, 1..9u64, any::<bool>()), 1..30),
    ) {
        tokio::runtime::Runtime::new().unwrap().block_on(async {
            let dir = TempDir::new().unwrap();
            let log = open(dir.path()).await.unwrap();
            let mut model: Vec<_> = (0..5).map(|index| entry(1, index, 10)).collect();
            for entry in &model {
                let mut record = Vec::new();
                codec::encode_entry(entry, &mut record).unwrap();
                set_row(&log, entry.log_id.index, Some(&record));
            }
            log.close().await;
            drop(log);
            let (mut log, mut first) = (open(dir.path()).await.unwrap(), 0);
            for ((step, count, reopens), term) in steps.into_iter().zip(2..) {
                let end = model.len() as u64;
                match step {
                    0 => {
                        model.truncate(end.saturating_sub(count).max(first) as usize);
                        log.truncate_after(model.last().map(|e| e.log_id)).await.unwrap();
                    }
                    1 if first + count <= end => {
                        first += count;
                        log.purge(model[first as usize - 1].log_id).await.unwrap();
                    }
                    _ => {
                        model.extend((end..end + count).map(|index| entry(term, index, 5000)));
                        // It does not wait, so the next request may be in the same group.
                        let entries = model[end as usize..].to_vec();
                        log.append(entries, IOFlushed::noop()).await.unwrap();
                    }
                }
                if reopens {
                    log.close().await;
                    drop(log);
                    log = open(dir.path()).await.unwrap();
                }
                assert_eq!(log.last(), model.last().map(|e| e.log_id));
                for start in first as usize..model.len() {
                    let expected = &model[start..model.len().min(start + 7)];
                    let found = log.try_get_log_entries(start as u64..start as u64 + 7).await;
                    assert_eq!(found.unwrap(), expected);
                }
            }
            log.close().await;
        });
    }

    /// A power failure loses any part of the unsynced data. All acknowledged entries must still
    /// exist, and the log must be a prefix of what was written.
    #[test]
    fn acknowledged_entries_survive_a_power_failure(
        batches in prop::collection::vec((1u64..5, 0usize..3000), 1..30),
        cut in 0.0f64..1.0,
    ) {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .unwrap();
        runtime.block_on(async {
            let dir = TempDir::new().unwrap();
            let mut log = open(dir.path()).await.unwrap();
            let wal = newest_wal(dir.path());
            // After each acknowledgement: the size of the file, and the end of the log.
            let mut acknowledged = vec![(fs::metadata(&wal).unwrap().len(), 0)];
            let mut next = 0;
            for (count, size) in &batches {
                let entries = (next..next + count).map(|i| entry(1, i, *size)).collect();
                append(&mut log, entries).await.unwrap();
                next += count;
                acknowledged.push((fs::metadata(&wal).unwrap().len(), next));
            }
            let crashed = TempDir::new().unwrap();
            copy(dir.path(), crashed.path());
            log.close().await;
            drop(log);

            let written = acknowledged.last().unwrap().0;
            let length = (written as f64 * cut) as u64;
            let file = fs::OpenOptions::new()
                .write(true)
                .open(newest_wal(crashed.path()))
                .unwrap();
            file.set_len(length).unwrap();
            drop(file);
            let least =
                acknowledged.iter().filter(|(size, _)| *size <= length).map(|a| a.1).max();
            let mut log = open(crashed.path()).await.unwrap();
            let found = log.try_get_log_entries(..).await.unwrap();
            assert!(found.len() as u64 >= least.unwrap_or(0));
            assert!(found.len() as u64 <= next);
            for (i, e) in found.iter().enumerate() {
                assert_eq!(e.log_id, id(1, i as u64));
            }
            log.close().await;
        });
    }
}
