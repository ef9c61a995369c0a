//! The rows of a restore, which bypass the memtable.

use metafs_namespace::Format;
use metafs_namespace::command::{RestoreAction, RestoreStep};
use metafs_namespace::settings::{BackupMode, BackupSettings, DirectoryLocation, Location};

use super::*;

fn step(number: u64, action: RestoreAction) -> Op {
    Op::Restore(RestoreStep { number, cursor: Bytes::new(), action })
}

fn contents(ids: std::ops::Range<u64>) -> RestoreAction {
    RestoreAction::Fresh(ids.map(|id| (keys::content(id).into(), keys::encode_raw(b"x"))).collect())
}

#[test]
fn a_sorted_load_is_durable_at_once_and_with_all_earlier_entries() {
    let location = Location::Directory(DirectoryLocation { path: "/backup".into() });
    let backup = Some(BackupSettings::new(BackupMode::Recovery, location, "demo".into()));
    let ops = [
        Op::RaiseFormat(Format::V4),
        Op::SetSettings(Box::new(Settings { backup, ..Settings::default() })),
        step(0, RestoreAction::Begin { afresh: false }),
        step(1, contents(0..5000)),
        step(2, RestoreAction::Begin { afresh: true }),
        step(3, contents(10..20)),
        step(4, contents(20..5000)),
        step(5, RestoreAction::Changed(vec![(keys::content(10).into(), None)])),
    ];
    let dir = TempDir::new().unwrap();
    let (store, mut model) = (open(dir.path()), MemoryRows::default());
    for (index, op) in (1..).zip(ops) {
        let mut batch = Batch::new(&model).unwrap();
        batch.apply(&Command { time_ms: 1_000 + index as i64, op: op.clone() }).unwrap().unwrap();
        model.apply(batch.finish().unwrap());
        store.apply_all(&[entry(index, op)]).unwrap();
        if index % 2 == 0 {
            store.write_pending(&store.writer.lock(), &|| {}).unwrap();
        }
    }
    // A second instance sees only what a crash would leave.
    let path = store.applied.read().current.database.db().path().to_owned();
    assert_eq!(store.inspect(&path).unwrap().last_log_id.unwrap().index, 8);
    let db = rocksdb::DB::open_for_read_only(&store.options, &path, false).unwrap();
    let stored = db.iterator(rocksdb::IteratorMode::Start).map(Result::unwrap);
    let stored = stored.filter(|(key, _)| key[0] < keys::table::STORAGE);
    assert!(stored.map(|(key, value)| (key.into_vec(), Bytes::from(value))).eq(model.rows));
    assert!(!path.join("ingest-0").exists());
}
