//! The event log in RocksDB.

use metafs_namespace::events::log::{EventBatch, EventPage};
use metafs_namespace::settings::EventSettings;
use metafs_namespace::{Failure, Format};

use super::*;

const MAX_BYTES: u64 = 1 << 16;

fn limit(generation: u64, max_bytes: Option<u64>) -> Op {
    let events = max_bytes.map(|max_bytes| EventSettings { max_bytes });
    Op::SetSettings(Box::new(Settings { generation, events, ..Settings::default() }))
}

fn client(mutation: Mutation) -> Op {
    Op::Client(Caller { user: "hdfs".into(), groups: vec![], superuser: true }, mutation)
}

fn mkdirs(path: String) -> Op {
    client(Mutation::Mkdirs { path, permission: 0o755, unmasked: None, create_parent: true })
}

/// A log that turns the event log on, and then has the operations.
fn log(max_bytes: u64, ops: impl IntoIterator<Item = Op>) -> Vec<Entry> {
    let start = [Op::RaiseFormat(Format::NEWEST), limit(0, Some(max_bytes))];
    std::iter::zip(1.., start.into_iter().chain(ops)).map(|(index, op)| entry(index, op)).collect()
}

/// Reads all pages, from the oldest txid on. `None`: the log is off.
fn read_all(store: &Store, limit: usize) -> Option<EventPage> {
    let mut all = match store.events(0, limit) {
        Err(Failure::Fs(_)) => return None,
        page => page.unwrap(),
    };
    while all.last < all.sync {
        let page = store.events(all.last + 1, limit).unwrap();
        assert_eq!(page.first, all.last + 1);
        all.last = page.last;
        all.batches.extend(page.batches);
    }
    Some(all)
}

fn stored_bytes(store: &Store) -> usize {
    store.flush().unwrap();
    let database = store.current.read().database.clone();
    let rows = database.db().iterator(rocksdb::IteratorMode::Start).map(Result::unwrap);
    let events = rows.filter(|(key, _)| key.starts_with(&[keys::table::STORAGE, b'e']));
    events.map(|(_, value)| value.len()).sum()
}

/// What happens to a member after a batch.
#[derive(Clone, Copy, Debug)]
enum Then {
    Nothing,
    Write,
    /// It starts a write, which ends only after the next batch.
    SlowWrite,
    /// It loses what it has not flushed, and replays the log.
    Restart,
    /// A new member gets its state as a snapshot of Raft.
    Snapshot,
}

fn any_op() -> impl Strategy<Value = Op> {
    let long = |number: u16| format!("/{number}{}", format!("/{}", "n".repeat(200)).repeat(8));
    prop_oneof![
        30 => any::<u16>().prop_map(move |number| mkdirs(long(number))),
        20 => path().prop_map(mkdirs),
        10 => path().prop_map(|path| client(create(path, "a".into()))),
        5 => Just(Op::RestartLeases),
        1 => Just(limit(0, None)),
        4 => (1..4_u64).prop_map(|times| limit(0, Some(times * MAX_BYTES))),
    ]
}

fn batches() -> impl Strategy<Value = Vec<(usize, Then)>> {
    use Then::{Nothing, Restart, SlowWrite, Snapshot, Write};
    let then = prop::sample::select(&[
        Nothing, Nothing, Write, Write, SlowWrite, SlowWrite, Restart, Snapshot,
    ]);
    prop::collection::vec((1..20_usize, then), 8)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn members_have_the_same_events_whatever_their_batches_restarts_and_snapshots(
        ops in prop::collection::vec(any_op(), 160),
        batches in batches(),
        page_events in 1..30_usize,
        pipelined in 1..20_usize,
    ) {
        let (log, dir) = (log(MAX_BYTES, ops), TempDir::new().unwrap());
        let (steady, mut volume) = (open(&dir.path().join("steady")), dir.path().join("first"));
        let (mut member, mut done) = (open(&volume), 0);
        let mut held = None;
        for (length, then) in batches {
            let batch = &log[done..done + length];
            batch.chunks(1).for_each(|one| drop(steady.apply_all(one).unwrap()));
            member.apply_with(batch, Some(pipelined)).unwrap();
            done += length;
            if let Some(_held) = held.take() {
                prop_assert_eq!(read_all(&member, page_events), read_all(&steady, usize::MAX));
            }
            match then {
                Then::Nothing => {}
                Then::Write => drop(member.write_pending().unwrap()),
                Then::SlowWrite => held = Some(start_held_write(&member)),
                Then::Restart => {
                    drop(member);
                    member = open(&volume);
                    let applied = index(&member.meta()) as usize;
                    member.apply_all(&log[applied..done]).unwrap();
                }
                Then::Snapshot => {
                    let files = dir.path().join("snapshot");
                    member.checkpoint(&files).unwrap();
                    volume = dir.path().join(done.to_string());
                    member = open(&volume);
                    member.install(&files, &member.inspect(&files).unwrap()).unwrap();
                }
            }
            prop_assert_eq!(read_all(&member, page_events), read_all(&steady, usize::MAX));
        }
        drop(held);
        let bound = member.event_bytes().map_or(0, |bytes| bytes as usize + 4000);
        prop_assert!(stored_bytes(&member) <= bound);
    }
}

#[test]
fn a_reader_gets_each_event_once_while_rows_are_written() {
    let dir = TempDir::new().unwrap();
    let (store, log) = (open(dir.path()), log(1 << 20, (0..2000).map(|n| mkdirs(format!("/{n}")))));
    store.apply_all(&log[..2]).unwrap();
    let (start, mut seen) = (store.state_id(), Vec::new());
    std::thread::scope(|scope| {
        let writer = scope.spawn(|| {
            for batch in log[2..].chunks(3) {
                store.apply_all(batch).unwrap();
                store.write_pending().unwrap();
            }
        });
        let mut last = start;
        while !writer.is_finished() || last < store.state_id() {
            let page = store.events(last + 1, 5).unwrap();
            assert_eq!(page.first, last + 1);
            seen.extend(page.batches.iter().map(|EventBatch { txid, .. }| txid - start));
            last = page.last;
        }
    });
    assert_eq!(seen, Vec::from_iter(1..=2000));
}

#[test]
fn turning_the_log_off_frees_its_files_without_another_command() {
    let dir = TempDir::new().unwrap();
    let store = open(dir.path());
    // Names that do not compress. Only the events keep them.
    let name = |number: u64| -> String {
        let hash = |part: u64| xxhash_rust::xxh3::xxh3_64(&(number * 16 + part).to_le_bytes());
        (0..15).map(|part| format!("{:016x}", hash(part))).fold("/".into(), |all, part| all + &part)
    };
    let rename = |number| {
        let (src, dst) = (name(number), name(number + 1));
        client(Mutation::Rename { src, dst, mode: RenameMode::Legacy })
    };
    let mut log = log(1 << 30, [mkdirs(name(0))].into_iter().chain((0..4000).map(rename)));
    log.push(entry(log.len() as u64 + 1, limit(1, None)));
    let (changes, off) = log.split_at(log.len() - 1);
    store.apply_all(changes).unwrap();
    assert!(stored_bytes(&store) > 1 << 20);
    let database = store.current.read().database.clone();
    database.db().compact_range(None::<&[u8]>, None::<&[u8]>);
    let full = store.checkpoint_bytes();
    store.apply_all(off).unwrap();
    store.reclaimer.finish();
    assert!(store.checkpoint_bytes() < full / 10, "{} of {full}", store.checkpoint_bytes());
    assert_eq!((stored_bytes(&store), store.event_bytes()), (0, None));
}

#[test]
fn skipped_indexes_are_a_gap() {
    let dir = TempDir::new().unwrap();
    let store = open(dir.path());
    store.apply_all(&log(MAX_BYTES, [mkdirs("/a".into())])).unwrap();
    let seen = store.state_id();
    store.apply_all(&[entry(1000, Op::RestartLeases), entry(1001, mkdirs("/b".into()))]).unwrap();
    let page = store.events(seen + 1, 9).unwrap();
    assert_eq!((page.first, page.batches.len()), (store.state_id(), 1));
}

#[test]
fn a_higher_base_of_the_state_ids_is_no_gap() {
    use metafs_namespace::blocks::{BlockPool, LAST_RESERVED_BLOCK, LAST_RESERVED_STAMP};
    use metafs_namespace::command::BlockOp;

    let pool = BlockPool {
        namespace_id: 7,
        cluster_id: "CID-test".into(),
        pool_id: "BP-7-127.0.0.1-7".into(),
        last_block: LAST_RESERVED_BLOCK,
        last_generation_stamp: LAST_RESERVED_STAMP,
        gaps: Vec::new(),
        ..Default::default()
    };
    let (create, jump) = (Op::CreateBlockPool(Box::new(pool)), Op::Blocks(BlockOp::Jump));
    let log = log(MAX_BYTES, [create, mkdirs("/a".into()), jump, mkdirs("/b".into())]);
    let dir = TempDir::new().unwrap();
    let store = open(dir.path());
    store.apply_all(&log[..3]).unwrap();
    let seen = store.state_id();
    store.apply_all(&log[3..]).unwrap();
    let page = store.events(seen + 1, 9).unwrap();
    assert!(page.first == seen + 1 && store.state_id() > seen + 3);
    let txids = Vec::from_iter(page.batches.iter().map(|batch| batch.txid));
    assert_eq!(txids, [seen + 1, store.state_id()]);
}
