//! Batches that start before the one before them is committed.

use metafs_namespace::command::{ImportChunk, Mutation};
use metafs_namespace::{
    Batch, Command, Ended, Format, Layered, MemoryRows, Op, Reply, Rows, keys, read_state,
};

use crate::fs::{Fs, mkdirs};

fn run(rows: &dyn Rows, commands: &[Command], replies: &mut Vec<Reply>) -> Ended {
    let mut batch = Batch::new(rows).unwrap();
    replies.extend(commands.iter().filter_map(|command| batch.apply(command).unwrap().ok()));
    batch.end().unwrap()
}

fn commit(rows: &mut MemoryRows, ended: Option<Ended>) {
    if let Some(ended) = ended {
        rows.apply(ended.encode(&read_state(rows).unwrap()).unwrap());
    }
}

/// Applies batches of one and of two commands. Returns the rows, and the replies without errors.
pub fn apply(mut rows: MemoryRows, commands: &[Command]) -> (MemoryRows, Vec<Reply>) {
    let mut earlier: Option<Ended> = None;
    let mut replies = Vec::new();
    for batch in commands.chunks(3).flat_map(|three| three.chunks(2)) {
        let ended = match earlier.as_ref().and_then(Ended::layer) {
            Some(layer) => run(&Layered { layer: &layer, below: &rows }, batch, &mut replies),
            None => {
                commit(&mut rows, earlier.take());
                run(&rows, batch, &mut replies)
            }
        };
        commit(&mut rows, earlier.replace(ended));
    }
    commit(&mut rows, earlier);
    (rows, replies)
}

fn all(rows: &dyn Rows, prefix: &[u8]) -> Vec<(Vec<u8>, Vec<u8>)> {
    let mut found = Vec::new();
    let scanned = rows.scan(prefix, std::ops::Bound::Unbounded, &mut |key, value| {
        found.push((key.to_vec(), value.to_vec()));
        std::ops::ControlFlow::Continue(())
    });
    scanned.map(|()| found).unwrap()
}

#[test]
fn a_layer_shows_the_rows_and_the_checksums_that_its_commit_will_leave() {
    let mut fs = Fs::new();
    fs.must(mkdirs("/old/a"));
    let removal = Mutation::Delete { path: "/old/a".into(), recursive: true };
    let commands = [mkdirs("/new/b"), removal]
        .map(|mutation| Command { time_ms: fs.now, op: Op::Client(fs.hdfs(), mutation) });
    let (before, ended) = (fs.rows.clone(), run(&fs.rows, &commands, &mut Vec::new()));
    let layer = ended.layer().unwrap();
    commit(&mut fs.rows, Some(ended));
    let layered = Layered { layer: &layer, below: &before };
    for table in keys::table::META + 1..=keys::table::LAST {
        assert_eq!(all(&layered, &[table]), all(&fs.rows, &[table]), "table {table}");
    }
    for key in before.rows.keys().chain(fs.rows.rows.keys()).filter(|key| *key != keys::STATE_KEY) {
        assert_eq!(layered.get(key).unwrap(), fs.rows.get(key).unwrap(), "{key:?}");
    }
    let (sums, state) = (layered.checksums().unwrap(), read_state(&fs.rows).unwrap());
    assert_eq!((sums.all, sums.backup), (state.checksum, state.backup_checksum));
}

#[test]
fn an_import_may_follow_an_uncommitted_change_of_the_root_but_nothing_follows_the_import() {
    let fs = Fs::formed(Some(Format::NEWEST), Default::default());
    let command = |op| [Command { time_ms: fs.now, op }];
    let chmod = Mutation::SetPermission { path: "/".into(), permission: 0o700 };
    let mut replies = Vec::new();
    let layer =
        run(&fs.rows, &command(Op::Client(fs.hdfs(), chmod)), &mut replies).layer().unwrap();
    let import = Op::Import(ImportChunk { sequence: 0, rows: Vec::new(), finish: None });
    let ended = run(&Layered { layer: &layer, below: &fs.rows }, &command(import), &mut replies);
    assert_eq!(replies, [Reply::Done, Reply::Done]);
    assert!(ended.layer().is_none());
}
