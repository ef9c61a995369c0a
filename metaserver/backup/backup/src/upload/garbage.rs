//! Deletes rows that no backup needs any more.
//!
//! These are base backups and batches that no retention keeps, and what earlier owners left
//! behind. Seals stay, because the writers that they fence may still be alive.
//!
//! A deletion may take effect late, when another cluster is the owner. This is harmless: only rows
//! of this epoch and earlier ones are deleted, and only if the metadata row did not refer to them
//! while this cluster was the owner. An unreferenced row is never referred to again.

use crate::frame::{Position, TAG_SEAL};
use crate::meta::Meta;
use crate::retry::Retrier;
use crate::store::{Area, Key, MAX_DELETES, SHARDS, Store};

/// Rows listed in one request.
const PAGE: usize = 1_000;

/// Deletes the rows that `meta` does not refer to.
///
/// `next` is the first number of a base row that this epoch has not used. If it is not known, pass
/// 0: then no base row of this epoch is deleted. `deleted` is called with the number of deleted
/// rows.
pub async fn collect_garbage(
    store: &dyn Store,
    retrier: &Retrier,
    meta: &Meta,
    next: u64,
    mut deleted: impl FnMut(u64),
) {
    let bases = (0..SHARDS).map(|shard| Area::Base(shard as u8));
    for area in [Area::Journal, Area::Part].into_iter().chain(bases) {
        let mut from = Key { area, epoch: 0, number: 0, part: 0 };
        let to = Key { area, epoch: meta.owner.epoch + 1, number: 0, part: 0 };
        while from < to {
            let page = retrier.retry(|| store.list(from, to, PAGE)).await;
            let Some((last, _)) = page.last().copied() else { break };
            from = next_to_list(meta, last);
            let garbage = page.into_iter().filter(|(key, tag)| is_garbage(meta, *key, *tag, next));
            let garbage: Vec<Key> = garbage.map(|(key, _)| key).collect();
            for keys in garbage.chunks(MAX_DELETES) {
                retrier.retry(|| store.delete(keys.to_vec())).await;
                deleted(keys.len() as u64);
            }
        }
    }
}

/// The first key after `last` that may be garbage. A retention keeps too many batches to list them.
fn next_to_list(meta: &Meta, last: Key) -> Key {
    let mut next = Key { part: last.part + 1, ..last };
    while matches!(last.area, Area::Journal | Area::Part)
        && let Some(until) = meta.needed_until(Position { epoch: last.epoch, batch: next.number })
    {
        match until.checked_add(1) {
            Some(number) => next = Key { number, part: 0, ..last },
            None => return Key { epoch: last.epoch + 1, number: 0, part: 0, ..last },
        }
    }
    next
}

/// Whether no backup needs a row.
fn is_garbage(meta: &Meta, key: Key, tag: i64, next: u64) -> bool {
    let Key { area, epoch, number, .. } = key;
    match area {
        Area::Meta => false,
        // An administrator may have read `meta` just before its owner started a run.
        Area::Journal | Area::Part
            if epoch == meta.owner.epoch
                && meta.open_run().is_none_or(|run| run.epoch != epoch) =>
        {
            false
        }
        Area::Journal | Area::Part => {
            tag != TAG_SEAL && !meta.needs_batch(Position { epoch, batch: number })
        }
        Area::Base(_) => !meta.needs_base(epoch, number, next),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::frame::TAG_DATA;
    use crate::meta::{Activity, Cluster};

    #[test]
    fn the_batches_of_a_run_that_starts_later_are_no_garbage() {
        let take =
            |before| Meta::with_new_owner(before, &Cluster::default(), 1, Activity::Uploading);
        let first = take(None);
        let meta = take(Some(&first));
        for (epoch, expected) in [(1, true), (2, false)] {
            for key in [Key::journal(epoch, 1), Key::part(epoch, 1, 0)] {
                assert_eq!(is_garbage(&meta, key, TAG_DATA, 0), expected, "{key}");
            }
        }
    }
}
