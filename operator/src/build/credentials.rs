//! Selects the credentials that the pods mount from the user's Secrets. Pure.
//!
//! The pods mount a Secret of the operator, with fixed names. So neither a change of the store nor
//! a missing Secret changes the pod template.

use std::collections::BTreeMap;

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use metafs_crds::{CredentialsSecret, SecretValue};
use metafs_namespace::settings::Location;
use metafs_settings_file::text;

use crate::backup_form::BackupForm;
use crate::fetch::FetchedObjects;
use crate::validate::backup::ValidatedBackup;

/// File with the AccessKey id.
pub const ACCESS_KEY_ID: &str = "accessKeyId";
/// File with the AccessKey secret.
pub const ACCESS_KEY_SECRET: &str = "accessKeySecret";
/// File with an STS token. It is optional.
pub const SECURITY_TOKEN: &str = "securityToken";
const GCS_FILES: &[&str] = &["serviceAccountKey"];
const AZURE_FILES: &[&str] = &["accountKey", "sasToken"];
/// File with private authorities.
const AUTHORITIES: &str = "ca.crt";

/// For a file of S3, the keys under which other programs expect its value.
const AWS_KEYS: [(&str, &str); 5] = [
    (ACCESS_KEY_ID, "AWS_ACCESS_KEY_ID"),
    (ACCESS_KEY_SECRET, "secretAccessKey"),
    (ACCESS_KEY_SECRET, "AWS_SECRET_ACCESS_KEY"),
    (SECURITY_TOKEN, "sessionToken"),
    (SECURITY_TOKEN, "AWS_SESSION_TOKEN"),
];

pub(super) type Files = BTreeMap<String, ByteString>;

/// The credentials that the pods mount.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PodCredentials {
    /// The files. There are none for a store whose credentials are incomplete.
    pub data: Files,
    /// What is wrong with the user's Secret, and what to do.
    pub error: Option<String>,
}

impl PodCredentials {
    /// Adds the mounted files of each kind for which there are no new ones.
    pub fn keep_unreplaced(&mut self, mounted: &Secret) {
        let access_key = [ACCESS_KEY_ID, ACCESS_KEY_SECRET, SECURITY_TOKEN];
        for kind in [&access_key, GCS_FILES, AZURE_FILES, &[AUTHORITIES]] {
            if kind.iter().all(|file| !self.data.contains_key(*file)) {
                let files = mounted.data.clone().into_iter().flatten();
                self.data.extend(files.filter(|(file, _)| kind.contains(&file.as_str())));
            }
        }
    }
}

/// Returns the credentials for the pods. `None`: the resource declares no backup.
///
/// The servers need credentials also while the mode is Disabled: they release their backup. But
/// then missing credentials are no error.
pub fn pod_credentials(
    backup: Option<&ValidatedBackup>,
    fetched: &FetchedObjects,
) -> Option<PodCredentials> {
    let backup = backup?;
    let mut data = Files::new();
    // The namespace is uploaded even if the key for the blocks is missing.
    let result = files(backup, fetched).and_then(|files| {
        data = files;
        data.extend(block_keys(backup, fetched)?);
        Ok(())
    });
    Some(PodCredentials { data, error: result.err().filter(|_| backup.needs_credentials()) })
}

/// The keys for the store of the blocks. The servers read that store also while they do not upload.
fn block_keys(backup: &ValidatedBackup, fetched: &FetchedObjects) -> Result<Files, String> {
    let (Some(place), Some(credentials)) = (backup.settings.block_place(), &backup.credentials)
    else {
        return Ok(Files::new());
    };
    match keys(backup.form, &place.location()?, credentials, fetched) {
        Err(_) if !backup.settings.includes_blocks() => Ok(Files::new()),
        result => result,
    }
}

fn files(backup: &ValidatedBackup, fetched: &FetchedObjects) -> Result<Files, String> {
    let mut files = match &backup.credentials {
        Some(credentials) => keys(backup.form, &backup.location, credentials, fetched)?,
        None => Files::new(),
    };
    if let Some(ca) = &backup.ca_secret {
        files.insert(AUTHORITIES.into(), authorities(ca, fetched.security.get(&ca.name))?);
    }
    Ok(files)
}

fn keys(
    form: BackupForm,
    store: &Location,
    credentials: &CredentialsSecret,
    fetched: &FetchedObjects,
) -> Result<Files, String> {
    let CredentialsSecret { name, access_key_id_key, access_key_secret_key, security_token_key } =
        credentials;
    let secret = fetched.user_credentials.as_ref().filter(|secret| secret.name_any() == *name);
    let mut files = Files::new();
    let mut copy = |file: &str, key: &str| {
        // A key that the user has named has no substitute.
        let has_aliases = matches!(store, Location::S3(_)) && file == key;
        let mut aliases = AWS_KEYS.iter().filter(|(of, _)| has_aliases && *of == file);
        let found = value(secret, key).or_else(|| aliases.find_map(|(_, key)| value(secret, key)));
        files.extend(found.map(|found| (file.to_owned(), found)));
        files.contains_key(file)
    };
    let mut one_of = |keys: &[&str]| {
        if keys.iter().any(|key| copy(key, key)) { String::new() } else { keys.join(" or ") }
    };
    let missing = match store {
        Location::Gcs(_) => one_of(GCS_FILES),
        Location::Azure(_) => one_of(AZURE_FILES),
        Location::S3(_) | Location::Tablestore(_) => {
            copy(SECURITY_TOKEN, security_token_key);
            let needed =
                [(ACCESS_KEY_ID, access_key_id_key), (ACCESS_KEY_SECRET, access_key_secret_key)];
            let missing = needed.into_iter().filter(|(file, key)| !copy(file, key));
            missing.map(|(_, key)| key.as_str()).collect::<Vec<_>>().join(" and ")
        }
        Location::Directory(_) => String::new(),
    };
    let field = format!("{form}.credentialsSecret");
    match secret {
        None => Err(format!(
            "Secret {name} ({field}) does not exist in this namespace: create it with {missing}"
        )),
        Some(_) if missing.is_empty() => Ok(files),
        Some(_) => Err(format!(
            "Secret {name} has no value under key {missing}: add it, or correct {field}"
        )),
    }
}

fn authorities(ca: &SecretValue, secret: Option<&Secret>) -> Result<ByteString, String> {
    let (name, key) = (&ca.name, ca.key.as_deref().unwrap_or(AUTHORITIES));
    let is_pem = |pem: &ByteString| {
        metafs_tls::describe(&String::from_utf8_lossy(&pem.0)).is_ok_and(|found| !found.is_empty())
    };
    value(secret, key).filter(is_pem).ok_or_else(|| {
        let state = if secret.is_some() { "has no certificate" } else { "does not exist" };
        format!("Secret {name} (spec.backup.caSecret) {state}: it needs PEM under key {key}")
    })
}

/// The value of a key, unless it is blank.
fn value(secret: Option<&Secret>, key: &str) -> Option<ByteString> {
    let bytes = &secret?.data.as_ref()?.get(key)?.0;
    // Servers report a value that is no text.
    let value = text::decode(bytes).map_or_else(|_| bytes.clone(), String::into_bytes);
    (!value.trim_ascii().is_empty()).then_some(ByteString(value))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::status::backup::tests::upload_spec;
    use crate::validate::block_backup::tests::beside_tablestore;
    use crate::validate::tests::valid;
    use metafs_crds::{MetadataClusterSpec, Tablestore, TablestoreMode};
    use serde_json::json;

    fn pod_credentials(
        backup: Option<&ValidatedBackup>,
        user: Option<&Secret>,
    ) -> Option<PodCredentials> {
        let security = user.map(|user| (user.name_any(), user.clone())).into_iter().collect();
        let fetched =
            FetchedObjects { user_credentials: user.cloned(), security, ..Default::default() };
        super::pod_credentials(backup, &fetched)
    }

    fn tablestore(mode: TablestoreMode) -> ValidatedBackup {
        let credentials_secret = CredentialsSecret {
            access_key_secret_key: "SECRET".into(),
            ..CredentialsSecret::named("keys")
        };
        let tablestore = Some(Tablestore { mode, credentials_secret, ..upload_spec() });
        valid(MetadataClusterSpec { tablestore, ..Default::default() }).backup.unwrap()
    }

    fn secret(data: serde_json::Value) -> Secret {
        serde_json::from_value(json!({ "metadata": { "name": "keys" }, "data": data })).unwrap()
    }

    #[test]
    fn keys_get_fixed_names_and_the_token_is_optional() {
        let tablestore = tablestore(TablestoreMode::AsyncUpload);
        let user = secret(json!({ "accessKeyId": "YQ==", "SECRET": "Yg==", "other": "Yw==" }));
        let credentials = pod_credentials(Some(&tablestore), Some(&user)).unwrap();
        assert_eq!(credentials.error, None);
        assert_eq!(credentials.data.keys().collect::<Vec<_>>(), [ACCESS_KEY_ID, ACCESS_KEY_SECRET]);
        assert_eq!(credentials.data[ACCESS_KEY_SECRET].0, b"b");
        let user =
            secret(json!({ "accessKeyId": "YQ==", "SECRET": "Yg==", "securityToken": "dA==" }));
        let credentials = pod_credentials(Some(&tablestore), Some(&user)).unwrap();
        assert_eq!(credentials.data[SECURITY_TOKEN].0, b"t");
    }

    #[test]
    fn each_store_gets_its_own_files_or_an_error_with_their_keys() {
        let place = json!({ "bucket": "b", "account": "a", "container": "c" });
        let aws = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"];
        for (store, ca, [one, other], files, error) in [
            ("s3", None, aws, "accessKeyId accessKeySecret", ""),
            ("s3", Some("keys"), aws, "", "has no certificate"),
            ("s3", Some("ca"), aws, "", "Secret ca (spec.backup.caSecret) does not exist"),
            ("gcs", None, ["serviceAccountKey", "other"], "serviceAccountKey", ""),
            ("gcs", None, aws, "", "under key serviceAccountKey:"),
            ("azure", None, ["sasToken", "other"], "sasToken", ""),
            ("azure", None, aws, "", "under key accountKey or sasToken:"),
        ] {
            let spec = json!({ "backup": {
                "mode": "AsyncUpload", store: place, "credentialsSecret": { "name": "keys" },
                "caSecret": ca.map(|name| json!({ "name": name })),
            }});
            let backup = valid(serde_json::from_value(spec).unwrap()).backup;
            let user = secret(json!({ one: "YQ==", other: "Yg==", "ca.crt": "Yw==" }));
            let got = pod_credentials(backup.as_ref(), Some(&user)).unwrap();
            assert_eq!(got.data.into_keys().collect::<Vec<_>>().join(" "), files);
            assert!(got.error.unwrap_or_default().contains(error), "{error}");
        }
    }

    #[test]
    fn the_error_names_what_is_missing() {
        let tablestore = tablestore(TablestoreMode::Recovery);
        let error = |user: Option<&Secret>| {
            let credentials = pod_credentials(Some(&tablestore), user).unwrap();
            assert!(credentials.data.is_empty());
            credentials.error.unwrap()
        };
        assert!(error(None).contains("Secret keys"));
        assert!(error(None).contains("does not exist"));
        let half = secret(json!({ "accessKeyId": "YQ==" }));
        assert!(error(Some(&half)).contains("under key SECRET:"));
        let blank = secret(json!({ "accessKeyId": "Cg==", "SECRET": "" }));
        assert!(error(Some(&blank)).contains("accessKeyId and SECRET"));
    }

    #[test]
    fn a_disabled_backup_keeps_its_credentials_and_needs_none() {
        assert_eq!(pod_credentials(None, None), None);
        let user = secret(json!({ "accessKeyId": "YQ==", "SECRET": "Yg==" }));
        let disabled = tablestore(TablestoreMode::Disabled);
        let credentials = pod_credentials(Some(&disabled), Some(&user)).unwrap();
        assert_eq!((credentials.data.len(), credentials.error), (2, None));
        assert_eq!(pod_credentials(Some(&disabled), None), Some(PodCredentials::default()));
    }

    #[test]
    fn pods_get_no_byte_order_mark_and_a_mark_alone_is_no_value() {
        let credentials = |value: &str| {
            let user = secret(json!({ "accessKeyId": "YQ==", "SECRET": ByteString(value.into()) }));
            pod_credentials(Some(&tablestore(TablestoreMode::AsyncUpload)), Some(&user)).unwrap()
        };
        assert_eq!(credentials("\u{feff}b").data[ACCESS_KEY_SECRET].0, b"b");
        assert!(credentials("\u{feff}\r\n").error.unwrap().contains("under key SECRET:"));
    }

    #[test]
    fn blocks_in_another_cloud_get_their_key_and_its_absence_removes_no_other() {
        for (enabled, key, files, fails) in [
            (true, "serviceAccountKey", 3, false),
            (false, "serviceAccountKey", 3, false),
            (true, "other", 2, true),
            (false, "other", 2, false),
        ] {
            let spec = beside_tablestore(&json!({ "enabled": enabled, "gcs": { "bucket": "b" } }));
            let user =
                secret(json!({ "accessKeyId": "YQ==", "accessKeySecret": "Yg==", key: "Yw==" }));
            let got = pod_credentials(valid(spec).backup.as_ref(), Some(&user)).unwrap();
            assert_eq!((got.data.len(), got.error.is_some()), (files, fails));
            assert!(got.error.is_none_or(|error| error.contains("key serviceAccountKey")));
        }
    }
}
