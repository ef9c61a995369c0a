//! Checks `spec.tablestore`, and converts it to settings of the servers.

use metafs_crds::{CredentialsSecret, ExistingBackup, Tablestore, TablestoreMode};
use metafs_namespace::settings;

use crate::validate::invalid::Invalid;

/// `spec.tablestore` without violations, with all defaults filled in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ValidatedTablestore {
    /// Part of the replicated settings.
    pub settings: settings::Tablestore,
    pub credentials: CredentialsRef,
}

/// The user's Secret with the credentials, and the names of its keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CredentialsRef {
    pub secret: String,
    pub id_key: String,
    pub secret_key: String,
    /// Key of an STS token, which may be absent.
    pub token_key: String,
}

impl ValidatedTablestore {
    /// Checks `tablestore` and fills in the defaults.
    ///
    /// # Errors
    /// A rule that it violates.
    pub fn new(
        tablestore: Tablestore,
        namespace: &str,
        name: &str,
        uid: &str,
    ) -> Result<Self, Invalid> {
        let Tablestore {
            mode,
            instance,
            endpoint,
            region,
            credentials_secret,
            table_prefix,
            on_recovered,
            takeover,
            existing_backup,
            replace_backup_of,
            replaced_backup_retention_hours,
        } = tablestore;
        if existing_backup == ExistingBackup::Restore && table_prefix.is_none() {
            return Err(Invalid::field(
                "spec.tablestore.tablePrefix",
                "must be set if existingBackup is Restore, because the default contains the uid \
                 of the resource",
            ));
        }
        if mode == TablestoreMode::Recovery && table_prefix.is_none() {
            return Err(Invalid::field(
                "spec.tablestore.tablePrefix",
                "must name the backup to restore",
            ));
        }
        let CredentialsSecret {
            name: secret,
            access_key_id_key,
            access_key_secret_key,
            security_token_key,
        } = credentials_secret;
        let settings = settings::Tablestore {
            mode,
            endpoint: endpoint.trim_end_matches('/').to_owned(),
            instance,
            region,
            table_prefix: table_prefix.unwrap_or_else(|| default_prefix(namespace, name, uid)),
            on_recovered,
            takeover,
            existing_backup,
            replace_backup_of,
            replaced_backup_retention_hours: replaced_backup_retention_hours
                .try_into()
                .unwrap_or_default(),
            // The reconcile sets it after it has read the cluster's Secret.
            stands_in_for: None,
        };
        Ok(Self {
            settings,
            credentials: CredentialsRef {
                secret,
                id_key: access_key_id_key,
                secret_key: access_key_secret_key,
                token_key: security_token_key,
            },
        })
    }

    /// Whether a new cluster restores an existing backup.
    pub fn restores_backup(&self) -> bool {
        self.settings.mode == settings::TablestoreMode::AsyncUpload
            && self.settings.existing_backup == settings::ExistingBackup::Restore
    }

    /// Whether missing credentials are an error.
    pub fn needs_credentials(&self) -> bool {
        self.settings.mode != settings::TablestoreMode::Disabled
    }
}

/// The default of `tablePrefix`, at most 144 bytes.
///
/// Table names cannot have the characters `-` and `.` of Kubernetes names. The uid distinguishes
/// names that become equal, and a resource from an earlier one of the same name.
fn default_prefix(namespace: &str, name: &str, uid: &str) -> String {
    let normalize = |c: char| {
        if c.is_ascii_alphanumeric() { c.to_ascii_lowercase().to_string() } else { "_".into() }
    };
    let uid: String = uid.chars().filter(char::is_ascii_alphanumeric).take(32).collect();
    let text = format!("metafs_{namespace}_{name}_{uid}");
    text.chars().map(normalize).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::status::backup::tests::upload_spec;
    use proptest::prelude::*;

    fn spec(mode: TablestoreMode, table_prefix: Option<&str>) -> Tablestore {
        Tablestore {
            mode,
            endpoint: "https://inst.example.com/".into(),
            table_prefix: table_prefix.map(str::to_owned),
            ..upload_spec()
        }
    }

    #[test]
    fn a_spec_becomes_settings() {
        let wanted = ValidatedTablestore::new(
            spec(TablestoreMode::AsyncUpload, None),
            "data",
            "my-demo",
            "0b5c9ab9-5d6f-4c53-9d3c-0a3c5b1d2e3f",
        )
        .unwrap();
        assert_eq!(
            wanted.settings.table_prefix,
            "metafs_data_my_demo_0b5c9ab95d6f4c539d3c0a3c5b1d2e3f"
        );
        assert_eq!(wanted.settings.endpoint, "https://inst.example.com");
        assert!(wanted.needs_credentials());
        assert_eq!(wanted.credentials.id_key, "accessKeyId");
        let off = ValidatedTablestore::new(
            spec(TablestoreMode::Disabled, Some("mine")),
            "data",
            "demo",
            "u",
        );
        let off = off.unwrap();
        assert_eq!(off.settings.table_prefix, "mine");
        assert!(!off.needs_credentials());
    }

    #[test]
    fn a_restore_needs_a_table_prefix() {
        let recovery = |prefix| {
            ValidatedTablestore::new(spec(TablestoreMode::Recovery, prefix), "d", "n", "u")
        };
        assert!(recovery(Some("lost")).is_ok());
        assert!(recovery(None).unwrap_err().to_string().contains("tablePrefix"));
    }

    #[test]
    fn restoring_an_existing_backup_needs_a_table_prefix() {
        let restore = |prefix| {
            let existing_backup = ExistingBackup::Restore;
            let spec = Tablestore { existing_backup, ..spec(TablestoreMode::AsyncUpload, prefix) };
            ValidatedTablestore::new(spec, "d", "n", "u")
        };
        let restored = restore(Some("mine")).unwrap().settings.existing_backup;
        assert_eq!(restored, settings::ExistingBackup::Restore);
        assert!(restore(None).unwrap_err().to_string().contains("tablePrefix"));
    }

    proptest! {
        #[test]
        fn the_servers_accept_the_default_prefix(
            namespace in "[a-z0-9][-a-z0-9]{0,61}[a-z0-9]",
            name in "[a-z][-a-z0-9]{0,38}[a-z0-9]",
            uid in "[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}",
        ) {
            let tablestore = spec(TablestoreMode::AsyncUpload, None);
            let wanted = ValidatedTablestore::new(tablestore, &namespace, &name, &uid).unwrap();
            let settings = metafs_namespace::Settings {
                tablestore: Some(wanted.settings),
                ..metafs_namespace::Settings::default()
            };
            prop_assert!(settings.check().is_ok());
        }
    }
}
