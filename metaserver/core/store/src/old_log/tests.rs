//! Converts logs of formats 1 and 2, and reads the result.

use std::path::PathBuf;

use metafs_consensus::Volume;
use metafs_consensus::codec::{LogIdCode, VoteCode};
use metafs_consensus::high_water::HighWaterMarks;
use metafs_consensus::identity::IdentityError;
use metafs_consensus::log::LogStore;
use metafs_consensus::types::{CommandBytes, Entry, Vote};
use openraft::EntryPayload;
use openraft::storage::{IOFlushed, RaftLogReader, RaftLogStorage};
use openraft::vote::RaftLeaderId;
use tempfile::TempDir;

use super::*;

fn id(term: u64, index: u64) -> LogId {
    LogId::new(RaftLeaderId::new(term, 1), index)
}

fn entry(term: u64, index: u64, size: usize) -> Entry {
    let bytes = [vec![codec::VERSION], vec![index as u8; size]].concat();
    Entry { log_id: id(term, index), payload: EntryPayload::Normal(CommandBytes(bytes.into())) }
}

async fn open(dir: &Path) -> io::Result<LogStore> {
    // The previous user of the volume may not have unlocked it yet.
    let volume = loop {
        match Volume::open(dir) {
            Ok(volume) => break volume,
            Err(IdentityError::Locked(_)) => tokio::task::yield_now().await,
            Err(e) => panic!("{e}"),
        }
    };
    convert_old_log(&volume.identity)?;
    LogStore::open(volume)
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

/// Writes a log of an earlier version: entries 0 to 2 in format 1, and 3 to 6 in format 2.
///
/// Returns them as a conversion must leave them: only those of format 1 have a mark.
fn write_rocksdb_log(dir: &Path, purged: Option<LogId>) -> Vec<Entry> {
    drop(Identity::open(dir).unwrap());
    let mut options = Options::default();
    options.create_if_missing(true);
    options.create_missing_column_families(true);
    let db = DB::open_cf(&options, Identity::log_dir(dir), ["entries", "meta"]).unwrap();
    let put = |family, key: &[u8], value: Vec<u8>| {
        db.put_cf(db.cf_handle(family).unwrap(), key, value).unwrap();
    };
    let mut entries: Vec<_> = (0..7).map(|index| entry(1, index, 10)).collect();
    for entry in &mut entries[..3] {
        let mut record = Vec::new();
        codec::encode_entry(entry, &mut record).unwrap();
        put("entries", &entry.log_id.index.to_be_bytes(), record);
        let marked = [vec![0], vec![entry.log_id.index as u8; 10]].concat();
        entry.payload = EntryPayload::Normal(CommandBytes(marked.into()));
    }
    // This row was truncated.
    put("entries", &9_u64.to_be_bytes(), vec![9]);
    let family = db.cf_handle("entries").unwrap();
    db.flush_cf(family).unwrap();
    db.delete_range_cf(family, 3_u64.to_be_bytes(), u64::MAX.to_be_bytes()).unwrap();
    let mut run = vec![0];
    codec::encode_entries(&entries[3..], &mut run).unwrap();
    put("entries", &6_u64.to_be_bytes(), run);
    let log_id = |id: LogId| codec::encode("log id", &LogIdCode::from(id)).unwrap();
    put("meta", b"committed", log_id(id(1, 5)));
    put("meta", b"vote", codec::encode("vote", &VoteCode::from(Vote::new(4, 2))).unwrap());
    let marks = HighWaterMarks::default();
    marks.raise([(9, id(1, 2))]);
    put("meta", b"high-water", marks.encode().unwrap());
    purged.into_iter().for_each(|purged| put("meta", b"purged", log_id(purged)));
    entries
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn log_in_rocksdb_is_converted_and_its_files_are_deleted() {
    for (purged, first) in [(None, 0), (Some(id(1, 4)), 5), (Some(id(2, 50)), 7)] {
        let dir = TempDir::new().unwrap();
        let entries = write_rocksdb_log(dir.path(), purged);
        let files = Identity::log_dir(dir.path());
        let mut log = open(dir.path()).await.unwrap();
        for _ in 0..2 {
            assert_eq!(log.try_get_log_entries(..).await.unwrap(), entries[first..]);
            assert_eq!((log.purged(), log.committed()), (purged, Some(id(1, 5))));
            assert_eq!(
                (log.vote(), log.high_water().get(9)),
                (Some(Vote::new(4, 2)), Some(id(1, 2)))
            );
            assert_eq!(segments(dir.path()).len(), 1);
            for leftover in ["UPGRADED", "000009.sst"] {
                fs::write(files.join(leftover), "").unwrap();
            }
            log = reopen(log, dir.path()).await;
        }
        log.close().await;
    }
}

/// The first attempt fails after most entries. It must have freed their space.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn conversion_frees_space_as_it_goes_and_continues_after_a_failure() {
    let dir = TempDir::new().unwrap();
    let mut entries = write_rocksdb_log(dir.path(), None);
    entries.extend((7..207).map(|index| entry(1, index, 100_000)));
    let put = |index: u64, record: Vec<u8>, compacts: bool| {
        let (options, files) = (Options::default(), Identity::log_dir(dir.path()));
        let db = DB::open_cf(&options, files, ["entries", "meta"]).unwrap();
        let family = db.cf_handle("entries").unwrap();
        db.put_cf(family, index.to_be_bytes(), record).unwrap();
        if compacts {
            db.compact_range_cf(family, None::<&[u8]>, None::<&[u8]>);
        }
    };
    let run = |entries: &[Entry]| {
        let mut run = vec![0];
        codec::encode_entries(entries, &mut run).unwrap();
        run
    };
    let (large, last) = entries[7..].split_at(195);
    for part in large.chunks(5) {
        put(part[4].log_id.index, run(part), true);
    }
    put(206, vec![9], false);
    let tables = || {
        segments(dir.path())
            .iter()
            .filter(|path| path.extension().is_some_and(|e| e == "sst"))
            .count()
    };
    let before = tables();
    let error = open(dir.path()).await.err().expect("an error").to_string();
    assert!(error.contains("format version 9"), "{error}");
    assert!(tables() < before / 2, "{} of {before}", tables());

    put(206, run(last), false);
    let mut log = open(dir.path()).await.unwrap();
    assert!(log.try_get_log_entries(..).await.unwrap() == entries);
    log.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn converted_log_can_be_truncated_extended_and_purged() {
    let dir = TempDir::new().unwrap();
    let mut entries = write_rocksdb_log(dir.path(), None);
    let mut log = open(dir.path()).await.unwrap();
    log.truncate_after(Some(id(1, 5))).await.unwrap();
    entries[6] = entry(2, 6, 20);
    log.append([entries[6].clone()], IOFlushed::noop()).await.unwrap();
    log.purge(id(1, 1)).await.unwrap();
    let mut log = reopen(log, dir.path()).await;
    assert_eq!(log.try_get_log_entries(..).await.unwrap(), entries[2..]);
    log.close().await;
}
