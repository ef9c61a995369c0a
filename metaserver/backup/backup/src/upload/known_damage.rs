//! Tells the next leader and the status about damage, without waiting for the store.

use parking_lot::Mutex;
use tokio::sync::watch;

use crate::meta::Findings;
use crate::status::UploadStatus;
use crate::traits::Source;

/// Replicates and shows the damage, if there is any. Call it before the next request to the store.
pub(super) async fn announce(
    source: &dyn Source,
    findings: &Mutex<Findings>,
    status: &watch::Sender<UploadStatus>,
) {
    if findings.lock().damage.is_some() {
        save(source, findings).await;
        status.send_modify(|status| status.set_damage(&findings.lock()));
    }
}

/// Replicates the damage or its end. Each heartbeat tries that again.
pub(super) async fn save(source: &dyn Source, findings: &Mutex<Findings>) {
    let damage = findings.lock().damage.clone();
    if let Err(error) = source.save_damage(damage).await {
        tracing::debug!(%error, "cannot replicate the known damage of the backup");
    }
}
