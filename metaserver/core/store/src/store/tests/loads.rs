//! The rows of a restore or an import, which bypass the memtable.

use metafs_namespace::Format;
use metafs_namespace::command::{RestoreAction, RestoreStep};
use metafs_namespace::settings::{
    BackupMode, BackupSettings, DirectoryLocation, EventSettings, Location,
};

use super::*;

fn step(number: u64, action: RestoreAction) -> Op {
    Op::Restore(RestoreStep { number, cursor: Bytes::new(), action })
}

fn contents(ids: std::ops::Range<u64>) -> RestoreAction {
    RestoreAction::Fresh(ids.map(|id| (keys::content(id).into(), keys::encode_raw(b"x"))).collect())
}

/// A store in which a restore has begun, and the rows that it must have.
struct Load {
    store: Store,
    model: MemoryRows,
    index: u64,
    _dir: TempDir,
}

impl Load {
    fn empty() -> Self {
        let dir = TempDir::new().unwrap();
        Self { store: open(dir.path()), model: MemoryRows::default(), index: 0, _dir: dir }
    }

    fn begin() -> Self {
        Self::begin_with(Format::V4, None)
    }

    fn begin_with(format: Format, events: Option<EventSettings>) -> Self {
        let location = Location::Directory(DirectoryLocation { path: "/backup".into() });
        let backup = Some(BackupSettings::new(BackupMode::Recovery, location, "demo".into()));
        let mut load = Self::empty();
        load.write([
            Op::RaiseFormat(format),
            Op::SetSettings(Box::new(Settings { backup, events, ..Settings::default() })),
            step(0, RestoreAction::Begin { afresh: false }),
        ]);
        load
    }

    /// Applies the operations, and writes their rows together.
    fn write(&mut self, ops: impl IntoIterator<Item = Op>) {
        for op in ops {
            self.index += 1;
            let command = Command { time_ms: 1_000 + self.index as i64, op: op.clone() };
            let mut batch = Batch::new(&self.model).unwrap();
            batch.apply(&command).unwrap().unwrap();
            self.model.apply(batch.finish().unwrap());
            self.store.apply_all(&[entry(self.index, op)]).unwrap();
        }
        self.store.write_pending().unwrap();
    }

    fn path(&self) -> PathBuf {
        self.store.current.read().database.db().path().to_owned()
    }

    /// A second instance sees only what a crash would leave.
    fn assert_durable(&self, index: u64, model: &MemoryRows) {
        assert_eq!(self.store.inspect(&self.path()).unwrap().last_log_id.unwrap().index, index);
        let db = rocksdb::DB::open_for_read_only(&self.store.options, self.path(), false).unwrap();
        let stored = db.iterator(rocksdb::IteratorMode::Start).map(Result::unwrap);
        let stored = stored.filter(|(key, _)| key[0] < keys::table::STORAGE);
        let stored = stored.map(|(key, value)| (key.into_vec(), Bytes::from(value)));
        assert!(stored.eq(model.rows.clone()));
        assert!(!self.path().join("ingest-0").exists());
    }
}

#[test]
fn a_sorted_load_is_durable_at_once_and_with_all_earlier_entries() {
    let mut load = Load::begin();
    load.write([step(1, contents(0..5000))]);
    load.write([step(2, RestoreAction::Begin { afresh: true }), step(3, contents(10..20))]);
    let deletion = RestoreAction::Changed(vec![(keys::content(10).into(), None)]);
    load.write([step(4, contents(20..5000)), step(5, deletion)]);
    load.assert_durable(8, &load.model);
}

/// RocksDB would rewrite a file with another number.
#[test]
fn the_files_of_a_load_get_the_sequence_number_0() {
    let mut load = Load::begin();
    load.write([step(1, contents(0..5000))]);
    let database = load.store.current.read().database.clone();
    let files = database.db().property_value("rocksdb.sstables").unwrap().unwrap();
    assert!(files.contains("[0 .. 0]"), "{files}");
}

#[test]
fn a_chunk_of_an_import_is_a_sorted_load() {
    let mut load = Load::empty();
    load.write([Op::RaiseFormat(Format::NEWEST), Op::SetSettings(Box::default())]);
    let kind = metafs_namespace::inode::Kind::File;
    let entry = |child: u64| {
        let value = keys::encode(&metafs_namespace::inode::Dentry { child, kind }).unwrap();
        (keys::dentry(20_000, format!("{child:0100}").as_bytes()).into(), value)
    };
    let rows = (30_000..32_000).map(entry).collect();
    load.write([Op::Import(ImportChunk { sequence: 0, rows, finish: None })]);
    load.assert_durable(3, &load.model);
}

#[test]
fn a_load_whose_second_file_cannot_be_written_goes_through_the_memtable_as_a_whole() {
    let mut load = Load::begin();
    load.write([step(1, contents(0..5000))]);
    let (before, obstacle) = (load.model.clone(), load.path().join("ingest-1"));
    std::fs::create_dir(&obstacle).unwrap();
    load.write([step(2, contents(5000..10_000))]);
    load.assert_durable(4, &before);
    std::fs::remove_dir(&obstacle).unwrap();
    load.write([step(3, contents(10_000..15_000))]);
    load.assert_durable(6, &load.model);
}

#[test]
fn a_load_goes_through_the_memtable_once_half_of_the_open_files_are_used() {
    let mut load = Load::begin();
    let sizes = CacheSizes { open_files: 2, ..CacheSizes::DEFAULT };
    load.store.current.write().load_limits = LoadLimits::new(sizes);
    load.write([step(1, contents(0..5000))]);
    let before = load.model.clone();
    load.write([step(2, contents(5000..10_000))]);
    load.assert_durable(4, &before);
    load.store.current.read().database.db().flush().unwrap();
    load.assert_durable(5, &load.model);
}

#[test]
fn a_link_that_a_crash_has_left_does_not_damage_its_table_file() {
    let mut load = Load::begin();
    load.write([step(1, contents(0..5000))]);
    let files = load.store.current.read().database.db().live_files().unwrap();
    let name = files.iter().max_by_key(|file| file.size).unwrap().name.trim_start_matches('/');
    std::fs::hard_link(load.path().join(name), load.path().join("ingest-0")).unwrap();
    load.write([step(2, contents(5000..10_000))]);
    load.assert_durable(5, &load.model);
}

#[test]
fn a_sorted_load_is_a_durable_gap_in_the_event_log() {
    let mut load = Load::begin_with(Format::NEWEST, Some(EventSettings { max_bytes: 1 << 16 }));
    load.write([step(1, contents(0..5000))]);
    load.assert_durable(4, &load.model);
    let db = rocksdb::DB::open_for_read_only(&load.store.options, load.path(), false).unwrap();
    let stored = crate::event_log::EventLog::load(&db).unwrap();
    assert_eq!(stored.tail().extent().unwrap().start(), load.store.state_id());
}
