//! Keeps a store in reach of the pods while it may have the only copy of blocks.
//!
//! The servers refuse settings that leave such a store. But by then the operator would have taken
//! the credentials and the identity from the pods.

use metafs_crds::{BlockBackupStatus, MetadataCluster, MetadataClusterSpec, TablestoreMode};
use metafs_namespace::features::BACKUP_MOVE;
use metafs_namespace::settings::BackupSettings;

use super::backup::ValidatedBackup;
use super::invalid::Invalid;
use super::{ValidatedCluster, fallback};
use crate::config::Settings;
use crate::upgrade_record::UpgradeRecord;

fn last_status(resource: &MetadataCluster) -> Option<&BlockBackupStatus> {
    resource.status.as_ref()?.backup.as_ref()?.blocks.as_ref()
}

fn is_needed(store: &BlockBackupStatus) -> bool {
    store.tiering == Some(true) || store.only_in_store > Some(0)
}

fn confirms(spec: &MetadataClusterSpec, store: &BlockBackupStatus) -> bool {
    let section = spec.backup.as_ref().map_or(&spec.tablestore_times, |backup| &backup.times);
    store.location.is_some()
        && section.blocks.as_ref().is_some_and(|blocks| blocks.leave_store == store.location)
}

/// Whether the servers of a restored cluster keep their store of blocks, as `next` names none.
fn inherits_store(
    resource: &MetadataCluster,
    last: Option<&BackupSettings>,
    next: &BackupSettings,
) -> bool {
    resource.status.as_ref().is_some_and(|status| status.recovery.is_some())
        && next.mode != TablestoreMode::Disabled
        && next.blocks.as_ref().is_none_or(|blocks| blocks.enabled && !blocks.names_store())
        && last.is_none_or(|last| last.address() == next.address())
}

/// Whether the servers will copy the blocks to the store of `next`. The omission of a separate
/// store asks for no move.
fn is_move(resource: &MetadataCluster, last: &BackupSettings, next: &BackupSettings) -> bool {
    let format = resource.status.as_ref().and_then(|status| status.format_version.as_ref());
    let uploads =
        |own: &BackupSettings| own.mode == TablestoreMode::AsyncUpload && own.includes_blocks();
    let is_separate =
        |own: &BackupSettings| own.blocks.as_ref().is_some_and(|own| own.names_store());
    format.is_some_and(|format| format.current >= BACKUP_MOVE.format.0)
        && uploads(last)
        && uploads(next)
        && (is_separate(next) || !is_separate(last) || last.address() != next.address())
}

/// A pod can have the keys of several stores, but only one identity.
fn keeps_identity((last, next): (&ValidatedBackup, &ValidatedBackup)) -> bool {
    last.pod_identity.is_none()
        || (last.pod_identity == next.pod_identity
            && std::mem::discriminant(&last.location) == std::mem::discriminant(&next.location))
}

/// Whether the pods keep their credentials if the user's Secret, or a key in it, disappears. They
/// do so after a confirmed move too, because they copy the objects from the former store.
pub fn keeps_credentials(resource: &MetadataCluster) -> bool {
    // The count is absent while a new leader counts.
    last_status(resource).is_some_and(|store| is_needed(store) || store.borrowed_blocks != Some(0))
}

/// Checks a spec that is not accepted yet. `cluster` is the result of its validation.
///
/// # Errors
/// The spec leaves a needed store, and neither it nor the last accepted spec confirms this.
pub fn check(
    resource: &MetadataCluster,
    cluster: &ValidatedCluster,
    config: &Settings,
    record: &UpgradeRecord,
) -> Result<(), Invalid> {
    let Some(store @ BlockBackupStatus { location: Some(location), .. }) =
        last_status(resource).filter(|store| is_needed(store))
    else {
        return Ok(());
    };
    let accepted = record.accepted_for(resource);
    let is_allowed = confirms(&resource.spec, store)
        || accepted.is_some_and(|last| {
            last.generation == cluster.generation || confirms(&last.spec, store)
        });
    // The location does not show the endpoint.
    let last = fallback::last_accepted(resource, config, record);
    let last_backup = last.as_ref().and_then(|last| last.settings.backup());
    let backups = last.as_ref().and_then(|last| last.backup.as_ref()).zip(cluster.backup.as_ref());
    let moving = backups.filter(|(last, next)| is_move(resource, &last.settings, &next.settings));
    let last_place = last_backup
        .as_ref()
        .and_then(BackupSettings::block_place)
        .filter(|place| place.to_string() == *location);
    let stays = cluster.settings.backup().is_some_and(|backup| {
        let continues = backup.mode != TablestoreMode::Disabled
            && backup.includes_blocks()
            && backup.block_place().is_some_and(|place| {
                place.to_string() == *location && last_place.is_none_or(|last| last.is_same(&place))
            });
        // A restored cluster does not upload yet, and may go on in any way.
        continues || !store.enabled || inherits_store(resource, last_backup.as_ref(), &backup)
    });
    if is_allowed || stays || moving.is_some_and(keeps_identity) {
        return Ok(());
    }
    let form = cluster.backup.as_ref().map(|backup| backup.form).unwrap_or_default();
    if moving.is_some() {
        let message = format!(
            "must stay as it is during a move, because the pods copy blocks from {location}. Give \
             this identity access to both stores, or first change to credentialsSecret"
        );
        return Err(Invalid::field(format!("{form}.podIdentity"), message));
    }
    let message = format!(
        "{location} may have the only copy of blocks, so the block backup cannot end, and can \
         move only to a stated store, from format version 6 on. Undo \
         the change, set blocks.tiering to false, and wait until status.backup.blocks.onlyInStore \
         is 0. Or confirm the change by setting blocks.leaveStore to {location}"
    );
    Err(Invalid::field(form.to_string(), message))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::upgrade_record::AcceptedSpec;
    use crate::validate::tests::{config, resource};
    use crate::validate::validate;

    const LOCATION: &str = "s3://b/p/blocks";

    /// Returns a spec with a block backup, in which one field of the backup has this value.
    fn with(field: &str, value: Value) -> Value {
        let mut backup = json!({
            "mode": "AsyncUpload", "s3": { "bucket": "b" }, "prefix": "p", "podIdentity": {},
            "blocks": { "enabled": true },
        });
        backup[field] = value;
        json!({ "backup": backup })
    }

    fn allows(blocks: &Value, last: &Value, next: &Value) -> bool {
        allows_at(5, blocks, last, next)
    }

    fn allows_at(format: u32, blocks: &Value, last: &Value, next: &Value) -> bool {
        let [last, mut next] =
            [last, next].map(|spec| resource(serde_json::from_value(spec.clone()).unwrap()));
        let mut backup = json!({ "prefix": "p", "location": "s3://b/p", "blocks": blocks });
        backup["blocks"]["location"] = json!(LOCATION);
        next.status.get_or_insert_default().backup = serde_json::from_value(backup).unwrap();
        next.status.get_or_insert_default().format_version =
            serde_json::from_value(json!({ "current": format, "supported": format })).unwrap();
        next.metadata.generation = Some(100);
        let record = UpgradeRecord { accepted: AcceptedSpec::of(&last), ..Default::default() };
        check(&next, &validate(&next, &config(), record.clone()).unwrap(), &config(), &record)
            .is_ok()
    }

    #[test]
    fn a_needed_store_is_left_by_a_move_that_keeps_it_readable() {
        let (needed, last) =
            (json!({ "enabled": true, "onlyInStore": 1 }), with("prefix", json!("p")));
        let mut next = with("s3", json!({ "bucket": "c" }));
        assert!(allows_at(6, &needed, &last, &next));
        assert!(!allows_at(6, &needed, &last, &with("mode", json!("Disabled"))));
        next["backup"]["podIdentity"] = json!({ "roleArn": "arn:aws:iam::1:role/other" });
        assert!(!allows_at(6, &needed, &last, &next));
    }

    #[test]
    fn another_endpoint_is_another_store() {
        let at = |endpoint| with("s3", json!({ "bucket": "b", "endpoint": endpoint }));
        let needed = json!({ "enabled": true, "onlyInStore": 1 });
        assert!(allows(&needed, &at("https://one.example"), &at("https://one.example/")));
        assert!(!allows(&needed, &at("https://one.example"), &at("https://two.example")));
    }

    #[test]
    fn a_needed_store_is_left_only_with_its_location_or_by_a_restored_cluster() {
        let leave = |store| with("blocks", json!({ "enabled": true, "leaveStore": store }));
        let unconfirmed = leave("s3://other/p/blocks");
        for next in [
            json!({}),
            with("mode", json!("Disabled")),
            with("prefix", json!("q")),
            with("blocks", json!({ "enabled": false })),
            with("blocks", json!({ "enabled": true, "s3": { "bucket": "c" } })),
        ] {
            for needed in [
                json!({ "enabled": true, "onlyInStore": 0, "tiering": true }),
                json!({ "enabled": true, "onlyInStore": 1 }),
            ] {
                assert!(!allows(&needed, &unconfirmed, &next), "{needed} {next}");
                assert!(allows(&needed, &leave(LOCATION), &next), "{needed} {next}");
                assert!(allows(&needed, &next, &unconfirmed), "undoing {next}");
            }
            assert!(allows(&json!({ "enabled": true, "onlyInStore": 0 }), &unconfirmed, &next));
            // With a mistyped bucket, the leader never has a count.
            assert!(allows(&json!({ "enabled": true }), &unconfirmed, &next));
            let restored = json!({ "enabled": false, "onlyInStore": 1 });
            assert_eq!(allows(&restored, &unconfirmed, &next), next != json!({}), "{next}");
        }
    }
}
