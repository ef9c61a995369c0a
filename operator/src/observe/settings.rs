//! Reads the leader's settings where their generation does not say what they contain.

use metafs_namespace::Settings;
use metafs_namespace::features::AUTHENTICATES;
use tracing::debug;

use super::admin::{AdminClients, STATUS_TIMEOUT};
use crate::view::View;
use crate::view::backup::ReportedBackup;

/// Returns [`View::leader_settings`]. `sent` are the settings of the present spec.
pub async fn observe(admin: &AdminClients, view: &View, sent: &Settings) -> Option<Box<Settings>> {
    let may_be_opened = view.format().has(AUTHENTICATES) && sent.authenticates.is_none();
    let may_differ =
        may_be_opened || sent.tiers_blocks() || ReportedBackup::new(view).recovery().is_some();
    let pod = &view.leader().filter(|_| may_differ)?.member.name;
    match admin.client(pod, STATUS_TIMEOUT).ok()??.settings_with_notes().await {
        Ok(settings) => (settings.generation == sent.generation).then(|| Box::new(settings)),
        Err(error) => {
            debug!(pod, %error, "the leader did not return its settings");
            None
        }
    }
}

/// Returns [`View::pauses_evictions`]. A restored cluster pauses the tiering that it has inherited,
/// and the same settings again would not change that.
pub fn expects_pause(sent: &Settings, applied: Option<&Settings>) -> bool {
    let sends_tiering = sent.blocks().is_some_and(|blocks| blocks.tiering);
    applied.filter(|_| !sends_tiering).unwrap_or(sent).pauses_evictions()
}
