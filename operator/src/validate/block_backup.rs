//! Checks the field `blocks` of a backup, and converts it to settings of the servers.

use metafs_crds::{Backup, BlockBackup};
use metafs_namespace::settings::{BlockBackupSettings, Identity, MIN_BANDWIDTH};

use super::backup::hours;
use super::invalid::Invalid;
use super::{resources, stores};
use crate::backup_form::BackupForm;

/// # Errors
/// A rule that the field violates.
pub fn check(form: BackupForm, backup: &Backup) -> Result<(), Invalid> {
    let Some(blocks) = &backup.times.blocks else { return Ok(()) };
    if blocks.max_bytes_per_second.is_some_and(|limit| limit < MIN_BANDWIDTH) {
        let message = format!("must be at least {MIN_BANDWIDTH}: remove it for no limit");
        return Err(Invalid::field(format!("{form}.blocks.maxBytesPerSecond"), message));
    }
    if blocks.tiering == Some(true) && !blocks.enabled {
        return Err(Invalid::field(format!("{form}.blocks.tiering"), "needs blocks.enabled"));
    }
    if let Some(workers) = &blocks.workers {
        resources::check(&format!("{form}.blocks.workers.resources"), &workers.resources)?;
    }
    let of_blocks = [blocks.s3.is_some(), blocks.gcs.is_some(), blocks.azure.is_some()];
    let of_backup = [backup.s3.is_some(), backup.gcs.is_some(), backup.azure.is_some()];
    let message = match of_blocks.iter().filter(|is_named| **is_named).count() {
        0 if blocks.enabled && backup.tablestore.is_some() => {
            "needs one of s3, gcs and azure, because Tablestore cannot hold blocks"
        }
        1 if backup.pod_identity.is_some() && of_blocks != of_backup => {
            "must have the same kind of store as the backup, because both use its podIdentity"
        }
        0 | 1 => return Ok(()),
        _ => "may have only one of s3, gcs and azure",
    };
    Err(Invalid::field(format!("{form}.blocks"), message))
}

/// # Errors
/// The retention is out of range.
pub fn settings(
    form: BackupForm,
    blocks: BlockBackup,
    identity: Identity,
) -> Result<BlockBackupSettings, Invalid> {
    Ok(BlockBackupSettings {
        enabled: blocks.enabled,
        s3: blocks.s3.map(|store| stores::s3(store, identity)),
        gcs: blocks.gcs.map(|store| stores::gcs(store, identity)),
        azure: blocks.azure.map(|store| stores::azure(store, identity)),
        directory: None,
        max_bytes_per_second: blocks.max_bytes_per_second,
        open_files_interval_seconds: blocks.open_files_interval_seconds,
        tiering: blocks.tiering.unwrap_or(false),
        eviction_delay_seconds: blocks.eviction_delay_seconds,
        retention_hours: hours(&format!("{form}.blocks.retentionHours"), blocks.retention_hours)?,
        leave_store: blocks.leave_store,
    })
}

#[cfg(test)]
pub(crate) mod tests {
    use metafs_admin_api::Format;
    use metafs_crds::MetadataClusterSpec;
    use serde_json::{Value, json};

    use super::*;
    use crate::status::backup::tests::upload_spec;
    use crate::validate::tests::{config, resource, valid};
    use crate::validate::validate;

    /// Returns a spec with this value of `spec.tablestore.blocks`.
    pub fn beside_tablestore(blocks: &Value) -> MetadataClusterSpec {
        let mut spec = json!({ "tablestore": upload_spec() });
        spec["tablestore"]["blocks"] = blocks.clone();
        serde_json::from_value(spec).unwrap()
    }

    /// Returns a spec with a pod identity, and this value of `spec.backup.blocks`.
    pub fn beside_s3(blocks: &Value) -> MetadataClusterSpec {
        let backup = json!({
            "mode": "AsyncUpload", "s3": { "bucket": "b" }, "podIdentity": {}, "blocks": blocks,
        });
        serde_json::from_value(json!({ "backup": backup })).unwrap()
    }

    pub fn in_bucket() -> Value {
        json!({ "enabled": true, "s3": { "bucket": "c" }, "maxBytesPerSecond": 1 << 20 })
    }

    #[test]
    fn blocks_wait_for_format_5_while_the_namespace_is_uploaded() {
        let [with, without] = [in_bucket(), Value::Null].map(|at| valid(beside_tablestore(&at)));
        assert_eq!(without.settings.backup().unwrap().blocks, None);
        for format in [Format::V3, Format::V4] {
            let (settings, held_back) = with.settings_at(format);
            assert_eq!(settings.backup(), without.settings.backup());
            assert!(!held_back.is_empty());
        }
        let sent = with.settings_at(Format::V5).0.backup().unwrap();
        assert!(sent.includes_blocks());
        assert_eq!(sent.block_place().unwrap().to_string(), "s3://c/demo/blocks");
        assert_eq!(sent.blocks.unwrap().max_bytes_per_second, Some(1 << 20));
    }

    #[test]
    fn the_servers_get_tiering_and_retention_from_both_sections() {
        let mut declared = json!({
            "enabled": true, "tiering": true, "evictionDelaySeconds": 7, "retentionHours": 0,
            "leaveStore": "s3://c/demo/blocks", "openFilesIntervalSeconds": 9,
        });
        let expected: BlockBackupSettings = serde_json::from_value(declared.clone()).unwrap();
        declared["s3"] = json!({ "bucket": "c" });
        for form in [beside_s3, beside_tablestore] {
            let sent = valid(form(&declared)).settings.backup().unwrap().blocks.unwrap();
            assert_eq!(BlockBackupSettings { s3: None, ..sent }, expected);
        }
    }

    #[test]
    fn the_bucket_of_the_blocks_gets_the_identity_of_the_backup() {
        let sent = valid(beside_s3(&in_bucket())).settings.backup().unwrap();
        assert_eq!(sent.blocks.unwrap().s3.unwrap().identity, Identity::Pod);
    }

    #[test]
    fn an_invalid_block_backup_is_refused_with_its_field() {
        let at = json!({ "bucket": "c" });
        let slow = json!({ "enabled": true, "maxBytesPerSecond": 0 });
        for (spec, expected) in [
            (beside_tablestore(&json!({ "enabled": true })), "spec.tablestore.blocks: needs one"),
            (beside_s3(&json!({ "enabled": true, "gcs": at })), "spec.backup.blocks: must have"),
            (beside_s3(&json!({ "enabled": false, "gcs": at, "s3": at })), "blocks: may have only"),
            (beside_s3(&json!({ "enabled": false, "tiering": true })), "blocks.tiering: needs"),
            (beside_s3(&slow), "spec.backup.blocks.maxBytesPerSecond: must be at least"),
        ] {
            let error = validate(&resource(spec), &config(), Default::default()).unwrap_err();
            assert!(error.to_string().contains(expected), "{error}");
        }
    }
}
