//! Counts the bytes that the base backups and journals occupy. It lists nothing.

use std::collections::BTreeMap;
use std::future::pending;

use super::SessionEnd;
use super::session::Session;
use crate::frame::{Position, read_commit};
use crate::meta::{BaseBackup, Meta};
use crate::read::parity;
use crate::store::{Key, Store};

/// Publishes the size after each write of the metadata row.
pub(super) async fn run(session: &Session<'_>) -> Result<!, SessionEnd> {
    let (mut written, mut ends) = (session.meta.subscribe(), BTreeMap::<u64, u64>::new());
    loop {
        let meta = written.borrow_and_update().clone();
        ends.insert(session.chain, session.journal_end.borrow().chain_bytes);
        read_ends(session.store, &meta, &mut ends).await;
        let (latest, history) = sizes(&meta, &ends);
        session.status.send_modify(|own| (own.latest_bytes, own.history_bytes) = (latest, history));
        if written.changed().await.is_err() {
            return pending().await;
        }
    }
}

/// The whole size of a backup that this process does not write.
pub async fn of_idle_backup(store: &dyn Store, meta: &Meta) -> u64 {
    let mut ends = BTreeMap::new();
    read_ends(store, meta, &mut ends).await;
    let (latest, history) = sizes(meta, &ends);
    latest + history
}

/// Adds the journals that `ends` lacks. Only the last batch of each has its size.
async fn read_ends(store: &dyn Store, meta: &Meta, ends: &mut BTreeMap<u64, u64>) {
    for (chain, Position { epoch, batch }) in last_batches(meta) {
        if ends.contains_key(&chain) {
            continue;
        }
        let key = Key::journal(epoch, batch);
        let Ok(row) = store.get(key).await else { continue };
        let last = row.and_then(|row| read_commit(key, &row).ok());
        ends.insert(chain, last.map_or(0, |(commit, _)| commit.chain_bytes));
    }
}

/// The size of the latest state, and what the history adds.
fn sizes(meta: &Meta, ends: &BTreeMap<u64, u64>) -> (u64, u64) {
    let backfill = meta.backfill.as_ref().map(|backfill| &backfill.base);
    let mut bases = Vec::from_iter(meta.base.iter().chain(backfill));
    let latest = size(meta, &bases, ends);
    bases.extend(meta.kept().map(|(base, _)| base));
    let history = size(meta, &bases, ends).saturating_sub(latest);
    (latest, history)
}

fn last_batches(meta: &Meta) -> BTreeMap<u64, Position> {
    let mut all = BTreeMap::<u64, Position>::new();
    for (_, chain) in meta.kept().chain(meta.backup()) {
        if let Some(end) = chain.end() {
            all.entry(chain.id).and_modify(|last| *last = end.max(*last)).or_insert(end);
        }
    }
    all
}

/// `ends` has the bytes of each journal from its very start. Bases and journals count once.
fn size(meta: &Meta, bases: &[&BaseBackup], ends: &BTreeMap<u64, u64>) -> u64 {
    let (mut rows, mut journals) = (BTreeMap::new(), BTreeMap::<u64, u64>::new());
    for base in bases {
        let count = base.spans.iter().map(|span| span.count).sum::<u64>();
        let parity = parity::expected(meta, base).map_or(0, |_| base.bytes / count.max(1));
        rows.insert(base.id, base.bytes + parity);
        let journal = ends.get(&base.chain).map_or(0, |end| end.saturating_sub(base.start_bytes));
        let longest = journals.entry(base.chain).or_default();
        *longest = journal.max(*longest);
    }
    rows.values().chain(journals.values()).sum()
}
