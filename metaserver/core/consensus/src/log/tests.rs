//! Tests of the log on disk: restarts, damage and crashes.

use std::fs;
use std::path::{Path, PathBuf};

use openraft::EntryPayload;
use openraft::vote::RaftLeaderId;
use proptest::prelude::*;
use tempfile::TempDir;

use super::*;
use crate::identity::Identity;
use crate::testing::cluster::copy;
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
        match Volume::open(dir) {
            Ok(volume) => break volume,
            Err(crate::identity::IdentityError::Locked(_)) => tokio::task::yield_now().await,
            Err(e) => panic!("{e}"),
        }
    };
    LogStore::open(volume)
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

/// Openraft keeps all that it gets here in memory, until the state machine has caught up.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn entries_that_wait_for_the_state_machine_hold_no_commands() {
    let dir = TempDir::new().unwrap();
    let mut log = open(dir.path()).await.unwrap();
    append(&mut log, (0..3).map(|i| entry(1, i, MAX_PAYLOAD)).collect()).await.unwrap();
    let waiting: Vec<Entry> = log.entries_stream(0..3).await.try_collect().await.unwrap();
    assert_eq!(indexes(&waiting), [(1, 0), (1, 1), (1, 2)]);
    assert!(waiting.iter().all(|entry| entry.payload == EntryPayload::Blank));
    log.close().await;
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
    let mut log = reopen(log, dir.path()).await;
    let left: u64 = segments(dir.path()).iter().map(|path| path.metadata().unwrap().len()).sum();
    assert!(left <= full / 4 && left == log.disk_bytes(), "{left} of {full}");
    assert_eq!(log.try_get_log_entries(..).await.unwrap().len(), 10);
    log.close().await;
}

async fn reopen(log: LogStore, dir: &Path) -> LogStore {
    log.close().await;
    drop(log);
    open(dir).await.unwrap()
}

/// All files of the log, oldest first.
fn segments(dir: &Path) -> Vec<PathBuf> {
    let files = fs::read_dir(Identity::log_dir(dir)).unwrap();
    let mut paths: Vec<_> = files.map(|file| file.unwrap().path()).collect();
    paths.sort();
    paths
}

fn flip_bit(path: &Path, position: usize) {
    let mut bytes = fs::read(path).unwrap();
    bytes[position] ^= 1;
    fs::write(path, bytes).unwrap();
}

/// Writes a log of three segments, with entries of 1,000 bytes: 0 to 9, 10 to 19, and 20 to 29.
async fn three_segments() -> (TempDir, [PathBuf; 3]) {
    let dir = TempDir::new().unwrap();
    let mut log = open(dir.path()).await.unwrap();
    for index in 0..30 {
        if index == 10 || index == 20 {
            append(&mut log, vec![entry(1, index, 1)]).await.unwrap();
            log.truncate_after(Some(id(1, index - 1))).await.unwrap();
        }
        append(&mut log, vec![entry(1, index, 1000)]).await.unwrap();
    }
    log.close().await;
    let segments = segments(dir.path()).try_into().unwrap();
    (dir, segments)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn error_of_a_damaged_entry_names_the_entry_and_the_file() {
    let (dir, [oldest, ..]) = three_segments().await;
    flip_bit(&oldest, 2500);
    let mut log = open(dir.path()).await.unwrap();
    let error = log.try_get_log_entries(0..5).await.unwrap_err().to_string();
    assert!(error.starts_with(oldest.to_str().unwrap()), "{error}");
    assert!(error.contains("corrupt: log entry 2 needs the damaged record"), "{error}");
    assert_eq!(log.try_get_log_entries(10..).await.unwrap().len(), 20);
    log.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn entries_after_a_damaged_record_are_read() {
    let (dir, [oldest, ..]) = three_segments().await;
    flip_bit(&oldest, record::FIRST_POSITION);
    flip_bit(&oldest, 2500);
    let mut log = open(dir.path()).await.unwrap();
    let expected: Vec<_> = (3..30).map(|index| entry(1, index, 1000)).collect();
    assert!(log.try_get_log_entries(3..).await.unwrap() == expected);
    log.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn damaged_newest_segment_is_an_error_and_is_not_changed() {
    let (dir, [.., newest]) = three_segments().await;
    flip_bit(&newest, 5000);
    let damaged = fs::read(&newest).unwrap();
    let error = open(dir.path()).await.err().expect("an error").to_string();
    assert!(error.contains("the log is corrupt: the record at byte"), "{error}");
    assert_eq!(fs::read(&newest).unwrap(), damaged);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn damaged_newest_segment_opens_only_if_the_lost_entry_is_flushed() {
    let (dir, [.., newest]) = three_segments().await;
    flip_bit(&newest, 5000);
    let volume = Volume::open(dir.path()).unwrap();
    assert!(LogStore::open_after(volume.clone(), Some(id(1, 23))).is_err());
    let mut log = LogStore::open_after(volume, Some(id(1, 24))).unwrap();
    assert_eq!(log.try_get_log_entries(25..).await.unwrap().len(), 5);
    assert!(log.limited_get_log_entries(24, 30).await.is_err(), "it is not committed");
    log.close().await;
}

/// Without the second segment, entry 10 would be the one that was truncated.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn missing_segment_is_an_error() {
    for (missing, reason) in [(0, "log entry 0 is missing"), (1, "the segment after")] {
        let (dir, segments) = three_segments().await;
        fs::remove_file(&segments[missing]).unwrap();
        let error = open(dir.path()).await.err().expect("an error").to_string();
        assert!(error.contains(reason), "{error}");
    }
}

/// Deletions are not synced, so a power failure may undo any of them.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn purged_segment_that_comes_back_is_deleted_again() {
    let (dir, [oldest, _, newest]) = three_segments().await;
    let content = fs::read(&oldest).unwrap();
    let mut log = open(dir.path()).await.unwrap();
    log.purge(id(1, 19)).await.unwrap();
    log.close().await;
    assert_eq!(segments(dir.path()), [&*newest]);
    fs::write(&oldest, content).unwrap();
    fs::write(oldest.with_extension("tmp"), "half").unwrap();
    let mut log = reopen(log, dir.path()).await;
    assert_eq!(segments(dir.path()), [newest]);
    assert_eq!(log.try_get_log_entries(..).await.unwrap().len(), 10);
    log.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn most_writes_do_not_change_the_size_of_the_file() {
    let dir = TempDir::new().unwrap();
    let mut log = open(dir.path()).await.unwrap();
    let mut sizes = std::collections::BTreeSet::new();
    for index in 0..200 {
        append(&mut log, vec![entry(1, index, 1000)]).await.unwrap();
        sizes.insert(segments(dir.path())[0].metadata().unwrap().len());
    }
    assert_eq!(sizes.len(), 2);
    assert_eq!(log.entry_bytes(), log.disk_bytes() / 200, "headers and zeros count too");
    log.close().await;
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    /// Truncations, purges and reads start in the middle of records and of segments.
    #[test]
    fn segments_have_the_entries_of_a_vector(
        steps in prop::collection::vec((0..16u8, 1..9u64, any::<bool>()), 1..30),
    ) {
        tokio::runtime::Runtime::new().unwrap().block_on(async {
            let dir = TempDir::new().unwrap();
            let mut model: Vec<_> = (0..7).map(|index| entry(1, index, 10)).collect();
            let (mut log, mut first) = (open(dir.path()).await.unwrap(), 0);
            append(&mut log, model.clone()).await.unwrap();
            log = reopen(log, dir.path()).await;
            for ((step, count, reopens), term) in steps.into_iter().zip(2..) {
                let end = model.len() as u64;
                match step {
                    0..3 => {
                        model.truncate(end.saturating_sub(count).max(first) as usize);
                        log.truncate_after(model.last().map(|e| e.log_id)).await.unwrap();
                    }
                    3..6 if first + count <= end => {
                        first += count;
                        log.purge(model[first as usize - 1].log_id).await.unwrap();
                    }
                    // A snapshot of a new leader replaces the log. It may end before the log did.
                    6 => {
                        first += count;
                        model = (0..first).map(|index| entry(term, index, 0)).collect();
                        log.purge(id(term, first - 1)).await.unwrap();
                        log = reopen(log, dir.path()).await;
                    }
                    _ => {
                        let size = if step == 7 { 700_000 } else { 20_000 };
                        model.extend((end..end + count).map(|index| entry(term, index, size)));
                        // It does not wait, so the next request may be in the same group.
                        let entries = model[end as usize..].to_vec();
                        log.append(entries, IOFlushed::noop()).await.unwrap();
                    }
                }
                if reopens {
                    log = reopen(log, dir.path()).await;
                }
                assert_eq!(log.last(), model.last().map(|e| e.log_id));
                for start in first as usize..model.len() {
                    let expected = &model[start..model.len().min(start + 3)];
                    let found = log.try_get_log_entries(start as u64..start as u64 + 3).await;
                    assert!(found.unwrap() == expected, "from entry {start} on");
                }
            }
            log.close().await;
        });
    }

    /// A power failure loses any part of the unsynced data. All acknowledged entries must still
    /// exist, the log must be a prefix of what was written, and it must take new entries.
    #[test]
    fn acknowledged_entries_survive_a_power_failure(
        batches in prop::collection::vec((1u64..5, 0usize..20_000), 1..12),
        lost_sectors in prop::collection::vec(prop::bool::weighted(0.1), 1..100),
        keeps_size in any::<bool>(),
    ) {
        tokio::runtime::Runtime::new().unwrap().block_on(async {
            let dir = TempDir::new().unwrap();
            let mut log = open(dir.path()).await.unwrap();
            let (mut written, mut acknowledged, mut synced) = (Vec::new(), 0, Vec::new());
            for (count, size) in batches {
                acknowledged = written.len();
                synced = fs::read(&segments(dir.path())[0]).unwrap();
                written.extend((acknowledged as u64..).take(count as usize).map(|i| entry(1, i, size)));
                append(&mut log, written[acknowledged..].to_vec()).await.unwrap();
            }
            let crashed = TempDir::new().unwrap();
            copy(dir.path(), crashed.path());
            log.close().await;

            let path = &segments(crashed.path())[0];
            let mut bytes = fs::read(path).unwrap();
            if keeps_size {
                bytes.truncate(synced.len());
            }
            for (position, byte) in bytes.iter_mut().enumerate() {
                if lost_sectors[position / 512 % lost_sectors.len()] {
                    *byte = synced.get(position).copied().unwrap_or(0);
                }
            }
            fs::write(path, bytes).unwrap();
            let mut log = open(crashed.path()).await.unwrap();
            let mut found = log.try_get_log_entries(..).await.unwrap();
            assert!(found.len() >= acknowledged && written.starts_with(&found));

            found.push(entry(2, found.len() as u64, 10));
            append(&mut log, found[found.len() - 1..].to_vec()).await.unwrap();
            let mut log = reopen(log, crashed.path()).await;
            assert!(log.try_get_log_entries(..).await.unwrap() == found);
            log.close().await;
        });
    }
}
