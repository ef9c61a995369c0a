//! Compares the state machine with the in-memory model of the namespace.

mod cached_reads;
mod cold_reads;
mod concurrent_reads;
mod damage;
mod events;
mod loads;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Bound, ControlFlow};
use std::time::{Duration, Instant};

use bytes::Bytes;
use metafs_consensus::types::CommandBytes;
use metafs_namespace::acl::{AclChange, AclEntry, AclScope, AclType};
use metafs_namespace::backup::is_backed_up;
use metafs_namespace::command::{CreateOptions, IfExists, ImportChunk, RenameMode};
use metafs_namespace::inode::ROOT;
use metafs_namespace::{
    Batch, CallId, Caller, Command, MemoryRows, Mutation, Op, Reply, Restriction, Rows, Settings,
    View, keys,
};
use openraft::EntryPayload;
use openraft::vote::RaftLeaderId;
use proptest::prelude::*;
use tempfile::TempDir;

use super::*;
use crate::command::{self, CommandResult};
use crate::current::index;
use crate::disk::OnMiss;
use crate::reply_packs;

fn open(dir: &Path) -> Store {
    Store::open(Volume::open(dir).unwrap(), CacheSizes::default()).unwrap()
}

impl Store {
    /// Applies all entries, and returns the replies to the commands among them.
    fn apply_all(&self, entries: &[Entry]) -> io::Result<Vec<CommandResult>> {
        self.apply_with(entries, None)
    }

    /// With `pipelined`, the entries pass through the pipeline in batches of that size.
    fn apply_with(
        &self,
        entries: &[Entry],
        pipelined: Option<usize>,
    ) -> io::Result<Vec<CommandResult>> {
        let mut outcomes = Vec::new();
        while outcomes.len() < entries.len() {
            let rest = &entries[outcomes.len()..];
            outcomes.extend(match pipelined {
                Some(size) => self.apply_pipelined(&self.writer.lock(), rest, size, &|| {})?,
                None => self.apply(rest, Pace::Blocking(&|| {}))?,
            });
        }
        Ok(outcomes
            .into_iter()
            .flatten()
            .map(|reply| crate::reply::unpack(reply).unwrap())
            .collect())
    }
}

/// Starts a write of the pending rows, which RocksDB gets only once the result is dropped.
fn start_held_write(store: &Store) -> std::sync::mpsc::Sender<()> {
    let (hold, released) = std::sync::mpsc::channel();
    store.last_write().wait().unwrap();
    store.row_writer.spawn(move || _ = released.recv());
    store.start_write(&store.writer.lock()).unwrap();
    hold
}

fn entry(index: u64, op: Op) -> Entry {
    let command = Command { time_ms: 1_000 + index as i64, op };
    let payload = EntryPayload::Normal(CommandBytes(command::encode(&command).unwrap().into()));
    Entry { log_id: LogId::new(RaftLeaderId::new(1, 1), index), payload }
}

fn path() -> impl Strategy<Value = String> {
    prop::collection::vec(0u8..3, 1..4)
        .prop_map(|names| names.iter().map(|n| format!("/{n}")).collect())
}

/// Lease holders. The last one never opens a file.
const HOLDERS: [&str; 3] = ["a", "b", "nobody"];

fn holder() -> impl Strategy<Value = String> {
    prop::sample::select(&HOLDERS[..2]).prop_map(str::to_owned)
}

fn create(path: String, holder: String) -> Mutation {
    let options = CreateOptions {
        permission: 0o644,
        unmasked: None,
        if_exists: IfExists::Overwrite,
        create_parent: true,
        replication: 1,
        block_size: 1,
    };
    Mutation::Create { path, options, holder, host: None, key: None, ec_policy: None }
}

/// Adds an ACL that has a row of its own.
fn large_acl() -> AclChange {
    let entry = |number| AclEntry {
        scope: AclScope::Access,
        kind: AclType::User,
        name: Some(format!("u{number:0200}")),
        permission: 7,
    };
    AclChange::Modify((0..3).map(entry).collect())
}

fn settings_with_backup() -> Settings {
    let tablestore = serde_json::json!({
        "mode": "Disabled",
        "endpoint": "http://localhost",
        "instance": "test",
        "tablePrefix": "test",
        "onRecovered": "AsyncUpload",
        "takeover": false,
    });
    let tablestore = Some(serde_json::from_value(tablestore).unwrap());
    Settings { generation: 1, tablestore, ..Settings::default() }
}

/// Checks that a snapshot has the last state of `history`, and that a backup of any earlier state
/// can be continued with its change log.
fn check_snapshot(
    rows: &SnapshotRows<'_>,
    history: &[BTreeMap<Vec<u8>, Bytes>],
) -> Result<(), RowsError> {
    let now = all_rows(rows);
    assert_eq!(Some(&now), history.last());
    for (index, then) in history.iter().enumerate() {
        let mut logged = BTreeSet::new();
        let is_covered = rows.visit_changed(index as u64, &mut |_, key| {
            logged.insert(key.to_vec());
            ControlFlow::Continue(())
        });
        assert!(is_covered?);
        for key in then.keys().chain(now.keys()).filter(|key| is_backed_up(key)) {
            assert!(then.get(key) == now.get(key) || logged.contains(key), "{key:?} at {index}");
        }
    }
    Ok(())
}

fn op() -> impl Strategy<Value = Op> {
    let caller = || Caller { user: "hdfs".into(), groups: vec![], superuser: true };
    prop_oneof![
        4 => path().prop_map(|path| Mutation::Mkdirs {
            path,
            permission: 0o755,
            unmasked: None,
            create_parent: true,
        }),
        1 => (path(), any::<bool>())
            .prop_map(|(path, recursive)| Mutation::Delete { path, recursive }),
        2 => (path(), path()).prop_map(|(src, dst)| {
            Mutation::Rename { src, dst, mode: RenameMode::NoReplace }
        }),
        1 => (path(), 0u16..0o777)
            .prop_map(|(path, permission)| Mutation::SetPermission { path, permission }),
        2 => prop::sample::select(vec![large_acl(), AclChange::Remove])
            .prop_map(|change| Mutation::ModifyAcl { path: "/0".into(), change }),
        3 => (path(), holder()).prop_map(|(path, holder)| create(path, holder)),
        2 => (path(), holder())
            .prop_map(|(path, holder)| Mutation::RecoverLease { path, holder }),
        1 => holder().prop_map(|holder| Mutation::RenewLease { holder }),
    ]
    .prop_flat_map(|mutation| (Just(mutation), prop::option::of(0..8)))
    .prop_map(move |(mutation, call)| match call {
        // The same call id may be repeated, also with another mutation.
        Some(call) => Op::AtMostOnce(CallId { client: [9; 16], call }, caller(), mutation),
        None => Op::Client(caller(), mutation),
    })
}

fn all_rows(rows: &dyn Rows) -> BTreeMap<Vec<u8>, Bytes> {
    let mut all = BTreeMap::new();
    rows.scan(&[], Bound::Unbounded, &mut |key, value| {
        if key[0] < keys::table::STORAGE {
            all.insert(key.to_vec(), Bytes::copy_from_slice(value));
        }
        ControlFlow::Continue(())
    })
    .unwrap();
    reply_packs::visit_replies(rows, |key, reply| _ = all.insert(key, reply.to_vec().into()));
    all
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn rows_and_change_log_are_right_for_any_batch_sizes(
        ops in prop::collection::vec(op(), 1..60),
        sizes in prop::collection::vec(1usize..12, 1..30),
        reopen_at in prop::collection::btree_set(0usize..30, 0..3),
        snapshot_at in prop::collection::btree_set(0usize..15, 0..5),
        freeze_at in prop::collection::btree_set(0usize..15, 0..8),
        pipelined in prop::option::of(1usize..4),
    ) {
        let dir = TempDir::new().unwrap();
        let mut store = open(dir.path());
        let mut model = MemoryRows::default();
        let mut history = Vec::new();
        let mut entries = vec![entry(0, Op::SetSettings(Box::new(settings_with_backup())))];
        entries.extend(ops.into_iter().zip(1..).map(|(op, index)| entry(index, op)));
        let mut rest = &entries[..];
        for (step, size) in sizes.iter().cycle().enumerate() {
            if rest.is_empty() {
                break;
            }
            let (batch, after) = rest.split_at((*size).min(rest.len()));
            rest = after;
            let held = freeze_at.contains(&step).then(|| start_held_write(&store));
            let outcomes = store.apply_with(batch, pipelined).unwrap();
            // The model applies each command as its own batch.
            for (entry, outcome) in batch.iter().zip(outcomes) {
                let EntryPayload::Normal(command) = &entry.payload else { unreachable!() };
                let mut one = Batch::new(&model).unwrap();
                let reply = one.apply(&command::decode(&command.0).unwrap()).unwrap();
                let changes = one.finish().unwrap();
                model.apply(changes);
                history.push(model.rows.clone());
                prop_assert_eq!(outcome, reply);
            }
            if held.is_some() {
                prop_assert_eq!(&store.read(all_rows), &model.rows);
                cached_reads::compare(&store);
            }
            drop(held);
            if reopen_at.contains(&step) {
                let flushed = store.flush().unwrap();
                prop_assert_eq!(flushed.last_log_id, batch.last().map(|e| e.log_id));
                drop(store);
                store = open(dir.path());
                prop_assert_eq!(store.meta().last_log_id, flushed.last_log_id);
            }
            if snapshot_at.contains(&step) {
                store.with_snapshot(|rows| check_snapshot(rows, &history)).unwrap();
            }
            cached_reads::compare(&store);
        }
        prop_assert_eq!(store.read(all_rows), model.rows.clone());
        store.with_snapshot(|rows| check_snapshot(rows, &history)).unwrap();
        prop_assert_eq!(index(&store.meta()), entries.len() as u64 - 1);
    }
}

#[test]
fn change_log_starts_again_after_entries_without_a_backup() {
    let dir = TempDir::new().unwrap();
    let store = open(dir.path());
    let set =
        |index, settings| store.apply_all(&[entry(index, Op::SetSettings(Box::new(settings)))]);
    let covers = |index| {
        store.with_snapshot(|rows| rows.visit_changed(index, &mut |_, _| ControlFlow::Continue(())))
    };
    set(0, settings_with_backup()).unwrap();
    assert!(covers(0).unwrap());
    set(1, Settings { tablestore: None, ..settings_with_backup() }).unwrap();
    set(2, settings_with_backup()).unwrap();
    assert!(!covers(0).unwrap() && covers(1).unwrap());
}

#[test]
fn reply_of_format_1_answers_a_retry_after_each_restart() {
    let dir = TempDir::new().unwrap();
    let store = open(dir.path());
    store.apply_all(&[entry(0, Op::SetSettings(Box::default()))]).unwrap();
    let (call, reply) = (CallId { client: [9; 16], call: 5 }, Reply::Bool(true));
    let key = keys::retry(0, call);
    store.current.read().database.db().put(key, keys::encode(&reply).unwrap()).unwrap();
    store.flush().unwrap();
    drop(store);
    for index in 1..3 {
        let store = open(dir.path());
        // Without the cached reply, it returns false.
        let delete = Mutation::Delete { path: "/missing".into(), recursive: false };
        let retry = Op::AtMostOnce(call, Settings::default().caller("hdfs"), delete);
        let outcomes = store.apply_all(&[entry(index, retry)]).unwrap();
        assert_eq!(outcomes, [Ok(reply.clone())]);
        store.flush().unwrap();
        assert_eq!(store.with_snapshot(|rows| rows.get(&key)).unwrap(), None);
    }
}

#[test]
fn a_missing_pack_is_an_error_in_the_pipeline_too() {
    let dir = TempDir::new().unwrap();
    let store = open(dir.path());
    let call = CallId { client: [9; 16], call: 5 };
    let op =
        Op::AtMostOnce(call, Settings::default().caller("hdfs"), create("/f".into(), "a".into()));
    store.apply_all(&[entry(0, Op::SetSettings(Box::default())), entry(1, op.clone())]).unwrap();
    let (database, _) = store.write_pending().unwrap();
    let mut deletion = rocksdb::WriteBatch::default();
    deletion.delete_range([keys::table::STORAGE, b'r'], [keys::table::STORAGE, b's']);
    database.db().write(deletion).unwrap();
    let entries = [entry(2, Op::RestartLeases), entry(3, Op::RestartLeases), entry(4, op)];
    let error = store.apply_with(&entries, Some(1)).unwrap_err();
    assert!(error.to_string().contains("a pack is missing"), "{error}");
}

#[test]
fn import_keeps_the_changes_of_the_entry_before_it() {
    let dir = TempDir::new().unwrap();
    let store = open(dir.path());
    let change_acl = |index, change| {
        let mutation = Mutation::ModifyAcl { path: "/".into(), change };
        entry(index, Op::Client(Settings::default().caller("hdfs"), mutation))
    };
    let has_acl = || store.read(|rows| rows.get(&keys::acl(ROOT))).unwrap().is_some();
    store
        .apply_all(&[entry(0, Op::SetSettings(Box::default())), change_acl(1, large_acl())])
        .unwrap();
    assert!(has_acl());
    let chunk = ImportChunk { sequence: 0, rows: Vec::new(), finish: None };
    store.apply_all(&[change_acl(2, AclChange::Remove), entry(3, Op::Import(chunk))]).unwrap();
    assert!(!has_acl());
}

#[test]
fn a_cluster_for_a_move_awaits_an_import_only_while_it_is_empty() {
    let dir = TempDir::new().unwrap();
    let store = open(dir.path());
    let set = |move_in| Op::SetSettings(Box::new(Settings { move_in, ..Settings::default() }));
    let file = Op::Client(Settings::default().caller("hdfs"), create("/f".into(), "a".into()));
    let steps = [
        (Op::RaiseFormat(metafs_namespace::Format::V5), false),
        (set(false), false),
        (set(true), true),
        (file, false),
    ];
    for (index, (op, expected)) in (0..).zip(steps) {
        store.apply_all(&[entry(index, op)]).unwrap();
        assert_eq!(store.passive().contains(Restriction::AwaitingImport), expected, "{index}");
    }
}

#[test]
fn state_id_covers_everything_a_reader_has_seen() {
    let dir = TempDir::new().unwrap();
    let store = open(dir.path());
    std::thread::scope(|threads| {
        let readers = [(); 2].map(|()| {
            threads.spawn(|| {
                let mut seen = 0;
                while seen < 20_000 {
                    seen = index(&store.meta());
                    let state_id = store.state_id();
                    assert!(state_id >= seen, "{state_id} after {seen} was seen");
                }
            })
        });
        for index in 0..=20_000 {
            let log_id = LogId::new(RaftLeaderId::new(1, 1), index);
            store.apply_all(&[Entry { log_id, payload: EntryPayload::Blank }]).unwrap();
        }
        readers.into_iter().for_each(|reader| reader.join().unwrap());
    });
}

#[test]
fn readers_see_whole_batches_while_the_apply_thread_pauses() {
    let dir = TempDir::new().unwrap();
    let store = open(dir.path());
    store.apply_all(&[entry(0, Op::SetSettings(Box::default()))]).unwrap();
    let creates = |indexes: std::ops::RangeInclusive<u64>| {
        let caller = Settings::default().caller("hdfs");
        let op = |index| Op::Client(caller.clone(), create(format!("/{index}"), "a".into()));
        indexes.map(|index| entry(index, op(index))).collect::<Vec<_>>()
    };
    let seen = Mutex::new(Vec::new());
    let pause = || {
        let count = || store.read(|rows| View::new(rows).unwrap().totals().unwrap().files);
        seen.lock().push(std::thread::scope(|threads| threads.spawn(count).join().unwrap()));
    };
    store.apply_pipelined(&store.writer.lock(), &creates(1..=3000), 1000, &pause).unwrap();
    let seen = seen.into_inner();
    assert!(seen.len() > 100 && seen.is_sorted() && seen.iter().all(|files| files % 1000 == 0));
    assert!(seen.contains(&0) && seen.last() >= Some(&1000));
}

#[test]
fn many_entries_give_the_same_rows_at_once_as_one_by_one() {
    let caller = Settings::default().caller("hdfs");
    let op = |index: u64| {
        let call = CallId { client: [9; 16], call: (index % 4900) as i32 };
        Op::AtMostOnce(
            call,
            caller.clone(),
            create(format!("/{}/{}", index % 7, index % 4200), "a".into()),
        )
    };
    let mut entries = vec![entry(0, Op::SetSettings(Box::default()))];
    entries.extend((1..=5000).map(|index| entry(index, op(index))));
    let results = [1, entries.len()].map(|size| {
        let dir = TempDir::new().unwrap();
        let store = open(dir.path());
        let replies = entries.chunks(size).flat_map(|part| store.apply_all(part).unwrap());
        let replies = Vec::from_iter(replies);
        store.last_write().wait().unwrap();
        assert!(store.current.read().database.is_ahead_of(None), "the pending rows were full");
        (replies, store.with_snapshot(|rows| Ok::<_, RowsError>(all_rows(rows))).unwrap())
    });
    assert!(results[0] == results[1]);
}

#[test]
fn after_a_failed_write_the_node_stops_and_no_later_rows_are_written() {
    let dir = TempDir::new().unwrap();
    let store = open(dir.path());
    let database = store.current.read().database.clone();
    store.apply_all(&[entry(0, Op::SetSettings(Box::default()))]).unwrap();
    let extent_key = [keys::table::STORAGE, b'T'];
    database.db().put(extent_key, "no extent").unwrap();
    assert!(store.flush().unwrap_err().to_string().contains("change log"));
    assert!(matches!(store.volume.fatal.reason(), Some(FatalReason::Apply(_))));
    database.db().delete(extent_key).unwrap();
    store.apply_all(&[entry(1, Op::RestartLeases)]).unwrap();
    assert!(store.flush().is_err());
    assert_eq!(database.meta().unwrap().last_log_id, None);
    assert!(store.read(|rows| rows.inode(ROOT)).unwrap().is_some());
}

#[test]
fn a_scan_that_may_give_up_does_so_at_many_deleted_rows() {
    let dir = TempDir::new().unwrap();
    let (store, caller) = (open(dir.path()), Settings::default().caller("hdfs"));
    store.apply_all(&[entry(0, Op::SetSettings(Box::default()))]).unwrap();
    let apply = |first: u64, count: u64, change: fn(String) -> Mutation| {
        let op = |number| Op::Client(caller.clone(), change(format!("/{number:03}")));
        let entries = (0..count).map(|number| entry(first + number, op(number)));
        store.apply_all(&Vec::from_iter(entries)).unwrap();
        store.flush().unwrap();
        let mut found = 0;
        let visit = &mut |_: &[u8], _: &[u8]| {
            found += 1;
            ControlFlow::Continue(())
        };
        let prefix = keys::dentry_prefix(ROOT);
        (store.read(|rows| rows.try_scan(&prefix, Bound::Unbounded, visit)).unwrap(), found)
    };
    assert_eq!(apply(1, 900, |path| create(path, "a".into())), (true, 900));
    assert_eq!(apply(901, 800, |path| Mutation::Delete { path, recursive: false }), (false, 0));
}

#[test]
fn block_cache_has_the_configured_size() {
    let dir = TempDir::new().unwrap();
    let volume = Volume::open(dir.path()).unwrap();
    let sizes = CacheSizes { blocks: 200 << 20, ..CacheSizes::default() };
    let store = Store::open(volume, sizes).unwrap();
    assert_eq!(store.property("rocksdb.block-cache-capacity"), Some(200 << 20));
}

#[test]
fn command_that_cannot_be_decoded_is_fatal() {
    let dir = TempDir::new().unwrap();
    let volume = Volume::open(dir.path()).unwrap();
    let fatal = volume.fatal.clone();
    let store = Store::open(volume, CacheSizes::default()).unwrap();
    let payload = EntryPayload::Normal(CommandBytes(Bytes::from_static(&[9, 1, 2])));
    let bad = Entry { log_id: LogId::new(RaftLeaderId::new(1, 1), 3), payload };
    let error = store.apply_all(&[bad]).unwrap_err().to_string();
    assert_eq!(error, "log entry 3: format version 9; this program knows up to 1");
    assert_eq!(fatal.reason(), Some(FatalReason::Apply(error)));
    assert_eq!(store.meta().last_log_id, None);
}

#[test]
fn invalid_current_file_is_an_error() {
    let dir = TempDir::new().unwrap();
    drop(open(dir.path()));
    let current = dir.path().join("state/CURRENT");
    for content in ["", "../../etc", "zzz"] {
        std::fs::write(&current, content).unwrap();
        let volume = Volume::open(dir.path()).unwrap();
        let error = Store::open(volume, CacheSizes::default()).err().expect("an error");
        assert!(error.to_string().contains("is not a generation number"), "{error}");
        assert!(metafs_consensus::corruption::is_corrupt(&error));
    }
}

#[test]
fn checkpoint_has_the_pending_rows_and_is_an_error_without_one_of_its_files() {
    let dir = TempDir::new().unwrap();
    let (store, copy) = (open(dir.path()), dir.path().join("checkpoint"));
    store.apply_all(&[entry(7, Op::SetSettings(Box::default()))]).unwrap();
    store.checkpoint(&copy).unwrap();
    assert_eq!(index(&store.inspect(&copy).unwrap()), 7);
    std::fs::remove_file(copy.join("CURRENT")).unwrap();
    assert!(store.inspect(&copy).is_err());
}

#[test]
fn raft_learns_the_observers_without_waiting_for_a_batch() {
    let dir = TempDir::new().unwrap();
    let store = open(dir.path());
    assert_eq!(store.observers(), None);
    let settings = Settings { observers: ["a".into(), "b".into()].into(), ..Settings::default() };
    store.apply_all(&[entry(0, Op::SetSettings(Box::new(settings.clone())))]).unwrap();
    let _batch = (store.writer.lock(), store.current.write());
    assert_eq!(*store.observers().unwrap(), settings.observers);
    assert!(store.settings().is_some() && store.last_applied().is_some());
}
