//! Chooses what a restore to a time loads.

use metafs_types::{RestoreWindow, moment};
use tokio::sync::watch;

use crate::doubtful_times;
use crate::frame::DamagedRow;
use crate::meta::{Cluster, Meta, Target};
use crate::retry::Retrier;
use crate::status::RestoreStatus;
use crate::store::Store;
use crate::timeline::{self, RestorePoint};
use crate::traits::Plan;

use super::RestoreConfig;

/// Whether `text` is left over in the manifest of a cluster that went back, and was opened.
fn was_applied(meta: &Meta, config: &RestoreConfig, text: &str) -> bool {
    let is_namesake = |other: &Cluster| config.inherits_name || other.name == config.cluster.name;
    meta.history.applied_target.as_ref().is_some_and(|applied| applied.text == text)
        && meta.backup().is_some_and(|(_, chain)| is_namesake(&chain.cluster))
}

/// The time to restore, or why it is refused.
fn resolve(
    text: &str,
    now_ms: i64,
    before: Option<&Target>,
    window: RestoreWindow,
) -> Result<i64, String> {
    let resolve = |text: &str| moment::resolve(text, now_ms, window.earliest_ms, window.latest_ms);
    match before {
        None => resolve(doubtful_times::time_of(text)).map_err(|error| error.to_string()),
        Some(before) => resolve(&moment::show(before.time_ms)).map_err(|error| {
            format!(
                "{error}. The target has left the window during this restore, and cannot change \
                 any more: create a new cluster with empty volumes"
            )
        }),
    }
}

/// Plans the restore to the time `text`; `None`: it is refused, and the status says why.
///
/// `before` is the target of an earlier leader. It stays, so that "2h ago" does not move.
pub async fn choose(
    store: &dyn Store,
    retrier: &Retrier,
    config: &RestoreConfig,
    status: &watch::Sender<RestoreStatus>,
    meta: &Meta,
    text: &str,
    before: Option<&Target>,
) -> Result<Option<(RestorePoint, Plan)>, DamagedRow> {
    let window = timeline::window(store, retrier, meta).await?;
    let before = before.filter(|before| before.text == text);
    let is_repeated = before.map_or(was_applied(meta, config, text), |b| b.is_repeated);
    let mut resolved = (!is_repeated).then(|| resolve(text, config.now_ms, before, window));
    if let (Some(Ok(time_ms)), None) = (&resolved, before) {
        let target = (text, *time_ms);
        let checked = doubtful_times::check(store, retrier, meta, window, target, config.now_ms);
        resolved = Some(checked.await.map(|()| target.1));
    }
    let resolved = resolved.map(|time_ms| meta.check_no_gap(time_ms?));
    status.send_modify(|status| {
        // An earlier time is still restored, as the way around damage. Its losses are counted.
        let earliest_ms = meta.with_objects_from(window.earliest_ms).min(window.latest_ms);
        status.window = Some(RestoreWindow { earliest_ms, ..window });
        status.refused_target = resolved.clone().and_then(Result::err);
    });
    let (time_ms, point) = match resolved {
        Some(Ok(time_ms)) => (time_ms, timeline::at(store, retrier, meta, time_ms).await?),
        Some(Err(_)) => return Ok(None),
        None => {
            tracing::warn!(text, "the target time was applied before; restoring the latest state");
            let point = timeline::latest(store, retrier, meta).await?;
            (point.last.time_ms, point)
        }
    };
    let successor_of = meta.backup().map(|(_, chain)| chain.cluster.id.clone()).unwrap_or_default();
    let target = Some(Target { text: text.to_owned(), time_ms, successor_of, is_repeated });
    let mut plan = Plan { target, reported_index: 0, reported_ms: 0, ..Plan::of(&point, 0) };
    // Clients and DataNodes have seen the later history, so its numbers are not given out again.
    if let Some(last) = timeline::last_readable(store, retrier, meta).await {
        plan.totals.next_inode = plan.totals.next_inode.max(last.totals.next_inode);
        plan.totals.counters = last.totals.counters;
    }
    Ok(Some((point, plan)))
}
