//! Writes base backups: all rows of the namespace in the order of their keys.
//!
//! A new one is written if there is none, if it is damaged, or if its journal has grown too long.
//! The journal continues meanwhile, and the previous backup stays complete until the new one is.

use std::collections::VecDeque;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesOrdered;
use metafs_types::{Progress, UploadPhase};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::frame::{DamagedRow, Segment, TAG_DATA, encode};
use crate::meta::{Backfill, BaseBackup, Gap, HISTORY, Meta, PARITY, Span, millis};
use crate::read::parity::{self, Parity};
use crate::retry::Retrier;
use crate::status::percent;
use crate::store::Key;
use crate::timeline;
use crate::traits::ReplicaError;

use super::garbage::collect_garbage;
use super::session::{JournalEnd, Session};
use super::snapshot_reader::{ScannedRows, scan_rows};
use super::{SessionEnd, UploadConfig};

/// Interval at which the progress is written to the metadata row. A new leader repeats at most the
/// work of this time.
const CHECKPOINT: Duration = Duration::from_secs(5);

/// Maximum number of runs of a chain. A longer chain gets a new base backup, as the metadata row
/// lists all runs.
const MAX_RUNS: usize = 1_000;

/// Bytes at which a journal of few changes is too long, unless the base backup is larger. It lies
/// under two partition keys, and Tablestore cannot split the rows of one.
const MAX_JOURNAL_BYTES: u64 = 1_000_000_000;

/// Writes base backups and collects garbage until the session ends.
pub async fn run(session: &Session<'_>) -> Result<!, SessionEnd> {
    let (sender, receiver) = watch::channel(None);
    tokio::select! {
        biased;
        ended = write_bases(session, &sender) => ended,
        () = collect(session, receiver) => Err(SessionEnd::Retry),
    }
}

/// Collects the garbage of each metadata row that it gets, with the number of the next base row.
///
/// A store that refuses deletions must not stop the backup, so that is only logged.
async fn collect(session: &Session<'_>, mut garbage: watch::Receiver<Option<(Meta, u64)>>) {
    let retrier = Retrier::new(session.config.random.clone(), |_| ());
    while garbage.changed().await.is_ok() {
        let Some((meta, next)) = garbage.borrow_and_update().clone() else { continue };
        let deleted = |n| session.status.send_modify(|s| s.counters.deleted += n);
        collect_garbage(session.store, &retrier, &meta, next, deleted).await;
    }
}

async fn write_bases(
    session: &Session<'_>,
    garbage: &watch::Sender<Option<(Meta, u64)>>,
) -> Result<!, SessionEnd> {
    // The number of the next row. Numbers are never reused within an epoch, even if a write failed.
    let mut next = 0;
    loop {
        // A second revision with the same backups, before the status or a deletion relies on them.
        let meta = session.update(|_| ()).await?;
        let replaces = meta.base.as_ref().is_some_and(|base| base.chain == session.chain);
        let phase = if replaces { UploadPhase::Tailing } else { UploadPhase::Backfill };
        session.status.send_if_modified(|status| status.set_phase(phase, None, None));
        record_base_time(session, &meta).await?;
        if meta.backfill.is_none() && replaces {
            let retention = session.config.retention;
            garbage.send_replace(Some((meta.clone(), next)));
            tokio::select! {
                biased;
                due = wait_until_due(session, &meta) => due?,
                damaged = add_first_parity(session) => damaged?,
                () = session.wait_for_meta(|meta| needs_new_base(session, meta)) => {}
                () = session.wait_for_meta(|meta| meta.has_expired(retention)) => {
                    session.update(|meta| meta.drop_expired(retention)).await?;
                    continue;
                }
            }
        }
        write_base(session, meta, &mut next, replaces).await?;
        session.status.send_modify(|status| status.backfill = None);
    }
}

/// Gives a base backup from before format 5 its parity. A new base backup would delete the old one.
///
/// It returns only if the base backup is damaged, so that a new one is due.
async fn add_first_parity(session: &Session<'_>) -> Result<(), SessionEnd> {
    session.wait_for_meta(|meta| meta.format.has(PARITY) && meta.first_parity.is_none()).await;
    let meta = session.ownership.meta().await;
    // After a reinstatement, later base backups would be expected to have a parity too.
    if let Some(base) = meta.base.as_ref().filter(|base| meta.is_newest(base))
        && let Some(key) = parity::key_of(base)
    {
        let Ok(Some(sum)) = start_parity(session, base).await else { return Ok(()) };
        session.put_own_row(key, sum.into_row()).await;
        session.update(|meta| meta.first_parity = Some(key)).await?;
    }
    std::future::pending().await
}

/// Stores the earliest time of a base backup that was completed below format 4, or reinstated.
async fn record_base_time(session: &Session<'_>, meta: &Meta) -> Result<(), SessionEnd> {
    if session.source.format().has(HISTORY)
        && meta.history.base_from_ms.is_none()
        && let Ok(from_ms) = timeline::base_from_ms(session.store, session.retrier, meta).await
    {
        session.update(|meta| meta.history.base_from_ms = Some(from_ms)).await?;
    }
    Ok(())
}

/// Whether there is damage, or the journal has too many batches or is too old.
fn needs_new_base(session: &Session<'_>, meta: &Meta) -> bool {
    let Some((base, chain)) = meta.backup() else { return true };
    let UploadConfig { max_journal_batches, .. } = session.config;
    let stored_rows: u64 = base.spans.iter().map(|span| span.count).sum();
    // Only whole periods expire, so they should not be longer than the retention. That is not
    // worth a base backup if hardly anything has changed.
    let changes = session.journal_end.borrow().chain_changes.saturating_sub(base.start_changes);
    let length_ms = meta.history.base_from_ms.map_or(0, |from_ms| chain.time_ms.abs_diff(from_ms));
    session.distrusts(base.id)
        || chain.count_after(base.start) > (*max_journal_batches).max(4 * stored_rows)
        || ((1..length_ms).contains(&meta.history.retention_ms) && changes > base.rows / 10)
}

/// Makes `backfill` the complete backup.
fn complete_base(meta: &mut Meta, backfill: &Backfill, config: &UploadConfig) {
    // An earlier attempt may have completed it already.
    if meta.backfill.is_none() {
        return;
    }
    let (history, stated_ms) = (config.history.unwrap_or_default(), meta.history.retention_ms);
    if meta.is_backup_of(&config.cluster) {
        // Under load, the next base backup may always be due before anything else.
        meta.drop_expired(config.retention);
    } else {
        if config.restored_to.is_some() || !history.is_zero() || meta.history.is_kept() {
            meta.history.hand_over(config.retention.max(history));
        }
        if config.restored_to.is_some() {
            meta.history.applied_target.clone_from(&config.restored_to);
        }
    }
    meta.backfill = Some(backfill.clone());
    meta.complete_backfill();
    // The longer retention of a handover is only for what the other cluster wrote. A cluster that
    // starts with a shorter one has not lowered it, unless it states that it wants no history.
    meta.history.retention_ms = if history.is_zero() { stated_ms } else { millis(history) };
}

/// Whether the journal is so long that a new base backup is due.
fn is_due(base: &BaseBackup, journal_end: &JournalEnd, runs: usize, max_changes: u64) -> bool {
    let changes = journal_end.chain_changes.saturating_sub(base.start_changes);
    let bytes = journal_end.chain_bytes.saturating_sub(base.start_bytes);
    let longer = changes > base.rows || bytes > base.bytes;
    (changes > max_changes && longer)
        || bytes > base.bytes.max(MAX_JOURNAL_BYTES)
        || runs > MAX_RUNS
}

/// Waits until a new base backup is due. Publishes the length of the journal meanwhile.
async fn wait_until_due(session: &Session<'_>, meta: &Meta) -> Result<(), SessionEnd> {
    let Some(base) = &meta.base else { return Ok(()) };
    let runs = meta.chain(session.chain).map_or(0, |chain| chain.runs.len());
    let max_changes = session.config.max_journal_changes;
    let journal_is_long = |journal_end: &JournalEnd| {
        let changes = journal_end.chain_changes.saturating_sub(base.start_changes);
        session.status.send_if_modified(|status| {
            std::mem::replace(&mut status.journal_changes, changes) != changes
        });
        is_due(base, journal_end, runs, max_changes)
    };
    let ended = |_| ReplicaError("the journal has ended".into());
    session.journal_end.subscribe().wait_for(journal_is_long).await.map_err(ended)?;
    Ok(())
}

/// A row that is being written.
struct PendingRow {
    /// Rows of the namespace in it.
    rows: u64,
    bytes: u64,
    /// The last key in it.
    last: Vec<u8>,
    /// The applied index at which it was read.
    index: u64,
}

/// Writes a base backup, or the rest of one that an earlier leader started.
///
/// `in_background`: a complete backup exists, so one write at a time is enough.
async fn write_base(
    session: &Session<'_>,
    meta: Meta,
    next: &mut u64,
    in_background: bool,
) -> Result<(), SessionEnd> {
    let Backfill { mut base, mut cursor } = start_backfill(session, meta, *next).await?;
    let mut sum = match start_parity(session, &base).await {
        Ok(sum) => sum,
        Err(damage) => {
            tracing::warn!(%damage, "the unfinished base backup is damaged; starting it again");
            session.update(|meta| meta.backfill = None).await?;
            return Ok(());
        }
    };
    let (started, resumed_at) = (Instant::now(), base.rows);
    let mut saved = started;
    let mut read = cursor.clone();
    let (mut estimated, mut done) = (0, false);
    let mut writes = FuturesOrdered::new();
    let mut pending: VecDeque<PendingRow> = VecDeque::new();
    let max_writes = if in_background { 1 } else { session.config.in_flight };
    loop {
        if !done && writes.len() < max_writes {
            let (after, limit) = (read.clone(), session.config.blob_size);
            let scan = session.source.snapshot(move |snapshot| scan_rows(snapshot, &after, limit));
            // The pending writes continue during the scan.
            let mut scan = std::pin::pin!(scan);
            let scanned: ScannedRows = loop {
                tokio::select! {
                    biased;
                    scanned = &mut scan => break scanned??,
                    Some(()) = writes.next() => {
                        record_written(&mut base, &mut cursor, pending.pop_front());
                    }
                }
            };
            let ScannedRows { blob_info, blob, last, index, .. } = scanned;
            (done, estimated) = (scanned.done, scanned.estimated);
            if last.is_empty() {
                // At this index, no row follows the cursor. This counts as a read, too.
                base.newest = base.newest.max(index);
            } else {
                let key = Key::base(session.ownership.epoch(), *next);
                *next += 1;
                let row = encode(TAG_DATA, &Segment { key, blob_info }, &blob);
                let (rows, bytes) = (u64::from(blob_info.changes), row.value.len() as u64);
                pending.push_back(PendingRow { rows, bytes, last: last.clone(), index });
                if let Some(sum) = &mut sum {
                    sum.add(&row.value);
                }
                writes.push_back(session.put_own_row(key, row));
                read = last;
            }
        } else if writes.next().await.is_some() {
            record_written(&mut base, &mut cursor, pending.pop_front());
        } else {
            break;
        }
        publish(session, &base, resumed_at, estimated, started);
        if saved.elapsed() >= CHECKPOINT {
            let now = Backfill { base: base.clone(), cursor: cursor.clone() };
            session.update(|meta| meta.backfill = Some(now.clone())).await?;
            saved = Instant::now();
        }
    }
    let parity_key = parity::key_of(&base).filter(|_| sum.is_some());
    if let Some((key, sum)) = parity_key.zip(sum) {
        session.put_own_row(key, sum.into_row()).await;
    }
    let rows = base.rows;
    complete(session, Backfill { base, cursor }, parity_key).await?;
    tracing::info!(rows, seconds = started.elapsed().as_secs_f32(), "base backup complete");
    Ok(())
}

/// The parity of the rows that earlier leaders have written; `None`: the format has no parity.
async fn start_parity(
    session: &Session<'_>,
    base: &BaseBackup,
) -> Result<Option<Parity>, DamagedRow> {
    if !session.source.format().has(PARITY) {
        return Ok(None);
    }
    Parity::default()
        .with_stored(session.store, session.retrier, base.keys().collect())
        .await
        .map(Some)
}

/// Records a base backup whose rows are written as the complete one.
async fn complete(
    session: &Session<'_>,
    complete: Backfill,
    parity_key: Option<Key>,
) -> Result<(), SessionEnd> {
    // Together, base backup and journal give a real state of the namespace only once the journal
    // has reached the newest row of the base backup.
    let newest = complete.base.newest;
    let ended = |_| ReplicaError("the journal has ended".into());
    session.journal_end.subscribe().wait_for(|d| d.index >= newest).await.map_err(ended)?;
    let former_ms = end_of_former_chain(session).await;
    let finish = |meta: &mut Meta| {
        complete_base(meta, &complete, session.config);
        meta.first_parity = meta.first_parity.or(parity_key);
        if let Some((from_ms, to_ms)) = former_ms.zip(meta.history.base_from_ms)
            && from_ms.saturating_add_unsigned(millis(session.config.max_gap)) < to_ms
        {
            meta.add_gap(Gap { from_ms, to_ms });
        }
    };
    session.update(finish).await?;
    Ok(())
}

/// The last time of this cluster's former chain, if the session writes a new one.
async fn end_of_former_chain(session: &Session<'_>) -> Option<i64> {
    let meta = session.ownership.meta().await;
    let (_, former) = meta.backup().filter(|(_, chain)| {
        chain.id != session.chain && chain.cluster.id == session.config.cluster.id
    })?;
    let last = timeline::last_readable(session.store, session.retrier, &meta).await;
    Some(last.map_or(former.time_ms, |last| last.time_ms.max(former.time_ms)))
}

/// Starts a base backup, or a new span in one that an earlier leader started.
async fn start_backfill(
    session: &Session<'_>,
    meta: Meta,
    next: u64,
) -> Result<Backfill, SessionEnd> {
    let epoch = session.ownership.epoch();
    let span = Span { epoch, first: next, count: 0 };
    let backfill = match meta.backfill {
        Some(mut backfill) => {
            backfill.base.spans.push(span);
            backfill
        }
        None => {
            let ended = |_| ReplicaError("the journal has ended".into());
            let mut journal_end = session.journal_end.subscribe();
            let journal_end = *journal_end.wait_for(|d| d.at.epoch > 0).await.map_err(ended)?;
            let base = BaseBackup {
                id: session.retrier.random.nonce(),
                chain: session.chain,
                start: journal_end.at,
                start_changes: journal_end.chain_changes,
                start_bytes: journal_end.chain_bytes,
                spans: vec![span],
                rows: 0,
                bytes: 0,
                newest: 0,
            };
            Backfill { base, cursor: Vec::new() }
        }
    };
    session.update(|meta| meta.backfill = Some(backfill.clone())).await?;
    Ok(backfill)
}

/// Adds a written row to the base backup.
fn record_written(base: &mut BaseBackup, cursor: &mut Vec<u8>, sent: Option<PendingRow>) {
    let Some(PendingRow { rows, bytes, last, index }) = sent else { return };
    if let Some(span) = base.spans.last_mut() {
        span.count += 1;
    }
    base.rows += rows;
    base.bytes += bytes;
    base.newest = base.newest.max(index);
    *cursor = last;
}

/// Publishes the progress of the backfill.
fn publish(
    session: &Session<'_>,
    base: &BaseBackup,
    resumed_at: u64,
    estimated: u64,
    started: Instant,
) {
    let rate = base.rows.saturating_sub(resumed_at) as f64 / started.elapsed().as_secs_f64();
    let progress = backfill_progress(base.rows, estimated, rate);
    session.status.send_if_modified(|status| {
        let before = status.backfill.replace(progress);
        let rows = base.rows.saturating_sub(before.map_or(resumed_at, |b| b.rows_done));
        status.counters.backfilled += rows;
        before != Some(progress)
    });
}

fn backfill_progress(rows_done: u64, estimated: u64, rate: f64) -> Progress {
    let left = estimated.saturating_sub(rows_done) as f64 / rate;
    Progress {
        rows_done,
        rows_total: estimated.max(rows_done),
        percent: percent(rows_done, estimated),
        rows_per_second: rate as u64,
        eta_seconds: (left.is_finite() && rate > 0.0).then_some(left as u64),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_total_grows_if_the_estimate_was_too_low() {
        let totals = [50, 120].map(|done| backfill_progress(done, 100, 10.0).rows_total);
        assert_eq!(totals, [100, 120]);
    }

    #[test]
    fn few_large_changes_make_a_base_backup_due() {
        let is_due_at = |base_mib: u64, journal_mib: u64| {
            let base = BaseBackup {
                id: 1,
                chain: 1,
                start: Default::default(),
                start_changes: 0,
                start_bytes: 5 << 30,
                spans: Vec::new(),
                rows: 100,
                bytes: base_mib << 20,
                newest: 0,
            };
            let chain_bytes = base.start_bytes + (journal_mib << 20);
            let end = JournalEnd { chain_changes: 20_000, chain_bytes, ..Default::default() };
            is_due(&base, &end, 1, 2_000_000)
        };
        assert!(is_due_at(1, 1100));
        assert!(!is_due_at(1, 900));
        assert!(!is_due_at(2000, 1100));
    }
}
