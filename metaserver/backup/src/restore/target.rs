//! Chooses what a restore to a time loads.

use metafs_types::moment;
use tokio::sync::watch;

use crate::frame::DamagedRow;
use crate::meta::{Meta, Target};
use crate::retry::Retrier;
use crate::status::RestoreStatus;
use crate::store::Store;
use crate::timeline::{self, RestorePoint};
use crate::traits::Plan;

/// Plans the restore to the time `text`; `None`: it is refused, and the status says why.
///
/// `before` is the target of an earlier leader. It stays, so that "2h ago" does not move.
pub async fn choose<S: Store>(
    store: &S,
    retrier: &Retrier,
    status: &watch::Sender<RestoreStatus>,
    meta: &Meta,
    (text, now_ms): (&str, i64),
    before: Option<&Target>,
) -> Result<Option<(RestorePoint, Plan)>, DamagedRow> {
    let window = timeline::window(store, retrier, meta).await?;
    let fixed = before.filter(|before| before.text == text).map(|b| moment::show(b.time_ms));
    let wanted = fixed.as_deref().unwrap_or(text);
    let resolved = moment::resolve(wanted, now_ms, window.earliest_ms, window.latest_ms);
    status.send_modify(|status| {
        status.window = Some(window);
        status.refused_target = resolved.as_ref().err().map(ToString::to_string);
    });
    let Ok(time_ms) = resolved else { return Ok(None) };

    let point = timeline::at(store, retrier, meta, time_ms).await?;
    let successor_of = meta.backup().map(|(_, chain)| chain.cluster.id.clone()).unwrap_or_default();
    let target = Some(Target { text: text.to_owned(), time_ms, successor_of });
    let mut plan = Plan { target, reported_index: 0, reported_ms: 0, ..Plan::of(&point, 0) };
    // Clients and DataNodes have seen the later history, so its numbers are not given out again.
    if let Some(last) = timeline::last_readable(store, retrier, meta).await {
        plan.totals.next_inode = plan.totals.next_inode.max(last.totals.next_inode);
        plan.totals.counters = last.totals.counters;
    }
    Ok(Some((point, plan)))
}
