//! The messages about a backup that belongs to another cluster.

use metafs_admin_api::{Backup, BackupOwner, UploadStatus};

use super::WAITING_FOR_OWNER;
use crate::backup_form::BackupForm;
use crate::status::condition::ConditionValue;
use crate::validate::backup::ValidatedBackup;
use crate::view::backup::ReportedBackup;

fn owner_name(owner: Option<&BackupOwner>) -> String {
    match owner {
        Some(BackupOwner { cluster_id, name, epoch: _ }) if cluster_id.is_empty() => name.clone(),
        Some(BackupOwner { cluster_id, name, epoch: _ }) => {
            format!("{name} (cluster {cluster_id})")
        }
        None => "Another cluster".into(),
    }
}

pub(super) fn waiting_for(owner: Option<&BackupOwner>, form: BackupForm) -> String {
    format!(
        "{} owns the backup, and has not been silent for a minute yet. To keep both clusters, set \
         another {} for this one. To take the backup over at once, set {form}.takeover to true.",
        owner_name(owner),
        form.prefix()
    )
}

pub(super) fn taken_over(owner: Option<&BackupOwner>, form: BackupForm) -> String {
    format!(
        "{} has taken over the backup, so this cluster stopped uploading. Set \
         {form}.mode to Disabled. Or, to take the backup back, stop that cluster and set \
         {form}.takeover to true.",
        owner_name(owner)
    )
}

/// Describes the existing backup, and what to do about it. `closed`: the new cluster serves no
/// client yet.
pub(super) fn backup_exists(upload: &UploadStatus, form: BackupForm, closed: bool) -> String {
    let (origin, id) = match &upload.existing_backup {
        Some(Backup { cluster_id, cluster_name, .. }) if cluster_name.is_empty() => {
            (format!("cluster {cluster_id}"), cluster_id.as_str())
        }
        Some(Backup { cluster_id, cluster_name, .. }) => {
            (format!("{cluster_name} (cluster {cluster_id})"), cluster_id.as_str())
        }
        None => ("another cluster".into(), "its id"),
    };
    let found = format!(
        "The store has a backup of {origin} with this prefix (status.{}.existingBackup), and it is \
         not replaced.",
        form.section()
    );
    if closed {
        format!(
            "{found} No client is served until you decide: set {form}.existingBackup to \
             Restore to restore the backup, or set {form}.replaceBackupOf to {id} to give \
             it up."
        )
    } else {
        format!(
            "{found} Set {form}.replaceBackupOf to {id} to give the backup up. Or set the \
             mode to Disabled, change {}, and set the mode again.",
            form.prefix()
        )
    }
}

/// Returns what the user has to decide, if the cluster has seen the owner of its backup at work.
pub fn awaited_decision(
    reported: &ReportedBackup<'_>,
    backup: Option<&ValidatedBackup>,
) -> Option<ConditionValue> {
    let form = backup?.form;
    let status = reported.replicated.filter(|status| status.awaits_decision)?;
    let message = status.decision_message(&form.to_string(), form.prefix());
    Some(ConditionValue::new(false, WAITING_FOR_OWNER, message))
}
