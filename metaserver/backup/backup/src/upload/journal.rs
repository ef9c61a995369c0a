//! Writes the journal: batches of changed rows.
//!
//! A batch leads from the state at one applied index to the state at a later one. It exists once
//! its commit row does, and its parts are written before. Several commit rows may be in flight. The
//! first gap ends the journal, here as in a restore.
//!
//! Each batch says which earlier ones the store has confirmed, so that a reader can tell a deleted
//! batch from one that was never written. An empty batch says so for the last changes.

use std::collections::VecDeque;
use std::time::Duration;

use futures::StreamExt;
use futures::future::Either;
use futures::stream::{FuturesOrdered, FuturesUnordered};
use metafs_format::Format;
use metafs_namespace::block_ids::Counters;
use metafs_types::UploadPhase;
use tokio::sync::mpsc;
use tokio::time::Instant;

use crate::frame::{
    CONFIRMED_BATCHES, Commit, Part, Position, TAG_DATA, TAG_SEAL, Totals, encode, read_commit,
};
use crate::meta::{Gap, Owner, Point, millis};
use crate::owner::OwnershipError;
use crate::pack::BlobInfo;
use crate::status::SYNCED_MS;
use crate::store::{Expect, Key, Row};
use crate::timeline::MAX_COMMITS_IN_FLIGHT;
use crate::traits::{ReplicaError, Snapshot};

use super::SessionEnd;
use super::points::PointKind;
use super::session::{JournalEnd, Session, SessionStart};
use super::snapshot_reader::{
    ChangeLogPosition, ChangedRows, ChangesEnd, ReplicaState, read_changes,
};

/// How often the journal looks whether an import has ended.
const IMPORT_PAUSE: Duration = Duration::from_millis(200);

/// A batch that is ready to be committed.
struct BuiltBatch {
    /// The commit row; `None`: no row has changed since the last batch.
    commit: Option<(Key, Row)>,
    /// The end of the journal after this batch.
    journal_end: JournalEnd,
    changes: u64,
    /// Log entries that the batch covers.
    entries: u64,
}

/// Writes the journal until the session ends.
pub async fn run(session: &Session<'_>, start: SessionStart) -> Result<!, SessionEnd> {
    let (sender, receiver) = mpsc::channel(1);
    tokio::select! {
        biased;
        ended = build(session, start, sender) => ended,
        ended = commit(session, receiver) => ended,
    }
}

/// Builds the batches of a session.
struct BatchBuilder {
    /// The end of the journal after the last built batch.
    last: JournalEnd,
    /// The totals there; `None`: the chain has no batch yet.
    totals: Option<Totals>,
    /// Number of the next batch.
    next: u64,
    /// The format version in the metadata row.
    format: Format,
    /// The last batch with changes, unless a later one has confirmed it.
    unconfirmed: Option<Position>,
}

/// Builds batches as the applied index advances.
async fn build(
    session: &Session<'_>,
    start: SessionStart,
    sender: mpsc::Sender<BuiltBatch>,
) -> Result<!, SessionEnd> {
    let mut applied = session.source.applied();
    let format = session.ownership.meta().await.format;
    let mut builder = BatchBuilder {
        last: start.journal_end,
        totals: start.totals,
        next: 1,
        format,
        unconfirmed: None,
    };
    if builder.totals.is_none() {
        let state = read_restorable(session, ReplicaState::of).await??;
        builder.record_format(session).await?;
        let built = builder.first_batch(session, state);
        sender.send(built).await.ok();
    }
    let (mut paused_ms, mut committed) = (start.paused_ms, session.journal_end.subscribe());
    loop {
        let JournalEnd { index, time_ms, .. } = builder.last;
        let is_due = |end: &JournalEnd| builder.unconfirmed.is_some_and(|at| end.at >= at);
        let has_entries = tokio::select! {
            biased;
            more = applied.wait_for(|applied| *applied > index) => {
                more.map_err(|_| ReplicaError("the replica has been closed".into()))?;
                true
            }
            () = session.config.points.requested(false) => true,
            _ = committed.wait_for(is_due) => false,
        };
        let started = Instant::now();
        let built = if has_entries {
            builder.next_batch(session).await?
        } else {
            builder.confirmation(session)
        };
        let Some(built) = built else { continue };
        builder.record_format(session).await?;
        record_gap(session, time_ms, paused_ms.take(), &built).await?;
        // This waits while enough batches are in flight.
        sender.send(built).await.ok();
        let urgent = session.config.points.requested(true);
        tokio::time::timeout_at(started + session.config.batch_interval, urgent).await.ok();
    }
}

/// Reads the next snapshot that is restorable, as a restore can end at any batch.
async fn read_restorable<T: Send + 'static>(
    session: &Session<'_>,
    read: impl Fn(&dyn Snapshot) -> T + Copy + Send + 'static,
) -> Result<T, ReplicaError> {
    let attempt = move |snapshot: &dyn Snapshot| -> Result<Option<T>, ReplicaError> {
        Ok(snapshot.is_restorable()?.then(|| read(snapshot)))
    };
    loop {
        if let Some(result) = session.source.snapshot(attempt).await?? {
            return Ok(result);
        }
        tokio::time::sleep(IMPORT_PAUSE).await;
    }
}

/// Records a gap if the changes of a batch have waited for long. The batch before it is of
/// `before_ms`.
async fn record_gap(
    session: &Session<'_>,
    before_ms: i64,
    paused_ms: Option<i64>,
    built: &BuiltBatch,
) -> Result<(), OwnershipError> {
    let (to_ms, lag_ms) = (built.journal_end.time_ms, session.status.borrow().lag_ms);
    let waited_ms = paused_ms.map_or(lag_ms, |paused_ms| to_ms.abs_diff(paused_ms));
    let first_ms =
        paused_ms.unwrap_or(first_change_ms(session.source.clocks().cluster_ms, lag_ms, to_ms));
    let from_ms = first_ms.max(before_ms);
    if built.changes > 0
        && waited_ms > millis(session.config.max_gap)
        && from_ms.saturating_add_unsigned(SYNCED_MS) < to_ms
    {
        session.update(|meta| meta.add_gap(Gap { from_ms, to_ms })).await?;
    }
    Ok(())
}

/// The time of the first change of a batch, which has waited for `lag_ms`. The last is of `to_ms`.
fn first_change_ms(now_ms: i64, lag_ms: u64, to_ms: i64) -> i64 {
    let first_ms = now_ms.saturating_sub_unsigned(lag_ms);
    // The first change cannot follow the last, unless the cluster's time has jumped since.
    let is_ahead = first_ms > to_ms.saturating_add_unsigned(SYNCED_MS);
    if is_ahead { to_ms.saturating_sub_unsigned(lag_ms) } else { first_ms }
}

impl BatchBuilder {
    /// Raises the format version of the backup to that of the cluster.
    ///
    /// It precedes the commit of each batch. So a cluster that is too old finds out before it takes
    /// the backup over, not in the middle of a restore.
    async fn record_format(&mut self, session: &Session<'_>) -> Result<(), OwnershipError> {
        let format = session.source.format();
        if format > self.format {
            session.ownership.update(|meta| meta.format = format).await?;
            self.format = format;
        }
        Ok(())
    }

    /// Builds the first batch of a chain. It has no changes, only the state at the start.
    fn first_batch(&mut self, session: &Session<'_>, state: ReplicaState) -> BuiltBatch {
        self.last.to = state.index;
        self.last.index = state.index;
        self.finish_batch(session, state, 0, 0, 0, (BlobInfo::default(), Vec::new()))
    }

    /// Builds a batch without changes, which only confirms those before it.
    fn confirmation(&mut self, session: &Session<'_>) -> Option<BuiltBatch> {
        let JournalEnd { index, time_ms, .. } = self.last;
        let state = ReplicaState { index, time_ms, totals: self.totals.clone()? };
        Some(self.finish_batch(session, state, 0, 0, 0, Default::default()))
    }

    /// Returns [`Commit::confirmed`] for the batch at `position`.
    fn confirm(&mut self, session: &Session<'_>, position: Position, changes: u64) -> u64 {
        if !session.source.format().has(CONFIRMED_BATCHES) {
            return 0;
        }
        let end = session.journal_end.borrow().at;
        self.unconfirmed =
            if changes > 0 { Some(position) } else { self.unconfirmed.filter(|at| *at > end) };
        if end.epoch == position.epoch { end.batch } else { 0 }
    }

    /// Reads the changes since the last batch, writes them to parts, and builds the commit row.
    async fn next_batch(
        &mut self,
        session: &Session<'_>,
    ) -> Result<Option<BuiltBatch>, SessionEnd> {
        let mut from = ChangeLogPosition { index: self.last.index + 1, skip: 0 };
        let (mut parts, mut changes, mut bytes) = (0u32, 0u64, 0u64);
        let mut writes = FuturesUnordered::new();
        loop {
            let limit = session.config.blob_size;
            let request = session.config.points.request();
            let asked_ms = request.map_or(0, |_| session.source.clocks().cluster_ms);
            let read = read_restorable(session, move |snapshot| {
                let counters = request.map_or(Ok(None), |(_, kind)| kind.read(snapshot));
                (read_changes(snapshot, from, limit), counters)
            });
            // The writes of earlier parts continue during the read.
            let read = async {
                let mut read = std::pin::pin!(read);
                loop {
                    tokio::select! {
                        biased;
                        read = &mut read => return read,
                        Some(()) = writes.next() => {}
                    }
                }
            };
            let (rows, counters) = read.await?;
            let ChangedRows { blob_info, blob, end } =
                rows?.ok_or(SessionEnd::ChangeLogTruncated)?;
            changes += u64::from(blob_info.changes);
            bytes += blob.len() as u64;
            match end {
                ChangesEnd::Partial(next) => {
                    from = next;
                    let key = Key::part(session.ownership.epoch(), self.next, parts);
                    let row = encode(TAG_DATA, &Part { key, blob_info }, &blob);
                    writes.push(session.put_own_row(key, row));
                    parts += 1;
                    while writes.len() >= session.config.in_flight {
                        writes.next().await;
                    }
                }
                ChangesEnd::Complete(state) => {
                    let is_unchanged = changes == 0 && self.totals.as_ref() == Some(&state.totals);
                    if let Some((number, kind)) = request {
                        let added = (!is_unchanged).then_some(changes);
                        let point = counters?.map(|last| {
                            (self.point(session, (kind, asked_ms), &state, added, last), last.block)
                        });
                        session.config.points.answer(number, point);
                    }
                    // The parts must exist before the commit row does.
                    while writes.next().await.is_some() {}
                    if is_unchanged {
                        let has_entries = state.index > self.last.index;
                        return Ok(has_entries.then(|| self.skip_unchanged(&state)));
                    }
                    return Ok(Some(self.finish_batch(
                        session,
                        state,
                        parts,
                        changes,
                        bytes,
                        (blob_info, blob),
                    )));
                }
            }
        }
    }

    /// Describes a `state` that was read after `asked_ms`. `added`: the changes of its batch, if it
    /// gets one.
    fn point(
        &self,
        session: &Session<'_>,
        (kind, asked_ms): (PointKind, i64),
        state: &ReplicaState,
        added: Option<u64>,
        last: Counters,
    ) -> Point {
        let next = Position { epoch: session.ownership.epoch(), batch: self.next };
        Point {
            time_ms: match kind {
                PointKind::Measured(time_ms) | PointKind::ClosedAt(time_ms) => time_ms,
                PointKind::Closed | PointKind::WithoutWriters => asked_ms.max(state.time_ms),
            },
            open_files: !matches!(kind, PointKind::Closed | PointKind::ClosedAt(_)),
            chain: session.chain,
            position: if added.is_some() { next } else { self.last.at },
            index: state.index,
            changes: self.last.chain_changes + added.unwrap_or(0),
            stamp: last.stamp,
            ..Point::default()
        }
    }

    /// Advances the journal's end without a commit row, as nothing has changed.
    fn skip_unchanged(&mut self, state: &ReplicaState) -> BuiltBatch {
        let entries = state.index - self.last.index;
        self.last.index = state.index;
        self.last.time_ms = state.time_ms;
        BuiltBatch { commit: None, journal_end: self.last, changes: 0, entries }
    }

    /// Builds the commit row of a batch.
    fn finish_batch(
        &mut self,
        session: &Session<'_>,
        state: ReplicaState,
        parts: u32,
        changes: u64,
        bytes: u64,
        (blob_info, blob): (BlobInfo, Vec<u8>),
    ) -> BuiltBatch {
        let position = Position { epoch: session.ownership.epoch(), batch: self.next };
        let ReplicaState { index, time_ms, totals } = state;
        let chain_changes = self.last.chain_changes + changes;
        let chain_bytes = self.last.chain_bytes + bytes;
        let commit = Commit {
            position,
            nonce: session.ownership.nonce(),
            from: self.last.to,
            to: index,
            time_ms,
            totals,
            parts,
            changes,
            chain_changes,
            chain_bytes,
            blob_info,
            confirmed: self.confirm(session, position, changes),
        };
        let entries = index - self.last.index;
        self.next += 1;
        self.last =
            JournalEnd { at: position, to: index, index, time_ms, chain_changes, chain_bytes };
        let key = Key::journal(position.epoch, position.batch);
        let row = encode(TAG_DATA, &commit, &blob);
        self.totals = Some(commit.totals);
        BuiltBatch { commit: Some((key, row)), journal_end: self.last, changes, entries }
    }
}

/// Writes commit rows, several at the same time, and advances the journal's end in order.
async fn commit(
    session: &Session<'_>,
    mut receiver: mpsc::Receiver<BuiltBatch>,
) -> Result<!, SessionEnd> {
    let mut writes = FuturesOrdered::new();
    let in_flight = session.config.in_flight.min(MAX_COMMITS_IN_FLIGHT);
    let mut pending: VecDeque<BuiltBatch> = VecDeque::new();
    loop {
        tokio::select! {
            biased;
            Some(written) = writes.next() => {
                let written: Result<(), SessionEnd> = written;
                written?;
                let Some(built) = pending.pop_front() else { continue };
                session.journal_end.send_replace(built.journal_end);
                publish(session, &built);
            }
            Some(mut built) = receiver.recv(), if writes.len() < in_flight => {
                writes.push_back(match built.commit.take() {
                    Some((key, row)) => Either::Left(write_commit(session, key, row)),
                    None => Either::Right(std::future::ready(Ok(()))),
                });
                pending.push_back(built);
            }
            else => return Err(ReplicaError("the builder has ended".into()).into()),
        }
    }
}

/// Publishes a committed batch in the status.
fn publish(session: &Session<'_>, built: &BuiltBatch) {
    let BuiltBatch { journal_end, changes, entries, .. } = built;
    session.status.send_modify(|status| {
        status.uploaded.index = journal_end.index;
        status.uploaded.time_ms = journal_end.time_ms;
        let has_row = journal_end.to == journal_end.index;
        if let Some(window) = &mut status.window
            && has_row
            && status.phase == UploadPhase::Tailing
        {
            window.latest_ms = window.latest_ms.max(journal_end.time_ms);
        }
        status.counters.batches += u64::from(has_row);
        status.counters.changes += changes;
        status.counters.entries += entries;
    });
}

/// Writes a commit row.
///
/// If the condition fails, the existing row shows why. With this session's nonce, an earlier
/// attempt took effect. Otherwise another writer has taken the epoch.
async fn write_commit(session: &Session<'_>, key: Key, row: Row) -> Result<(), SessionEnd> {
    let Session { store, retrier, ownership, .. } = session;
    loop {
        if retrier.retry_conditional(|| store.put(key, row.clone(), Expect::Absent)).await.is_ok() {
            session.count_row(row.value.len());
            return Ok(());
        }
        let Some(existing) = session.read_back(key).await else { continue };
        let own = existing.tag != TAG_SEAL
            && read_commit(key, &existing).is_ok_and(|(c, _)| c.nonce == ownership.nonce());
        if own {
            session.count_row(row.value.len());
            return Ok(());
        }
        return Err(fenced(session).await);
    }
}

/// The end of a session whose epoch another writer has taken.
async fn fenced(session: &Session<'_>) -> SessionEnd {
    match session.ownership.update(|_| ()).await {
        Err(OwnershipError::Fenced(owner)) => SessionEnd::Fenced(owner),
        Err(error) => error.into(),
        // A seal of this epoch without a new owner should not exist. The session must not continue.
        Ok(meta) => SessionEnd::Fenced(Owner { ..meta.owner }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_that_is_far_ahead_hides_no_gap() {
        assert_eq!(first_change_ms(900_000, 600_000, 800_000), 300_000);
        assert_eq!(first_change_ms(90_000_000, 600_000, 800_000), 200_000);
    }
}
