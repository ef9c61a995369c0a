//! Frees space in a store that is too full for the metadata row.
//!
//! Usually the owner first removes a backup from that row, and then deletes its rows. Here the
//! order is reversed, for the backups whose retention has ended. The next write drops them too.

use tokio::sync::watch;
use tokio::time::timeout;

use crate::meta::Meta;
use crate::owner::read_meta;
use crate::retry::Retrier;
use crate::status::UploadStatus;
use crate::store::{Store, StoreErrorKind};

use super::{UploadConfig, collect_garbage};

/// Deletes what has expired whenever the store has been full for the interval of a heartbeat.
pub async fn run(
    store: &dyn Store,
    config: &UploadConfig,
    status: &watch::Sender<UploadStatus>,
) -> ! {
    let retrier = Retrier::new(config.random.clone(), |_| ());
    let is_full = |s: &UploadStatus| s.outage.iter().any(|o| o.kind == StoreErrorKind::Quota);
    let (mut watched, mut cleared) = (status.subscribe(), None);
    loop {
        watched.wait_for(is_full).await.ok();
        if timeout(config.heartbeat, watched.wait_for(|status| !is_full(status))).await.is_err()
            && let Ok(Some(meta)) = read_meta(store, &retrier).await
            && cleared.replace(meta.revision) != Some(meta.revision)
            && let Some((meta, next)) = without_expired(meta, config)
        {
            tracing::warn!("the store is full; deleting what no retention keeps");
            let deleted = |n| status.send_modify(|status| status.counters.deleted += n);
            collect_garbage(store, &retrier, &meta, next, deleted).await;
        }
    }
}

/// The row as its owner will write it next, and a number below which it writes no more base rows.
///
/// `None`: the backup is not this cluster's to shorten.
fn without_expired(mut meta: Meta, config: &UploadConfig) -> Option<(Meta, u64)> {
    if meta.owner.cluster.id != config.cluster.id || !meta.is_backup_of(&config.cluster) {
        return None;
    }
    meta.set_retentions(&config.cluster, config.history, config.retention);
    meta.drop_expired(config.retention);
    let own_span = meta.base.as_ref()?.spans.iter().find(|span| span.epoch == meta.owner.epoch);
    let next = own_span.map_or(0, |span| span.first);
    Some((meta, next))
}
