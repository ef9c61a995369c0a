//! Reads a backup that does not change: several rows at the same time, in order.

use std::task::Poll;

use bytes::Bytes;
use futures::stream::{BoxStream, FuturesOrdered};
use futures::{Stream, StreamExt, stream};

use crate::damage::parity;
use crate::damage::unreadable::read_row;
use crate::frame::{Commit, DamagedRow, Position, read_commit, read_part, read_segment};
use crate::meta::{BaseBackup, Chain};
use crate::pack::Change;
use crate::retry::Retrier;
use crate::store::{Key, Row, Store};

/// Maximum number of rows in flight. Their number decides the time if they are small.
const MAX_IN_FLIGHT: usize = 64;

/// Bytes of small rows in flight. If large ones follow at once, there are at most 128 MB.
const SMALL_BYTES: usize = 4 << 20;

/// Returns the number of reads in flight after a row of `bytes` has arrived.
fn next_window(window: usize, bytes: usize, least: usize) -> usize {
    (window + 1).min(SMALL_BYTES / bytes.max(1)).min(MAX_IN_FLIGHT).max(least)
}

/// Reads rows that must exist, in order: `in_flight` at a time, and more while they are small.
pub fn rows<'a>(
    store: &'a dyn Store,
    retrier: &'a Retrier,
    keys: impl Iterator<Item = Key> + Send + 'a,
    in_flight: usize,
) -> BoxStream<'a, Result<(Key, Row), DamagedRow>> {
    let mut reads = keys
        .map(move |key| async move { read_row(store, retrier, key).await.map(|row| (key, row)) });
    let (mut running, mut window) = (FuturesOrdered::new(), in_flight);
    Box::pin(stream::poll_fn(move |cx| {
        let room = window.saturating_sub(running.len());
        running.extend(reads.by_ref().take(room));
        let read = running.poll_next_unpin(cx);
        if let Poll::Ready(Some(Ok((_, row)))) = &read {
            window = next_window(window, row.value.len(), in_flight);
        }
        read
    }))
}

/// Reads the rows of a base backup, without the first `skip` ones.
pub fn base<'a>(
    store: &'a dyn Store,
    retrier: &'a Retrier,
    base: &'a BaseBackup,
    skip: u64,
    in_flight: usize,
) -> impl Stream<Item = Result<Vec<Change>, DamagedRow>> + 'a {
    let skip = usize::try_from(skip).unwrap_or(usize::MAX);
    rows(store, retrier, base.keys().skip(skip), in_flight)
        .then(move |read| parity::repaired(store, retrier, base, read))
        .boxed()
        .map(|read| read.and_then(|(key, row)| read_segment(key, &row)))
}

/// Reads the commit row of a batch.
///
/// # Errors
/// If it is missing or damaged.
pub async fn commit(
    store: &dyn Store,
    retrier: &Retrier,
    at: Position,
) -> Result<(Commit, Vec<Change>), DamagedRow> {
    let key = Key::journal(at.epoch, at.batch);
    read_commit(key, &read_row(store, retrier, key).await?)
}

/// Reads the commit rows after `after` in order. The chain must be closed.
pub fn commits<'a>(
    store: &'a dyn Store,
    retrier: &'a Retrier,
    chain: &Chain,
    after: Position,
    in_flight: usize,
) -> impl Stream<Item = Result<(Commit, Vec<Change>), DamagedRow>> + 'a {
    let runs = chain.batches_after(after).into_iter();
    let keys = runs.flat_map(|(epoch, first, last)| {
        (first..=last).map(move |batch| Key::journal(epoch, batch))
    });
    rows(store, retrier, keys, in_flight)
        .map(|read| read.and_then(|(key, row)| read_commit(key, &row)))
}

/// Reads the parts of a batch in order, without the first `skip` ones.
pub fn parts<'a>(
    store: &'a dyn Store,
    retrier: &'a Retrier,
    batch: &Commit,
    skip: u32,
    in_flight: usize,
) -> impl Stream<Item = Result<Vec<Change>, DamagedRow>> + 'a {
    let at = batch.position;
    let keys = (skip..batch.parts).map(move |part| Key::part(at.epoch, at.batch, part));
    rows(store, retrier, keys, in_flight)
        .map(|read| read.and_then(|(key, row)| read_part(key, &row)))
}

/// The approximate size of changes in bytes.
pub fn size(changes: &[Change]) -> usize {
    changes.iter().map(|c| c.key.len() + c.value.as_ref().map_or(0, Bytes::len) + 16).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_rows_widen_the_window_and_one_large_row_narrows_it() {
        let after = |rows, bytes| (0..rows).fold(6, |window, _| next_window(window, bytes, 6));
        assert_eq!([after(6, 300), after(500, 300), after(500, 256 << 10)], [12, 64, 16]);
        assert_eq!(next_window(64, 1_900_000, 6), 6);
    }
}
