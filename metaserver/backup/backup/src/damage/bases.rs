//! Reaches a state from an earlier base backup, through the journals that the history keeps.

use futures::TryStreamExt as _;

use crate::meta::Meta;
use crate::read;
use crate::retry::Retrier;
use crate::store::Store;
use crate::timeline::RestorePoint;

const IN_FLIGHT: usize = 4;

/// The state of `point` from each earlier base backup that leads to it, the newest first.
pub fn earlier(meta: &Meta, point: &RestorePoint) -> Vec<RestorePoint> {
    let mut found: Vec<RestorePoint> = Vec::new();
    for period in meta.history.periods.iter().rev() {
        let next = found.last().unwrap_or(point);
        let start = next.base.start;
        if period.base.id != point.base.id
            && period.chain.last_of_run(period.base.start, start).is_some()
        {
            let mut chain = next.chain.clone();
            let before = period.chain.runs.iter().filter(|run| run.epoch < start.epoch);
            chain.runs.splice(..0, before.copied());
            found.push(RestorePoint { base: period.base.clone(), chain, last: point.last.clone() });
        }
    }
    found
}

/// The state of `point` from the newest intact base backup, for a reader that cannot start again.
pub async fn intact(
    store: &dyn Store,
    retrier: &Retrier,
    meta: &Meta,
    point: RestorePoint,
) -> RestorePoint {
    let mut points = earlier(meta, &point);
    if !points.is_empty() {
        points.insert(0, point.clone());
    }
    for point in points {
        let rows = read::base(store, retrier, &point.base, 0, IN_FLIGHT);
        match rows.try_for_each(|_| std::future::ready(Ok(()))).await {
            Ok(()) => return point,
            Err(damage) => tracing::warn!(%damage, "trying an earlier base backup"),
        }
    }
    point
}
