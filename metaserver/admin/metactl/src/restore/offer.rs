//! Advises after a restore whose files may be incomplete.

use metafs_admin_api::{LossRequest, LossState};
use metafs_namespace::Settings;
use metafs_types::{RecoveryStatus, Status, moment};

use crate::cluster_client::ClusterClient;

const MOVED: &str = "This backup has no complete time, but the location from which it was moved \
                     may have one. Run `metactl backup list FORMER_URL` before you open the cluster.\n";

/// Names a file whose loss was accepted before the restore, as no count includes such files.
pub async fn accepted_losses(cluster: &ClusterClient) -> Option<String> {
    let page = cluster.leader().await.ok()?.1.losses(&LossRequest::default(), false).await.ok()?;
    let path = &page.files.iter().find(|loss| loss.state == LossState::AcceptedBefore)?.path;
    Some(format!(
        "Losses that were accepted earlier are not counted, such as that of {path:?}. \
         `metactl losses --all` lists them.\n"
    ))
}

/// The last lines of `metactl recovery` for a cluster that is still read-only.
pub async fn offer(
    cluster: &ClusterClient,
    status: &Status,
    restore: &RecoveryStatus,
) -> Option<String> {
    let Some((text, complete)) = restore.offer().zip(restore.offered_time()) else {
        let was_moved = !status.backup.as_ref()?.blocks.as_ref()?.former_eras.is_empty();
        let has_lost = restore.blocks?.files_with_lost_blocks > 0;
        return (was_moved && has_lost && restore.complete.is_none()).then(|| MOVED.to_owned());
    };
    let settings = async { cluster.leader().await.ok()?.1.settings().await.ok() }.await;
    let members = Vec::from_iter(status.members.values().map(|own| own.member.admin.as_str()));
    Some(format!("{text}\n{}", command(&settings.unwrap_or_default(), &members, complete.time_ms)))
}

fn command(settings: &Settings, members: &[&str], time_ms: i64) -> String {
    let time = moment::show(time_ms);
    if let Some(resource) = &settings.roles_managed_by {
        return format!(
            "Delete {resource} and the volumes of its servers, and create it again with these lines \
             in the section of its backup:\n  mode: Recovery\n  targetTime: \"{time}\"\n"
        );
    }
    let url = settings.backup().and_then(|backup| backup.url());
    let url = url.map_or("URL".to_owned(), |url| quote(&url.to_string()));
    let members = Vec::from_iter(members.iter().copied().map(quote)).join(" ");
    format!(
        "Start the servers with empty data directories, and run:\n  \
         metactl restore {url} --at {time} {members}\n"
    )
}

/// Makes one word for a shell.
fn quote(word: &str) -> String {
    match word.chars().all(|own| own.is_ascii_alphanumeric() || "-_./:".contains(own)) {
        true => word.to_owned(),
        false => format!("'{}'", word.replace('\'', r"'\''")),
    }
}

#[cfg(test)]
mod tests {
    use metafs_namespace::settings::{BackupMode, BackupSettings, BackupUrl};

    use super::*;

    #[test]
    fn the_offered_command_can_be_pasted_into_a_shell() {
        let BackupUrl { location, .. } = "s3://b?region=r".parse::<BackupUrl>().unwrap();
        let backup = Some(BackupSettings::new(BackupMode::Recovery, location, "p".into()));
        let text = command(&Settings { backup, ..Settings::default() }, &["a:1", "[::1]:1"], 0);
        let expected =
            "metactl restore 's3://b/p?region=r' --at 1970-01-01T00:00:00Z a:1 '[::1]:1'\n";
        assert!(text.ends_with(expected), "{text}");
    }
}
