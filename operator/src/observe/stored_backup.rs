//! Asks a survivor of a lost majority what the backup has.

use std::time::Duration;

use metafs_admin_api::StoredBackup;
use tracing::warn;

use super::admin::AdminClients;
use crate::view::View;

/// A server waits five seconds for the backup.
const TIMEOUT: Duration = Duration::from_secs(7);

/// Returns the backup, or why there is none. `None`: a quorum answers, or no survivor does.
pub async fn observe(admin: &AdminClients, view: &View) -> Option<Result<StoredBackup, String>> {
    let survivor = view.survivors().min_by_key(|(_, server)| server.integrity.halted);
    let pod = &survivor.filter(|_| !view.quorum_answers())?.0.name;
    Some(match admin.client(pod, TIMEOUT).ok()??.stored_backup().await {
        Ok(backup) => backup.ok_or_else(|| format!("{pod} finds no complete backup.")),
        Err(error) => {
            // The error may differ each time, and each new status is written at once.
            warn!(pod, %error, "the server did not describe the backup");
            Err(format!("{pod} cannot read the backup. The log of the operator has the error."))
        }
    })
}
