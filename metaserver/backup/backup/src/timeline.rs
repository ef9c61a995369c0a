//! Finds the base backup and the batches that give the state at a time. It writes nothing.
//!
//! The owner may delete rows meanwhile. So a [`DamagedRow`] is damage only if a metadata row that
//! is read afterwards still [needs](Meta::needs) it.

use std::collections::BTreeSet;

use metafs_types::RestoreWindow;

use crate::frame::{Commit, DamagedRow, Position, TAG_SEAL};
use crate::meta::{BaseBackup, Chain, Meta, Point, Run};
use crate::read;
use crate::retry::Retrier;
use crate::store::{Key, Store};

/// Rows listed in one request.
const PAGE: usize = 500;

/// Maximum number of listings of an open run. Its owner may add batches faster than they return.
const MAX_PAGES: usize = 20;

/// No owner has more commit rows in flight. So a batch shows that those further back exist.
pub const MAX_COMMITS_IN_FLIGHT: usize = 6;

/// A state that can be restored.
#[derive(Clone, Debug)]
pub struct RestorePoint {
    pub base: BaseBackup,
    /// The journal of `base`. It is closed, and ends with `last`.
    pub chain: Chain,
    pub last: Commit,
}

impl RestorePoint {
    /// The state at the end of a journal, even if its last run is open.
    pub async fn end_of(
        store: &dyn Store,
        retrier: &Retrier,
        base: &BaseBackup,
        chain: &Chain,
    ) -> Result<Self, DamagedRow> {
        let chain = close(store, retrier, base, chain).await;
        let end = chain.end().ok_or_else(|| lacks("the end of the journal"))?;
        Ok(Self { base: base.clone(), chain, last: commit(store, retrier, end).await? })
    }
}

/// The newest state of the complete backup.
pub async fn latest(
    store: &dyn Store,
    retrier: &Retrier,
    meta: &Meta,
) -> Result<RestorePoint, DamagedRow> {
    let (base, chain) = backup(meta)?;
    RestorePoint::end_of(store, retrier, base, chain).await
}

/// The last batch of the complete backup or, if that is damaged, a readable one before it.
pub async fn last_readable(store: &dyn Store, retrier: &Retrier, meta: &Meta) -> Option<Commit> {
    if let Ok(point) = latest(store, retrier, meta).await {
        return Some(point.last);
    }
    let (base, chain) = meta.backup()?;
    bisect(store, retrier, base, &close(store, retrier, base, chain).await, &|_| false).await.0
}

/// The times that [`at`] accepts.
pub async fn window(
    store: &dyn Store,
    retrier: &Retrier,
    meta: &Meta,
) -> Result<RestoreWindow, DamagedRow> {
    let reported_ms = backup(meta)?.1.time_ms;
    // Damage at the end must not prevent the way back to a time before it.
    let last = last_readable(store, retrier, meta).await;
    let to_ms = last.map_or(reported_ms, |last| last.time_ms.max(reported_ms));
    let from_ms = base_from_ms(store, retrier, meta).await?;
    let periods = &meta.history.periods;
    Ok(RestoreWindow {
        earliest_ms: periods.iter().map(|period| period.from_ms).fold(from_ms, i64::min),
        latest_ms: periods.iter().map(|period| period.chain.time_ms).fold(to_ms, i64::max),
    })
}

/// The last state that was backed up at or before a time in the [`window`].
pub async fn at(
    store: &dyn Store,
    retrier: &Retrier,
    meta: &Meta,
    time_ms: i64,
) -> Result<RestorePoint, DamagedRow> {
    let no_state = || lacks("a backup of the target time");
    let from_ms = base_from_ms(store, retrier, meta).await?;
    let (base, chain) = meta.backup_at(from_ms, time_ms).ok_or_else(no_state)?;
    let chain = close(store, retrier, base, chain).await;
    let is_later = |batch: &Commit| batch.time_ms > time_ms;
    let (last, next) = bisect(store, retrier, base, &chain, &is_later).await;
    // A damaged next batch may be from before the time, unless that is the first time of a state.
    let is_start = time_ms == from_ms || meta.history.periods.iter().any(|p| p.from_ms == time_ms);
    if !last.as_ref().is_some_and(|last| is_start || last.time_ms == time_ms) {
        next?;
    }
    let last = last.ok_or_else(no_state)?;
    Ok(RestorePoint { base: base.clone(), chain: chain.ending_at(last.position), last })
}

/// The state of a complete time.
pub async fn of_point(
    store: &dyn Store,
    retrier: &Retrier,
    meta: &Meta,
    point: &Point,
) -> Result<RestorePoint, DamagedRow> {
    let (base, chain) = meta.backup_with(point).ok_or_else(|| lacks("the complete time"))?;
    let chain = chain.closed_from(base.start).ending_at(point.position);
    RestorePoint::end_of(store, retrier, base, &chain).await
}

/// The earliest time that the complete backup restores: its journal has reached its newest row.
pub async fn base_from_ms(
    store: &dyn Store,
    retrier: &Retrier,
    meta: &Meta,
) -> Result<i64, DamagedRow> {
    let (base, chain) = backup(meta)?;
    if let Some(from_ms) = meta.history.base_from_ms {
        return Ok(from_ms);
    }
    let is_complete = |batch: &Commit| batch.to >= base.newest;
    let found = bisect(store, retrier, base, &chain.closed_from(base.start), &is_complete).await;
    // At the last heartbeat the backup was complete in any case.
    Ok(found.1.ok().flatten().map_or(chain.time_ms, |first| first.time_ms))
}

/// Finds the last batch for which `is_later` does not hold, and the first for which it does.
///
/// A damaged batch counts as a later one.
pub async fn bisect(
    store: &dyn Store,
    retrier: &Retrier,
    base: &BaseBackup,
    chain: &Chain,
    is_later: &(dyn Fn(&Commit) -> bool + Sync),
) -> (Option<Commit>, Result<Option<Commit>, DamagedRow>) {
    let (mut before, mut after) = (None, Ok(None));
    let (mut low, mut high) = (0, chain.count_after(base.start) + 1);
    while low < high {
        let middle = low.midpoint(high);
        match commit(store, retrier, chain.nth_after(base.start, middle)).await {
            Ok(batch) if !is_later(&batch) => (low, before) = (middle + 1, Some(batch)),
            batch => (high, after) = (middle, batch.map(Some)),
        }
    }
    (before, after)
}

/// A copy of the chain whose open run ends at its first gap or seal.
///
/// No later seal can take these batches back, as it goes into the first gap.
async fn close(store: &dyn Store, retrier: &Retrier, base: &BaseBackup, chain: &Chain) -> Chain {
    let mut chain = chain.clone();
    if let Some(run) = chain.runs.last_mut().filter(|run| run.last.is_none()) {
        run.committed = last_committed(store, retrier, *run).await;
    }
    chain.closed_from(base.start)
}

/// The last batch of an open run before its first gap or seal. A lost batch is not such a gap.
pub async fn last_committed(store: &dyn Store, retrier: &Retrier, run: Run) -> u64 {
    let (mut last, mut next, mut beyond) = (run.committed, run.committed + 1, BTreeSet::new());
    'pages: for _ in 0..MAX_PAGES {
        let (from, to) = (Key::journal(run.epoch, next), Key::journal(run.epoch + 1, 0));
        let page = retrier.retry(|| store.list(from, to, PAGE)).await;
        if page.is_empty() {
            break;
        }
        for (Key { number, .. }, tag) in page {
            if tag == TAG_SEAL {
                break 'pages;
            }
            beyond.insert(number);
            last = last.max(number.saturating_sub(MAX_COMMITS_IN_FLIGHT as u64));
            while beyond.remove(&(last + 1)) {
                last += 1;
            }
            next = number + 1;
        }
    }
    // A batch behind the gap may know that the store had confirmed the missing one.
    for batch in beyond.split_off(&(last + 1)) {
        if let Ok(later) = commit(store, retrier, Position { epoch: run.epoch, batch }).await {
            last = last.max(later.confirmed);
        }
        last += u64::from(batch == last + 1);
    }
    last
}

async fn commit(store: &dyn Store, retrier: &Retrier, at: Position) -> Result<Commit, DamagedRow> {
    Ok(read::commit(store, retrier, at).await?.0)
}

fn backup(meta: &Meta) -> Result<(&BaseBackup, &Chain), DamagedRow> {
    meta.backup().ok_or_else(|| lacks("the journal of the backup"))
}

fn lacks(what: &str) -> DamagedRow {
    DamagedRow::new(Key::META, format!("lacks {what}"))
}
