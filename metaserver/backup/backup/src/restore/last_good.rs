//! Finds the last time that can be restored without a damaged row.

use std::collections::BTreeSet;

use futures::future::BoxFuture;
use metafs_types::moment;

use crate::frame::{DamagedRow, Position};
use crate::meta::Meta;
use crate::owner::read_meta;
use crate::retry::Retrier;
use crate::store::{Area, Key, Store};
use crate::timeline::{self, RestorePoint};
use crate::verify::{Stop, check_state};

/// The damage, and the time that the user can restore instead.
pub fn explain<'a>(
    store: &'a dyn Store,
    retrier: &'a Retrier,
    damage: &'a DamagedRow,
) -> BoxFuture<'a, String> {
    Box::pin(async move {
        match last_good_ms(store, retrier, damage.key).await {
            Some(time_ms) => format!(
                "{damage}. The last good time is {}: to restore it, set it as the targetTime of a new \
             cluster",
                moment::show(time_ms)
            ),
            None => damage.to_string(),
        }
    })
}

/// The last time before the row `damaged` whose state matches its checksum. It reads that state.
pub fn last_good_ms<'a>(
    store: &'a dyn Store,
    retrier: &'a Retrier,
    mut damaged: Key,
) -> BoxFuture<'a, Option<i64>> {
    Box::pin(async move {
        let meta = read_meta(store, retrier).await.ok()??;
        let mut times = BTreeSet::new();
        let starts = meta.history.periods.iter().map(|period| period.from_ms);
        for from_ms in starts.chain(timeline::base_from_ms(store, retrier, &meta).await) {
            times.extend([from_ms.saturating_sub(1), from_ms]);
        }
        times.extend(time_before(store, retrier, &meta, damaged).await);
        while let Some(time_ms) = times.pop_last() {
            let time_ms = meta.gap_at(time_ms).map_or(time_ms, |gap| gap.from_ms);
            let point = timeline::at(store, retrier, &meta, time_ms).await;
            let Some(point) = point.ok().filter(|point| precedes(point, damaged)) else { continue };
            match Box::pin(check_state(store, retrier, &point)).await {
                // Without room to sort the journal, the restore of this time is its first check.
                Ok(()) | Err(Stop::Io(_)) => {
                    return Some(time_ms.min(point.chain.time_ms.max(point.last.time_ms)));
                }
                Err(Stop::Row(further)) => {
                    damaged = further.key;
                    let before_ms = time_before(store, retrier, &meta, damaged).await;
                    times.extend(before_ms.filter(|before_ms| *before_ms < time_ms));
                }
                Err(Stop::Mismatch(_)) => {}
            }
        }
        None
    })
}

/// Whether the rows of a state were written before the row `key`.
fn precedes(point: &RestorePoint, Key { area, epoch, number, .. }: Key) -> bool {
    match area {
        Area::Meta => false,
        Area::Journal | Area::Part => point.last.position < Position { epoch, batch: number },
        Area::Base(_) => point
            .base
            .spans
            .iter()
            .all(|span| (span.epoch, span.first + span.count) <= (epoch, number)),
    }
}

/// The time of the last readable batch before the one that the row `key` belongs to.
async fn time_before(store: &dyn Store, retrier: &Retrier, meta: &Meta, key: Key) -> Option<i64> {
    if !matches!(key.area, Area::Journal | Area::Part) {
        return None;
    }
    let at = Position { epoch: key.epoch, batch: key.number };
    let periods = meta.history.periods.iter().map(|period| (&period.base, &period.chain));
    let mut backups = periods.chain(meta.backup());
    let (base, chain) =
        backups.find(|(base, chain)| chain.last_of_run(base.start, at).is_some())?;
    let chain = chain.clone().ending_at(at);
    Some(
        timeline::bisect(store, retrier, base, &chain, &|batch| batch.position == at)
            .await
            .0?
            .time_ms,
    )
}
