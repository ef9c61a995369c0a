//! Reads several rows at the same time, in order.

use std::task::Poll;

use futures::stream::{BoxStream, FuturesOrdered};
use futures::{StreamExt, stream};

use super::unreadable::read_row;
use crate::frame::DamagedRow;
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
