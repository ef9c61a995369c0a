//! Reads a backup that does not change: several rows at the same time, in order.

pub mod parity;
pub mod unreadable;
mod window;

use bytes::Bytes;
use futures::{Stream, StreamExt};

use crate::frame::{Commit, DamagedRow, Position, read_commit, read_part, read_segment};
use crate::meta::{BaseBackup, Chain};
use crate::pack::Change;
use crate::retry::Retrier;
use crate::store::{Key, Store};

use unreadable::read_row;
pub use window::rows;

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
